// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

const (
	experimentalGroup = "gateway.networking.x-k8s.io"
	experimentalAPI   = experimentalGroup + "/v1alpha1"
)

// backend is a destination of requests in the output. An Envoy Gateway Backend is converted according to its endpoints:
//   - the DNS name of a Service becomes a reference to that Service;
//   - any other hostname becomes an XBackend;
//   - IP addresses become a new Service without a selector.
type backend struct {
	objectRef
	group                string
	port                 any
	hostname             string         // empty unless the backend was specified by hostname
	xBackendSpec         Map            // copied into each namespace that uses the XBackend; nil for other kinds
	notes                *convert.Notes // notes of the object that the XBackend is converted from
	needsH2C             bool           // the Backend asks for HTTP/2, so the existing Service needs an appProtocol
	usesTLS              bool           // the Backend asks for TLS
	skipsTLSVerification bool           // TLS is used without verifying the certificate
}

// resolveBackendRef resolves a backend reference. It returns nil if the reference names a Backend that is not
// converted.
func (c *converter) resolveBackendRef(reference Map, namespace string) *backend {
	target := parseRef(reference, "Service", namespace)
	if target.kind == "Backend" {
		return c.convertBackendObject(target)
	}
	return &backend{objectRef: target, group: scalarText(reference["group"]), port: reference["port"]}
}

// convertBackendObject converts a Backend and caches the result. It returns nil if the conversion fails.
func (c *converter) convertBackendObject(target objectRef) *backend {
	b, known := c.backends[target]
	o, found := c.getAndMarkUsed(target)
	if known || !found || target.kind != "Backend" {
		return b
	}
	spec := c.readSpec(o)
	spec.at("type").ignoreIfOneOf("Endpoints")
	endpoints, http2 := spec.at("endpoints").items(), false
	for _, protocol := range spec.at("appProtocols").takeTexts() {
		http2 = http2 || protocol == envoyGatewayGroup+"/h2c"
	}
	var validation Map
	unverified := convertUnverifiedTLS(spec.at("tls"), endpoints)
	if unverified == nil {
		validation = c.convertBackendTLS(spec, endpoints)
	}
	var write func() *backend
	if !spec.lossless {
		spec.at("endpoints").markNoEffect("the Backend is not converted")
	} else if len(endpoints) == 1 && endpoints[0].at("fqdn").isSet() {
		fqdn := endpoints[0].at("fqdn")
		named := backendForHostname(fqdn.at("hostname"), fqdn.at("port").takeValue(), http2, validation)
		write = func() *backend { return named }
	} else {
		write = c.prepareIPBackend(spec.at("endpoints"), http2, validation)
	}
	reportBackendHandshake(spec.at("tls"))
	spec.reportRest()
	if spec.lossless && write != nil {
		b = write()
	}
	if b != nil {
		b.usesTLS = validation != nil || unverified != nil
	}
	if b != nil && unverified != nil {
		c.applyUnverifiedTLS(spec.at("tls"), b, unverified)
	}
	c.backends[target] = b
	return b
}

// backendTLSValidationOf returns the validation field of the BackendTLSPolicy for a Backend or a Service, or nil if
// there is none.
func (c *converter) backendTLSValidationOf(backend objectRef) Map {
	for _, policy := range c.in.All(convert.GatewayGroup, "BackendTLSPolicy") {
		for _, target := range mapsIn(objectValueAt(policy, "spec", "targetRefs")) {
			if parseRef(target, "", policy.GetNamespace()).withSection("") == backend {
				validation, _ := objectValueAt(policy, "spec", "validation").(Map)
				return validation
			}
		}
	}
	return nil
}

// convertBackendTLS returns the settings for validating a Backend's certificate, or nil if the Backend does not use
// TLS.
func (c *converter) convertBackendTLS(spec field, endpoints []field) (validation Map) {
	validation = c.backendTLSValidationOf(refTo(spec.object))
	tls := spec.at("tls")
	if !tls.isSet() {
		return validation
	}
	validation = mergeMaps(validation, deleteEmptyValues(Map{"caCertificateRefs": tls.at("caCertificateRefs").takeValue(),
		"wellKnownCACertificates": tls.at("wellKnownCACertificates").takeText(), "hostname": tls.at("sni").takeText()}))
	switch {
	case tls.at("insecureSkipVerify").isSet():
		tls.markLost("the certificate of a hostname is always verified. Give it caCertificateRefs and sni, or " +
			"give the Backend IP addresses, and convert again")
	case validation["hostname"] != nil:
	case len(endpoints) == 1 && endpoints[0].at("fqdn").isSet():
		validation["hostname"] = normalizedHostname(endpoints[0].at("fqdn.hostname"))
		if tls.at("autoSNIFromEndpointHostname").takeValue() != true {
			tls.markDifferent("the backend is asked for a certificate for its own hostname, not for the request's Host")
		}
	default:
		tls.markLost("a backend's certificate is verified for a hostname. Set sni, and convert again")
	}
	return validation
}

func normalizedHostname(f field) string {
	return strings.TrimSuffix(strings.ToLower(f.peekText()), ".")
}

// serviceDNSNamePattern matches the DNS name of a Service, and captures its name and its namespace.
var serviceDNSNamePattern = regexp.MustCompile(`^([-a-z0-9]+)\.([-a-z0-9]+)\.svc(?:\.cluster\.local)?$`)

// backendForHostname returns the backend for the hostname in f. If the hostname cannot be converted, it marks the field
// as lost and returns nil.
func backendForHostname(f field, port any, http2 bool, validation Map) *backend {
	hostname := normalizedHostname(f)
	f.takeValue()
	if m := serviceDNSNamePattern.FindStringSubmatch(hostname); m != nil {
		// Do not add a BackendTLSPolicy for the Service: it would affect Envoy Gateway's traffic too.
		if validation != nil {
			f.forceMarkLost("TLS to a Service of the cluster needs a BackendTLSPolicy for that Service. " +
				"Create one, and name the Service in place of the Backend")
			return nil
		}
		f.markDifferent("it stands for the Service, which must have this port and must not be an ExternalName. " +
			"Requests go to its pods, and follow its appProtocol and BackendTLSPolicy")
		return &backend{objectRef: objectRef{kind: "Service", namespace: m[2], name: m[1]}, port: port, hostname: hostname,
			needsH2C: http2}
	}
	spec := Map{"type": "ExternalHostname", "externalHostname": Map{"hostname": hostname}, "port": Map{"number": port}}
	if validation != nil {
		spec["tls"] = Map{"mode": "ServerOnly", "validation": validation}
	}
	if http2 {
		spec["protocol"] = map[bool]string{false: "H2C", true: "HTTP2"}[validation != nil]
	}
	if !f.validateOrMarkLost("XBackend", spec) {
		return nil
	}
	return &backend{objectRef: objectRef{kind: "XBackend", namespace: f.object.GetNamespace(), name: f.object.GetName()},
		group: experimentalGroup, hostname: hostname, xBackendSpec: spec, notes: f.notes}
}

// prepareIPBackend returns a function that adds a Service and its EndpointSlices to the output. It returns nil if the
// endpoints are not IP addresses.
func (c *converter) prepareIPBackend(f field, http2 bool, validation Map) func() *backend {
	type slice struct {
		family string
		port   int
	}
	var order []slice
	endpoints := map[slice][]Map{}
	for _, e := range f.items() {
		ip, err := netip.ParseAddr(e.at("ip.address").takeText())
		if err != nil {
			break
		}
		s := slice{map[bool]string{true: "IPv4", false: "IPv6"}[ip.Is4()], atoi(e.at("ip.port").takeText())}
		if endpoints[s] == nil {
			order = append(order, s)
		}
		endpoints[s] = append(endpoints[s], deleteEmptyValues(Map{"addresses": []string{ip.String()},
			"zone": e.at("zone").takeText()}))
	}
	if order == nil {
		f.forceMarkLost("a backend is one hostname, or addresses. Give each hostname its own, " +
			"and weigh them in the rule")
		return nil
	}
	return func() *backend {
		namespace, port := f.object.GetNamespace(), order[0].port
		name := c.reserveName("Service", namespace, f.object.GetName(), "backend")
		ports := func(port int) []Map {
			out := []Map{deleteEmptyValues(Map{"port": port,
				"appProtocol": map[bool]string{true: "kubernetes.io/h2c"}[http2]})}
			out[0]["name"] = ""
			if c.isUsedByUDPRoute(refTo(f.object)) {
				out[0]["name"], out = "tcp", append(out, Map{"name": "udp", "port": port, "protocol": "UDP"})
			}
			return out
		}
		c.addOutputObject(f.notes, "v1", "Service", namespace, name, Map{"clusterIP": "None", "ports": ports(port)})
		for _, s := range order {
			u := convert.New("discovery.k8s.io/v1", "EndpointSlice", namespace,
				c.reserveName("EndpointSlice", namespace, name), nil)
			u.SetLabels(map[string]string{"kubernetes.io/service-name": name})
			u.Object["addressType"], u.Object["endpoints"] = s.family, endpoints[s]
			u.Object["ports"] = ports(s.port)
			f.notes.Add(u)
		}
		if validation != nil {
			c.addOutputObject(f.notes, convert.GatewayAPI, "BackendTLSPolicy", namespace, name, Map{"validation": validation,
				"targetRefs": []Map{{"group": "", "kind": "Service", "name": name}}})
		}
		return &backend{objectRef: objectRef{kind: "Service", namespace: namespace, name: name}, port: port}
	}
}

// isUsedByUDPRoute reports whether any UDPRoute refers to the Backend.
func (c *converter) isUsedByUDPRoute(target objectRef) bool {
	for _, o := range c.in.All(convert.GatewayGroup, "UDPRoute") {
		for _, rule := range mapsIn(objectValueAt(o, "spec", "rules")) {
			if slices.ContainsFunc(mapsIn(rule["backendRefs"]), func(reference Map) bool {
				return parseRef(reference, "Service", o.GetNamespace()) == target
			}) {
				return true
			}
		}
	}
	return false
}
