// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

func exactPathMatches(path string) []Map { return []Map{{"path": Map{"type": "Exact", "value": path}}} }

// convertHealthCheckPath returns the path that a listener answers itself, or "" if no rule can match it.
func convertHealthCheckPath(f field) string {
	if f.takeText() == "" || !f.validateOrMarkLost("HTTPRoute", Map{"matches": exactPathMatches(f.peekText())}) {
		return ""
	}
	return f.peekText()
}

// writeHealthChecks adds the routes that answer the health checks of a Gateway's or ListenerSet's listeners.
func (c *converter) writeHealthChecks(p *parent) {
	for _, l := range p.listeners {
		clients := c.clientPolicyOf(l)
		if clients.healthCheckPath == "" || !l.isHTTP() {
			continue
		}
		f := clients.root().at("healthCheck.path")
		if why := c.whyNoHealthCheck(l); why != "" {
			f.markLost("no route can answer it for all clients, because the listener " + l.name + " " + why +
				". Let the load balancer check with TCP")
			continue
		}
		f.warn("a route answers it with 200, also while an Envoy drains. Add the hostnames of later routes to it")
		c.writeHealthCheck(l, clients)
	}
}

// whyNoHealthCheck returns why a route cannot stand in for Envoy's filter, which answers for any Host and before any
// policy. It returns "" if a route can.
func (c *converter) whyNoHealthCheck(l *listener) string {
	servesAnyHost := func(other *listener) bool {
		return other.port == l.port && other.hostname == "" &&
			c.clientPolicyOf(other).healthCheckPath == c.clientPolicyOf(l).healthCheckPath
	}
	kinds := valueAt(l.allowedRoutes, "kinds")
	switch s := c.gatewaySecurityPolicy(l); {
	case s != nil && s.accessPolicySpec != nil && !l.parent.gateway.securityPoliciesOnRoutes:
		return "has an AccessPolicy"
	case l.protocol == "HTTP" && !slices.ContainsFunc(l.parent.listeners, servesAnyHost):
		return "has a hostname"
	case valueAt(l.allowedRoutes, "namespaces", "from") == "Selector",
		kinds != nil && !containsJSONString(kinds, "HTTPRoute"):
		return "admits only some routes"
	}
	return ""
}

// writeHealthCheck adds a route without hostnames, and routes for the listener's known hostnames, whose own routes
// would otherwise take precedence.
func (c *converter) writeHealthCheck(l *listener, clients *clientPolicy) {
	const maxHostnames = 16 // The Gateway API allows no more in a route.
	var hostnames []string
	for _, r := range l.routes {
		hostnames = append(hostnames, r.hostnamesOn(l)...)
	}
	hostnames = slices.DeleteFunc(sortedSet(hostnames), func(name string) bool { return name == "*" })
	namespace := l.parent.GetNamespace()
	filter := c.reserveName("RouteFilter", namespace, l.parent.outputName, l.name, "health")
	c.addOutputObject(clients.notes, convert.FleetgateAPI, "RouteFilter", namespace, filter,
		Map{"directResponse": Map{"status": 200}})
	rule := Map{"matches": exactPathMatches(clients.healthCheckPath),
		"filters": []Map{convert.ExtensionRef("RouteFilter", filter)}}
	groups := slices.Collect(slices.Chunk(hostnames, maxHostnames))
	if !slices.Contains(hostnames, l.hostname) {
		groups = append(groups, nil)
	}
	for _, some := range groups {
		route := convert.New(convert.GatewayAPI, "HTTPRoute", namespace, c.reserveName("HTTPRoute", namespace, filter),
			deleteEmptyValues(Map{"parentRefs": []Map{l.parent.targetRef(l.name)}, "hostnames": some,
				"rules": []Map{rule}}))
		route.SetLabels(map[string]string{convertedFromLabel: "envoy-gateway"})
		// external-dns skips an object of another controller, so the route publishes no hostname.
		route.SetAnnotations(map[string]string{"external-dns.alpha.kubernetes.io/controller": "none"})
		clients.notes.Add(route)
	}
}
