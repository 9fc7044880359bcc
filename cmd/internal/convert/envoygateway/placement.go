// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// inherited returns the SecurityPolicy that applies on a listener to routes without one, nil if there is none. It also
// reports whether it targets the Gateway, and not a ListenerSet.
func (c *converter) inherited(l *listener) (s *security, ofGateway bool) {
	s = mostSpecific(c.security, l.scopes()...)
	return s, l.of.gateway != nil && (l.of.gateway == l.of || mostSpecific(c.security, l.scopes()[:2]...) == nil)
}

// placeSecurity decides for each Gateway where its SecurityPolicies go. In Envoy Gateway, the policy of a route or a
// ListenerSet replaces the Gateway's; here it would add to it. So if one does, the Gateway's policies move to the
// routes that inherit them. If they cannot, because their Secrets are in another namespace, they stay, which opens
// nothing.
func (c *converter) placeSecurity() {
	replacing, bound := map[*parent][]*security{}, map[*parent]bool{}
	for _, r := range c.routes {
		for _, l := range r.listeners() {
			g, above := l.of.gateway, c.ofGateway(l)
			if above == nil || above.access == nil {
				continue
			}
			inherited, _ := c.inherited(l)
			for _, rule := range r.ruleNames() {
				own := mostSpecific(c.security, refTo(r.Object).at(rule), refTo(r.Object))
				if own != nil && !own.merges {
					replacing[g] = append(replacing[g], own)
				} else if inherited != above {
					replacing[g] = append(replacing[g], inherited)
				} else if above.local && r.GetNamespace() != g.GetNamespace() {
					bound[g] = true
				}
			}
		}
	}
	for g, policies := range replacing {
		g.pushesDown = !bound[g]
		for _, s := range policies {
			if bound[g] {
				s.notes.NotConverted("", "it no longer replaces the policy of its Gateway, whose Secrets other "+
					"namespaces cannot read: requests must pass both. Give the route a listener with public: true")
			}
		}
	}
}

// ofGateway returns the SecurityPolicy of the Gateway that covers a listener, nil if there is none.
func (c *converter) ofGateway(l *listener) *security {
	switch l.of.gateway {
	case nil:
		return nil
	case l.of:
		return mostSpecific(c.security, l.scopes()...)
	}
	return c.security[refTo(l.of.gateway.Object)]
}

// protect adds the AccessPolicies of a parent. denial is why all its requests must be denied, "" if they need not.
func (c *converter) protect(p *parent, denial string) {
	n, own := c.out.About(p.Object), refTo(p.Object)
	deny := func(why, section string) {
		n.Deny(p.GetNamespace(), c.unusedName("AccessPolicy", p.GetNamespace(), p.name, section, "review"), why,
			convert.Target(p.GetKind(), p.name, section))
	}
	if denial != "" {
		deny(denial, "")
		return
	}
	stays := p.gateway == p && !p.pushesDown
	whole := c.security[own]
	place := func(s *security, section string) {
		switch {
		case s == nil || p.gateway != p || s.access == nil && s.denial == "" && (section == "" || whole == nil):
		case !stays:
			s.notes.Different("", "a route replaces it, and here would add to it. So the other routes name it, and a "+
				"route that is added later is open unless it does too")
		case s.denial != "":
			deny(s.denial, section)
		default:
			if s.access["authentication"] != nil && slices.ContainsFunc(p.listeners, func(l *listener) bool {
				return !l.isHTTP() && cmp.Or(section, l.name) == l.name
			}) {
				s.notes.Different("", "TCP, TLS and UDP listeners admit nobody, since streams carry no credentials. "+
					"Give each an AccessPolicy of its own")
			}
			c.writeAccess(s, p.GetNamespace(), []Map{convert.Target("Gateway", p.name, section)})
		}
	}
	place(whole, "")
	for _, l := range p.listeners {
		if why := cmp.Or(l.denial, c.denied[own.at(l.name)]); why != "" {
			deny(why, l.name)
		} else {
			place(c.security[own.at(l.name)], l.name)
		}
	}
}

// writeTraffic adds a TrafficPolicy.
func (c *converter) writeTraffic(n *convert.Notes, namespace, name string, spec, target Map) {
	c.add(n, convert.Fleetgate, "TrafficPolicy", namespace, c.unusedName("TrafficPolicy", namespace, name),
		merged(spec, Map{"targetRefs": []Map{target}}))
}

// overriding returns the fields with which a TrafficPolicy turns the inherited settings into the wanted ones.
func overriding(inherited, wanted Map) Map {
	out := Map{}
	for name := range inherited {
		out[name] = switchedOff[name]
	}
	for name, value := range wanted {
		if out[name] = value; key(value) == key(inherited[name]) {
			delete(out, name)
		}
	}
	return out
}
