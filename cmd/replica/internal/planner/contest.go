package planner

import (
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/plan"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// nameOfRoute returns "Kind namespace/name", or "" for the zero Object.
func nameOfRoute(route record.Object) string {
	if route == (record.Object{}) {
		return ""
	}
	return route.Kind + " " + route.Namespace + "/" + route.Name
}

// findRouteConflicts adds to the result each unchanged route that loses the given request to another route, or wins the
// request from another route.
func (c *comparison) findRouteConflicts(at port, before, after explain.Answer, r plan.Request) {
	if old, now := before.Object, after.Object; at.gateway.Cluster == c.result.Cluster {
		c.addRouteConflict(old, plan.Loses, now, r)
		c.addRouteConflict(now, plan.Wins, old, r)
	}
}

// reportShadowedMatch adds a route conflict or a note to the result, for a route match whose sample request goes to
// another match after the change. It reports only the matches of changed routes.
func (c *comparison) reportShadowedMatch(m explain.Match, a explain.Answer, r plan.Request) {
	switch {
	case !c.changed[nameOfRoute(m.Object)]:
	case slices.Contains(a.Others, m.Name):
		c.addRouteConflict(a.Object, plan.Wins, m.Object, r)
	case c.markSeenIfNew(m.Name):
		c.addNote("no sample reaches %s: it was tried with %s", m.Name, r)
	}
}

func (c *comparison) addRouteConflict(own record.Object, effect string, other record.Object, r plan.Request) {
	route, against := nameOfRoute(own), nameOfRoute(other)
	if route != "" && !c.changed[route] && own.Namespace != other.Namespace &&
		c.markSeenIfNew([3]string{route, effect, against}) {
		c.result.Routes.Add(plan.Contest{Route: route, Effect: effect, Against: against, Request: r})
	}
}
