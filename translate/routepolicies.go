package translate

import (
	"fmt"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/internal/filterkind"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
	"github.com/fleetgate/fleetgate/translate/record"
)

// routePolicies are the policies of one route.
type routePolicies struct {
	access   [][]applied // by rule
	stray    []*stray    // by rule: see strayPolicy
	identity []string    // the headers that the checks of any rule set: see identity.go
	traffic  attach.Candidates
	attached []record.Attached
}

// applied is a policy with the section by which it applies to a rule, "" = it targets the whole route.
type applied struct {
	*attach.Policy
	section string
}

// targeted returns the AccessPolicies that a rule has by their targets: its own, or else those of the whole route. Its
// own replace these only if one of them is enforced.
func (v *view) targeted(all attach.Candidates, route record.Object, rule string) (out []applied) {
	target := ruleOf(route, rule)
	if v.enforcing(all).Winner(target) == nil {
		for _, p := range all.All(target.Whole()) {
			out = append(out, applied{p, ""})
		}
	}
	for _, p := range all.All(target) {
		if !slices.Contains(out, applied{p, ""}) {
			out = append(out, applied{p, rule})
		}
	}
	return out
}

func ruleOf(route record.Object, rule string) attach.Target {
	target := targetOfObject(route)
	target.Section = rule
	return target
}

// readPolicies finds the policies of a route, and sets view.access. If a rule has an AccessPolicy of its own, the
// matches of all rules decide which requests pass it, so they count as a part of the route's protection.
func readPolicies(v *view, spec *routeSpec) *routePolicies {
	out := &routePolicies{traffic: v.ownPolicies(kindTrafficPolicy, spec.object)}
	access := v.ownPolicies(kindAccess, spec.object)
	var versions []string
	for _, p := range v.targeted(v.enforcing(access), spec.object, "") {
		versions = append(versions, accessVersion(p.Policy))
	}
	byRule, names := false, make([]string, len(spec.rules))
	for i := range spec.rules {
		names[i] = string(value(spec.rules[i].Name))
	}
	out.identity = identityHeaders(access...)
	for i := range spec.rules {
		all := v.targeted(access, spec.object, names[i])
		stray := v.strayPolicy(access, ruleOf(spec.object, names[i]), names)
		out.stray = append(out.stray, stray)
		if stray != nil {
			versions = append(versions, stray.access)
		}
		ofRule := func(a applied) bool { return a.section != "" && !v.reports(a.Policy) }
		byRule = byRule || stray != nil || slices.ContainsFunc(all, ofRule)
		for _, name := range namedPolicies(&spec.rules[i]) {
			byRule = byRule || !v.namesReport(spec.object.Namespace, name)
			p := fact[attach.Policy](v, kindAccess, spec.object.Namespace, name)
			if p != nil && !slices.ContainsFunc(all, func(a applied) bool { return a.Object == p.Object }) {
				all, out.identity = append(all, applied{p, names[i]}), append(out.identity, identityHeaders(p)...)
			}
		}
		out.access = append(out.access, all)
		out.identity = append(out.identity, v.filterIdentities(spec.object, &spec.rules[i])...)
	}
	for i := 0; byRule && i < len(spec.rules); i++ {
		named := slices.DeleteFunc(namedPolicies(&spec.rules[i]), func(name string) bool {
			return v.namesReport(spec.object.Namespace, name)
		})
		versions = append(versions, string(mustJSON(spec.rules[i].Matches)), fmt.Sprint(named))
		_, enforced := v.splitReports(out.access[i])
		for _, p := range enforced {
			versions = append(versions, accessVersion(p.Policy))
		}
	}
	v.setAccess(versions)
	return out
}

// namedPolicies returns the AccessPolicies that the filters of a rule name.
func namedPolicies(rule *gatewayv1.HTTPRouteRule) (out []string) {
	for _, f := range rule.Filters {
		if filterkind.Names(&f, kindAccess) {
			out = append(out, string(f.ExtensionRef.Name))
		}
	}
	return out
}

// note lists a policy for a rule in the record of the route.
func (p *routePolicies) note(a record.Attached, rule int) {
	if e := p.entry(a); !slices.Contains(e.Rules, rule) {
		e.Rules = append(e.Rules, rule)
	}
}

// entry returns a policy as the record of the route lists it, and adds it if it is new.
func (p *routePolicies) entry(a record.Attached) *record.Attached {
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
	stray := r.policies.stray[r.index]
	ok = stray == nil
	if !ok {
		r.note(&stray.Problem)
	}
	_, enforced := r.view.splitReports(r.policies.access[r.index])
	for _, p := range headerplan.Order(enforced, func(p applied) headerplan.Check { return checkOf(p.Policy) }) {
		g := r.view.guard(p.Policy)
		attached := attachGuard(g.Guard, p.section)
		r.policies.note(attached, r.index)
		if attached.Guard.Problem != nil {
			r.note(attached.Guard.Problem)
			ok = false
		}
		a.guards = append(a.guards, g)
	}
	if r.view.c.cfg.Allows(format.Policies) {
		a.claimed = r.policies.identity
	}
	return ok
}

// ownPaths returns the matches for the paths that the filters of the rule's policies answer themselves, such as the
// callback of a login. They belong to the first rule that has the policy.
func (r *ruleCompiler) ownPaths(a *action) (out []record.Match) {
	for _, g := range a.guards {
		for _, own := range g.Paths {
			if slices.Contains(r.spec.ownPaths, own) {
				continue
			}
			r.spec.ownPaths = append(r.spec.ownPaths, own)
			m := &gatewayv1.HTTPRouteMatch{Path: path(gatewayv1.PathMatchExact, own)}
			out = append(out, r.encodeMatch(r.base(m, fmt.Sprint("policy-", len(r.spec.ownPaths))),
				envoy.ExactPath(own), &action{guards: a.guards, effects: a.effects}, m)...)
		}
	}
	return out
}

// guardStream lists the AccessPolicies of a TLSRoute, TCPRoute or UDPRoute in its record.
func guardStream(v *view, out *record.Route) {
	if len(out.Rules) == 0 {
		return
	}
	all, rule := v.ownPolicies(kindAccess, out.Object), out.Rules[0].Name
	refuse := func(why *record.Problem) {
		out.Problems, out.Rules[0] = append(out.Problems, *why), closeRule(out.Rules[0])
	}
	var versions []string
	if why := v.strayPolicy(all, ruleOf(out.Object, rule), []string{rule}); why != nil {
		versions = append(versions, why.access)
		refuse(&why.Problem)
	}
	policies := v.targeted(all, out.Object, rule)
	_, enforced := v.splitReports(policies)
	for _, p := range enforced {
		versions = append(versions, accessVersion(p.Policy))
	}
	v.setAccess(versions)
	out.Access = v.access
	for _, p := range policies {
		attached := attachGuard(v.ofTarget(p.Policy).Guard, p.section)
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
