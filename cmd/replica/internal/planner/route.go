package planner

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/fleetgate/fleetgate/cmd/internal/plan"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Loss is a check that requests would no longer have to pass if another version of a route were served.
type Loss struct {
	plan.Loss
	// Unguarded means that the route itself would serve without any AccessPolicy what has had one.
	Unguarded bool
}

// RouteLosses compares two States that differ in one route. It lists the checks that a request loses, also by falling
// to another route, and those that are missing on a new way to what the route serves, such as on another listener.
func RouteLosses(ctx context.Context, before, after *assemble.State, route record.Key) ([]Loss, error) {
	c := routeComparison{before: newSide(before), after: newSide(after), route: nameOfRoute(routeOf(route))}
	for _, gateway := range before.Gateways() {
		if gateway.Cluster != route.Cluster {
			continue
		}
		if err := c.traceGateway(ctx, gateway); err != nil {
			return nil, err
		}
	}
	return c.losses(), nil
}

// routeComparison has the requests that a route can affect.
type routeComparison struct {
	before, after side
	route         string
	requests      []traced
	ways          []passage // on which the route serves before the change
}

// traced is a request with its passages.
type traced struct {
	plan.Request
	before, after passage
}

func (c *routeComparison) traceGateway(ctx context.Context, gateway record.Key) error {
	before, err := c.before.sites(gateway)
	if err != nil {
		return err
	}
	after, err := c.after.sites(gateway)
	if err != nil {
		return err
	}
	both := maps.Clone(before)
	maps.Copy(both, after)
	for _, at := range slices.SortedFunc(maps.Keys(both), place.compare) {
		probes := c.probes(at, slices.Concat(matchesAt(before, at), matchesAt(after, at)))
		if err := c.traceAll(ctx, gateway, probes); err != nil {
			return err
		}
	}
	return nil
}

// traceAll traces some probes. For those that are refused, it also traces what the rules of their policies select.
func (c *routeComparison) traceAll(ctx context.Context, gateway record.Key, probes []explain.Probe) error {
	seen, given := map[string]bool{}, len(probes)
	for i := 0; i < len(probes); i++ {
		r, err := c.trace(gateway, probes[i])
		if err = cmp.Or(ctx.Err(), err); err != nil {
			return err
		}
		if i >= given ||
			slices.ContainsFunc(r.before.Outcomes, serves) && slices.ContainsFunc(r.after.Outcomes, serves) {
			continue
		}
		for _, p := range ownVariants(probes[i], slices.Concat(r.before.Selectors, r.after.Selectors)) {
			if id := requestFor(p).String(); !seen[id] {
				seen[id], probes = true, append(probes, p)
			}
		}
	}
	return nil
}

// probes returns requests for each match of a place, and for what the route's matches have in common with each other
// one. It returns none if the route has no part in the place.
func (c *routeComparison) probes(at place, matches []explain.Match) (out []explain.Probe) {
	own := slices.DeleteFunc(slices.Clone(matches), func(m explain.Match) bool { return nameOfRoute(m.Object) != c.route })
	if at.isHTTP() && len(own) == 0 {
		return nil
	}
	seen := map[string]bool{}
	add := func(m *routev3.RouteMatch) {
		for _, p := range probesFor(at, m) {
			if id := requestFor(p).String(); !seen[id] {
				seen[id], out = true, append(out, p)
			}
		}
	}
	add(nil)
	for _, m := range matches {
		add(m.Route.GetMatch())
		for _, o := range own {
			if a, b := o.Route.GetMatch(), m.Route.GetMatch(); mayOverlap(a, b) {
				add(withConditions(a, b))
				add(withConditions(b, a))
			}
		}
	}
	return out
}

// mayOverlap reports whether some path may meet two matches.
func mayOverlap(a, b *routev3.RouteMatch) bool {
	literal := func(m *routev3.RouteMatch) string { return m.GetPath() + m.GetPrefix() + m.GetPathSeparatedPrefix() }
	return strings.HasPrefix(literal(a), literal(b)) || strings.HasPrefix(literal(b), literal(a))
}

// withConditions returns a match with the path of one match, and all other conditions of both.
func withConditions(m, other *routev3.RouteMatch) *routev3.RouteMatch {
	return &routev3.RouteMatch{PathSpecifier: m.GetPathSpecifier(), Grpc: cmp.Or(m.GetGrpc(), other.GetGrpc()),
		Headers:         slices.Concat(m.GetHeaders(), other.GetHeaders()),
		QueryParameters: slices.Concat(m.GetQueryParameters(), other.GetQueryParameters())}
}

func requestFor(p explain.Probe) plan.Request {
	return plan.Request{Method: p.Method, URL: p.URL.String(), Header: p.Header}
}

func (c *routeComparison) trace(gateway record.Key, p explain.Probe) (traced, error) {
	before, err := c.before.tracer.Trace(gateway, p)
	if err != nil {
		return traced{}, err
	}
	after, err := c.after.tracer.Trace(gateway, p)
	r := traced{requestFor(p), c.before.passage(gateway, before, false), c.after.passage(gateway, after, false)}
	isSame := func(way passage) bool {
		return way.Route == before.Route && len(lostChecks(way, r.before))+len(lostChecks(r.before, way)) == 0
	}
	if c.serves(r.before) && !slices.ContainsFunc(c.ways, isSame) {
		c.ways = append(c.ways, r.before)
	}
	if slices.ContainsFunc(after.Outcomes, serves) {
		c.requests = append(c.requests, r)
	}
	return r, err
}

// serves reports whether the route gives the client something on a passage.
func (c *routeComparison) serves(p passage) bool {
	return nameOfRoute(p.Object) == c.route && slices.ContainsFunc(p.Outcomes, serves)
}

func (c *routeComparison) losses() (out []Loss) {
	listed := map[lossID]bool{}
	for _, r := range c.requests {
		for _, before := range append([]passage{r.before}, c.formerWay(r)...) {
			unguarded := c.serves(r.after) && len(before.guards) > 0 && len(r.after.guards) == 0
			for _, lost := range lostChecks(before, r.after) {
				if id := (lossID{nameOfRoute(r.after.Object), lost, unguarded}); !listed[id] {
					listed[id] = true
					out = append(out, Loss{plan.Loss{Route: id.route, Lost: lost, Request: r.Request}, unguarded})
				}
			}
		}
	}
	return out
}

// lossID identifies the losses that are listed as one.
type lossID struct {
	route, lost string
	unguarded   bool
}

// formerWay returns what a request is measured by if the route newly serves it: of the ways that led to the same
// backend, or else of all, the one from which it loses the least. It returns none for other requests.
func (c *routeComparison) formerWay(r traced) []passage {
	if !c.serves(r.after) || shareBackend(r.before.Answer, r.after.Answer) || len(c.ways) == 0 {
		return nil
	}
	elsewhere := func(way passage) bool { return !shareBackend(way.Answer, r.after.Answer) }
	ways := slices.DeleteFunc(slices.Clone(c.ways), elsewhere)
	if len(ways) == 0 {
		ways = c.ways
	}
	return []passage{slices.MinFunc(ways, func(a, b passage) int {
		return len(lostChecks(a, r.after)) - len(lostChecks(b, r.after))
	})}
}
