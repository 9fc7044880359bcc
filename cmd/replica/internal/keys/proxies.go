package keys

import (
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keyset"
	"github.com/fleetgate/fleetgate/xds"
)

// proxyConfirmations returns the connected proxies, and whether each has confirmed the current rotation phase. It
// returns nil if proxies need not confirm the phase. ownAuthority is true in edge replicas, whose proxies have
// certificates from the edge replica's CA, not the group's.
func proxyConfirmations(set *keyset.Set, connected func() []xds.Credentials, ownAuthority bool) (out []keyset.Proxy) {
	if !set.NeedsProxyConfirmation() {
		return nil
	}
	for _, c := range connected() {
		done := c.SecretsAcked
		if set.Key == keyset.Proxies {
			done = ownAuthority || isNewProxyCA(set, c.Authority)
		}
		out = append(out, keyset.Proxy{Fleet: c.Fleet(), ID: c.Proxy, Done: done})
	}
	return out
}

// fleetsToConfirm returns the fleets that must confirm the current rotation phase, each with its expected proxies.
func (r *Rotator) fleetsToConfirm(set *keyset.Set) map[string][]string {
	if !set.NeedsProxyConfirmation() {
		return nil
	}
	out := map[string][]string{}
	for _, name := range r.keyring.Pipeline.FleetNames() {
		if set.Key == keyset.Proxies || r.keyring.Pipeline.CrossesClusters(name) {
			state, _ := r.keyring.Store.Fleet(name)
			out[name] = state.Proxies
		}
	}
	return out
}
