// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// mergeGateways lets the Gateways of a class with mergeGateways share their Envoys: each becomes a guest of the oldest
// one that it can. One that could only do so by losing a setting keeps its own.
func (c *converter) mergeGateways(parents []*parent) {
	gateways := slices.DeleteFunc(slices.Clone(parents), func(p *parent) bool {
		return p.class == nil || !p.class.merges.isSet() || p.spec == nil
	})
	slices.SortStableFunc(gateways, func(a, b *parent) int {
		return a.GetCreationTimestamp().Compare(b.GetCreationTimestamp().Time)
	})
	hosts, taken := map[*class][]*parent{}, map[*class][]*listener{}
	for _, g := range gateways {
		c.denyConflicts(g, taken[g.class])
		taken[g.class] = append(taken[g.class], g.allListeners()...)
		i := slices.IndexFunc(hosts[g.class], func(host *parent) bool { return c.obstacleToMerge(host, g) == "" })
		if i >= 0 {
			c.join(hosts[g.class][i], g)
			continue
		}
		if first := hosts[g.class]; first != nil {
			c.out.About(g.Object).NotConverted("", "it gets a load balancer of its own, instead of the load balancer "+
				"of "+
				first[0].String()+", because "+c.obstacleToMerge(first[0], g))
		}
		hosts[g.class] = append(hosts[g.class], g)
	}
}

func (c *converter) join(host, g *parent) {
	g.host, g.name = host, c.unusedName("ListenerSet", g.GetNamespace(), g.GetName(), suffix)
	host.guests, host.members = append(host.guests, g), append(host.members, g)
	c.out.About(g.Object).Different("", "it becomes a ListenerSet of the copy of "+host.String()+". Tools that read "+
		"Gateways, such as cert-manager and external-dns, must be told to read ListenerSets")
}

// obstacleToMerge returns why a Gateway cannot become a ListenerSet of another one, "" if it can.
func (c *converter) obstacleToMerge(host, g *parent) string {
	for _, p := range []*parent{host, g} {
		if len(p.members) > 1+len(p.guests) ||
			cmp.Or(text(valueAt(p.spec, "allowedListeners", "namespaces", "from")), "None") != "None" {
			return p.String() + " has ListenerSets, which its policies must cover. Make them Gateways"
		}
	}
	switch {
	case key(host.requests()["infrastructure"]) != key(g.requests()["infrastructure"]):
		return "their spec.infrastructure differs. Give both the same"
	case host.spec["tls"] != nil || g.spec["tls"] != nil:
		return "spec.tls of a Gateway would apply to both. Use a ClientTrafficPolicy"
	}
	for _, l := range g.listeners {
		own := c.clientOf(l)
		if own.validation != nil && l.concerns("tls") && g.GetNamespace() != host.GetNamespace() {
			return "the authorities of its clients are in another namespace. Move it to " + host.GetNamespace()
		}
		for _, other := range host.allListeners() {
			if name := disagreement(l, other, own, c.clientOf(other)); name != "" {
				return "their ClientTrafficPolicies differ in " + cmp.Or(sources[name], name) + ". Give both the same"
			}
		}
	}
	return ""
}

// disagreement returns a setting in which two listeners differ, and could not on one Gateway; "" if there is none.
func disagreement(a, b *listener, ofA, ofB *client) string {
	if a.port == b.port && a.protocol == "HTTPS" && b.protocol == "HTTPS" &&
		key(ofA.validation) != key(ofB.validation) {
		return "tls.clientValidation"
	}
	for _, name := range slices.Sorted(maps.Keys(merged(ofA.fleet, ofB.fleet))) {
		if a.concerns(name) && b.concerns(name) && key(ofA.fleet[name]) != key(ofB.fleet[name]) {
			return name
		}
	}
	return ""
}

// denyConflicts denies the listeners of a Gateway that Envoy Gateway does not serve, because an older Gateway has their
// port and hostname. If the ages are unknown, either may be that one.
func (c *converter) denyConflicts(g *parent, older []*listener) {
	for _, l := range g.allListeners() {
		for _, other := range older {
			if !conflicts(l, other) {
				continue
			}
			why := "Envoy Gateway serves only one of the listeners " + other.name + " of " + other.of.String() +
				" and " + l.name + " of " + l.of.String()
			l.denial = why
			if other.of.GetCreationTimestamp().Time.IsZero() {
				other.denial = why
			}
		}
	}
}

func conflicts(a, b *listener) bool {
	hasNames := func(l *listener) bool { return l.protocol == "HTTPS" || l.protocol == "TLS" }
	switch {
	case a.port != b.port || (a.protocol == "UDP") != (b.protocol == "UDP"):
		return false
	case a.protocol == b.protocol || hasNames(a) && hasNames(b):
		return a.hostname == b.hostname
	}
	return true
}

// sections returns what a policy for a whole parent must target. That of a host would also apply to its guests, so it
// targets each listener.
func (p *parent) sections() (names []string) {
	if p.guests == nil {
		return []string{""}
	}
	for _, l := range p.listeners {
		names = append(names, l.name)
	}
	return names
}

// guestSpec returns the spec of a guest's ListenerSet, and lets that read the certificates that the Gateway could.
func (c *converter) guestSpec(g *parent) Map {
	for _, l := range mapsIn(g.spec["listeners"]) {
		for _, certificate := range mapsIn(valueAt(l, "tls", "certificateRefs")) {
			secret := referent(certificate, "Secret", g.GetNamespace())
			if c.isGranted(convert.GatewayGroup, "Gateway", g.GetNamespace(), secret) {
				c.grant(c.out.About(g.Object), convert.GatewayGroup, "ListenerSet", g.GetNamespace(), "", secret)
			} else {
				c.out.About(g.Object).NotConverted("spec.listeners", "no ReferenceGrant in the input allows "+
					secret.String()+". Add one from the kind ListenerSet")
			}
		}
	}
	return Map{"parentRef": Map{"name": g.host.name, "namespace": g.host.GetNamespace()},
		"listeners": g.spec["listeners"]}
}

// allowedGuests returns allowedListeners of a host. It admits only the namespaces that had a Gateway.
func allowedGuests(host *parent) Map {
	var namespaces []string
	for _, g := range host.guests {
		namespaces = append(namespaces, g.GetNamespace())
	}
	namespaces = sortedSet(namespaces)
	if slices.Equal(namespaces, []string{host.GetNamespace()}) {
		return Map{"namespaces": Map{"from": "Same"}}
	}
	return Map{"namespaces": Map{"from": "Selector", "selector": Map{"matchExpressions": []Map{
		{"key": "kubernetes.io/metadata.name", "operator": "In", "values": namespaces}}}}}
}
