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

// This file holds the code that is shared by the policies of the API group fleetgate.io.

// kindTrafficPolicy is the kind of the policy that says how requests, responses and backends are treated.
const kindTrafficPolicy = policyv1.KindTraffic

// policiesTargeting returns the policies of a kind that target a route, a Gateway or a ListenerSet. It makes the record
// being compiled depend on the target object only, and not on the policies. That is enough because placeInSets reports
// a change to these policies as a change to their target, and it saves a dependency for each of the many objects
// without policies.
func (v *view) policiesTargeting(kind string, of record.Object) (out attach.Candidates) {
	v.reads.Add(input{of.Kind, of.Namespace, of.Name})
	if kind != kindAccess && !v.c.cfg.Allows(format.Policies) {
		return nil
	}
	in := candidatesOf(kind, of.Namespace, targetOfObject(of))
	members := v.c.sets[in]
	if len(members) == 0 && kind != kindAccess { // inDoubt handles unknown AccessPolicies.
		v.missingInSet(in)
	}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		out = append(out, members[name].(*attach.Policy))
	}
	return v.readPolicies(out)
}

// targetOfPolicySet returns the object that all policies in a set target. It returns false unless the set holds the
// AccessPolicies or TrafficPolicies of an object other than a Service. Only those sets are read by policiesTargeting.
func targetOfPolicySet(set input) (input, bool) {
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

// checkSectionExists returns a problem if the target's object or section does not exist, and nil otherwise.
func checkSectionExists(v *view, namespace string, t attach.Target) *record.Problem {
	if p := absentTarget(v, namespace, t); p != nil {
		return p
	}
	if t.Section != "" && !slices.Contains(sectionsOf(v.read(input{t.Kind, namespace, t.Name})), t.Section) {
		return attach.NotFound("%s %s has nothing named %s: correct sectionName", t.Kind, t.Name, t.Section)
	}
	return nil
}

// compileTraffic compiles a TrafficPolicy.
func (v *view) compileTraffic(p *attach.Policy) ([]feature.Effect, []record.Problem) {
	return feature.CompileTraffic(specOf[policyv1.TrafficPolicySpec](p), policyResolver{v, p.Object})
}

func describeTraffic(v *view, p *attach.Policy, out *record.Policy) {
	effects, problems := v.compileTraffic(p)
	_, backendProblems := backendSettings(p)
	out.Problems = slices.Concat(out.Problems, ineffectiveFieldProblems(p, effects), serviceFieldProblems(v, p))
	for _, problem := range append(problems, backendProblems...) {
		problem.Message += "; the field is ignored"
		if blocksAcceptance(problem) {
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
		return attach.NotFound("target %s is not a Gateway, ListenerSet, HTTPRoute, GRPCRoute, Service or XBackend: "+
			"name an object of one of these kinds", t)
	}
	return checkSectionExists(v, p.Object.Namespace, t)
}

// describeOwn fills in the parts of a policy's record that only policies of the API group fleetgate.io have.
func describeOwn(v *view, outcomes []attach.Outcome, out *record.Policy) {
	if !v.c.cfg.Allows(format.Policies) {
		out.Problems = append(out.Problems, accepted("Pending", "the policy "+msgNeedsPolicyLevel))
		return
	}
	for _, o := range outcomes {
		out.Targets = append(out.Targets, record.Target{Kind: o.Kind, Name: o.Name, Section: o.Section,
			Problem: o.Problem})
	}
}

// listenerPolicies returns the policies of a Gateway or a ListenerSet and of its listeners, and sets view.access.
func listenerPolicies(v *view, owner record.Object, object any) (out []record.Attached) {
	access, traffic := v.policiesTargeting(kindAccess, owner), v.policiesTargeting(kindTrafficPolicy, owner)
	sections := slices.Compact(slices.Sorted(slices.Values(append(sectionsOf(object), ""))))
	target, versions := targetOfObject(owner), []string(nil)
	for _, target.Section = range sections {
		for _, p := range v.enforcedPolicies(access).ForTarget(target) {
			versions = append(versions, target.Section, accessPolicySpecID(p))
		}
	}
	v.setAccessHash(versions)
	var enforced, reported regexBudget
	for _, target.Section = range sections {
		copies := 1
		// A ListenerSet shares the Gateway's proxies, so its policy is copied to each of its listeners.
		if target.Section == "" && owner.Kind == "ListenerSet" {
			copies = max(len(sections)-1, 1)
		}
		for _, p := range access.ForTarget(target) {
			if v.isReportOnly(p) {
				out = append(out, reported.chargeListenerPolicy(v.compileForTarget(p), target.Section, copies))
			}
		}
		own := headerplan.SortByHeaderDependencies(v.enforcedPolicies(access).ForTarget(target), headerUsageOf)
		for i, p := range own {
			out = append(out, enforced.chargeListenerPolicy(v.compileAccessPolicy(p), target.Section, copies))
			if i == 0 {
				stripIdentityHeaders(out[len(out)-1].Guard, own, access.ForTarget(target.WithoutSection()))
			}
		}
		if p := traffic.Winner(target); p != nil {
			effects, _ := v.compileTraffic(p)
			effects = slices.DeleteFunc(effects, func(e feature.Effect) bool { return !takesField(target, e.Field) })
			out = append(out, record.Attached{Policy: p.Object, Section: target.Section,
				Settings: append(v.settingsFromEffects(effects), gatewayBackendDefaults(p, target)...)})
		}
	}
	return out
}

func listenerAccessEntry(g *feature.AccessPolicyCompiler, section string) record.Attached {
	out := accessPolicyEntry(g, section)
	for _, stage := range append(slices.Clip(g.Stages), g.GlobalLimits) {
		if stage != nil && len(g.Problems) == 0 {
			out.Guard.Stages = append(out.Guard.Stages, mustBytes(stage, nil))
		}
	}
	return out
}

func (v *view) settingsFromEffects(effects []feature.Effect) (out []record.Setting) {
	for _, e := range effects {
		s := v.switchSetting(e.Field, e.Value, !e.Off)
		s.Filter, s.Timeouts = e.Filter, e.Timeouts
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

// policyResolver looks up the objects that a policy refers to, on behalf of package feature.
type policyResolver struct {
	v     *view
	owner record.Object
}

func (o policyResolver) Allows(level int) bool { return o.v.c.cfg.Allows(level) }

func (o policyResolver) Data(kind, name string) (map[string][]byte, error) {
	switch f := o.v.read(input{kind, o.owner.Namespace, name}).(type) {
	case *secretFact:
		return f.data, nil
	case *authoritiesFact:
		return f.data, nil
	}
	return nil, &feature.UnresolvedError{Reason: feature.ReasonInvalidData, Code: record.CodeReferentNotFound,
		Cause:   record.Cause{Kind: kind, Namespace: o.owner.Namespace, Name: name},
		Message: fmt.Sprintf("%s %s %s", kind, name, o.v.absence(kind, o.owner.Namespace, name))}
}

func (o policyResolver) Server(ref gatewayv1.BackendObjectReference, grpc bool) (feature.Server, error) {
	k, problem := resolveServer(o.v, o.owner, ref, record.RoleForward, grpc)
	if problem != nil {
		return feature.Server{}, &feature.UnresolvedError{Reason: problem.Reason, Message: problem.Message,
			Code: problem.Code, Cause: problem.Cause}
	}
	return feature.Server{Key: k, Cluster: record.ClusterName(k), Authority: authority(o.v, k)}, nil
}

// mustJSON encodes a spec that was decoded from JSON. It panics on failure, and the compiler recovers from the panic.
func mustJSON(spec any) []byte {
	text, err := json.Marshal(spec)
	if err != nil {
		panic(fmt.Errorf("translate: encode %T: %w", spec, err))
	}
	return text
}
