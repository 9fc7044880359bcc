package translate

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/internal/feature"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
	"github.com/fleetgate/fleetgate/translate/internal/recordname"
	"github.com/fleetgate/fleetgate/translate/record"
)

// This file has what the policies of the group fleetgate.io share.

// kindTrafficPolicy is the kind of the policy that says how requests, responses and backends are treated.
const kindTrafficPolicy = policyv1.KindTraffic

// ownPolicies returns the policies of a kind that target a route, a Gateway or a ListenerSet. They count as a part of
// the object (see placeInSets), so that the many objects without policies have no further dependency.
func (v *view) ownPolicies(kind string, of record.Object) (out attach.Candidates) {
	v.reads.Add(input{of.Kind, of.Namespace, of.Name})
	if kind != kindAccess && !v.c.cfg.Allows(format.Policies) {
		return nil
	}
	in := candidatesOf(kind, of.Namespace, targetOfObject(of))
	members := v.c.sets[in]
	if len(members) == 0 && kind != kindAccess { // for those, see inDoubt
		v.missingInSet(in)
	}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		out = append(out, members[name].(*attach.Policy))
	}
	return v.readPolicies(out)
}

// ownerOfSet returns the object whose policies a set holds, if ownPolicies reads that set.
func ownerOfSet(set input) (input, bool) {
	kind, name := recordname.Split(set.name)
	own := set.kind == kindAccess+"/all" || set.kind == kindTrafficPolicy+"/all"
	return input{kind, set.namespace, name}, own && kind != "Service"
}

// sectionsOf returns the names of the listeners, rules or ports of an object.
func sectionsOf(object any) (out []string) {
	switch f := object.(type) {
	case *serviceFact:
		for _, p := range f.ports {
			out = append(out, p.name)
		}
	case *routeFact:
		if s := streamOf(f); s != nil {
			for _, name := range s.names {
				out = append(out, string(value(name)))
			}
			break
		}
		for _, r := range lower(f).rules {
			out = append(out, string(value(r.Name)))
		}
	default:
		for _, l := range listenersIn(f) {
			out = append(out, string(l.Name))
		}
	}
	return out
}

// absentSection returns the problem of a target whose object or section does not exist, nil = both do.
func absentSection(v *view, namespace string, t attach.Target) *record.Problem {
	if p := absentTarget(v, namespace, t); p != nil {
		return p
	}
	if t.Section != "" && !slices.Contains(sectionsOf(v.read(input{t.Kind, namespace, t.Name})), t.Section) {
		return attach.NotFound("%s %s has nothing named %s: correct sectionName", t.Kind, t.Name, t.Section)
	}
	return nil
}

// traffic compiles a TrafficPolicy.
func (v *view) traffic(p *attach.Policy) ([]feature.Effect, []record.Problem) {
	return feature.Traffic(specOf[policyv1.TrafficPolicySpec](p), objectsOf{v, p.Object})
}

func describeTraffic(v *view, p *attach.Policy, out *record.Policy) {
	effects, problems := v.traffic(p)
	_, ofBackends := backendSettings(p)
	out.Problems = slices.Concat(out.Problems, misplacedFields(p, effects), serviceFieldProblems(v, p))
	for _, problem := range append(problems, ofBackends...) {
		problem.Message += "; the field is ignored"
		if isRefusal(problem) {
			problem.Condition = "PartiallyInvalid"
		}
		out.Problems = append(out.Problems, problem)
	}
}

func refuseTrafficTarget(v *view, p *attach.Policy, t attach.Target) *record.Problem {
	http := slices.Contains([]string{"Gateway", "ListenerSet", "HTTPRoute", "GRPCRoute"}, t.Kind)
	if t.Kind == "Service" && t.Group != "" {
		return attach.NotFound(`target %s has the group %s: write group: ""`, t, t.Group)
	}
	if !mayTarget(kindTrafficPolicy, t) && (t.Group != gatewayv1.GroupName || !http) {
		return attach.NotFound("target %s is no Gateway, ListenerSet, HTTPRoute, GRPCRoute, Service or XBackend: "+
			"name one of these", t)
	}
	return absentSection(v, p.Object.Namespace, t)
}

// describeOwn adds to the record of a policy what only those of the group fleetgate.io have.
func describeOwn(v *view, outcomes []attach.Outcome, out *record.Policy) {
	if !v.c.cfg.Allows(format.Policies) {
		out.Problems = append(out.Problems, accepted("Pending", "the policy "+notYetEnforced))
		return
	}
	for _, o := range outcomes {
		out.Targets = append(out.Targets, record.Target{Kind: o.Kind, Name: o.Name, Section: o.Section,
			Problem: o.Problem})
	}
}

// listenerPolicies returns the policies of a Gateway or a ListenerSet and of its listeners, and sets view.access.
func listenerPolicies(v *view, owner record.Object, object any) (out []record.Attached) {
	access, traffic := v.ownPolicies(kindAccess, owner), v.ownPolicies(kindTrafficPolicy, owner)
	sections := slices.Compact(slices.Sorted(slices.Values(append(sectionsOf(object), ""))))
	target, versions := targetOfObject(owner), []string(nil)
	for _, target.Section = range sections {
		for _, p := range v.enforcing(access).All(target) {
			versions = append(versions, target.Section, accessVersion(p))
		}
	}
	v.setAccess(versions)
	var enforced, reported regexBudget
	for _, target.Section = range sections {
		copies := 1
		if target.Section == "" && owner.Kind == "ListenerSet" { // its proxies belong to another
			copies = max(len(sections)-1, 1)
		}
		for _, p := range access.All(target) {
			if v.reports(p) {
				out = append(out, reported.chargeListener(v.ofTarget(p), target.Section, copies))
			}
		}
		own := headerplan.Order(v.enforcing(access).All(target), checkOf)
		for i, p := range own {
			out = append(out, enforced.chargeListener(v.guard(p), target.Section, copies))
			if i == 0 {
				removeForged(out[len(out)-1].Guard, own, access.All(target.Whole()))
			}
		}
		if p := traffic.Winner(target); p != nil {
			effects, _ := v.traffic(p)
			out = append(out, record.Attached{Policy: p.Object, Section: target.Section,
				Settings: append(v.settingsOf(effects), gatewayDefaults(p, target)...)})
		}
	}
	return out
}

func listenerGuard(g *feature.Guard, section string) record.Attached {
	out := attachGuard(g, section)
	for _, stage := range append(slices.Clip(g.Stages), g.Quota) {
		if stage != nil && len(g.Problems) == 0 {
			out.Guard.Stages = append(out.Guard.Stages, mustBytes(stage, nil))
		}
	}
	return out
}

func (v *view) settingsOf(effects []feature.Effect) (out []record.Setting) {
	for _, e := range effects {
		s := v.switchSetting(e.Field, e.Value, !e.Off)
		s.Filter = e.Filter
		if e.Config != nil {
			s.Config = mustBytes(e.Config, nil)
		}
		if e.Action != nil {
			s.Action = envoy.PartOfAction(e.Action)
		}
		out = append(out, s)
	}
	return out
}

// objectsOf gives the features of a policy the objects that it refers to.
type objectsOf struct {
	v     *view
	owner record.Object
}

func (o objectsOf) Allows(level int) bool { return o.v.c.cfg.Allows(level) }

func (o objectsOf) Data(kind, name string) (map[string][]byte, error) {
	switch f := o.v.read(input{kind, o.owner.Namespace, name}).(type) {
	case *secretFact:
		return f.data, nil
	case *authoritiesFact:
		return f.data, nil
	}
	return nil, &feature.Unresolved{Reason: feature.ReasonInvalidData, Code: record.CodeReferentNotFound,
		Cause:   record.Cause{Kind: kind, Namespace: o.owner.Namespace, Name: name},
		Message: fmt.Sprintf("%s %s %s", kind, name, o.v.absence(kind, o.owner.Namespace, name))}
}

func (o objectsOf) Server(ref gatewayv1.BackendObjectReference, grpc bool) (feature.Server, error) {
	k, problem := resolveServer(o.v, o.owner, ref, record.RoleForward, grpc)
	if problem != nil {
		return feature.Server{}, &feature.Unresolved{Reason: problem.Reason, Message: problem.Message,
			Code: problem.Code, Cause: problem.Cause}
	}
	return feature.Server{Key: k, Cluster: record.ClusterName(k), Authority: authority(o.v, k)}, nil
}

// mustJSON encodes a spec, which was decoded from JSON. A failure is left to the panic guard.
func mustJSON(spec any) []byte {
	text, err := json.Marshal(spec)
	if err != nil {
		panic(fmt.Errorf("translate: encode %T: %w", spec, err))
	}
	return text
}
