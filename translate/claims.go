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

// An object that restricts access keeps matching its requests even if it is invalid, so that they never reach a less
// restrictive route. This file decides from the spec alone whether an object restricts access. For the parts that
// cannot be compiled, it builds placeholders that reserve the matches or hostnames and deny the requests.
// assemble/claims.go serves the placeholders.

// restrictsAccess reports whether the rule is meant to keep some of its requests from reaching the backends.
func (r *ruleCompiler) restrictsAccess() bool {
	filters := filtersOf(r.rule)
	leads := slices.ContainsFunc(filters, func(f gatewayv1.HTTPRouteFilter) bool { return f.RequestRedirect != nil }) ||
		slices.ContainsFunc(r.rule.BackendRefs, func(b gatewayv1.HTTPBackendRef) bool { return weight(b.Weight) > 0 })
	return !leads || r.policies.missingSections[r.index] != nil || slices.ContainsFunc(filters, r.filterMayDeny) ||
		slices.ContainsFunc(r.policies.accessByRule[r.index],
			func(a appliedPolicy) bool { return r.view.mayDeny(a.Policy) })
}

// filtersOf returns the filters of a rule and of its backends.
func filtersOf(rule *gatewayv1.HTTPRouteRule) []gatewayv1.HTTPRouteFilter {
	out := slices.Clip(rule.Filters)
	for _, b := range rule.BackendRefs {
		out = append(out, b.Filters...)
	}
	return out
}

// filterMayDeny reports whether a filter may deny requests. An AccessPolicy in Report mode never denies a request.
func (r *ruleCompiler) filterMayDeny(f gatewayv1.HTTPRouteFilter) bool {
	if filterkind.RefersToKind(&f, kindAccess) &&
		r.view.namesReportOnlyPolicy(r.spec.object.Namespace, string(f.ExtensionRef.Name)) {
		return false
	}
	return r.view.filterSpec(r.spec.object, &f).Kind().MayRestrict()
}

// mayDeny reports whether an AccessPolicy is meant to deny any requests.
func (v *view) mayDeny(p *attach.Policy) bool {
	return !specOf[policyv1.AccessPolicySpec](p).Public && !v.isReportOnly(p)
}

// claim returns the replacement for a match that Envoy cannot express. If the rule restricts access, the replacement
// reserves the match's requests and responds with 500. Otherwise claim returns nil.
func (r *ruleCompiler) claim(base record.Match, match *routev3.RouteMatch) []record.Match {
	if !r.restrictsAccess() {
		return nil
	}
	r.refuse("UnsupportedValue", "the rule restricts access, so all requests that it may be meant for answer 500")
	return []record.Match{restrict.FailClosedMatch(base.Name, base.Sort, match)}
}

// claimsOf returns the rules to serve for a route that is too large. They only reserve the route's matches and respond
// with 500. It returns nil if the route does not restrict access.
func claimsOf(r record.Route) (out []record.Rule) {
	if !restrict.Any(&r) {
		return nil
	}
	for _, rule := range r.Rules {
		out = append(out, record.Rule{Name: rule.Name, Matches: restrict.FailClosedAll(rule.Matches)})
	}
	return out
}

// hostnamesOnly returns the listeners to use for a ListenerSet that is too large. They reserve their hostnames and
// serve nothing.
func hostnamesOnly(listeners []record.Listener, why record.Problem) (out []record.Listener) {
	for _, l := range listeners {
		out = append(out, record.Listener{Name: l.Name, Hostname: l.Hostname, Port: l.Port, Protocol: l.Protocol,
			Filters: &record.Filters{}, Problems: []record.Problem{why}})
	}
	return out
}

// missingSectionProblem is the problem of a rule or listener that denies all requests because an AccessPolicy has a
// sectionName that matches nothing in the same object.
type missingSectionProblem struct {
	record.Problem
	hashInput string // is hashed into view.access instead of the message, so that rewording the message changes no hash
}

// findMissingSection returns why the target rule or listener must fail closed, or nil. The last argument lists the
// names of all rules or listeners of the same route or ListenerSet.
//
// A rule or listener without its own AccessPolicy fails closed while some AccessPolicy has a sectionName that is not in
// that list. The reason is that the rule or listener may have been renamed, and may be the one that the policy was
// meant to protect.
func (v *view) findMissingSection(all attach.Candidates, target attach.Target,
	sections []string) *missingSectionProblem {
	if !v.checksMissingSections(target) || target.Section != "" && v.enforcedPolicies(all).Winner(target) != nil {
		return nil
	}
	for _, p := range all {
		for _, t := range p.Targets {
			if t.WithoutSection() == target.WithoutSection() && t.Section != "" && !slices.Contains(sections, t.Section) &&
				v.mayDeny(p) {
				why := unresolved(reasonInvalidPolicy, fmt.Sprintf("all requests are denied, because AccessPolicy %s "+
					"is for %s, which does not exist: correct its sectionName, or delete it", p.Object.Name, t))
				return &missingSectionProblem{why.CausedBy(record.CodeSectionNotFound, p.Object.AsCause()),
					fmt.Sprintf(frozen.MissingSectionFormat, p.Object.Name, t.Kind, t.Name, t.Section)}
			}
		}
	}
	return nil
}

// checksMissingSections reports whether findMissingSection applies to an object. Gateways are exempt, because denying
// requests on their listeners would stop all their tenants.
func (v *view) checksMissingSections(t attach.Target) bool {
	return t.Kind != "Gateway" && v.c.cfg.Allows(format.Claims)
}

// closeStrays makes each listener fail closed for which findMissingSection returns a problem, and returns the
// listeners.
func closeStrays(v *view, owner record.Object, object any, listeners []record.Listener) []record.Listener {
	all, target := v.policiesTargeting(kindAccess, owner), targetOfObject(owner)
	for i := 0; len(all) > 0 && i < len(listeners); i++ {
		target.Section = listeners[i].Name
		why := v.findMissingSection(all, target, sectionsOf(object))
		if why == nil {
			continue
		}
		v.setAccessHash([]string{v.access, target.Section, why.hashInput})
		if l := &listeners[i]; schemes[gatewayv1.ProtocolType(l.Protocol)] != "" {
			l.Filters = &record.Filters{Problems: []record.Problem{why.Problem}} // The listener keeps its connections.
		} else {
			l.Problems = append(l.Problems, accepted(why.Reason, why.Message).CausedBy(why.Code, why.Cause))
		}
	}
	return listeners
}

// assemblyLevel returns the value of record.Gateway.Level: the highest allowed format level that changes how package
// assemble treats a Gateway, or 0 if none is allowed.
func (c Config) assemblyLevel() int {
	for _, level := range []int{format.ListedNamespaces, format.SafeRetries, format.ClientAddresses,
		format.GlobalPolicies, format.HeadersOfPolicies, format.Claims} {
		if c.Allows(level) {
			return level
		}
	}
	return 0
}
