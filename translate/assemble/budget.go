package assemble

import (
	"fmt"
	"maps"
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/restrict"
	"github.com/fleetgate/fleetgate/translate/internal/scan"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A request tries the regular expressions of its host one after the other, on a worker that all tenants share. So each
// namespace has a budget for each host. Its routes beyond that, the newest first, keep only their claims.

// maxScans is that budget. It also bounds the expression of a rewrite, of which a request meets only one.
const maxScans = 256

// charge is what an expression costs the requests whose path begins with a prefix, in lower case.
type charge struct {
	prefix string
	steps  int
}

// cost is what the expressions of a route can cost one request.
type cost struct {
	charges []charge
	rewrite int // the steps of its most expensive rewrite
	// dearest is the most expensive of all its expressions, which takes most steps.
	dearest string
	most    int
}

// note returns the steps of an expression, and remembers the most expensive one.
func (c *cost) note(expr string, steps int) int {
	if steps > c.most {
		c.dearest, c.most = expr, steps
	}
	return steps
}

// cost meters each version of a route once, and only if some host has it. That can take 30 ms.
func (s *served) cost() *cost {
	d := s.live.decoded
	d.metered.Do(func() { d.routeCost = costOf(s.route) })
	return d.routeCost
}

// costOf returns nil for a route without expressions. It reads the Envoy routes, so it also covers the records of
// earlier releases.
func costOf(r *record.Route) *cost {
	var out cost
	var meter scan.Meter
	rewrites := slices.ContainsFunc(r.Policies, func(a record.Attached) bool { return hasField(a, "regexRewrite") })
	for _, rule := range r.Rules {
		for i := range rule.Matches {
			if m := &rule.Matches[i]; rewrites || m.Sort.PathKind == pathRegex || m.Sort.Headers+m.Sort.Queries > 0 {
				out.add(&meter, m.Bytes)
			}
		}
	}
	if len(out.charges)+out.rewrite == 0 {
		return nil
	}
	return new(out)
}

// add charges a marshalled Route. Envoy may match headers and parameters before the path, so they cost every request.
func (c *cost) add(meter *scan.Meter, b []byte) {
	const longestPrefix = 64
	var route routev3.Route
	if proto.Unmarshal(b, &route) != nil {
		return
	}
	if expr := route.GetMatch().GetSafeRegex().GetRegex(); expr != "" {
		steps, prefix := meter.Match(expr)
		c.charges = append(c.charges, charge{prefix[:min(len(prefix), longestPrefix)], c.note(expr, steps)})
	}
	var others []string
	for _, h := range route.GetMatch().GetHeaders() {
		others = append(others, h.GetStringMatch().GetSafeRegex().GetRegex())
	}
	for _, q := range route.GetMatch().GetQueryParameters() {
		others = append(others, q.GetStringMatch().GetSafeRegex().GetRegex())
	}
	for _, expr := range others {
		if expr != "" {
			steps, _ := meter.Match(expr)
			c.charges = append(c.charges, charge{"", c.note(expr, steps)})
		}
	}
	if expr := route.GetRoute().GetRegexRewrite().GetPattern().GetRegex() +
		route.GetRedirect().GetRegexRewrite().GetPattern().GetRegex(); expr != "" {
		c.rewrite = max(c.rewrite, c.note(expr, meter.Rewrite(expr)))
	}
}

// prefixTree sums charges. A path pays those of all its prefixes.
type prefixTree struct {
	own, worst int // worst includes own, and the most expensive way down
	below      map[byte]*prefixTree
}

func (t *prefixTree) add(prefix string, steps int) {
	if prefix == "" {
		t.own += steps
	} else {
		if t.below == nil {
			t.below = map[byte]*prefixTree{}
		}
		if t.below[prefix[0]] == nil {
			t.below[prefix[0]] = new(prefixTree)
		}
		t.below[prefix[0]].add(prefix[1:], steps)
	}
	t.worst = t.own
	for _, next := range t.below {
		t.worst = max(t.worst, t.own+next.worst)
	}
}

// afford adds the cost of a route, unless that exceeds the budget.
func (t *prefixTree) afford(c *cost) bool {
	for _, each := range c.charges {
		t.add(each.prefix, each.steps)
	}
	if max(t.worst, c.rewrite) <= maxScans*scan.Whole {
		return true
	}
	for _, each := range c.charges {
		t.add(each.prefix, -each.steps)
	}
	return false
}

// tooCostly returns the routes of a host that exceed the budget of their namespace.
func (h *host) tooCostly() map[*served]bool {
	var routes map[*served]bool
	total := 0
	for _, it := range h.items {
		if c := it.route.cost(); c != nil && !routes[it.route] {
			if routes == nil {
				routes = map[*served]bool{}
			}
			routes[it.route], total = true, total+c.rewrite
			for _, each := range c.charges {
				total += each.steps
			}
		}
	}
	if total <= maxScans*scan.Whole {
		return nil
	}
	budgets := map[string]*prefixTree{}
	for _, s := range slices.SortedFunc(maps.Keys(routes), compareRoute) {
		if budgets[s.key.Namespace] == nil {
			budgets[s.key.Namespace] = new(prefixTree)
		}
		routes[s] = !budgets[s.key.Namespace].afford(s.cost())
	}
	return routes
}

// settleBudgets marks the matches that are too costly, and returns the routes for which that has changed. It adds to
// claims those of the matches that leave the host or return to it.
func (h *host) settleBudgets(g *gateway, claims map[uint64]*item) (changed []record.Key) {
	costly := h.tooCostly()
	for _, it := range h.items {
		if costly[it.route] != it.costly {
			it.costly, changed = !it.costly, append(changed, it.route.key)
		}
		if over := (it.costly || g.copies.excess[it.route.key]) && g.applies(format.RequestBudgets); over != it.over {
			it.over, it.left, claims[it.claim.sum] = over, over && !restrict.Restricts(it.compiled()), nil
		}
	}
	return slices.Compact(changed)
}

func (it *item) compiled() *record.Match { return &it.route.route.Rules[it.rule].Matches[it.match] }

// withinBudgets returns some matches of a host, with claims in place of those that exceed a budget.
func withinBudgets(items []*item) []*item {
	if !slices.ContainsFunc(items, func(it *item) bool { return it.over }) {
		return items
	}
	out := make([]*item, 0, len(items))
	for _, it := range items {
		if !it.over {
			out = append(out, it)
		} else if !it.left {
			closed := *it
			closed.bytes = restrict.Close(it.compiled()).Bytes
			if exact, ok := answer500(it.bytes); ok && !it.costly { // Its match is affordable, and need not be widened.
				closed.bytes = exact
			}
			out = append(out, &closed)
		}
	}
	return out
}

// overBudgets returns which budget a route exceeds where it is bound, "" = none.
func (g *gateway) overBudgets(k record.Key, bindings []binding) string {
	if g.copies.excess[k] {
		return fmt.Sprintf("the route is not served, because namespace %s has too many copies of AccessPolicies on "+
			"this Gateway, one for each match, hostname and listener: use fewer matches, hostnames or listeners, or "+
			"let a policy target the listener", k.Namespace)
	}
	for _, b := range bindings {
		if len(b.configs) == 0 || b.configs[0].members[k] == nil {
			continue
		}
		m := b.configs[0].members[k] // all of them agree
		if at := slices.Index(m.hosts, b.domain); at >= 0 && len(m.items[at]) > 0 && m.items[at][0].costly {
			c := m.items[at][0].route.cost()
			return fmt.Sprintf("the route is not served at %s, because the regular expressions of namespace %s could "+
				"cost a request more than %d scans, of which %.80q takes %d: begin paths with longer literal "+
				"prefixes, use fewer expressions, and avoid counted repetitions after .*", b.place(), k.Namespace,
				maxScans, c.dearest, (c.most+scan.Whole-1)/scan.Whole)
		}
	}
	return ""
}

// closedForBudgets returns the message for a route that is not served for its cost, "" = it is.
func (g *gateway) closedForBudgets(k record.Key, bindings []binding) string {
	if !g.applies(format.RequestBudgets) {
		return ""
	}
	return g.overBudgets(k, bindings)
}

// ExceedsBudgets reports whether a route costs more than its namespace may from format.RequestBudgets on.
//
// It serves only the preview of one upgrade. Do not build on it.
func (s *State) ExceedsBudgets(route record.Key) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	r := s.routes[route]
	return r != nil && slices.ContainsFunc(r.attachments, func(a *attachment) bool {
		return a.gateway.overBudgets(route, a.bindings) != ""
	})
}
