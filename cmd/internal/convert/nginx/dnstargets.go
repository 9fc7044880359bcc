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

func isDNSTargetAnnotation(annotation string) bool {
	return ownerOfAnnotation(annotation) == externalDNS && strings.HasSuffix(annotation, "/target")
}

// dnsTargets returns the external-dns target annotations of the Ingress.
func (ing *ingress) dnsTargets() map[string]string {
	out := maps.Clone(ing.otherAnnotations)
	maps.DeleteFunc(out, func(key, _ string) bool { return !isDNSTargetAnnotation(key) })
	return out
}

// commonDNSTargets returns the external-dns target annotations and true if all the Ingresses have the same ones.
// Otherwise it returns nil and false.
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

// assignDNSTargets decides, for each host of an Ingress class, whether the Gateway or a ListenerSet carries the target
// annotation of external-dns.
func (c *conversion) assignDNSTargets(cl *ingressClass) {
	for _, g := range c.gateways {
		targets, common := commonDNSTargets(g.ingresses)
		g.hasMixedDNSTargets = !common
		if len(targets) > 0 {
			g.annotations = targets
		}
	}
	for _, s := range cl.serverList {
		if !s.gateway.hasMixedDNSTargets || !s.canHaveOwnDNSTarget() {
			continue
		}
		owner := s.ingresses[0]
		s.httpListener = &listener{hostname: s.host, owner: owner, gateway: s.gateway, isHTTP: true,
			routeNamespaces: map[string]bool{}}
		for _, ing := range s.ingresses {
			s.httpListener.routeNamespaces[ing.namespace] = true
		}
		owner.httpListeners = append(owner.httpListeners, s.httpListener)
	}
}

// canHaveOwnDNSTarget reports whether the Ingresses of a host agree on an external-dns target, and the host can get its
// own listener to carry that target.
//
// A wildcard host cannot get a listener, because it would capture the requests for other hosts. Nor can a host whose
// Ingresses publish additional DNS names, because external-dns publishes only names that match the listener.
func (s *server) canHaveOwnDNSTarget() bool {
	targets, _ := commonDNSTargets(s.ingresses)
	return len(targets) > 0 && s.host != "" && s.host[0] != '*' && !s.gateway.tlsOffloaded &&
		!slices.ContainsFunc(s.ingresses, (*ingress).publishesExtraDNSNames)
}

// publishesExtraDNSNames reports whether an annotation asks external-dns to publish a name that is not a host of the
// Ingress.
func (ing *ingress) publishesExtraDNSNames() bool {
	for key, names := range ing.otherAnnotations {
		if ownerOfAnnotation(key) == externalDNS && strings.HasSuffix(key, "/hostname") &&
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
	case slices.ContainsFunc(ing.servers,
		func(s *server) bool { return s.gateway.hasMixedDNSTargets && s.httpListener == nil }):
		ing.notes.NotConverted(key, "external-dns reads it from the Gateway, whose Ingresses differ in it. Convert "+
			"the Ingresses with the same target to a Gateway of their own, or create a DNSEndpoint")
	case slices.ContainsFunc(ing.servers, func(s *server) bool { return s.httpListener != nil }):
		ing.notes.Different(key, "it is on a ListenerSet, so external-dns needs --gateway-listener-sets and the "+
			"source gateway-httproute to read it. Other routes for port 80 of the host, such as the routes of "+
			"HTTP-01 challenges, need that ListenerSet as their parent")
	default:
		ing.notes.Different(key, externalDNSSourceNote)
	}
}
