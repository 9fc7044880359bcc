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

// A source delivers a stand-in for an object that it cannot decode. Any tenant can cause that, so it concerns only the
// units that read this object. Its last readable version stays in use. If the compiler has none, the object is unknown,
// and those units keep their records. An AccessPolicy closes its targets instead, because it may have gained some.

// setUnreadable records that the object of an event is a stand-in.
func (c *Compiler) setUnreadable(e event.Event, dirty map[record.Key]struct{}) {
	if in := (input{e.Kind, e.Namespace, e.Name}); !c.unreadable[in] {
		c.unreadable[in] = true
		c.restoreRoute(e, dirty)
	}
}

// clearUnreadable records that an object is no stand-in. If the object was one and has no fact, it marks the units that
// have kept their records because of that.
func (c *Compiler) clearUnreadable(in input, dirty map[record.Key]struct{}) {
	if !c.unreadable[in] {
		return
	}
	delete(c.unreadable, in)
	if _, known := c.facts[in]; known {
		return
	}
	c.mustSweep = true // it may have a committed record, which this compiler has not made
	for _, read := range []string{in.kind, in.kind + inputPorts, in.kind + "/class", in.kind + "/controller"} {
		c.markReaders([]input{{read, in.namespace, in.name}}, dirty)
	}
}

// restoreRoute takes the last readable version of a route from its committed record, as after a restart, so that it
// goes on obeying grants and policies.
func (c *Compiler) restoreRoute(e event.Event, dirty map[record.Key]struct{}) {
	k, own := c.unitOf(e)
	if !own || k.Kind != record.KindRoute || c.cfg.Committed == nil || c.facts[objectOf(k)] != nil {
		return
	}
	var route record.Route
	if record.Unmarshal(c.cfg.Committed(k), &route) != nil {
		return
	}
	if f := factOfSpec(route); f != nil {
		c.facts[objectOf(k)], dirty[k] = f, struct{}{}
		c.updateQuota(objectOf(k), f)
	}
}

// keepReadable copies the last readable spec and targets, if there are any, into the fact of a policy's stand-in. After
// a restart, those of a TrafficPolicy come from its committed record.
func (c *Compiler) keepReadable(fact, old any) {
	p, _ := fact.(*attach.Policy)
	last, _ := old.(*attach.Policy)
	if p == nil || p.Unreadable == "" || p.Object.Kind == kindAccess {
		return
	}
	p.Unknown = last == nil || last.Unknown
	if !p.Unknown {
		p.Spec, p.Targets = last.Spec, last.Targets
		return
	}
	var spec policyv1.TrafficPolicySpec
	if _, ok := c.committedSpec(p.Object, &spec); ok && p.Object.Kind == kindTrafficPolicy &&
		!reflect.DeepEqual(spec, policyv1.TrafficPolicySpec{TargetRefs: spec.TargetRefs}) { // as a stand-in has
		p.Spec, p.Targets, p.Unknown = &spec, targetsOf(spec.TargetRefs), false
	}
}

// keepMatches gives the rate limits of an AccessPolicy the matches back that the same generation had before. An earlier
// CRD hides them without a trace in the object, because they are inside a list. Only an API server's generations prove
// that nobody has changed a spec.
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

// readPolicies returns the policies whose spec is known. If there are others, the unit is incomplete.
func (v *view) readPolicies(policies attach.Candidates) attach.Candidates {
	known := slices.DeleteFunc(policies, func(p *attach.Policy) bool { return p.Unknown })
	v.incomplete = v.incomplete || len(known) < len(policies)
	return known
}

// unreadableProblem returns the problem of a policy that has a stand-in.
func unreadableProblem(p *attach.Policy) record.Problem {
	return accepted(string(gatewayv1.PolicyReasonInvalid), "the policy cannot be read: "+p.Unreadable)
}
