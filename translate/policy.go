package translate

import (
	"reflect"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/internal/recordname"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A policy and its targets share a namespace. The unit that compiles a target therefore reads the policy, and the
// target's record holds its effect. The policy's own record only serves its status.

// policyKind is what differs between the kinds of policies.
type policyKind struct {
	// refuse returns why a target cannot have such a policy, nil = it can.
	refuse func(v *view, p *attach.Policy, t attach.Target) *record.Problem
	// describe adds the problems of the spec to the record of a policy, and what else its status depends on.
	describe func(v *view, p *attach.Policy, out *record.Policy)
}

var policyKinds = map[string]policyKind{
	kindBackendTLS:    {refuseTLSTarget, describeTLS},
	kindTraffic:       {refuseBudgetTarget, describeBudget},
	kindTelemetry:     {refuseTelemetryTarget, describeTelemetry},
	kindAccess:        {refuseAccessTarget, describeAccess},
	kindTrafficPolicy: {refuseTrafficTarget, describeTraffic},
}

// policyFact returns the fact of a policy. The types of policies have no common methods, but all have the field Spec.
func policyFact(id identity, o event.Object) *attach.Policy {
	spec := reflect.ValueOf(o).Elem().FieldByName("Spec")
	copied := reflect.New(spec.Type())
	copied.Elem().Set(spec)
	p := &attach.Policy{Object: id.object, Created: id.created, Spec: copied.Interface(),
		Unreadable: o.GetAnnotations()[event.AnnotationUnreadable]}
	if refs := spec.FieldByName("TargetRefs"); refs.IsValid() {
		p.Targets = targetsOf(refs.Interface())
	}
	return p
}

func targetsOf(refs any) []attach.Target {
	switch refs := refs.(type) {
	case []gatewayv1.LocalPolicyTargetReference:
		return wholeTargets(refs)
	case []gatewayv1.LocalObjectReference:
		return wholeTargets(refs)
	}
	return sectionTargets(refs.([]gatewayv1.LocalPolicyTargetReferenceWithSectionName))
}

// specOf returns the spec of a policy, whose type follows from its kind.
func specOf[T any](p *attach.Policy) *T { return p.Spec.(*T) }

func sectionTargets(refs []gatewayv1.LocalPolicyTargetReferenceWithSectionName) (out []attach.Target) {
	for _, r := range refs {
		out = append(out, attach.Target{Group: string(r.Group), Kind: string(r.Kind), Name: string(r.Name),
			Section: string(value(r.SectionName))})
	}
	return out
}

func wholeTargets[T gatewayv1.LocalPolicyTargetReference | gatewayv1.LocalObjectReference](
	refs []T) (out []attach.Target) {
	for _, ref := range refs {
		r := gatewayv1.LocalObjectReference(ref)
		out = append(out, attach.Target{Group: string(r.Group), Kind: string(r.Kind), Name: string(r.Name)})
	}
	return out
}

// candidatesOf names the set of the policies of a kind that target an object.
func candidatesOf(kind, namespace string, t attach.Target) input {
	return input{kind + "/all", namespace, record.Join(t.Kind, t.Name)}
}

// candidates returns the policies of a kind that target an object.
func (v *view) candidates(kind, namespace string, t attach.Target) attach.Candidates {
	return v.readPolicies(set[attach.Policy](v, candidatesOf(kind, namespace, t)))
}

// compilePolicy compiles the record of a policy.
func compilePolicy(v *view, k record.Key) compiled {
	kind, name := recordname.Split(k.Name)
	if kind == record.InferencePool && !v.c.cfg.Allows(format.Processing) {
		return compiled{}
	}
	if status := backendKinds[kind].status; status != nil {
		return compiled{value: status(v, k.Namespace, name)}
	}
	p, rules := fact[attach.Policy](v, kind, k.Namespace, name), policyKinds[kind]
	outcomes := attach.Judge(p, func(t attach.Target) *record.Problem { return rules.refuse(v, p, t) },
		func(t attach.Target) attach.Candidates {
			if kind == kindAccess { // ignoring one of two would admit what it refuses
				return nil
			}
			return set[attach.Policy](v, candidatesOf(kind, k.Namespace, t))
		})
	out := record.Policy{Object: p.Object, Problems: attach.Problems(outcomes), Overruled: map[string]record.Problem{}}
	for _, o := range outcomes {
		if backend := backendOfTarget(o.Target); backend != "" && !slices.Contains(out.Services, backend) {
			out.Services = append(out.Services, backend)
		}
		if !isGateway(o.Target) {
			continue
		}
		if !slices.Contains(out.Gateways, o.Name) {
			out.Gateways = append(out.Gateways, o.Name)
		}
		if o.Overruled && o.Section == "" {
			out.Overruled[o.Name] = *o.Problem
		}
	}
	if p.Unreadable != "" {
		out.Problems, v.incomplete = slices.Insert(out.Problems, 0, unreadableProblem(p)), false
	} else {
		rules.describe(v, p, &out)
	}
	if kind == kindAccess || kind == kindTrafficPolicy {
		describeOwn(v, outcomes, &out)
		out.Spec = v.keptPolicySpec(p)
	}
	return compiled{value: out}
}

func isService(t attach.Target) bool { return t.Group == "" && t.Kind == "Service" }

func isGateway(t attach.Target) bool { return t.Group == gatewayv1.GroupName && t.Kind == "Gateway" }

// targetOfObject returns an object of the Gateway API as the target of policies.
func targetOfObject(o record.Object) attach.Target {
	return attach.Target{Group: gatewayv1.GroupName, Kind: o.Kind, Name: o.Name}
}

// absentTarget returns the problem of a target that does not exist, nil = it exists.
func absentTarget(v *view, namespace string, t attach.Target) *record.Problem {
	if v.read(input{t.Kind, namespace, t.Name}) != nil {
		return nil
	}
	return attach.NotFound("%s %s does not exist: create it, or name another", t.Kind, t.Name)
}
