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
	own, whole := refTo(p.Object), c.security[refTo(p.Object)]
	switch {
	case denial != "":
		for _, section := range p.sections() {
			c.deny(p, section, denial)
		}
		return
	case p.guests == nil:
		c.place(p, whole, "")
	case whole != nil && !p.pushesDown && (whole.access != nil || whole.denial != ""):
		whole.notes.Different("", "it targets each listener, so that it spares the merged Gateways. A listener that "+
			"is added later is open without it")
	}
	for _, l := range p.listeners {
		inherited, ofGateway := c.inherited(l)
		s := c.security[own.at(l.name)]
		switch why := cmp.Or(l.denial, c.denied[own.at(l.name)], l.misjudges(inherited)); {
		case why != "":
			c.deny(p, l.name, why)
		case p.gateway == p && !p.pushesDown && inherited.overreaches(l):
			c.add(inherited.notes, convert.Fleetgate, "AccessPolicy", p.GetNamespace(),
				c.unusedName("AccessPolicy", p.GetNamespace(), inherited.object.GetName(), l.name),
				merged(inherited.ofStream(l), Map{"targetRefs": []Map{p.target(l.name)}}))
		case ofGateway && !p.gateway.pushesDown && inherited.overreaches(l):
			c.out.About(p.Object).NotConverted("spec.listeners", l.name+" denies all connections, since L4 routes "+
				"cannot enforce "+
				inherited.String()+" of its Gateway. Move it to the Gateway, and convert again")
		case p.guests != nil:
			c.place(p, cmp.Or(s, whole), l.name)
		default:
			c.place(p, s, l.name)
		}
	}
}

func (c *converter) deny(p *parent, section, why string) {
	c.out.About(p.Object).Deny(p.GetNamespace(),
		c.unusedName("AccessPolicy", p.GetNamespace(), p.name, section, "review"), why, p.target(section))
}

// place adds the AccessPolicy of a Gateway or of one of its listeners. s may be nil.
func (c *converter) place(p *parent, s *security, section string) {
	replaces := section != "" && p.guests == nil && c.security[refTo(p.Object)] != nil
	switch {
	case s == nil || p.gateway != p || s.access == nil && s.denial == "" && !replaces:
	case p.pushesDown:
		s.notes.Different("", "a route replaces it, and here would add to it. So the other routes name it, and a "+
			"route that is added later is open unless it does too")
	case s.denial != "":
		c.deny(p, section, s.denial)
	default:
		c.writeAccess(s, p.GetNamespace(), []Map{p.target(section)})
	}
}

// misjudges returns why a policy cannot judge the clients of a listener, such as that it would get the wrong address;
// "" if it can. s may be nil.
func (l *listener) misjudges(s *security) string {
	if s != nil && s.access["rules"] != nil && !l.isHTTP() && l.protocol != "UDP" {
		return s.String() + " has rules about requests, and a stream has only addresses"
	}
	if l.blind == "" || s == nil || !s.readsAddresses() && s.server == nil {
		return ""
	}
	return s.String() + " needs the address of the client, and " + l.blind
}

func (s *security) readsAddresses() bool {
	rules, _ := s.access["rules"].([]Map)
	return s.access["addresses"] != nil ||
		slices.ContainsFunc(rules, func(rule Map) bool { return valueAt(rule, "match", "addresses") != nil })
}

// overreaches reports whether the AccessPolicy would close a listener of streams that Envoy Gateway serves. That checks
// no credentials there, and no addresses for UDP. s may be nil.
func (s *security) overreaches(l *listener) bool {
	return s != nil && !l.isHTTP() && s.denial == "" && s.access["claims"] == nil &&
		(s.access["authentication"] != nil && s.access["rules"] == nil || s.access != nil && l.protocol == "UDP")
}

// ofStream returns the checks that Envoy Gateway makes on a listener of streams.
func (s *security) ofStream(l *listener) Map {
	if s.access["addresses"] == nil || l.protocol == "UDP" {
		return Map{"public": true}
	}
	return Map{"addresses": s.access["addresses"]}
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
		out[name] = value
		if key(value) == key(inherited[name]) {
			delete(out, name)
		}
	}
	return out
}
