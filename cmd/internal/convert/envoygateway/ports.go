// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"maps"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// portOf returns the port of a Service as the target of a policy. If the input lacks it, that is the whole Service.
func (c *converter) portOf(service ref, number any) (target ref, known bool) {
	o, found := c.in.Get("", "Service", service.namespace, service.name)
	if !found {
		return service, c.added[service]
	}
	for _, port := range mapsIn(nested(o, "spec", "ports")) {
		if text(port["port"]) == text(number) {
			return service.at(text(port["name"])), true
		}
	}
	return service, false
}

// tunePort adds fields to the one TrafficPolicy of a port, and reports whether it has no other values for them.
func (c *converter) tunePort(n *convert.Notes, port ref, fields Map) bool {
	spec := c.ports.Of(convert.Port{Namespace: port.namespace, Service: port.name, Name: port.section}, n, c.unusedName)
	for name, value := range fields {
		if spec[name] != nil && key(spec[name]) != key(value) {
			return false
		}
	}
	maps.Copy(spec, fields)
	return true
}

// unverifiedTLS returns that field of a TrafficPolicy for a Backend that skips verification and becomes a Service, or
// else nil.
func unverifiedTLS(tls field, endpoints []field) Map {
	if valueAt(tls.value, "insecureSkipVerify") != true {
		return nil
	}
	for _, e := range endpoints {
		if valueAt(e.value, "fqdn") != nil && !serviceName.MatchString(hostnameIn(e.at("fqdn.hostname"))) {
			return nil
		}
	}
	tls.at("insecureSkipVerify").take()
	return merged(Map{}, compact(Map{"serverName": tls.at("sni").text()}))
}

func (c *converter) skipVerification(tls field, b *backend, settings Map) {
	b.unverified = true
	port, known := c.portOf(b.ref, b.port)
	if !c.tunePort(tls.notes, port, Map{"unverifiedTLS": settings}) {
		tls.different("it gets the sni of another Backend for the same port")
	}
	if !known {
		tls.different("the input lacks the port of " + b.String() + ", so all its ports get TLS. Add it to the input")
	}
	tls.at("insecureSkipVerify").different("the class's EnvoyFleet allows it for all Services. Without sni, no name " +
		"is sent")
}

// allowUnverifiedTLS lets the route's Gateways reach backends without verification, as Envoy Gateway did.
func (r *route) allowUnverifiedTLS() {
	for _, l := range r.listeners() {
		if g := l.of.gateway; g != nil && g.class.written != nil {
			g.class.written["unverifiedBackendTLS"] = "Allow"
		}
	}
}

// streamSettings are the fields of a TrafficPolicy that concern the connections of a stream.
var streamSettings = []string{"loadBalancing", "proxyProtocol", "healthCheck", "outlierDetection", "connectTimeout",
	"tcpKeepalive", "circuitBreaker"}

// tuneStream converts the BackendTrafficPolicy of a TCP, TLS or UDP route. A TrafficPolicy cannot target such a route,
// so the settings go into the policies of the Service ports that the rule leads to.
func (w ruleWriter) tuneStream(rule, traffic Map) {
	fields := Map{}
	for _, name := range streamSettings {
		if traffic[name] != nil {
			fields[name] = traffic[name]
		}
	}
	if len(fields) == 0 || w.route.GetKind() == "UDPRoute" && fields["loadBalancing"] == nil {
		return
	}
	for _, reference := range mapsIn(rule["backendRefs"]) {
		service := referent(reference, "Service", w.route.GetNamespace())
		port, known := w.portOf(service, reference["port"])
		if known && service.kind == "Service" && w.route.GetKind() != "UDPRoute" && w.tunePort(w.notes, port, fields) {
			w.notes.Different("", "its BackendTrafficPolicy applies to all routes to the port of "+service.String())
		} else {
			w.notes.NotConverted("", "a TrafficPolicy cannot target a stream. Let one target the port of "+
				service.String()+", or add that to the input")
		}
	}
}
