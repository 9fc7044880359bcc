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
	// LosesAllPolicies means that requests which are protected today would be served by the route itself, without any
	// AccessPolicy.
	LosesAllPolicies bool
}

// RouteLosses compares two States that differ in one route. It returns the access checks that a request would no longer
// have to pass, even if the request falls through to another route. If the route's backends become reachable in a new
// way, such as on another listener, the result also has the checks that protect those backends today and are missing on
// the new way.
func RouteLosses(ctx context.Context, before, after *assemble.State, route record.Key) ([]Loss, error) {
	c := routeComparison{before: newSnapshot(before), after: newSnapshot(after), route: nameOfRoute(routeOf(route))}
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

// routeComparison collects and compares the requests that one route can affect.
type routeComparison struct {
	before, after snapshot
	route         string
	requests      []tracedRequest
	formerTraces  []requestTrace // the distinct traces of requests that the route serves before the change
}

// tracedRequest is a request with its traces before and after the change.
type tracedRequest struct {
	plan.Request
	before, after requestTrace
}

func (c *routeComparison) traceGateway(ctx context.Context, gateway record.Key) error {
	before, err := c.before.matchesByVirtualHost(gateway)
	if err != nil {
		return err
	}
	after, err := c.after.matchesByVirtualHost(gateway)
	if err != nil {
		return err
	}
	both := maps.Clone(before)
	maps.Copy(both, after)
	for _, at := range slices.SortedFunc(maps.Keys(both), virtualHost.compare) {
		probes := c.probes(at, slices.Concat(matchesAt(before, at), matchesAt(after, at)))
		if err := c.traceAll(ctx, gateway, probes); err != nil {
			return err
		}
	}
	return nil
}

// traceAll traces the given probes. If a probe is denied before or after the change, traceAll also traces variants of
// the probe that match the rules of the applicable policies, because those variants may be admitted.
func (c *routeComparison) traceAll(ctx context.Context, gateway record.Key, probes []explain.Probe) error {
	seen, given := map[string]bool{}, len(probes)
	for i := 0; i < len(probes); i++ {
		r, err := c.trace(gateway, probes[i])
		if err = cmp.Or(ctx.Err(), err); err != nil {
			return err
		}
		if i >= given ||
			slices.ContainsFunc(r.before.Outcomes, servesContent) && slices.ContainsFunc(r.after.Outcomes, servesContent) {
			continue
		}
		for _, p := range selectorVariants(probes[i], slices.Concat(r.before.Selectors, r.after.Selectors)) {
			if id := requestFor(p).String(); !seen[id] {
				seen[id], probes = true, append(probes, p)
			}
		}
	}
	return nil
}

// probes returns requests for each match of a virtual host, and for each overlap between a match of the route and
// another match. It returns nil for an HTTP host on which the route has no match.
func (c *routeComparison) probes(at virtualHost, matches []explain.Match) (out []explain.Probe) {
	own := slices.DeleteFunc(slices.Clone(matches), func(m explain.Match) bool { return nameOfRoute(m.Object) != c.route })
	if at.isHTTP() && len(own) == 0 {
		return nil
	}
	seen := map[string]bool{}
	add := func(probes []explain.Probe) {
		for _, p := range probes {
			if id := requestFor(p).String(); !seen[id] {
				seen[id], out = true, append(out, p)
			}
		}
	}
	add(probesFor(at, nil))
	for _, m := range matches {
		add(probesFor(at, m.Route.GetMatch()))
		for _, o := range own {
			if a, b := o.Route.GetMatch(), m.Route.GetMatch(); mayOverlap(a, b) {
				add(probesFor(at, withConditions(a, b)))
				add(probesFor(at, withConditions(b, a)))
			}
		}
	}
	for _, o := range own {
		for _, p := range probesFor(at, o.Route.GetMatch()) {
			add(otherPaths(p))
		}
	}
	return out
}

// mayOverlap reports whether a path could satisfy both matches.
func mayOverlap(a, b *routev3.RouteMatch) bool {
	literal := func(m *routev3.RouteMatch) string { return m.GetPath() + m.GetPrefix() + m.GetPathSeparatedPrefix() }
	return strings.HasPrefix(literal(a), literal(b)) || strings.HasPrefix(literal(b), literal(a))
}

// withConditions returns a route match with the path of the first match, and all other conditions of both matches.
func withConditions(m, other *routev3.RouteMatch) *routev3.RouteMatch {
	return &routev3.RouteMatch{PathSpecifier: m.GetPathSpecifier(), Grpc: cmp.Or(m.GetGrpc(), other.GetGrpc()),
		Headers:         slices.Concat(m.GetHeaders(), other.GetHeaders()),
		QueryParameters: slices.Concat(m.GetQueryParameters(), other.GetQueryParameters())}
}

func requestFor(p explain.Probe) plan.Request {
	return plan.Request{Method: p.Method, URL: p.URL.String(), Header: p.Header}
}

func (c *routeComparison) trace(gateway record.Key, p explain.Probe) (tracedRequest, error) {
	before, err := c.before.tracer.Trace(gateway, p)
	if err != nil {
		return tracedRequest{}, err
	}
	after, err := c.after.tracer.Trace(gateway, p)
	r := tracedRequest{requestFor(p), c.before.newTrace(gateway, before, false), c.after.newTrace(gateway, after, false)}
	isSame := func(way requestTrace) bool {
		return way.Route == before.Route && len(lostChecks(way, r.before))+len(lostChecks(r.before, way)) == 0
	}
	if c.isServedByRoute(r.before) && !slices.ContainsFunc(c.formerTraces, isSame) {
		c.formerTraces = append(c.formerTraces, r.before)
	}
	if slices.ContainsFunc(after.Outcomes, servesContent) {
		c.requests = append(c.requests, r)
	}
	return r, err
}

// isServedByRoute reports whether the compared route handles a request and gives the client content.
func (c *routeComparison) isServedByRoute(p requestTrace) bool {
	return nameOfRoute(p.Object) == c.route && slices.ContainsFunc(p.Outcomes, servesContent)
}

func (c *routeComparison) losses() (out []Loss) {
	listed := map[lossID]bool{}
	for _, r := range c.requests {
		for _, before := range append([]requestTrace{r.before}, c.baselineFor(r)...) {
			unguarded := c.isServedByRoute(r.after) && len(before.accessPolicies) > 0 && len(r.after.accessPolicies) == 0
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

// baselineFor returns the trace from before the change with which to compare a request that newly reaches a backend of
// the route. For any other request it returns nil.
//
// It chooses the trace of the route against which the request loses the fewest checks. If some traces lead to the same
// backend as the request, it chooses only among those.
func (c *routeComparison) baselineFor(r tracedRequest) []requestTrace {
	if !c.isServedByRoute(r.after) || shareBackend(r.before.Answer, r.after.Answer) || len(c.formerTraces) == 0 {
		return nil
	}
	elsewhere := func(way requestTrace) bool { return !shareBackend(way.Answer, r.after.Answer) }
	ways := slices.DeleteFunc(slices.Clone(c.formerTraces), elsewhere)
	if len(ways) == 0 {
		ways = c.formerTraces
	}
	return []requestTrace{slices.MinFunc(ways, func(a, b requestTrace) int {
		return len(lostChecks(a, r.after)) - len(lostChecks(b, r.after))
	})}
}
