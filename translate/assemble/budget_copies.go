package assemble

import (
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Envoy loads a copy of an AccessPolicy for each combination of match, hostname and listener of its route. It reloads
// the copies whenever any route of the listener changes, and the route quota does not limit their number. So the copies
// have a budget of their own. Each route gets freePolicyCopiesPerRoute copies for free, and the rest count towards
// maxPolicyCopiesPerNamespace for the route's namespace. The Gateway's own namespace is exempt.
const freePolicyCopiesPerRoute, maxPolicyCopiesPerNamespace = 64, 512

// copyBudgets tracks the routes of a Gateway that have more than freePolicyCopiesPerRoute copies of AccessPolicies.
type copyBudgets struct {
	charged         map[string]map[record.Key]routePolicyCopies // by namespace
	overBudget      map[record.Key]bool
	dirtyNamespaces map[string]struct{}
}

type routePolicyCopies struct {
	route  *served
	copies int
}

// countPolicyCopies returns the number of copies of AccessPolicies that a route has in one virtual host. Policies in
// Report mode do not count, because they must never change a response. Pickers and processors count alike.
func countPolicyCopies(r *record.Route) (n int) {
	for _, rule := range r.Rules {
		for _, m := range rule.Matches {
			n += ReadMatch(m).Processors
		}
	}
	for _, a := range r.Policies {
		for _, rule := range a.Rules {
			if a.Enforces() && a.Guard.Steps > 0 && rule < len(r.Rules) {
				n += len(r.Rules[rule].Matches)
			}
		}
	}
	return n
}

// chargeCopies updates the number of AccessPolicy copies that a route charges to its namespace's budget, given the
// route's current bindings. s is nil if the route is not served.
func (g *gateway) chargeCopies(k record.Key, s *served, bindings []binding) {
	b, copies := &g.copies, 0
	if s != nil && k.Namespace != g.key.Namespace {
		hosts := filter(bindings, func(b binding) bool { return len(b.configs) > 0 && !b.claims })
		copies = countPolicyCopies(s.route)*len(hosts) - freePolicyCopiesPerRoute
	}
	if _, was := b.charged[k.Namespace][k]; !was && copies <= 0 {
		return
	}
	if b.charged == nil {
		b.charged, b.overBudget = map[string]map[record.Key]routePolicyCopies{}, map[record.Key]bool{}
		b.dirtyNamespaces = map[string]struct{}{}
	}
	if b.charged[k.Namespace] == nil {
		b.charged[k.Namespace] = map[record.Key]routePolicyCopies{}
	}
	b.charged[k.Namespace][k], b.dirtyNamespaces[k.Namespace] = routePolicyCopies{s, copies}, struct{}{}
	if copies <= 0 {
		delete(b.charged[k.Namespace], k)
		delete(b.overBudget, k)
	}
}

// settleCopies allocates each changed namespace's budget for AccessPolicy copies, oldest routes first. If a route
// starts or stops exceeding the budget, it marks the route's hosts and status as changed.
func (g *gateway) settleCopies() {
	b := &g.copies
	for namespace := range b.dirtyNamespaces {
		left := maxPolicyCopiesPerNamespace
		byAge := func(x, y routePolicyCopies) int { return compareRoute(x.route, y.route) }
		for _, c := range slices.SortedFunc(maps.Values(b.charged[namespace]), byAge) {
			excess := c.copies > left
			if !excess {
				left -= c.copies
			}
			if excess != b.overBudget[c.route.key] {
				b.overBudget[c.route.key] = excess
				g.markRouteDirty(c.route.key)
			}
		}
		if len(b.charged[namespace]) == 0 {
			delete(b.charged, namespace)
		}
	}
	clear(b.dirtyNamespaces)
}

// markRouteDirty marks the virtual hosts and the status of a route as changed.
func (g *gateway) markRouteDirty(k record.Key) {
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

// usesCopyBudget reports whether a namespace uses its budget for policy copies on any Gateway. A change to one of the
// namespace's routes may then affect routes of other hosts.
func (s *State) usesCopyBudget(cluster, namespace string) bool {
	for k, f := range s.fleets {
		if k.Cluster == cluster && f.gateway != nil && len(f.gateway.copies.charged[namespace]) > 0 {
			return true
		}
	}
	return false
}
