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

// findContests lists the unchanged routes that lose a request or get it.
func (c *comparison) findContests(at port, before, after explain.Answer, r plan.Request) {
	if old, now := before.Object, after.Object; at.gateway.Cluster == c.result.Cluster {
		c.addContest(old, plan.Loses, now, r)
		c.addContest(now, plan.Wins, old, r)
	}
}

// shadowed handles a match that does not get its own sample after the change.
func (c *comparison) shadowed(m explain.Match, a explain.Answer, r plan.Request) {
	switch {
	case !c.changed[nameOfRoute(m.Object)]:
	case slices.Contains(a.Others, m.Name):
		c.addContest(a.Object, plan.Wins, m.Object, r)
	case c.isNew(m.Name):
		c.note("no sample reaches %s: it was tried with %s", m.Name, r)
	}
}

func (c *comparison) addContest(own record.Object, effect string, other record.Object, r plan.Request) {
	route, against := nameOfRoute(own), nameOfRoute(other)
	if route != "" && !c.changed[route] && own.Namespace != other.Namespace &&
		c.isNew([3]string{route, effect, against}) {
		c.result.Routes.Add(plan.Contest{Route: route, Effect: effect, Against: against, Request: r})
	}
}
