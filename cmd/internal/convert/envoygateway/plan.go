// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"fmt"
	"slices"
)

// plan is what the policies do to a route on some listeners.
type plan struct {
	rules       []rulePlan // at least one
	inherited   Map        // the TrafficPolicy of the Gateway
	whole       Map        // the settings of traffic for rules without a policy
	attachments []attachment
}

// rulePlan is what the policies do to a rule.
type rulePlan struct {
	denial            string
	access            []*security // SecurityPolicies whose AccessPolicies the rule must name
	servers           []*security // SecurityPolicies whose ExternalAuth filter the rule needs
	cors              Map
	traffic           Map
	fields            Map // retry and timeouts
	limits            []limit
	request, response Map // a RequestHeaderModifier and a ResponseHeaderModifier
}

// key returns a text that is equal for plans that result in the same objects.
func (p *plan) key() string {
	parts := []any{overriding(p.inherited, p.whole)}
	for _, r := range p.rules {
		parts = append(parts, r.denial, fmt.Sprint(r.access, r.servers), r.cors, overriding(p.whole, r.traffic),
			r.fields, r.limits, r.request, r.response)
	}
	return key(parts)
}

// String identifies a policy in the key of a plan.
func (s *security) String() string { return s.object.String() }

// planFor returns the plan for a route on a listener, which may be nil.
func (c *converter) planFor(r *route, l *listener) *plan {
	var scopes []ref
	p := &plan{}
	if l != nil {
		scopes = l.scopes()
		if l.of.gateway != nil {
			p.inherited = cmp.Or(c.traffic[refTo(l.of.gateway.Object)], &traffic{}).spec
		}
	}
	own, above := refTo(r.Object), mostSpecific(c.traffic, scopes...)
	p.whole = effective(above, c.traffic[own]).spec
	clients := cmp.Or(mostSpecific(c.clients, scopes...), &client{})
	names := r.ruleNames()
	if names == nil {
		names = []string{""}
	}
	for _, name := range names {
		t := effective(above, mostSpecific(c.traffic, own.at(name), own))
		rule := rulePlan{denial: mostSpecific(c.denied, own.at(name), own), traffic: t.spec, fields: t.rule,
			limits: t.limits, request: clients.requestHeaders, response: clients.responseHeaders}
		if t.reader != nil && !r.isStream() {
			rule.denial = cmp.Or(rule.denial, t.denial)
		}
		if l != nil && l.blind != "" && !r.isStream() && slices.ContainsFunc(t.limits, limit.readsAddresses) {
			rule.denial = cmp.Or(rule.denial, "a rate limit needs the address of the client, and "+l.blind)
		}
		c.secure(&rule, l, mostSpecific(c.security, own.at(name), own))
		p.rules = append(p.rules, rule)
	}
	return p
}

// effective returns the BackendTrafficPolicy that applies to a rule. Both arguments may be nil.
func effective(above, own *traffic) *traffic {
	if own == nil || above == nil || !own.merges {
		return cmp.Or(own, above, &traffic{})
	}
	out := &traffic{reader: own.reader, spec: merged(above.spec, own.spec), rule: merged(above.rule, own.rule),
		limits: slices.Concat(above.limits, own.limits)}
	if above.denial != "" {
		out.reader = above.reader
	}
	if own.spec["loadBalancing"] != nil { // the fields of two algorithms do not go together
		out.spec["loadBalancing"] = own.spec["loadBalancing"]
	}
	return out
}

// secure adds the SecurityPolicies to the plan of a rule. own is that of the rule or its route. It and l may be nil.
func (c *converter) secure(rule *rulePlan, l *listener, own *security) {
	var above *security
	stays := false
	if l != nil && (own == nil || own.merges) {
		above, stays = c.inherited(l)
		stays = stays && !l.of.gateway.pushesDown
	}
	for _, s := range []*security{above, own} {
		if s == nil {
			continue
		}
		if s.cors != nil {
			rule.cors = merged(rule.cors, s.cors)
		}
		if s.externalAuth != nil && s.denial == "" {
			rule.servers = append(rule.servers, s)
		}
		if s == own || !stays {
			if l != nil && s == own {
				rule.denial = cmp.Or(rule.denial, l.misjudges(s))
			}
			rule.denial = cmp.Or(rule.denial, s.denial)
			if s.access != nil {
				rule.access = append(rule.access, s)
			}
		}
	}
}
