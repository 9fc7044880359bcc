package replica

import "github.com/fleetgate/fleetgate/cmd/replica/internal/keyset"

// proxiesWithKeys returns the proxies that are connected to this replica, if they must confirm the phase of a rotation.
func (r *replica) proxiesWithKeys(set *keyset.Set) (out []keyset.Proxy) {
	if !set.ConcernsProxies() {
		return nil
	}
	for _, c := range r.xds.Credentials() {
		done := c.SecretsAcked
		if set.Key == keyset.Proxies { // edge replicas have an authority of their own
			done = r.cfg.EdgeOf != "" || isSuccessor(set, c.Authority)
		}
		out = append(out, keyset.Proxy{Fleet: c.Fleet(), ID: c.Proxy, Done: done})
	}
	return out
}

// fleetsWithKeys returns the fleets that must confirm the phase of a rotation, with the proxies that they should have.
func (r *replica) fleetsWithKeys(set *keyset.Set) map[string][]string {
	if !set.ConcernsProxies() {
		return nil
	}
	out := map[string][]string{}
	for _, name := range r.pipe.FleetNames() {
		if set.Key == keyset.Proxies || r.pipe.CrossesClusters(name) {
			state, _ := r.db.Fleet(name)
			out[name] = state.Proxies
		}
	}
	return out
}
