package rollout

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/format"
)

// JudgeRollback reports whether an accepted request to roll a route back, or to undo a rollback, has reached the
// proxies. The view must be the answer to a query for the route's cluster, namespace and name.
func JudgeRollback(v api.View, q api.RollbackRequest, accepted api.RollbackAnswer) (Outcome, string) {
	if v.Leader == "" || v.Index < accepted.Index {
		return Pending, "the leader has not reported on it"
	}
	i := slices.IndexFunc(v.Routes, func(r api.Route) bool { return r.Kind == q.Kind })
	if i < 0 && accepted.RolledBack {
		return Pending, "the route is not served"
	}
	if i < 0 {
		return judgeDeleted(v, nil)
	}
	route := v.Routes[i]
	rolledBack := route.RolledBack != ""
	// At the oldest format level, the end of a rollback does not give the route a new index.
	applied := route.Index >= accepted.Index || !rolledBack && v.Format != nil && v.Format.Level < format.Resolving
	switch {
	case rolledBack != accepted.RolledBack && route.Index > accepted.Index:
		return Impossible, "another change has followed: see fleetgate history"
	case rolledBack != accepted.RolledBack || !applied:
		return Pending, "the leader has not reported on it"
	}
	return judgeProxies(route.Proxies)
}

// judgeRolledBack reports whether the target route is rolled back in every member cluster that has the route, and
// whether all its proxies run the restored version.
func (t Target) judgeRolledBack(v api.View) (Outcome, string) {
	var sum *api.Count
	for _, r := range v.Routes {
		if r.Kind != t.Kind {
			continue
		}
		if r.RolledBack == "" {
			return Pending, "it has no rollback in cluster " + r.Cluster
		}
		if r.Proxies == nil {
			return judgeProxies(nil)
		}
		sum = cmp.Or(sum, &api.Count{})
		sum.Good, sum.Total = sum.Good+r.Proxies.Good, sum.Total+r.Proxies.Total
	}
	if sum == nil {
		return Pending, "there is no such object"
	}
	return judgeProxies(sum)
}

// judgeProxies returns Reached if all counted proxies run the served version of a route, and Pending otherwise. It also
// returns a message for the user, such as "3 of 4 proxies".
func judgeProxies(c *api.Count) (Outcome, string) {
	switch {
	case c == nil:
		return Pending, "the leader has not counted the proxies"
	case c.Good < c.Total:
		return Pending, fmt.Sprintf("%d of %d proxies", c.Good, c.Total)
	}
	return Reached, fmt.Sprintf("%d of %d proxies", c.Good, c.Total)
}
