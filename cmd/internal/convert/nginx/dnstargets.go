// SPDX-License-Identifier: Apache-2.0

package nginx

import (
	"maps"
	"slices"
	"strings"
)

// external-dns reads the target annotation from a route's parent, not from the route. If all Ingresses of a Gateway
// have the same target, the Gateway gets the annotation. Otherwise, each host with a target gets a listener on port 80
// in a ListenerSet that carries the annotation, and external-dns is told to skip the host's other routes.

func isDNSTarget(annotation string) bool {
	return ownerOf(annotation) == externalDNS && strings.HasSuffix(annotation, "/target")
}

// dnsTargets returns the external-dns target annotations of the Ingress.
func (ing *ingress) dnsTargets() map[string]string {
	out := maps.Clone(ing.otherAnnotations)
	maps.DeleteFunc(out, func(key, _ string) bool { return !isDNSTarget(key) })
	return out
}

// commonDNSTargets returns the target annotations that the Ingresses share. common is false if their targets differ.
func commonDNSTargets(all []*ingress) (_ map[string]string, common bool) {
	if len(all) == 0 {
		return nil, true
	}
	targets := all[0].dnsTargets()
	if slices.ContainsFunc(all, func(ing *ingress) bool { return !maps.Equal(targets, ing.dnsTargets()) }) {
		return nil, false
	}
	return targets, true
}

// assignDNSTargets decides, for each host of a class, whether the Gateway or a ListenerSet carries the target
// annotation.
func (c *conversion) assignDNSTargets(cl *ingressClass) {
	for _, g := range c.gateways {
		targets, common := commonDNSTargets(g.ingresses)
		g.mixedDNSTargets = !common
		if len(targets) > 0 {
			g.annotations = targets
		}
	}
	for _, s := range cl.serverList {
		if !s.gateway.mixedDNSTargets || !s.canHaveOwnDNSTarget() {
			continue
		}
		owner := s.ingresses[0]
		s.http = &listener{hostname: s.host, owner: owner, gateway: s.gateway, isHTTP: true,
			namespaces: map[string]bool{}}
		for _, ing := range s.ingresses {
			s.http.namespaces[ing.namespace] = true
		}
		owner.httpListeners = append(owner.httpListeners, s.http)
	}
}

// canHaveOwnDNSTarget reports whether a host has a single target, and can get its own listener without side effects. A
// wildcard listener would capture the requests of other hosts. A listener for one host would also keep external-dns
// from publishing additional names.
func (s *server) canHaveOwnDNSTarget() bool {
	targets, _ := commonDNSTargets(s.ingresses)
	return len(targets) > 0 && s.host != "" && s.host[0] != '*' && !s.gateway.tlsOffloaded &&
		!slices.ContainsFunc(s.ingresses, (*ingress).publishesOtherNames)
}

// publishesOtherNames reports whether an annotation asks external-dns to publish a name that is not a host of the
// Ingress.
func (ing *ingress) publishesOtherNames() bool {
	for key, names := range ing.otherAnnotations {
		if ownerOf(key) == externalDNS && strings.HasSuffix(key, "/hostname") &&
			slices.ContainsFunc(splitList(names), func(name string) bool {
				return !slices.Contains(ing.servers, ing.class.servers[strings.TrimSuffix(name, ".")])
			}) {
			return true
		}
	}
	return false
}

// dnsSkipAnnotations returns the annotations that make external-dns skip a route of the Ingress.
func (ing *ingress) dnsSkipAnnotations() map[string]string {
	out := map[string]string{}
	for key := range ing.dnsTargets() {
		out[strings.TrimSuffix(key, "target")+"controller"] = "none"
	}
	return out
}

func (ing *ingress) reportDNSTarget(key string) {
	switch {
	case slices.ContainsFunc(ing.servers, func(s *server) bool { return s.gateway.mixedDNSTargets && s.http == nil }):
		ing.notes.NotConverted(key, "external-dns reads it from the Gateway, whose Ingresses differ in it. Convert "+
			"the Ingresses with the same target to a Gateway of their own, or create a DNSEndpoint")
	case slices.ContainsFunc(ing.servers, func(s *server) bool { return s.http != nil }):
		ing.notes.Different(key, "it is on a ListenerSet, so external-dns needs --gateway-listener-sets and the "+
			"source gateway-httproute to read it. Other routes for port 80 of the host, such as the routes of "+
			"HTTP-01 challenges, need that ListenerSet as their parent")
	default:
		ing.notes.Different(key, routeSourceNote)
	}
}
