// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// mergeGateways converts Envoy Gateway's mergeGateways setting, with which the Gateways of a class share their Envoys.
// Each such Gateway becomes a ListenerSet of the oldest compatible Gateway. A Gateway that would lose a setting that
// way keeps its own Envoys.
func (c *converter) mergeGateways(parents []*parent) {
	gateways := slices.DeleteFunc(slices.Clone(parents), func(p *parent) bool {
		return p.class == nil || !p.class.mergeGateways.isSet() || p.spec == nil
	})
	slices.SortStableFunc(gateways, func(a, b *parent) int {
		return a.GetCreationTimestamp().Compare(b.GetCreationTimestamp().Time)
	})
	hosts, taken := map[*gatewayClass][]*parent{}, map[*gatewayClass][]*listener{}
	for _, g := range gateways {
		c.denyConflictingListeners(g, taken[g.class])
		taken[g.class] = append(taken[g.class], g.allListeners()...)
		i := slices.IndexFunc(hosts[g.class], func(host *parent) bool { return c.whyCannotMerge(host, g) == "" })
		if i >= 0 {
			c.mergeInto(hosts[g.class][i], g)
			continue
		}
		if first := hosts[g.class]; first != nil {
			c.out.NotesFor(g.Object).NotConverted("", "it gets a load balancer of its own, instead of the load "+
				"balancer of "+
				first[0].String()+", because "+c.whyCannotMerge(first[0], g))
		}
		hosts[g.class] = append(hosts[g.class], g)
	}
}

func (c *converter) mergeInto(targetGateway, g *parent) {
	g.mergedInto, g.outputName = targetGateway, c.reserveName("ListenerSet", g.GetNamespace(), g.GetName(),
		copyNameSuffix)
	targetGateway.mergedGateways, targetGateway.listenerOwners = append(targetGateway.mergedGateways, g),
		append(targetGateway.listenerOwners, g)
	c.out.NotesFor(g.Object).Different("", "it becomes a ListenerSet of the copy of "+targetGateway.String()+". "+
		"Tools that read Gateways, such as cert-manager and external-dns, must be told to read ListenerSets")
}

// whyCannotMerge returns why the Gateway g cannot become a ListenerSet of host, or "" if it can.
func (c *converter) whyCannotMerge(host, g *parent) string {
	for _, p := range []*parent{host, g} {
		if len(p.listenerOwners) > 1+len(p.mergedGateways) ||
			cmp.Or(scalarText(valueAt(p.spec, "allowedListeners", "namespaces", "from")), "None") != "None" {
			return p.String() + " has ListenerSets, which its policies must cover. Make them Gateways"
		}
	}
	switch {
	case jsonKey(host.infrastructureFields()["infrastructure"]) != jsonKey(g.infrastructureFields()["infrastructure"]):
		return "their spec.infrastructure differs. Give both the same"
	case host.spec["tls"] != nil || g.spec["tls"] != nil:
		return "spec.tls of a Gateway would apply to both. Use a ClientTrafficPolicy"
	}
	for _, l := range g.listeners {
		own := c.clientPolicyOf(l)
		if own.clientCertValidation != nil && l.isAffectedByFleetField("tls") && g.GetNamespace() != host.GetNamespace() {
			return "the authorities of its clients are in another namespace. Move it to " + host.GetNamespace()
		}
		for _, other := range host.allListeners() {
			if name := conflictingSetting(l, other, own, c.clientPolicyOf(other)); name != "" {
				return "their ClientTrafficPolicies differ in " + cmp.Or(sourcePathsByOutputField[name], name) +
					". Give both the same"
			}
		}
	}
	return ""
}

// conflictingSetting returns a setting that differs between two listeners, but must be equal within one Gateway. It
// returns "" if there is none.
func conflictingSetting(a, b *listener, ofA, ofB *clientPolicy) string {
	if a.port == b.port && a.protocol == "HTTPS" && b.protocol == "HTTPS" &&
		jsonKey(ofA.clientCertValidation) != jsonKey(ofB.clientCertValidation) {
		return "tls.clientValidation"
	}
	for _, name := range slices.Sorted(maps.Keys(mergeMaps(ofA.fleetSpec, ofB.fleetSpec))) {
		if a.isAffectedByFleetField(name) && b.isAffectedByFleetField(name) &&
			jsonKey(ofA.fleetSpec[name]) != jsonKey(ofB.fleetSpec[name]) {
			return name
		}
	}
	return ""
}

// denyConflictingListeners denies requests on each listener of the Gateway that conflicts in port and hostname with a
// listener of an older Gateway, because Envoy Gateway does not serve such a listener. If the creation times are
// unknown, it denies requests on both listeners.
func (c *converter) denyConflictingListeners(g *parent, older []*listener) {
	for _, l := range g.allListeners() {
		for _, other := range older {
			if !listenersConflict(l, other) {
				continue
			}
			why := "Envoy Gateway serves only one of the listeners " + other.name + " of " + other.parent.String() +
				" and " + l.name + " of " + l.parent.String()
			l.denyReason = why
			if other.parent.GetCreationTimestamp().Time.IsZero() {
				other.denyReason = why
			}
		}
	}
}

func listenersConflict(a, b *listener) bool {
	hasNames := func(l *listener) bool { return l.protocol == "HTTPS" || l.protocol == "TLS" }
	switch {
	case a.port != b.port || (a.protocol == "UDP") != (b.protocol == "UDP"):
		return false
	case a.protocol == b.protocol || hasNames(a) && hasNames(b):
		return a.hostname == b.hostname
	}
	return true
}

// targetSections returns the section names that a policy must target to cover exactly this Gateway or ListenerSet.
// Usually that is "", the whole object. If other Gateways are merged into this one, such a policy would apply to them
// too, so targetSections returns the names of this Gateway's own listeners.
func (p *parent) targetSections() (names []string) {
	if p.mergedGateways == nil {
		return []string{""}
	}
	for _, l := range p.listeners {
		names = append(names, l.name)
	}
	return names
}

// listenerSetSpec returns the spec of the ListenerSet that replaces a merged Gateway. It also adds ReferenceGrants, so
// that the ListenerSet can read the same certificates as the Gateway.
func (c *converter) listenerSetSpec(g *parent) Map {
	for _, l := range mapsIn(g.spec["listeners"]) {
		for _, certificate := range mapsIn(valueAt(l, "tls", "certificateRefs")) {
			secret := parseRef(certificate, "Secret", g.GetNamespace())
			if c.isReferenceGranted(convert.GatewayGroup, "Gateway", g.GetNamespace(), secret) {
				c.addReferenceGrant(c.out.NotesFor(g.Object), convert.GatewayGroup, "ListenerSet", g.GetNamespace(), "", secret)
			} else {
				c.out.NotesFor(g.Object).NotConverted("spec.listeners", "no ReferenceGrant in the input allows "+
					secret.String()+". Add one from the kind ListenerSet")
			}
		}
	}
	return Map{"parentRef": Map{"name": g.mergedInto.outputName, "namespace": g.mergedInto.GetNamespace()},
		"listeners": g.spec["listeners"]}
}

// allowedListenersSpec returns the allowedListeners field of a Gateway that other Gateways are merged into as
// ListenerSets. It allows only the namespaces of those Gateways.
func allowedListenersSpec(host *parent) Map {
	var namespaces []string
	for _, g := range host.mergedGateways {
		namespaces = append(namespaces, g.GetNamespace())
	}
	namespaces = sortedSet(namespaces)
	if slices.Equal(namespaces, []string{host.GetNamespace()}) {
		return Map{"namespaces": Map{"from": "Same"}}
	}
	return Map{"namespaces": Map{"from": "Selector", "selector": Map{"matchExpressions": []Map{
		{"key": "kubernetes.io/metadata.name", "operator": "In", "values": namespaces}}}}}
}
