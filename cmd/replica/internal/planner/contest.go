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

// findRouteConflicts lists the unchanged routes that lose a request to another route, or win it from one.
func (c *comparison) findRouteConflicts(at port, before, after explain.Answer, r plan.Request) {
	if old, now := before.Object, after.Object; at.gateway.Cluster == c.result.Cluster {
		c.addRouteConflict(old, plan.Loses, now, r)
		c.addRouteConflict(now, plan.Wins, old, r)
	}
}

// reportShadowedMatch handles a route match whose sample request is taken by another match after the change. If the
// match belongs to a changed route, it adds a route conflict or a note to the result.
func (c *comparison) reportShadowedMatch(m explain.Match, a explain.Answer, r plan.Request) {
	switch {
	case !c.changed[nameOfRoute(m.Object)]:
	case slices.Contains(a.Others, m.Name):
		c.addRouteConflict(a.Object, plan.Wins, m.Object, r)
	case c.firstSeen(m.Name):
		c.addNote("no sample reaches %s: it was tried with %s", m.Name, r)
	}
}

func (c *comparison) addRouteConflict(own record.Object, effect string, other record.Object, r plan.Request) {
	route, against := nameOfRoute(own), nameOfRoute(other)
	if route != "" && !c.changed[route] && own.Namespace != other.Namespace &&
		c.firstSeen([3]string{route, effect, against}) {
		c.result.Routes.Add(plan.Contest{Route: route, Effect: effect, Against: against, Request: r})
	}
}
