// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"maps"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// servicePortTarget returns a policy target for a Service port. If the port is not in the input, the target is the
// whole Service.
func (c *converter) servicePortTarget(service objectRef, number any) (target objectRef, known bool) {
	o, found := c.in.Get("", "Service", service.namespace, service.name)
	if !found {
		return service, c.added[service]
	}
	for _, port := range mapsIn(objectValueAt(o, "spec", "ports")) {
		if scalarText(port["port"]) == scalarText(number) {
			return service.withSection(scalarText(port["name"])), true
		}
	}
	return service, false
}

// addPortSettings adds fields to the TrafficPolicy of a Service port, which all users of the port share. If the policy
// already has a different value for any field, it adds nothing and returns false.
func (c *converter) addPortSettings(n *convert.Notes, port objectRef, fields Map) bool {
	spec := c.portPolicies.Of(convert.Port{Namespace: port.namespace, Service: port.name, Name: port.section}, n,
		c.reserveName)
	for name, value := range fields {
		if spec[name] != nil && jsonKey(spec[name]) != jsonKey(value) {
			return false
		}
	}
	maps.Copy(spec, fields)
	return true
}

// portUse is a rule's reference to a Service port.
type portUse struct {
	port           objectRef
	notes          *convert.Notes
	wantsClusterIP bool
}

// recordPortUse records the routingType for a backend of a rule. Like Envoy Gateway, it skips a headless Service.
func (w ruleWriter) recordPortUse(reference Map, wantsClusterIP bool) {
	namespace := w.route.GetNamespace()
	service := parseRef(reference, "Service", namespace)
	o, _ := w.in.Get("", "Service", service.namespace, service.name)
	switch {
	case service.kind != "Service" || objectValueAt(o, "spec", "clusterIP") == "None":
	case wantsClusterIP && !w.isReferenceGranted(convert.GatewayGroup, w.route.GetKind(), namespace, service):
		w.notes.NotConverted("spec.rules", "routingType is left out for "+service.String()+", since no "+
			"ReferenceGrant in the input allows that Service. Add the grant to the input")
	default:
		port, _ := w.servicePortTarget(service, reference["port"])
		w.portUses = append(w.portUses, portUse{port, w.notes, wantsClusterIP})
	}
}

// writeClusterIPs converts routingType: Service for each port whose rules all ask for it.
func (c *converter) writeClusterIPs() {
	needsEndpoints := map[objectRef]bool{}
	for _, use := range c.portUses {
		if !use.wantsClusterIP {
			needsEndpoints[use.port], needsEndpoints[use.port.withSection("")] = true, true
		}
	}
	for _, use := range c.portUses {
		switch {
		case !use.wantsClusterIP:
		case needsEndpoints[use.port]:
			use.notes.NotConverted("routingType", "requests go to the pods of "+use.port.String()+", as another "+
				"rule demands. Give this route a Service of its own")
		default:
			c.addPortSettings(use.notes, use.port, Map{"sendTo": "ClusterIP"})
			use.notes.Different("routingType", "all routes to "+use.port.String()+
				" use its cluster IP, which it must have")
		}
	}
}

// convertUnverifiedTLS returns the unverifiedTLS field of a TrafficPolicy for a Backend that skips certificate
// verification. It returns nil if the Backend verifies certificates, or has a hostname that is not the DNS name of a
// Service.
func convertUnverifiedTLS(tls field, endpoints []field) Map {
	if valueAt(tls.value, "insecureSkipVerify") != true {
		return nil
	}
	for _, e := range endpoints {
		if valueAt(e.value, "fqdn") != nil &&
			!serviceDNSNamePattern.MatchString(normalizedHostname(e.at("fqdn.hostname"))) {
			return nil
		}
	}
	tls.at("insecureSkipVerify").takeValue()
	return mergeMaps(Map{}, deleteEmptyValues(Map{"serverName": tls.at("sni").takeText()}))
}

func (c *converter) applyUnverifiedTLS(tls field, b *backend, settings Map) {
	b.skipsTLSVerification = true
	port, known := c.servicePortTarget(b.objectRef, b.port)
	if !c.addPortSettings(tls.notes, port, Map{"unverifiedTLS": settings}) {
		tls.markDifferent("it gets the sni of another Backend for the same port")
	}
	if !known {
		tls.markDifferent("the input lacks the port of " + b.String() +
			", so all its ports get TLS. Add it to the input")
	}
	tls.at("insecureSkipVerify").markDifferent("the class's EnvoyFleet allows it for all Services. " +
		"Without sni, no name is sent")
}

// allowUnverifiedTLS lets the route's Gateways connect to backends without verifying certificates, as Envoy Gateway
// did.
func (r *route) allowUnverifiedTLS() {
	for _, l := range r.listeners() {
		if g := l.parent.gateway; g != nil && g.class.writtenFleetSpec != nil {
			g.class.writtenFleetSpec["unverifiedBackendTLS"] = "Allow"
		}
	}
}

// l4TrafficPolicyFields are the TrafficPolicy fields that apply to the connections of an L4 route.
var l4TrafficPolicyFields = []string{"loadBalancing", "proxyProtocol", "healthCheck", "outlierDetection",
	"connectTimeout",
	"tcpKeepalive", "circuitBreaker"}

// convertL4Traffic converts the BackendTrafficPolicy of a TCP, TLS or UDP route. A TrafficPolicy cannot target an L4
// route, so the settings go into the policies of the rule's backend Service ports.
func (w ruleWriter) convertL4Traffic(rule, traffic Map) {
	fields := Map{}
	for _, name := range l4TrafficPolicyFields {
		if traffic[name] != nil {
			fields[name] = traffic[name]
		}
	}
	if len(fields) == 0 || w.route.GetKind() == "UDPRoute" && fields["loadBalancing"] == nil {
		return
	}
	for _, reference := range mapsIn(rule["backendRefs"]) {
		service := parseRef(reference, "Service", w.route.GetNamespace())
		port, known := w.servicePortTarget(service, reference["port"])
		if known && service.kind == "Service" && w.route.GetKind() != "UDPRoute" &&
			w.addPortSettings(w.notes, port, fields) {
			w.notes.Different("", "its BackendTrafficPolicy applies to all routes to the port of "+service.String())
		} else {
			w.notes.NotConverted("", "a TrafficPolicy cannot target a stream. Let one target the port of "+
				service.String()+", or add that to the input")
		}
	}
}
