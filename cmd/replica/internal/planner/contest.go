package planner

import (
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/plan"
	"github.com/fleetgate/fleetgate/translate/explain"
)

// objectOf returns the route of "Kind namespace/name, rule N, match N".
func objectOf(match string) string {
	object, _, _ := strings.Cut(match, ",")
	return object
}

func namespaceOf(route string) string {
	_, name, _ := strings.Cut(route, " ")
	namespace, _, _ := strings.Cut(name, "/")
	return namespace
}

// findContests lists the unchanged routes that lose a request or get it.
func (c *comparison) findContests(at port, before, after explain.Answer, r plan.Request) {
	if old, now := objectOf(before.Route), objectOf(after.Route); at.gateway.Cluster == c.result.Cluster {
		c.addContest(old, plan.Loses, now, r)
		c.addContest(now, plan.Wins, old, r)
	}
}

// shadowed handles a match that does not get its own sample after the change.
func (c *comparison) shadowed(m explain.Match, a explain.Answer, r plan.Request) {
	switch route := objectOf(m.Name); {
	case !c.changed[route]:
	case slices.Contains(a.Others, m.Name):
		c.addContest(objectOf(a.Route), plan.Wins, route, r)
	case c.isNew(m.Name):
		c.note("no sample reaches %s: it was tried with %s", m.Name, r)
	}
}

func (c *comparison) addContest(route, effect, against string, r plan.Request) {
	if route != "" && !c.changed[route] && namespaceOf(route) != namespaceOf(against) &&
		c.isNew([3]string{route, effect, against}) {
		c.result.Routes.Add(plan.Contest{Route: route, Effect: effect, Against: against, Request: r})
	}
}
