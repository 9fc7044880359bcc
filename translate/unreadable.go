package translate

import (
	"reflect"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A source delivers a placeholder for an object that it cannot decode. Any tenant can create such an object, so the
// effect must be limited to the records that depend on it. The object's last readable version stays in use. If the
// compiler has no readable version, the dependent records keep their current content. An unreadable AccessPolicy
// instead makes its targets fail closed, because its last readable version may lack targets that were added since.

// setUnreadable records that the object of an event is a placeholder for an unreadable object.
func (c *Compiler) setUnreadable(e event.Event, dirty map[record.Key]struct{}) {
	if in := (input{e.Kind, e.Namespace, e.Name}); !c.unreadable[in] {
		c.unreadable[in] = true
		c.restoreRoute(e, dirty)
	}
}

// clearUnreadable records that an object is readable or deleted. If it was unreadable and the compiler has no earlier
// version of it, the records that depend on it were left unchanged. clearUnreadable marks these records as dirty.
func (c *Compiler) clearUnreadable(in input, dirty map[record.Key]struct{}) {
	if !c.unreadable[in] {
		return
	}
	delete(c.unreadable, in)
	if _, known := c.facts[in]; known {
		return
	}
	c.mustSweep = true // The object may have a committed record that this compiler did not produce.
	for _, read := range []string{in.kind, in.kind + inputPorts, in.kind + "/class", in.kind + "/controller"} {
		c.markDependentsDirty([]input{{read, in.namespace, in.name}}, dirty)
	}
}

// restoreRoute recovers the last readable version of a route from its committed record, for example after a restart.
// The route then continues to follow changes to grants and policies.
func (c *Compiler) restoreRoute(e event.Event, dirty map[record.Key]struct{}) {
	k, own := c.unitOf(e)
	if !own || k.Kind != record.KindRoute || c.cfg.Committed == nil || c.facts[objectOf(k)] != nil {
		return
	}
	var route record.Route
	if record.Unmarshal(c.cfg.Committed(k), &route) != nil {
		return
	}
	if f := routeFactFromRecord(route); f != nil {
		c.facts[objectOf(k)], dirty[k] = f, struct{}{}
		c.updateQuota(objectOf(k), f)
	}
}

// keepReadable copies the last readable spec and targets, if any, into the fact of an unreadable policy. After a
// restart, it takes a TrafficPolicy's spec and targets from the committed record.
func (c *Compiler) keepReadable(fact, old any) {
	p, _ := fact.(*attach.Policy)
	last, _ := old.(*attach.Policy)
	if p == nil || p.Unreadable == "" || p.Object.Kind == kindAccess {
		return
	}
	p.SpecUnknown = last == nil || last.SpecUnknown
	if !p.SpecUnknown {
		p.Spec, p.Targets = last.Spec, last.Targets
		return
	}
	var spec policyv1.TrafficPolicySpec
	if _, ok := c.committedSpec(p.Object, &spec); ok && p.Object.Kind == kindTrafficPolicy &&
		// A placeholder has only targets.
		!reflect.DeepEqual(spec, policyv1.TrafficPolicySpec{TargetRefs: spec.TargetRefs}) {
		p.Spec, p.Targets, p.SpecUnknown = &spec, targetsOf(spec.TargetRefs), false
	}
}

// keepMatches restores the match fields of an AccessPolicy's rate limits, if the compiler has seen the same generation
// of the policy with these fields. An API server with an older CRD drops the fields, and nothing else in the object
// shows the loss, because the fields are inside a list. keepMatches acts only on objects from an API server, because in
// other sources an unchanged generation does not prove an unchanged spec.
func (c *Compiler) keepMatches(fact, old any) {
	p, _ := fact.(*attach.Policy)
	if p == nil || p.Object.Kind != kindAccess || p.Object.UID == "" || !c.cfg.SlicesFollow {
		return
	}
	spec := specOf[policyv1.AccessPolicySpec](p)
	if len(spec.RateLimits) == 0 ||
		slices.ContainsFunc(spec.RateLimits, func(l policyv1.RateLimit) bool { return l.Match != nil }) {
		return
	}
	var was record.Object
	var before policyv1.AccessPolicySpec
	if last, ok := old.(*attach.Policy); ok {
		was, before = last.Object, *specOf[policyv1.AccessPolicySpec](last)
	} else {
		was, _ = c.committedSpec(p.Object, &before)
	}
	if was == p.Object && len(before.RateLimits) == len(spec.RateLimits) {
		spec.RateLimits = slices.Clone(spec.RateLimits)
		for i, l := range before.RateLimits {
			spec.RateLimits[i].Match = l.Match
		}
	}
}

// readPolicies returns the policies whose spec is known. If any spec is unknown, it marks the record being compiled as
// incomplete.
func (v *view) readPolicies(policies attach.Candidates) attach.Candidates {
	known := slices.DeleteFunc(policies, func(p *attach.Policy) bool { return p.SpecUnknown })
	v.incomplete = v.incomplete || len(known) < len(policies)
	return known
}

// unreadableProblem returns the problem of a policy that cannot be decoded.
func unreadableProblem(p *attach.Policy) record.Problem {
	return accepted(string(gatewayv1.PolicyReasonInvalid), "the policy cannot be read: "+p.Unreadable)
}
