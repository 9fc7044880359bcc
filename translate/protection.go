package translate

import (
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/internal/feature"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Protection returns a hash of the AccessPolicies that would apply to an earlier content of a route, given the objects
// in events. It returns "" if no policy would apply. The hash equals record.AccessIn of the newest content if both
// contents apply the same policies to the same requests.
func Protection(cfg Config, events []event.Event, earlier record.Content) string {
	var route record.Route
	if record.UnmarshalWhole(earlier.Payload, &route) != nil {
		return ""
	}
	cfg.Owns = func(string) bool { return false }
	v := &view{c: New(cfg)}
	v.c.Apply(events)
	if f := routeFactFromRecord(route); f != nil {
		compileSpec(v, f)
	} else if len(v.enforcedPolicies(v.policiesTargeting(kindAccess, route.Object))) > 0 {
		return record.ReasonNotEnforced // Without its spec, the route cannot be recompiled with the policies.
	}
	return v.access
}

// Foresee predicts how an earlier content of a route would route requests once all its AccessPolicies can be enforced.
// It resolves references against the objects in events. A policy that needs a Secret cannot be compiled here, because
// only the shard's owner reads Secrets. Foresee copies the settings of such a policy from other contents of the same
// route, which the last argument holds. The result is only for comparison, and must never be served.
func Foresee(cfg Config, events []event.Event, key record.Key, earlier record.Content,
	known []record.Content) record.Content {
	var route record.Route
	if record.UnmarshalWhole(earlier.Payload, &route) != nil || routeFactFromRecord(route) == nil {
		return earlier
	}
	cfg.Owns = func(string) bool { return false }
	v := &view{c: New(cfg), assumed: map[string][]record.Setting{}}
	for _, c := range known {
		var other struct{ Policies []record.Attached }
		// On error, Foresee finds no settings for the policies, so the prediction errs towards weaker protection.
		_ = record.Unmarshal(c.Payload, &other)
		for _, a := range other.Policies {
			if a.Guard != nil && a.Guard.Problem == nil && v.assumed[a.Policy.Name] == nil {
				v.assumed[a.Policy.Name] = a.Settings
			}
		}
	}
	v.c.Apply(events)
	route = compileSpec(v, routeFactFromRecord(route))
	return pack(key, compiled{value: route, refs: refsOfRoute(route)}).Content()
}

// withAssumedSettings replaces a policy that failed to compile with a valid stand-in, whose settings come from
// view.assumed. Only Foresee sets that map. In all other compilations, the policy is returned unchanged.
func (v *view) withAssumedSettings(g *feature.AccessPolicyCompiler) *feature.AccessPolicyCompiler {
	if v.assumed == nil || len(g.Problems) == 0 {
		return g
	}
	return &feature.AccessPolicyCompiler{Cluster: g.Cluster, Policy: g.Policy, Spec: g.Spec, ReportOnly: g.ReportOnly,
		Allows:   g.Allows,
		Settings: v.assumed[g.Policy.Name]}
}

// Closed returns a form of a route's content that denies all requests. It is used until the shard's owner compiles the
// route again.
func Closed(route record.Key, c record.Content) record.Content {
	return closePut(Put{Key: route, Payload: c.Payload}, "its AccessPolicies are being compiled").Content()
}

// Weakens reports whether an earlier content of a route (see SetEarlier) must not be served, because it would apply the
// route's AccessPolicies to different requests than the newest content does.
func (c *Compiler) Weakens(route record.Key, earlier record.Content) bool {
	_, postponed := c.backlog.since[route]
	newest, old := c.results[route], c.results[route.Earlier(earlier.Hash)]
	return !postponed && newest != nil && old != nil && newest.access != "" && newest.access != old.access
}
