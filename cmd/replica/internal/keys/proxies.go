package keys

import (
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keyset"
	"github.com/fleetgate/fleetgate/xds"
)

// proxiesWithKeys returns the proxies that are connected to this replica, if they must confirm the phase of a rotation.
// ownAuthority is true in edge replicas, whose proxies do not use the authority of the group.
func proxiesWithKeys(set *keyset.Set, connected func() []xds.Credentials, ownAuthority bool) (out []keyset.Proxy) {
	if !set.ConcernsProxies() {
		return nil
	}
	for _, c := range connected() {
		done := c.SecretsAcked
		if set.Key == keyset.Proxies {
			done = ownAuthority || isSuccessor(set, c.Authority)
		}
		out = append(out, keyset.Proxy{Fleet: c.Fleet(), ID: c.Proxy, Done: done})
	}
	return out
}

// fleetsWithKeys returns the fleets that must confirm the phase of a rotation, with the proxies that they should have.
func (r *Rotator) fleetsWithKeys(set *keyset.Set) map[string][]string {
	if !set.ConcernsProxies() {
		return nil
	}
	out := map[string][]string{}
	for _, name := range r.ring.Pipeline.FleetNames() {
		if set.Key == keyset.Proxies || r.ring.Pipeline.CrossesClusters(name) {
			state, _ := r.ring.Store.Fleet(name)
			out[name] = state.Proxies
		}
	}
	return out
}
