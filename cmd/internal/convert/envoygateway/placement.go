// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// inheritedSecurityPolicy returns the SecurityPolicy that a route without its own policy inherits on a listener, or
// nil. It also reports whether the policy targets the Gateway rather than a ListenerSet.
func (c *converter) inheritedSecurityPolicy(l *listener) (s *securityPolicy, ofGateway bool) {
	s = mostSpecificPolicy(c.securityPolicies, l.policyTargets()...)
	return s, l.parent.gateway != nil &&
		(l.parent.gateway == l.parent || mostSpecificPolicy(c.securityPolicies, l.policyTargets()[:2]...) == nil)
}

// planSecurityPlacement decides whether each Gateway's converted SecurityPolicies attach to the Gateway or to its
// routes.
//
// In Envoy Gateway, a policy on a route or a ListenerSet replaces the Gateway's policy. In Fleetgate, both would apply.
// So if such a replacement exists, the Gateway's policies move to the routes that inherit them. The exception is a
// Gateway policy that needs a Secret or ConfigMap outside the namespace of an inheriting route. Then the Gateway keeps
// its policies, which is stricter than before but safe.
func (c *converter) planSecurityPlacement() {
	replacing, bound := map[*parent][]*securityPolicy{}, map[*parent]bool{}
	for _, r := range c.routes {
		for _, l := range r.listeners() {
			g, above := l.parent.gateway, c.gatewaySecurityPolicy(l)
			if above == nil || above.accessPolicySpec == nil {
				continue
			}
			inherited, _ := c.inheritedSecurityPolicy(l)
			for _, rule := range r.ruleNames() {
				own := mostSpecificPolicy(c.securityPolicies, refTo(r.Object).withSection(rule), refTo(r.Object))
				if own != nil && !own.mergesWithParent {
					replacing[g] = append(replacing[g], own)
				} else if inherited != above {
					replacing[g] = append(replacing[g], inherited)
				} else if above.worksOnlyInOwnNamespace && r.GetNamespace() != g.GetNamespace() {
					bound[g] = true
				}
			}
		}
	}
	for g, policies := range replacing {
		g.securityPoliciesOnRoutes = !bound[g]
		for _, s := range policies {
			if bound[g] {
				s.notes.NotConverted("", "it no longer replaces the policy of its Gateway, whose Secrets other "+
					"namespaces cannot read: requests must pass both. Give the route a listener with public: true")
			}
		}
	}
}

// gatewaySecurityPolicy returns the Gateway's SecurityPolicy that covers a listener, or nil.
func (c *converter) gatewaySecurityPolicy(l *listener) *securityPolicy {
	switch l.parent.gateway {
	case nil:
		return nil
	case l.parent:
		return mostSpecificPolicy(c.securityPolicies, l.policyTargets()...)
	}
	return c.securityPolicies[refTo(l.parent.gateway.Object)]
}

// writeParentAccessPolicies adds the AccessPolicies of a Gateway or ListenerSet to the output. If a reason to deny is
// given, the policies deny all requests.
func (c *converter) writeParentAccessPolicies(p *parent, denyReason string) {
	own, whole := refTo(p.Object), c.securityPolicies[refTo(p.Object)]
	switch {
	case denyReason != "":
		for _, section := range p.targetSections() {
			c.denyParentSection(p, section, denyReason)
		}
		return
	case p.mergedGateways == nil:
		c.writeSectionAccessPolicy(p, whole, "")
	case whole != nil && !p.securityPoliciesOnRoutes && (whole.accessPolicySpec != nil || whole.denyReason != ""):
		whole.notes.Different("", "it targets each listener, so that it spares the merged Gateways. A listener that "+
			"is added later is open without it")
	}
	for _, l := range p.listeners {
		inherited, ofGateway := c.inheritedSecurityPolicy(l)
		s := c.securityPolicies[own.withSection(l.name)]
		switch why := cmp.Or(l.denyReason, c.deniedTargets[own.withSection(l.name)], l.enforcementProblem(inherited)); {
		case why != "":
			c.denyParentSection(p, l.name, why)
		case p.gateway == p && !p.securityPoliciesOnRoutes && inherited.wouldBlockL4(l):
			c.addOutputObject(inherited.notes, convert.FleetgateAPI, "AccessPolicy", p.GetNamespace(),
				c.reserveName("AccessPolicy", p.GetNamespace(), inherited.object.GetName(), l.name),
				mergeMaps(inherited.l4AccessSpec(l), Map{"targetRefs": []Map{p.targetRef(l.name)}}))
			if valueAt(inherited.l4AccessSpec(l), "addresses", "allow") == nil {
				c.exemptListener(p, inherited, inherited.l4AccessSpec(l), l.name)
			}
		case ofGateway && !p.gateway.securityPoliciesOnRoutes && inherited.wouldBlockL4(l):
			c.out.NotesFor(p.Object).NotConverted("spec.listeners", l.name+" denies all connections, since L4 routes "+
				"cannot enforce "+
				inherited.String()+" of its Gateway. Move it to the Gateway, and convert again")
		case p.mergedGateways != nil:
			c.writeSectionAccessPolicy(p, cmp.Or(s, whole), l.name)
		default:
			c.writeSectionAccessPolicy(p, s, l.name)
		}
	}
}

func (c *converter) denyParentSection(p *parent, section, why string) {
	c.out.NotesFor(p.Object).Deny(p.GetNamespace(),
		c.reserveName("AccessPolicy", p.GetNamespace(), p.outputName, section, "review"), why, p.targetRef(section))
}

// writeSectionAccessPolicy adds the AccessPolicy for the listener named by section, or for the whole Gateway if section
// is "". The SecurityPolicy may be nil.
func (c *converter) writeSectionAccessPolicy(p *parent, s *securityPolicy, section string) {
	replaces := section != "" && p.mergedGateways == nil && c.securityPolicies[refTo(p.Object)] != nil
	switch {
	case s == nil || p.gateway != p || s.accessPolicySpec == nil && s.denyReason == "" && !replaces:
	case p.securityPoliciesOnRoutes:
		s.notes.Different("", "a route replaces it, and here would add to it. So the other routes name it, and a "+
			"route that is added later is open unless it does too")
	case s.denyReason != "":
		c.denyParentSection(p, section, s.denyReason)
	default:
		c.writeAccessPolicy(s, p.GetNamespace(), []Map{p.targetRef(section)})
		if replaces {
			c.exemptListener(p, s, s.accessPolicySpec, section)
		}
	}
}

// exemptListener adds a public policy beside a listener's AccessPolicy spec, if that spec lacks a check of the
// Gateway's policy. Envoy Gateway drops the check too, but Fleetgate reports an error unless the exemption is explicit.
func (c *converter) exemptListener(p *parent, s *securityPolicy, spec Map, section string) {
	whole := c.securityPolicies[refTo(p.Object)]
	lacks := func(path []string) bool {
		return valueAt(whole.accessPolicySpec, path...) != nil && valueAt(spec, path...) == nil
	}
	checks := [][]string{{"authentication"}, {"addresses"}, {"addresses", "allow"}, {"rules"}}
	if whole == nil || p.mergedGateways != nil || spec == nil || spec["public"] != nil ||
		whole.denyReason == "" && !slices.ContainsFunc(checks, lacks) {
		return
	}
	c.addOutputObject(s.notes, convert.FleetgateAPI, "AccessPolicy", p.GetNamespace(),
		c.reserveName("AccessPolicy", p.GetNamespace(), p.outputName, section, "exempt"),
		Map{"public": true, "targetRefs": []Map{p.targetRef(section)}})
}

// enforcementProblem returns why a policy cannot be enforced on the listener, for example because it would see the
// wrong client address. It returns "" if there is no problem. s may be nil.
func (l *listener) enforcementProblem(s *securityPolicy) string {
	if s != nil && s.accessPolicySpec["rules"] != nil && !l.isHTTP() && l.protocol != "UDP" {
		return s.String() + " has rules about requests, and a stream has only addresses"
	}
	if l.noClientIPReason == "" || s == nil || !s.usesClientAddress() && s.authServer == nil {
		return ""
	}
	return s.String() + " needs the address of the client, and " + l.noClientIPReason
}

func (s *securityPolicy) usesClientAddress() bool {
	rules, _ := s.accessPolicySpec["rules"].([]Map)
	return s.accessPolicySpec["addresses"] != nil ||
		slices.ContainsFunc(rules, func(rule Map) bool { return valueAt(rule, "match", "addresses") != nil })
}

// wouldBlockL4 reports whether the AccessPolicy would deny all connections on an L4 listener that Envoy Gateway serves.
// Envoy Gateway checks no credentials on L4 listeners, and no addresses for UDP. s may be nil.
func (s *securityPolicy) wouldBlockL4(l *listener) bool {
	return s != nil && !l.isHTTP() && s.denyReason == "" && s.accessPolicySpec["claims"] == nil &&
		(s.accessPolicySpec["authentication"] != nil && s.accessPolicySpec["rules"] == nil || s.accessPolicySpec != nil &&
			l.protocol == "UDP")
}

// l4AccessSpec returns an AccessPolicy spec with only the checks that Envoy Gateway makes on an L4 listener.
func (s *securityPolicy) l4AccessSpec(l *listener) Map {
	if s.accessPolicySpec["addresses"] == nil || l.protocol == "UDP" {
		return Map{"public": true}
	}
	return Map{"addresses": s.accessPolicySpec["addresses"]}
}

// writeTrafficPolicy adds a TrafficPolicy.
func (c *converter) writeTrafficPolicy(n *convert.Notes, namespace, name string, spec, target Map) {
	c.addOutputObject(n, convert.FleetgateAPI, "TrafficPolicy", namespace,
		c.reserveName("TrafficPolicy", namespace, name),
		mergeMaps(spec, Map{"targetRefs": []Map{target}}))
}

// trafficOverrides returns the fields that a TrafficPolicy must set to turn the inherited settings into the wanted
// settings.
func trafficOverrides(inherited, wanted Map) Map {
	out := Map{}
	for name := range inherited {
		out[name] = trafficPolicyResetValues[name]
	}
	for name, value := range wanted {
		out[name] = value
		if jsonKey(value) == jsonKey(inherited[name]) {
			delete(out, name)
		}
	}
	return out
}
