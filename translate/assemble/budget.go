package assemble

import (
	"fmt"
	"maps"
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/internal/restrict"
	"github.com/fleetgate/fleetgate/translate/internal/scan"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Envoy tries the regular expressions of a virtual host one after another, on a worker thread that the routes of all
// namespaces share. So each namespace has a regex budget for each host, and the namespace's oldest routes get the
// budget first. A route that does not fit is not served. Only its matches that restrict access remain, and they respond
// with 500.

// maxRegexScansPerHost is the regex budget of one namespace on one host, in multiples of scan.FullScanCost. The same
// limit applies separately to the expression of each rewrite. Rewrites are not summed, because a request runs at most
// one.
const maxRegexScansPerHost = 256

// prefixCost is the cost of a regular expression for the requests whose path begins with prefix. The prefix is in lower
// case.
type prefixCost struct {
	prefix string
	steps  int
}

// cost is the work that the regular expressions of a route can cause for one request.
type cost struct {
	prefixCosts  []prefixCost
	rewriteSteps int // steps of the most expensive rewrite
	// costliestExpr is the route's most expensive expression, and costliestSteps is its cost.
	costliestExpr  string
	costliestSteps int
}

// trackCostliest remembers expr if it is the most expensive expression so far. It returns steps.
func (c *cost) trackCostliest(expr string, steps int) int {
	if steps > c.costliestSteps {
		c.costliestExpr, c.costliestSteps = expr, steps
	}
	return steps
}

// regexCost returns the cost of the route's regular expressions. Measuring can take 30 ms, so each version of a route
// is measured only once, and only when a virtual host includes the route.
func (s *served) regexCost() *cost {
	d := s.live.decoded
	d.metered.Do(func() { d.routeCost = regexCostOf(s.route) })
	return d.routeCost
}

// regexCostOf measures the regular expressions of a route, and returns nil if there are none. It takes the expressions
// from the marshalled Envoy routes rather than from a dedicated field, so it also works for records that earlier
// releases wrote.
func regexCostOf(r *record.Route) *cost {
	var out cost
	var meter scan.Meter
	rewrites := slices.ContainsFunc(r.Policies, func(a record.Attached) bool { return hasField(a, "regexRewrite") })
	for _, rule := range r.Rules {
		for i := range rule.Matches {
			if m := &rule.Matches[i]; rewrites || m.Sort.PathKind == pathRegex || m.Sort.Headers+m.Sort.Queries > 0 {
				out.add(&meter, compiled.Decode(m.Bytes))
			}
		}
	}
	if len(out.prefixCosts)+out.rewriteSteps == 0 {
		return nil
	}
	return new(out)
}

// add adds the cost of an Envoy route. Envoy may match headers and query parameters before the path, so their
// expressions are charged to every request.
func (c *cost) add(meter *scan.Meter, route *routev3.Route) {
	const longestPrefix = 64
	if expr := route.GetMatch().GetSafeRegex().GetRegex(); expr != "" {
		steps, prefix := meter.MatchCost(expr)
		c.prefixCosts = append(c.prefixCosts,
			prefixCost{prefix[:min(len(prefix), longestPrefix)], c.trackCostliest(expr, steps)})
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
			steps, _ := meter.MatchCost(expr)
			c.prefixCosts = append(c.prefixCosts, prefixCost{"", c.trackCostliest(expr, steps)})
		}
	}
	if expr := route.GetRoute().GetRegexRewrite().GetPattern().GetRegex() +
		route.GetRedirect().GetRegexRewrite().GetPattern().GetRegex(); expr != "" {
		c.rewriteSteps = max(c.rewriteSteps, c.trackCostliest(expr, meter.RewriteCost(expr)))
	}
}

// prefixCostTree sums costs by path prefix. The cost of a path is the sum of the costs of all its prefixes.
type prefixCostTree struct {
	ownSteps, maxSteps int // maxSteps is ownSteps plus the largest maxSteps of any child
	children           map[byte]*prefixCostTree
}

func (t *prefixCostTree) add(prefix string, steps int) {
	if prefix == "" {
		t.ownSteps += steps
	} else {
		if t.children == nil {
			t.children = map[byte]*prefixCostTree{}
		}
		if t.children[prefix[0]] == nil {
			t.children[prefix[0]] = new(prefixCostTree)
		}
		t.children[prefix[0]].add(prefix[1:], steps)
	}
	t.maxSteps = t.ownSteps
	for _, next := range t.children {
		t.maxSteps = max(t.maxSteps, t.ownSteps+next.maxSteps)
	}
}

// tryAdd adds the cost of a route unless that exceeds the budget, and reports whether it added the cost.
func (t *prefixCostTree) tryAdd(c *cost) bool {
	for _, each := range c.prefixCosts {
		t.add(each.prefix, each.steps)
	}
	if max(t.maxSteps, c.rewriteSteps) <= maxRegexScansPerHost*scan.FullScanCost {
		return true
	}
	for _, each := range c.prefixCosts {
		t.add(each.prefix, -each.steps)
	}
	return false
}

// routesOverBudget returns the routes of a host that exceed the budget of their namespace.
func (h *host) routesOverBudget() map[*served]bool {
	var routes map[*served]bool
	total := 0
	for _, it := range h.items {
		if c := it.route.regexCost(); c != nil && !routes[it.route] {
			if routes == nil {
				routes = map[*served]bool{}
			}
			routes[it.route], total = true, total+c.rewriteSteps
			for _, each := range c.prefixCosts {
				total += each.steps
			}
		}
	}
	if total <= maxRegexScansPerHost*scan.FullScanCost {
		return nil
	}
	budgets := map[string]*prefixCostTree{}
	for _, s := range slices.SortedFunc(maps.Keys(routes), compareRoute) {
		if budgets[s.key.Namespace] == nil {
			budgets[s.key.Namespace] = new(prefixCostTree)
		}
		routes[s] = !budgets[s.key.Namespace].tryAdd(s.regexCost())
	}
	return routes
}

// settleBudgets marks the host's matches that exceed the regex budget or the budget for AccessPolicy copies. It returns
// the routes that start or stop exceeding the regex budget. For each match whose mark changes, it also adds a key to
// the map argument: the hash of the match's conditions on a request.
func (h *host) settleBudgets(g *gateway, claims map[uint64]*item) (changed []record.Key) {
	costly := h.routesOverBudget()
	for _, it := range h.items {
		if costly[it.route] != it.costly {
			it.costly, changed = !it.costly, append(changed, it.route.key)
		}
		if over := (it.costly || g.copies.overBudget[it.route.key]) && g.applies(format.RequestBudgets); over != it.over {
			it.over, it.left, claims[it.claim.Sum] = over, over && !restrict.Restricts(it.compiledMatch()), nil
		}
	}
	return slices.Compact(changed)
}

func (it *item) compiledMatch() *record.Match {
	return &it.route.route.Rules[it.rule].Matches[it.match]
}

// withinBudgets returns the given matches of a host with the budgets applied. A match that exceeds a budget responds
// with 500 if it restricts access, and is dropped otherwise.
func (h *host) withinBudgets(items []*item) []*item {
	if !slices.ContainsFunc(items, func(it *item) bool { return it.over }) {
		return items
	}
	out := make([]*item, 0, len(items))
	for _, it := range items {
		if !it.over {
			out = append(out, it)
		} else if !it.left {
			closed := *it
			closed.bytes = restrict.FailClosed(it.compiledMatch()).Bytes
			// Within the regex budget, the match can keep its exact conditions instead of broader, cheaper ones.
			if facts := compiled.Read(it.bytes); facts.Err == nil && !it.costly {
				closed.bytes = facts.Answer500()
			}
			closed.bytes, closed.forwards = h.guard.withHeaders(closed.bytes), false
			out = append(out, &closed)
		}
	}
	return out
}

// whyOverBudget returns a message about the budget that a route exceeds in its bindings, or "" if it exceeds none.
func (g *gateway) whyOverBudget(k record.Key, bindings []binding) string {
	if g.copies.overBudget[k] {
		return fmt.Sprintf("the route is not served, because namespace %s has too many copies of AccessPolicies, "+
			"pickers or processors on this Gateway, one for each match, hostname and listener: use fewer matches, "+
			"hostnames or listeners, or let a policy target the listener", k.Namespace)
	}
	for _, b := range bindings {
		if len(b.configs) == 0 || b.configs[0].members[k] == nil {
			continue
		}
		m := b.configs[0].members[k] // All configs give the same result.
		if at := slices.Index(m.hosts, b.domain); at >= 0 && len(m.items[at]) > 0 && m.items[at][0].costly {
			c := m.items[at][0].route.regexCost()
			return fmt.Sprintf("the route is not served at %s, because the regular expressions of namespace %s could "+
				"cost a request more than %d scans, of which %.80q takes %d: begin paths with longer literal "+
				"prefixes, use fewer expressions, and avoid counted repetitions after .*", b.place(), k.Namespace,
				maxRegexScansPerHost, c.costliestExpr, (c.costliestSteps+scan.FullScanCost-1)/scan.FullScanCost)
		}
	}
	return ""
}

// whyDeniedByBudget is like whyOverBudget, but returns "" if the Gateway's format level does not enforce budgets yet.
func (g *gateway) whyDeniedByBudget(k record.Key, bindings []binding) string {
	if !g.applies(format.RequestBudgets) {
		return ""
	}
	return g.whyOverBudget(k, bindings)
}

// ExceedsBudgets reports whether a route exceeds a budget of its namespace, even if the format level is below
// format.RequestBudgets and the budget is not enforced yet.
//
// It exists only to preview the upgrade to that level. Do not use it in new code.
func (s *State) ExceedsBudgets(route record.Key) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	r := s.routes[route]
	return r != nil && slices.ContainsFunc(r.attachments, func(a *attachment) bool {
		return a.gateway.whyOverBudget(route, a.bindings) != ""
	})
}
