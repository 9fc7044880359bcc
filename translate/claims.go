package translate

import (
	"fmt"
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/internal/filterkind"
	"github.com/fleetgate/fleetgate/translate/internal/frozen"
	"github.com/fleetgate/fleetgate/translate/internal/restrict"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Whatever restricts access claims its requests before its validity is judged. This file decides that from the spec
// alone, and makes the claims of what cannot be compiled. Assembly has the other half: see assemble/claims.go.

// restricts reports whether the rule is meant to keep some of its requests from the backends.
func (r *ruleCompiler) restricts() bool {
	filters := filtersOf(r.rule)
	leads := slices.ContainsFunc(filters, func(f gatewayv1.HTTPRouteFilter) bool { return f.RequestRedirect != nil }) ||
		slices.ContainsFunc(r.rule.BackendRefs, func(b gatewayv1.HTTPBackendRef) bool { return weight(b.Weight) > 0 })
	return !leads || r.policies.stray[r.index] != nil || slices.ContainsFunc(filters, r.mayRestrict) ||
		slices.ContainsFunc(r.policies.access[r.index], func(a applied) bool { return r.view.refusesSome(a.Policy) })
}

// filtersOf returns the filters of a rule and of its backends.
func filtersOf(rule *gatewayv1.HTTPRouteRule) []gatewayv1.HTTPRouteFilter {
	out := slices.Clip(rule.Filters)
	for _, b := range rule.BackendRefs {
		out = append(out, b.Filters...)
	}
	return out
}

// mayRestrict reports whether a filter may refuse requests. An AccessPolicy that only reports refuses none.
func (r *ruleCompiler) mayRestrict(f gatewayv1.HTTPRouteFilter) bool {
	if filterkind.Names(&f, kindAccess) && r.view.namesReport(r.spec.object.Namespace, string(f.ExtensionRef.Name)) {
		return false
	}
	return r.view.filterSpec(r.spec.object, &f).Kind().MayRestrict()
}

// refusesSome reports whether an AccessPolicy is meant to refuse any request.
func (v *view) refusesSome(p *attach.Policy) bool {
	return !specOf[policyv1.AccessPolicySpec](p).Public && !v.reports(p)
}

// claim returns what is served in place of a match that Envoy cannot express: nothing, unless the rule restricts
// access.
func (r *ruleCompiler) claim(base record.Match, match *routev3.RouteMatch) []record.Match {
	if !r.restricts() {
		return nil
	}
	r.refuse("UnsupportedValue", "the rule restricts access, so all requests that it may be meant for answer 500")
	return []record.Match{restrict.Closed(base.Name, base.Sort, match)}
}

// claimsOf returns the rules of a route that is too large, with only the claims of its matches.
func claimsOf(r record.Route) (out []record.Rule) {
	if !restrict.Any(&r) {
		return nil
	}
	for _, rule := range r.Rules {
		out = append(out, record.Rule{Name: rule.Name, Matches: restrict.CloseAll(rule.Matches)})
	}
	return out
}

// hostnamesOnly returns the listeners of a ListenerSet that is too large. They keep their hostnames, and serve nothing.
func hostnamesOnly(listeners []record.Listener, why record.Problem) (out []record.Listener) {
	for _, l := range listeners {
		out = append(out, record.Listener{Name: l.Name, Hostname: l.Hostname, Port: l.Port, Protocol: l.Protocol,
			Filters: &record.Filters{}, Problems: []record.Problem{why}})
	}
	return out
}

// stray is the problem of a section that strayPolicy closes.
type stray struct {
	record.Problem
	access string // stands for the problem in the Access hash, so that the message may change
}

// strayPolicy returns why a section of a route or a ListenerSet is closed, nil = it is not: an AccessPolicy names a
// section that does not exist, and this one has no policy of its own, so it may be the one that was renamed.
func (v *view) strayPolicy(all attach.Candidates, target attach.Target, sections []string) *stray {
	if !v.closesStrays(target) || target.Section != "" && v.enforcing(all).Winner(target) != nil {
		return nil
	}
	for _, p := range all {
		for _, t := range p.Targets {
			if t.Whole() == target.Whole() && t.Section != "" && !slices.Contains(sections, t.Section) &&
				v.refusesSome(p) {
				why := unresolved(reasonInvalidPolicy, fmt.Sprintf("all requests are denied, because AccessPolicy %s "+
					"is for %s, which does not exist: correct its sectionName, or delete it", p.Object.Name, t))
				return &stray{why.CausedBy(record.CodeSectionNotFound, p.Object.AsCause()),
					fmt.Sprintf(frozen.StrayAccess, p.Object.Name, t.Kind, t.Name, t.Section)}
			}
		}
	}
	return nil
}

// closesStrays reports whether strayPolicy concerns an object. A Gateway is exempt, because closing its listeners would
// stop its tenants.
func (v *view) closesStrays(t attach.Target) bool {
	return t.Kind != "Gateway" && v.c.cfg.Allows(format.Claims)
}

// closeStrays closes the listeners for which strayPolicy says so.
func closeStrays(v *view, owner record.Object, object any, listeners []record.Listener) []record.Listener {
	all, target := v.ownPolicies(kindAccess, owner), targetOfObject(owner)
	for i := 0; len(all) > 0 && i < len(listeners); i++ {
		target.Section = listeners[i].Name
		why := v.strayPolicy(all, target, sectionsOf(object))
		if why == nil {
			continue
		}
		v.setAccess([]string{v.access, target.Section, why.access})
		if l := &listeners[i]; schemes[gatewayv1.ProtocolType(l.Protocol)] != "" {
			l.Filters = &record.Filters{Problems: []record.Problem{why.Problem}} // it keeps its connections
		} else {
			l.Problems = append(l.Problems, accepted(why.Reason, why.Message).CausedBy(why.Code, why.Cause))
		}
	}
	return listeners
}

// assemblyLevel returns the value of record.Gateway.Level.
func (c Config) assemblyLevel() int {
	for _, level := range []int{format.ClientAddresses, format.GlobalPolicies, format.HeadersOfPolicies, format.Claims} {
		if c.Allows(level) {
			return level
		}
	}
	return 0
}
