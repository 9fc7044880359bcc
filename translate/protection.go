package translate

import (
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/internal/feature"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Protection returns what identifies the AccessPolicies that an earlier content of a route would have among the objects
// of events, "" = none. It equals record.AccessIn of the newest content if the same requests pass the same policies.
func Protection(cfg Config, events []event.Event, earlier record.Content) string {
	var route record.Route
	if record.UnmarshalWhole(earlier.Payload, &route) != nil {
		return ""
	}
	cfg.Owns = func(string) bool { return false }
	v := &view{c: New(cfg)}
	v.c.Apply(events)
	if f := factOfSpec(route); f != nil {
		compileSpec(v, f)
	} else if len(v.enforcing(v.ownPolicies(kindAccess, route.Object))) > 0 {
		return record.ReasonNotEnforced // without its spec, it cannot be compiled with them
	}
	return v.access
}

// Foresee returns the routing that an earlier content of a route would have among the objects of events, once all its
// AccessPolicies can be enforced. Only the owner of a shard reads their Secrets, so the settings of such policies are
// taken from known contents of the route. The result is for comparisons, and must never be served.
func Foresee(cfg Config, events []event.Event, key record.Key, earlier record.Content,
	known []record.Content) record.Content {
	var route record.Route
	if record.UnmarshalWhole(earlier.Payload, &route) != nil || factOfSpec(route) == nil {
		return earlier
	}
	cfg.Owns = func(string) bool { return false }
	v := &view{c: New(cfg), assumed: map[string][]record.Setting{}}
	for _, c := range known {
		var other struct{ Policies []record.Attached }
		_ = record.Unmarshal(c.Payload, &other) // without its settings, a policy counts as weaker
		for _, a := range other.Policies {
			if a.Guard != nil && a.Guard.Problem == nil && v.assumed[a.Policy.Name] == nil {
				v.assumed[a.Policy.Name] = a.Settings
			}
		}
	}
	v.c.Apply(events)
	route = compileSpec(v, factOfSpec(route))
	return pack(key, compiled{value: route, refs: refsOfRoute(route)}).Content()
}

// assume returns a policy as Foresee takes it. In all other units, it returns the policy itself.
func (v *view) assume(g *feature.Guard) *feature.Guard {
	if v.assumed == nil || len(g.Problems) == 0 {
		return g
	}
	return &feature.Guard{Cluster: g.Cluster, Policy: g.Policy, Spec: g.Spec, Reports: g.Reports, Allows: g.Allows,
		Settings: v.assumed[g.Policy.Name]}
}

// Closed returns a content of a route that answers no request, until the owner of its shard compiles it again.
func Closed(route record.Key, c record.Content) record.Content {
	return closePut(Put{Key: route, Payload: c.Payload}, "its AccessPolicies are being compiled").Content()
}

// Weakens reports whether an earlier content of a route (see SetEarlier) cannot be served, because other requests
// would pass the route's AccessPolicies with it.
func (c *Compiler) Weakens(route record.Key, earlier record.Content) bool {
	_, postponed := c.backlog.since[route]
	newest, old := c.results[route], c.results[route.Earlier(earlier.Hash)]
	return !postponed && newest != nil && old != nil && newest.access != "" && newest.access != old.access
}
