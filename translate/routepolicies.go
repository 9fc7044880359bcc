package translate

import (
	"fmt"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
	envoyroute "github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/internal/filterkind"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
	"github.com/fleetgate/fleetgate/translate/record"
)

// routePolicies are the policies of one route.
type routePolicies struct {
	accessByRule    [][]appliedPolicy        // AccessPolicies, by rule
	missingSections []*missingSectionProblem // by rule; see findMissingSection
	identityHeaders []string                 // headers that the auth checks of any rule set; see identity.go
	traffic         attach.Candidates
	attached        []record.Attached
}

// appliedPolicy is a policy together with the section name through which it applies to a rule. The section is empty if
// the policy targets the whole route.
type appliedPolicy struct {
	*attach.Policy
	section string
}

// policiesForRule returns the AccessPolicies that apply to a rule through their targetRefs. The rule's own policies
// replace the policies of the whole route, but only if at least one of the rule's policies is enforced.
func (v *view) policiesForRule(all attach.Candidates, route record.Object, rule string) (out []appliedPolicy) {
	target := ruleTarget(route, rule)
	if v.enforcedPolicies(all).Winner(target) == nil {
		for _, p := range all.ForTarget(target.WithoutSection()) {
			out = append(out, appliedPolicy{p, ""})
		}
	}
	for _, p := range all.ForTarget(target) {
		if !slices.Contains(out, appliedPolicy{p, ""}) {
			out = append(out, appliedPolicy{p, rule})
		}
	}
	return out
}

func ruleTarget(route record.Object, rule string) attach.Target {
	target := targetOfObject(route)
	target.Section = rule
	return target
}

// readPolicies finds the policies of a route, and sets view.access to a hash of its enforced AccessPolicies. If any
// rule has its own AccessPolicy, the hash also covers the matches of all rules, because together they decide which
// requests that policy checks.
func readPolicies(v *view, spec *routeSpec) *routePolicies {
	out := &routePolicies{traffic: v.policiesTargeting(kindTrafficPolicy, spec.object)}
	access := v.policiesTargeting(kindAccess, spec.object)
	var versions []string
	for _, p := range v.policiesForRule(v.enforcedPolicies(access), spec.object, "") {
		versions = append(versions, accessPolicySpecID(p.Policy))
	}
	byRule, names := false, make([]string, len(spec.rules))
	for i := range spec.rules {
		names[i] = string(value(spec.rules[i].Name))
	}
	out.identityHeaders = identityHeaders(access...)
	for i := range spec.rules {
		all := v.policiesForRule(access, spec.object, names[i])
		stray := v.findMissingSection(access, ruleTarget(spec.object, names[i]), names)
		out.missingSections = append(out.missingSections, stray)
		if stray != nil {
			versions = append(versions, stray.hashInput)
		}
		ofRule := func(a appliedPolicy) bool { return a.section != "" && !v.isReportOnly(a.Policy) }
		byRule = byRule || stray != nil || slices.ContainsFunc(all, ofRule)
		for _, name := range accessPolicyNamesInFilters(&spec.rules[i]) {
			byRule = byRule || !v.namesReportOnlyPolicy(spec.object.Namespace, name)
			p := fact[attach.Policy](v, kindAccess, spec.object.Namespace, name)
			if p != nil && !slices.ContainsFunc(all, func(a appliedPolicy) bool { return a.Object == p.Object }) {
				all = append(all, appliedPolicy{p, names[i]})
				out.identityHeaders = append(out.identityHeaders, identityHeaders(p)...)
			}
		}
		out.accessByRule = append(out.accessByRule, all)
		out.identityHeaders = append(out.identityHeaders, v.filterIdentityHeaders(spec.object, &spec.rules[i])...)
	}
	for i := 0; byRule && i < len(spec.rules); i++ {
		named := slices.DeleteFunc(accessPolicyNamesInFilters(&spec.rules[i]), func(name string) bool {
			return v.namesReportOnlyPolicy(spec.object.Namespace, name)
		})
		versions = append(versions, string(mustJSON(spec.rules[i].Matches)), fmt.Sprint(named))
		_, enforced := v.splitByMode(out.accessByRule[i])
		for _, p := range enforced {
			versions = append(versions, accessPolicySpecID(p.Policy))
		}
	}
	v.setAccessHash(versions)
	return out
}

// accessPolicyNamesInFilters returns the names of the AccessPolicies that a rule's ExtensionRef filters refer to.
func accessPolicyNamesInFilters(rule *gatewayv1.HTTPRouteRule) (out []string) {
	for _, f := range rule.Filters {
		if filterkind.RefersToKind(&f, kindAccess) {
			out = append(out, string(f.ExtensionRef.Name))
		}
	}
	return out
}

// addForRule records in the route's record that a policy applies to a rule.
func (p *routePolicies) addForRule(a record.Attached, rule int) {
	if e := p.ensureEntry(a); !slices.Contains(e.Rules, rule) {
		e.Rules = append(e.Rules, rule)
	}
}

// ensureEntry returns the entry for a policy in the route's record, and adds the entry if it is missing.
func (p *routePolicies) ensureEntry(a record.Attached) *record.Attached {
	at := slices.IndexFunc(p.attached, func(b record.Attached) bool {
		return a.Policy == b.Policy && a.Section == b.Section
	})
	if at < 0 {
		at, p.attached = len(p.attached), append(p.attached, a)
	}
	return &p.attached[at]
}

// guard adds the enforced AccessPolicies of the rule to its action, and reports whether all can be enforced.
func (r *ruleCompiler) guard(a *action) (ok bool) {
	stray := r.policies.missingSections[r.index]
	ok = stray == nil
	if !ok {
		r.note(&stray.Problem)
	}
	_, enforced := r.view.splitByMode(r.policies.accessByRule[r.index])
	for _, p := range headerplan.SortByHeaderDependencies(enforced,
		func(p appliedPolicy) headerplan.Check { return headerUsageOf(p.Policy) }) {
		g := r.view.compileAccessPolicy(p.Policy)
		attached := accessPolicyEntry(g.AccessPolicyCompiler, p.section)
		r.policies.addForRule(attached, r.index)
		if attached.Guard.Problem != nil {
			r.note(attached.Guard.Problem)
			ok = false
		}
		a.guards = append(a.guards, g)
	}
	if r.view.c.cfg.Allows(format.Policies) {
		a.claimed = r.policies.identityHeaders
	}
	return ok
}

// ownPaths returns extra matches for the paths that the rule's AccessPolicies handle without a backend, such as the
// OIDC callback. If several rules of the route share such a path, only the first rule gets a match for it.
func (r *ruleCompiler) ownPaths(a *action) (out []record.Match) {
	for _, g := range a.guards {
		for _, own := range g.Paths {
			if slices.Contains(r.spec.ownPaths, own) {
				continue
			}
			r.spec.ownPaths = append(r.spec.ownPaths, own)
			m := &gatewayv1.HTTPRouteMatch{Path: path(gatewayv1.PathMatchExact, own)}
			out = append(out, r.encodeMatch(r.base(m, fmt.Sprint(envoyroute.OfPolicy, len(r.spec.ownPaths))),
				envoy.ExactPath(own), &action{guards: a.guards, effects: a.effects}, m)...)
		}
	}
	return out
}

// guardStream adds the AccessPolicies of a TLSRoute, TCPRoute or UDPRoute to its record. The route fails closed if a
// policy cannot be enforced.
func guardStream(v *view, out *record.Route) {
	if len(out.Rules) == 0 {
		return
	}
	all, rule := v.policiesTargeting(kindAccess, out.Object), out.Rules[0].Name
	refuse := func(why *record.Problem) {
		out.Problems, out.Rules[0] = append(out.Problems, *why), failClosedRule(out.Rules[0])
	}
	var versions []string
	if why := v.findMissingSection(all, ruleTarget(out.Object, rule), []string{rule}); why != nil {
		versions = append(versions, why.hashInput)
		refuse(&why.Problem)
	}
	policies := v.policiesForRule(all, out.Object, rule)
	_, enforced := v.splitByMode(policies)
	for _, p := range enforced {
		versions = append(versions, accessPolicySpecID(p.Policy))
	}
	v.setAccessHash(versions)
	out.Access = v.access
	for _, p := range policies {
		attached := accessPolicyEntry(v.compileForTarget(p.Policy).AccessPolicyCompiler, p.section)
		attached.Rules = []int{0}
		if attached.Guard.Reports {
			attached.Guard.Idle, attached.Guard.Refs = "the mode Report needs HTTP, so it reports nothing here", nil
		}
		out.Policies = append(out.Policies, attached)
		if why := attached.RefusesStreams(out.Object.Kind == "UDPRoute"); why != nil {
			attached.Guard.Problem, attached.Guard.Refs = why, nil
			refuse(why)
		}
	}
}
