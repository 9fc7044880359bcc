package replica

import (
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/keyset"
	"github.com/fleetgate/fleetgate/xds/resource"
)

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
	for _, name := range r.pipe.fleetNames() {
		if set.Key == keyset.Proxies || r.pipe.crossesClusters(name) {
			state, _ := r.db.Fleet(name)
			out[name] = state.Proxies
		}
	}
	return out
}

func (p *pipeline) fleetNames() []string {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return slices.Collect(maps.Keys(p.fleets))
}

// crossesClusters reports whether a fleet has a certificate for traffic between clusters.
func (p *pipeline) crossesClusters(fleet string) bool {
	_, ok := p.assembled().Resource(fleet, resource.Secret, fleet+"/identity")
	return ok
}
