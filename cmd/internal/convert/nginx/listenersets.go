// SPDX-License-Identifier: Apache-2.0

package nginx

import (
	"maps"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// maxListeners is the most listeners that a Gateway or a ListenerSet may have.
const maxListeners = 64

// listenerSets divides the listeners of an Ingress among ListenerSets. Listeners on port 80 get separate sets.
func (ing *ingress) listenerSets() (sets [][]*listener) {
	for _, listeners := range [][]*listener{ing.tlsListeners, ing.httpListeners} {
		var gateways []*gateway
		byGateway := map[*gateway][]*listener{}
		for _, l := range listeners {
			gateways, byGateway[l.gateway] = append(gateways, l.gateway), append(byGateway[l.gateway], l)
		}
		for _, g := range distinct(gateways) {
			sets = slices.AppendSeq(sets, slices.Chunk(byGateway[g], maxListeners))
		}
	}
	return sets
}

func (c *conversion) nameListenerSets(ing *ingress) {
	for _, set := range ing.listenerSets() {
		parts := []string{ing.name}
		if set[0].isHTTP {
			parts = append(parts, "http")
		}
		name := c.uniqueName("ListenerSet", ing.namespace, parts...)
		for _, l := range set {
			l.listenerSetName = name
		}
	}
}

func (c *conversion) writeListenerSets(ing *ingress) {
	for _, set := range ing.listenerSets() {
		var listeners []Map
		var owners []annotationOwner
		names := map[string]bool{}
		for _, l := range set {
			name := convert.Name(strings.Replace(l.hostname, "*", "any", 1))
			if names[name] {
				name = l.hostname
			}
			names[name] = true
			if l.secretName != "" {
				owners = []annotationOwner{certManager}
			}
			listeners = append(listeners, l.spec(name))
		}
		g := set[0].gateway
		u := convert.New(convert.GatewayAPI, "ListenerSet", ing.namespace, set[0].listenerSetName,
			Map{"parentRef": objectRef(g.namespace, g.name, ing), "listeners": listeners})
		if set[0].isHTTP {
			u.SetAnnotations(ing.dnsTargets())
		}
		ing.addObject(u, owners...)
		if set[0].isHTTP {
			c.exemptFromHSTS(ing.notes, g, ing.namespace, u.GetName(), convert.Target("ListenerSet", u.GetName(), ""))
		}
	}
}

func (l *listener) spec(name string) Map {
	spec := Map{"name": name, "hostname": l.hostname, "port": 443}
	switch {
	case l.isHTTP:
		spec["protocol"], spec["port"] = "HTTP", 80
	case l.secretName == "":
		spec["protocol"], spec["tls"] = "TLS", Map{"mode": "Passthrough"}
	default:
		spec["protocol"], spec["tls"] = "HTTPS", Map{"certificateRefs": []Map{{"name": l.secretName}}}
	}
	if len(l.routeNamespaces) > 1 {
		spec["allowedRoutes"] = allowedRoutesFrom(slices.Sorted(maps.Keys(l.routeNamespaces)))
	}
	return spec
}

// allowedRoutesFrom returns an allowedRoutes value that accepts routes from the given namespaces.
func allowedRoutesFrom(namespaces []string) Map {
	return Map{"namespaces": Map{"from": "Selector", "selector": Map{"matchExpressions": []Map{{
		"key": "kubernetes.io/metadata.name", "operator": "In", "values": namespaces}}}}}
}
