package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

func reportsRollback(p gatewayv1.RouteParentStatus) bool {
	c := meta.FindStatusCondition(p.Conditions, status.ConditionRouteProgrammed)
	return c != nil && c.Reason == api.RolledBack
}

// withRollback returns the route with a condition about its rollback at the front of each parent's conditions. That
// condition also mentions any problem of the version that is served. A route that is not rolled back is returned
// unchanged.
func withRollback(route api.Route, s assemble.RouteStatus) api.Route {
	if !s.RolledBack {
		return route
	}
	route.RolledBack, route.Held = s.Pending, s.Held != ""
	if len(route.Parents) == 0 {
		route.Parents = []api.Parent{{Parent: "<none>"}}
	}
	for i, p := range route.Parents {
		first := api.Condition{Type: api.ConditionProgrammed, Status: "False", Reason: cmp.Or(s.Held, api.RolledBack),
			Message: s.Pending, ObservedGeneration: s.Object.Generation}
		others := slices.DeleteFunc(p.Conditions, func(c api.Condition) bool { return c.Type == first.Type })
		if bad := api.FirstBad(others); bad != nil {
			first.Message += "; that version has a problem: " + bad.Reason + ": " + bad.Message
		}
		first.Message += fmt.Sprintf("; change the route, or run fleetgate rollback %s/%s -n %s --cluster %s --undo",
			strings.ToLower(route.Kind), route.Name, route.Namespace, route.Cluster)
		route.Parents[i].Conditions = append([]api.Condition{first.Graded()}, others...)
	}
	return route
}

// countRouteProxies counts how many proxies run the served version of a route, out of all proxies that should. It
// returns nil if the served version is no longer the one that the argument describes.
func (b *Builder) countRouteProxies(route api.Route) *api.Count {
	k := record.Key{Cluster: route.Cluster, Namespace: route.Namespace, Kind: record.KindRoute,
		Name: record.Join(route.Kind, route.Name)}
	s, ok := b.Pipeline.Route(k)
	if !ok || s.Index != route.Index {
		return nil
	}
	out, counted := &api.Count{}, map[string]bool{"": true}
	for _, p := range s.Parents {
		if !counted[p.Fleet] {
			c := b.Statuses.State.Converged(p.Fleet, s.Index, k)
			counted[p.Fleet], out.Good, out.Total = true, out.Good+c.Acked, out.Total+c.Counted
		}
	}
	return out
}
