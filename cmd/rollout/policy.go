package rollout

import (
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
)

func servedPolicies(v api.View) (out []served) {
	for _, p := range v.Policies {
		o := served{cluster: p.Cluster, kind: p.Kind, namespace: p.Namespace, name: p.Name, where: p.Where,
			gone:   p.Gone,
			newest: max(p.Newest, p.Generation), spec: p.SpecHash, programmed: "Programmed", unread: p.Unread,
			failure: p.Failure, global: p.Global}
		for _, a := range p.Ancestors {
			if a.Controller == "" {
				o.parts = append(o.parts, a.Conditions)
			}
		}
		out = append(out, o)
	}
	return out
}

// Misapplied reports whether the target is a policy that is invalid, loses a conflict with another policy, refers to an
// object that does not exist, or has had one of its headers dropped. Judge returns Pending in these cases, rather than
// a failure, because a change to another object may still arrive and fix the policy.
func (t Target) Misapplied(v api.View) bool {
	if t.Deleted {
		return false
	}
	for _, o := range t.objects(api.View{Policies: v.Policies}) {
		if slices.ContainsFunc(slices.Concat(o.parts...), func(c api.Condition) bool {
			return c.Bad() && c.ObservedGeneration >= o.newest &&
				(c.Type != o.programmed || c.Reason == "TargetNotFound" || c.Reason == "HeaderDropped")
		}) {
			return true
		}
	}
	return false
}
