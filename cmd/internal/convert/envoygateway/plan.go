// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"fmt"
	"slices"
)

// routePlan describes how the policies affect a route on a set of listeners.
type routePlan struct {
	rules              []rulePlan // never empty
	gatewayTrafficSpec Map        // spec of the Gateway's TrafficPolicy
	routeTrafficSpec   Map        // traffic settings for rules without their own policy
	attachments        []attachment
	share              routeShare
}

// rulePlan describes how the policies affect one rule.
type rulePlan struct {
	denyReason                      string
	accessPolicies                  []*securityPolicy // SecurityPolicies whose AccessPolicies the rule must refer to
	externalAuth                    []*securityPolicy // SecurityPolicies whose ExternalAuth filter the rule needs
	cors                            Map
	trafficSpec                     Map
	retryAndTimeouts                Map // values for the rule's retry and timeouts fields
	limits                          []rateLimit
	sendsToClusterIP                bool
	requiresClientIP                bool // requests of unknown clients are denied
	listenerHasHeaders              bool // the listener's TrafficPolicy has responseHeaders too
	requestHeaders, responseHeaders Map  // a RequestHeaderModifier and a ResponseHeaderModifier
}

// key returns a string that is equal for two plans if they produce the same output objects.
func (p *routePlan) key() string {
	parts := []any{trafficOverrides(p.gatewayTrafficSpec, p.routeTrafficSpec), p.share}
	for _, r := range p.rules {
		parts = append(parts, r.denyReason, fmt.Sprint(r.accessPolicies, r.externalAuth), r.cors,
			trafficOverrides(p.routeTrafficSpec, r.trafficSpec), r.retryAndTimeouts, r.limits, r.requestHeaders,
			r.responseHeaders, r.sendsToClusterIP, r.requiresClientIP)
	}
	return jsonKey(parts)
}

// String returns the policy's kind and name. routePlan.key uses it to identify the policy.
func (s *securityPolicy) String() string { return s.object.String() }

// planFor returns the plan for a route on a listener. l may be nil.
func (c *converter) planFor(r *route, l *listener) *routePlan {
	var scopes []objectRef
	p := &routePlan{}
	if l != nil {
		scopes = l.policyTargets()
		if l.parent.gateway != nil {
			p.gatewayTrafficSpec = cmp.Or(c.trafficPolicies[refTo(l.parent.gateway.Object)], &convertedTrafficPolicy{}).spec
		}
	}
	own, above := refTo(r.Object), mostSpecificPolicy(c.trafficPolicies, scopes...)
	clients := cmp.Or(mostSpecificPolicy(c.clientPolicies, scopes...), &clientPolicy{})
	var grpcWeb Map
	if clients.grpcWeb == true || clients.grpcWeb == nil && r.GetKind() == "GRPCRoute" {
		grpcWeb = Map{"grpcWeb": true}
	}
	p.routeTrafficSpec = mergeMaps(effectiveTrafficPolicy(above, c.trafficPolicies[own]).specFor(r), grpcWeb)
	names := r.ruleNames()
	if names == nil {
		names = []string{""}
	}
	for _, name := range names {
		t := effectiveTrafficPolicy(above, mostSpecificPolicy(c.trafficPolicies, own.withSection(name), own))
		rule := rulePlan{denyReason: mostSpecificPolicy(c.deniedTargets, own.withSection(name), own),
			trafficSpec:        mergeMaps(t.specFor(r), grpcWeb),
			listenerHasHeaders: clients.responseHeadersFit,
			sendsToClusterIP:   cmp.Or(t.routingType, l.routingType()) == "Service",
			requiresClientIP:   clients.requiresClientIP && !r.isL4(),
			retryAndTimeouts:   t.routeRuleFields,
			limits:             t.limits,
			requestHeaders:     clients.requestHeaders, responseHeaders: clients.responseHeaders}
		if t.fieldTracker != nil && !r.isL4() {
			rule.denyReason = cmp.Or(rule.denyReason, t.denyReason)
		}
		if l != nil && l.noClientIPReason != "" && !r.isL4() && slices.ContainsFunc(t.limits, rateLimit.usesClientAddress) {
			rule.denyReason = cmp.Or(rule.denyReason,
				"a rate limit needs the address of the client, and "+l.noClientIPReason)
		}
		c.planSecurity(&rule, l, mostSpecificPolicy(c.securityPolicies, own.withSection(name), own))
		p.rules = append(p.rules, rule)
	}
	return p
}

// specFor returns the fields of the TrafficPolicy for a route. The rules of a GRPCRoute have neither retry nor
// timeouts, so its policy has them.
func (t *convertedTrafficPolicy) specFor(r *route) Map {
	if r.GetKind() != "GRPCRoute" {
		return t.spec
	}
	spec := mergeMaps(t.spec, t.routeRuleFields)
	capBackendRequestTimeout(spec)
	// Any retry repeats a call that the backend has answered with UNAVAILABLE. Without one, only unsent calls are tried
	// again.
	if t.retryOn.triggers != nil && !slices.Contains(t.retryOn.triggers, "unavailable") &&
		atoi(scalarText(valueAt(spec, "retry", "attempts"))) > 0 {
		delete(spec, "retry")
		t.notes.NotConverted("spec.retry", "GRPCRoutes retry only the calls that no backend has received. If calls "+
			"may be repeated after UNAVAILABLE, add the trigger unavailable, and convert again")
	}
	return spec
}

// effectiveTrafficPolicy returns the BackendTrafficPolicy that applies to a rule, given the inherited policy and the
// rule's own policy. Both may be nil.
func effectiveTrafficPolicy(inherited, own *convertedTrafficPolicy) *convertedTrafficPolicy {
	if own == nil || inherited == nil || !own.mergesWithGateway {
		return cmp.Or(own, inherited, &convertedTrafficPolicy{})
	}
	out := &convertedTrafficPolicy{fieldTracker: own.fieldTracker, spec: mergeMaps(inherited.spec, own.spec),
		routeRuleFields: mergeMaps(inherited.routeRuleFields, own.routeRuleFields),
		routingType:     cmp.Or(own.routingType, inherited.routingType),
		limits:          slices.Concat(inherited.limits, own.limits)}
	out.retryOn = own.retryOn.inherit(inherited.retryOn)
	if own.routeRuleFields["retry"] != nil {
		out.retryOn.setCodes(out.routeRuleFields["retry"].(Map))
	}
	if inherited.denyReason != "" {
		out.fieldTracker = inherited.fieldTracker
	}
	// Take the rule's own loadBalancing as a whole: the fields of two algorithms cannot be merged.
	if own.spec["loadBalancing"] != nil {
		out.spec["loadBalancing"] = own.spec["loadBalancing"]
	}
	return out
}

// planSecurity adds the SecurityPolicies to a rule's plan. own is the policy of the rule or its route. Both own and l
// may be nil.
func (c *converter) planSecurity(rule *rulePlan, l *listener, own *securityPolicy) {
	var above *securityPolicy
	stays := false
	if l != nil && (own == nil || own.mergesWithParent) {
		above, stays = c.inheritedSecurityPolicy(l)
		stays = stays && !l.parent.gateway.securityPoliciesOnRoutes
	}
	for _, s := range []*securityPolicy{above, own} {
		if s == nil {
			continue
		}
		if s.cors != nil {
			rule.cors = mergeMaps(rule.cors, s.cors)
		}
		if s.externalAuth != nil && s.denyReason == "" {
			rule.externalAuth = append(rule.externalAuth, s)
		}
		if s == own || !stays {
			if l != nil && s == own {
				rule.denyReason = cmp.Or(rule.denyReason, l.enforcementProblem(s))
			}
			rule.denyReason = cmp.Or(rule.denyReason, s.denyReason)
			if s.accessPolicySpec != nil {
				rule.accessPolicies = append(rule.accessPolicies, s)
			}
		}
	}
}
