package assemble

import (
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Envoy loads an AccessPolicy once for each match, hostname and listener of its route, and does that again whenever any
// route of the listener changes. The quota of routes does not bound this product. So a route has some copies for free,
// and the others count towards a budget of its namespace, unless that is the Gateway's.
const freeCopies, maxCopies = 64, 512

// copyBudgets holds the routes of a Gateway that have more than their free copies.
type copyBudgets struct {
	charged map[string]map[record.Key]copied // by namespace
	excess  map[record.Key]bool
	dirty   map[string]struct{}
}

type copied struct {
	route  *served
	copies int
}

// copiesOf returns the number of copies of AccessPolicies that a route has in one virtual host. Reporting
// policies do not count, because they change no answer.
func copiesOf(r *record.Route) (n int) {
	for _, a := range r.Policies {
		for _, rule := range a.Rules {
			if a.Enforces() && a.Guard.Steps > 0 && rule < len(r.Rules) {
				n += len(r.Rules[rule].Matches)
			}
		}
	}
	return n
}

// chargeCopies counts a route as it is bound now; nil = it is not served.
func (g *gateway) chargeCopies(k record.Key, s *served, bindings []binding) {
	b, copies := &g.copies, 0
	if s != nil && k.Namespace != g.key.Namespace {
		hosts := filter(bindings, func(b binding) bool { return len(b.configs) > 0 && !b.claims })
		copies = copiesOf(s.route)*len(hosts) - freeCopies
	}
	if _, was := b.charged[k.Namespace][k]; !was && copies <= 0 {
		return
	}
	if b.charged == nil {
		b.charged, b.excess, b.dirty = map[string]map[record.Key]copied{}, map[record.Key]bool{}, map[string]struct{}{}
	}
	if b.charged[k.Namespace] == nil {
		b.charged[k.Namespace] = map[record.Key]copied{}
	}
	b.charged[k.Namespace][k], b.dirty[k.Namespace] = copied{s, copies}, struct{}{}
	if copies <= 0 {
		delete(b.charged[k.Namespace], k)
		delete(b.excess, k)
	}
}

// settleCopies gives the budgets to the oldest routes, and marks the routes that come to exceed one or cease to.
func (g *gateway) settleCopies() {
	b := &g.copies
	for namespace := range b.dirty {
		left := maxCopies
		byAge := func(x, y copied) int { return compareRoute(x.route, y.route) }
		for _, c := range slices.SortedFunc(maps.Values(b.charged[namespace]), byAge) {
			excess := c.copies > left
			if !excess {
				left -= c.copies
			}
			if excess != b.excess[c.route.key] {
				b.excess[c.route.key] = excess
				g.markHostsOf(c.route.key)
			}
		}
		if len(b.charged[namespace]) == 0 {
			delete(b.charged, namespace)
		}
	}
	clear(b.dirty)
}

// markHostsOf marks the virtual hosts and the status of a route as changed.
func (g *gateway) markHostsOf(k record.Key) {
	g.overruling = append(g.overruling, k)
	for _, c := range g.configs {
		if m := c.members[k]; m != nil {
			for _, domain := range m.hosts {
				if h := c.hosts[domain]; h != nil {
					c.markDirty(h)
				}
			}
		}
	}
}

// sharesCopies reports whether a namespace draws on the budget of some Gateway. A change of one of its routes may then
// affect routes of other hosts.
func (s *State) sharesCopies(cluster, namespace string) bool {
	for k, f := range s.fleets {
		if k.Cluster == cluster && f.gateway != nil && len(f.gateway.copies.charged[namespace]) > 0 {
			return true
		}
	}
	return false
}
