// SPDX-License-Identifier: Apache-2.0

package nginx

import (
	"maps"
	"slices"
	"strings"
)

// external-dns reads a target from the parent of a route, and not from the route. The Gateway gets a target that all
// its Ingresses have. If they differ, each host with a target gets a listener on port 80 in a ListenerSet that has the
// target, and external-dns is told to skip the host's other routes.

func isDNSTarget(annotation string) bool {
	return ownerOf(annotation) == externalDNS && strings.HasSuffix(annotation, "/target")
}

// dnsTargets returns the annotations of the Ingress that name a target.
func (ing *ingress) dnsTargets() map[string]string {
	out := maps.Clone(ing.others)
	maps.DeleteFunc(out, func(key, _ string) bool { return !isDNSTarget(key) })
	return out
}

// commonTargets returns the targets of some Ingresses, and whether they all have the same.
func commonTargets(all []*ingress) (_ map[string]string, common bool) {
	if len(all) == 0 {
		return nil, true
	}
	targets := all[0].dnsTargets()
	if slices.ContainsFunc(all, func(ing *ingress) bool { return !maps.Equal(targets, ing.dnsTargets()) }) {
		return nil, false
	}
	return targets, true
}

// assignDNSTargets decides which object has the target of each host of a class.
func (c *conversion) assignDNSTargets(cl *class) {
	for _, g := range c.gateways {
		targets, common := commonTargets(g.ingresses)
		g.mixedTargets = !common
		if len(targets) > 0 {
			g.annotations = targets
		}
	}
	for _, s := range cl.hosts {
		if !s.gateway.mixedTargets || !s.canHaveOwnTarget() {
			continue
		}
		owner := s.ingresses[0]
		s.http = &listener{hostname: s.host, owner: owner, gateway: s.gateway, plain: true,
			namespaces: map[string]bool{}}
		for _, ing := range s.ingresses {
			s.http.namespaces[ing.namespace] = true
		}
		owner.plainListeners = append(owner.plainListeners, s.http)
	}
}

// canHaveOwnTarget reports whether a host has one target, and a listener of its own would change nothing else. That of
// a wildcard would take the requests of other hosts, and none lets external-dns publish further names.
func (s *server) canHaveOwnTarget() bool {
	targets, _ := commonTargets(s.ingresses)
	return len(targets) > 0 && s.host != "" && s.host[0] != '*' && !s.gateway.offloaded &&
		!slices.ContainsFunc(s.ingresses, (*ingress).publishesOtherNames)
}

// publishesOtherNames reports whether an annotation asks external-dns for a name that is no host of the Ingress.
func (ing *ingress) publishesOtherNames() bool {
	for key, names := range ing.others {
		if ownerOf(key) == externalDNS && strings.HasSuffix(key, "/hostname") &&
			slices.ContainsFunc(split(names), func(name string) bool {
				return !slices.Contains(ing.servers, ing.class.servers[strings.TrimSuffix(name, ".")])
			}) {
			return true
		}
	}
	return false
}

// skippedByDNS returns the annotations for which external-dns skips a route of the Ingress.
func (ing *ingress) skippedByDNS() map[string]string {
	out := map[string]string{}
	for key := range ing.dnsTargets() {
		out[strings.TrimSuffix(key, "target")+"controller"] = "none"
	}
	return out
}

func (ing *ingress) reportDNSTarget(key string) {
	switch {
	case slices.ContainsFunc(ing.servers, func(s *server) bool { return s.gateway.mixedTargets && s.http == nil }):
		ing.notes.NotConverted(key, "external-dns reads it from the Gateway, whose Ingresses differ in it. Convert "+
			"the Ingresses with the same target to a Gateway of their own, or create a DNSEndpoint")
	case slices.ContainsFunc(ing.servers, func(s *server) bool { return s.http != nil }):
		ing.notes.Different(key, "it is on a ListenerSet, so external-dns needs --gateway-listener-sets and the "+
			"source gateway-httproute to read it. Other routes for port 80 of the host, such as the routes of "+
			"HTTP-01 challenges, need that ListenerSet as their parent")
	default:
		ing.notes.Different(key, needsRouteSource)
	}
}
