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

// backend is what the output sends requests to. A Backend becomes the Service that its hostname names, an XBackend for
// any other hostname, or a Service without a selector for addresses.
type backend struct {
	ref
	group      string
	port       any
	hostname   string         // "" unless it was given by its hostname
	external   Map            // the spec of an XBackend, which each namespace that uses it gets; nil for other kinds
	notes      *convert.Notes // about what the XBackend comes from
	needsH2C   bool           // the Backend asked for HTTP/2, which only the owner of the Service can declare
	secure     bool           // a Backend asked for TLS
	unverified bool           // it is reached with TLS, but its certificate is not checked
}

// backendOf returns what a reference names, or nil if that is a Backend which is not converted.
func (c *converter) backendOf(reference Map, namespace string) *backend {
	target := referent(reference, "Service", namespace)
	if target.kind == "Backend" {
		return c.backend(target)
	}
	return &backend{ref: target, group: text(reference["group"]), port: reference["port"]}
}

// backend converts a Backend once. It returns nil if that fails.
func (c *converter) backend(target ref) *backend {
	b, known := c.backends[target]
	o, found := c.get(target)
	if known || !found || target.kind != "Backend" {
		return b
	}
	spec := c.read(o)
	spec.at("type").ignore("Endpoints")
	endpoints, http2 := spec.at("endpoints").items(), false
	for _, protocol := range spec.at("appProtocols").texts() {
		http2 = http2 || protocol == group+"/h2c"
	}
	var validation Map
	unverified := unverifiedTLS(spec.at("tls"), endpoints)
	if unverified == nil {
		validation = c.backendTLS(spec, endpoints)
	}
	var write func() *backend
	if !spec.complete {
		spec.at("endpoints").needless("the Backend is not converted")
	} else if len(endpoints) == 1 && endpoints[0].at("fqdn").isSet() {
		fqdn := endpoints[0].at("fqdn")
		named := backendAt(fqdn.at("hostname"), fqdn.at("port").take(), http2, validation)
		write = func() *backend { return named }
	} else {
		write = c.addressed(spec.at("endpoints"), http2, validation)
	}
	spec.loseRest()
	if spec.complete && write != nil {
		b = write()
	}
	if b != nil {
		b.secure = validation != nil || unverified != nil
	}
	if b != nil && unverified != nil {
		c.skipVerification(spec.at("tls"), b, unverified)
	}
	c.backends[target] = b
	return b
}

// validationOf returns the validation of the BackendTLSPolicy for a Backend or a Service, nil if it has none.
func (c *converter) validationOf(backend ref) Map {
	for _, policy := range c.in.All(convert.GatewayGroup, "BackendTLSPolicy") {
		for _, target := range mapsIn(nested(policy, "spec", "targetRefs")) {
			if referent(target, "", policy.GetNamespace()).at("") == backend {
				validation, _ := nested(policy, "spec", "validation").(Map)
				return validation
			}
		}
	}
	return nil
}

// backendTLS returns the validation of a Backend's certificate, nil if it speaks no TLS.
func (c *converter) backendTLS(spec field, endpoints []field) (validation Map) {
	validation = c.validationOf(refTo(spec.object))
	tls := spec.at("tls")
	if !tls.isSet() {
		return validation
	}
	validation = merged(validation, compact(Map{"caCertificateRefs": tls.at("caCertificateRefs").take(),
		"wellKnownCACertificates": tls.at("wellKnownCACertificates").text(), "hostname": tls.at("sni").text()}))
	switch {
	case tls.at("insecureSkipVerify").isSet():
		tls.lose("the certificate of a hostname is always verified. Give it caCertificateRefs and sni, and convert " +
			"again")
	case validation["hostname"] != nil:
	case len(endpoints) == 1 && endpoints[0].at("fqdn").isSet():
		validation["hostname"] = hostnameIn(endpoints[0].at("fqdn.hostname"))
		if tls.at("autoSNIFromEndpointHostname").take() != true {
			tls.different("the backend is asked for a certificate for its own hostname, not for the request's Host")
		}
	default:
		tls.lose("a backend's certificate is verified for a hostname. Set sni, and convert again")
	}
	return validation
}

func hostnameIn(f field) string { return strings.TrimSuffix(strings.ToLower(f.peek()), ".") }

// serviceName matches the DNS name of a Service, and captures its name and its namespace.
var serviceName = regexp.MustCompile(`^([-a-z0-9]+)\.([-a-z0-9]+)\.svc(?:\.cluster\.local)?$`)

// backendAt returns the backend for the hostname in a field. If there can be none, it loses the field and returns nil.
func backendAt(f field, port any, http2 bool, validation Map) *backend {
	hostname := hostnameIn(f)
	f.take()
	if m := serviceName.FindStringSubmatch(hostname); m != nil {
		if validation != nil { // a BackendTLSPolicy for the Service would change the old gateway too
			f.fail("TLS to a Service of the cluster needs a BackendTLSPolicy for that Service. Create one, and name " +
				"the Service in place of the Backend")
			return nil
		}
		f.different("it stands for the Service, which must have this port and must not be an ExternalName. " +
			"Requests go to its pods, and follow its appProtocol and BackendTLSPolicy")
		return &backend{ref: ref{kind: "Service", namespace: m[2], name: m[1]}, port: port, hostname: hostname,
			needsH2C: http2}
	}
	spec := Map{"type": "ExternalHostname", "externalHostname": Map{"hostname": hostname}, "port": Map{"number": port}}
	if validation != nil {
		spec["tls"] = Map{"mode": "ServerOnly", "validation": validation}
	}
	if http2 {
		spec["protocol"] = map[bool]string{false: "H2C", true: "HTTP2"}[validation != nil]
	}
	if !f.check("XBackend", spec) {
		return nil
	}
	return &backend{ref: ref{kind: "XBackend", namespace: f.object.GetNamespace(), name: f.object.GetName()},
		group: experimentalGroup, hostname: hostname, external: spec, notes: f.notes}
}

// addressed returns the function that adds a Service and its EndpointSlices, nil if the endpoints are no addresses.
func (c *converter) addressed(f field, http2 bool, validation Map) func() *backend {
	type slice struct {
		family string
		port   int
	}
	var order []slice
	endpoints := map[slice][]Map{}
	for _, e := range f.items() {
		ip, err := netip.ParseAddr(e.at("ip.address").text())
		if err != nil {
			break
		}
		s := slice{map[bool]string{true: "IPv4", false: "IPv6"}[ip.Is4()], number(e.at("ip.port").text())}
		if endpoints[s] == nil {
			order = append(order, s)
		}
		endpoints[s] = append(endpoints[s], compact(Map{"addresses": []string{ip.String()},
			"zone": e.at("zone").text()}))
	}
	if order == nil {
		f.fail("a backend is one hostname, or addresses. Give each hostname its own, and weigh them in the rule")
		return nil
	}
	return func() *backend {
		namespace, port := f.object.GetNamespace(), order[0].port
		name := c.unusedName("Service", namespace, f.object.GetName(), "backend")
		ports := func(port int) []Map {
			out := []Map{compact(Map{"port": port, "appProtocol": map[bool]string{true: "kubernetes.io/h2c"}[http2]})}
			out[0]["name"] = ""
			if c.getsUDP(refTo(f.object)) {
				out[0]["name"], out = "tcp", append(out, Map{"name": "udp", "port": port, "protocol": "UDP"})
			}
			return out
		}
		c.add(f.notes, "v1", "Service", namespace, name, Map{"clusterIP": "None", "ports": ports(port)})
		for _, s := range order {
			u := convert.New("discovery.k8s.io/v1", "EndpointSlice", namespace,
				c.unusedName("EndpointSlice", namespace, name), nil)
			u.SetLabels(map[string]string{"kubernetes.io/service-name": name})
			u.Object["addressType"], u.Object["endpoints"] = s.family, endpoints[s]
			u.Object["ports"] = ports(s.port)
			f.notes.Add(u)
		}
		if validation != nil {
			c.add(f.notes, convert.GatewayAPI, "BackendTLSPolicy", namespace, name, Map{"validation": validation,
				"targetRefs": []Map{{"group": "", "kind": "Service", "name": name}}})
		}
		return &backend{ref: ref{kind: "Service", namespace: namespace, name: name}, port: port}
	}
}

// getsUDP reports whether a UDPRoute names a Backend.
func (c *converter) getsUDP(target ref) bool {
	for _, o := range c.in.All(convert.GatewayGroup, "UDPRoute") {
		for _, rule := range mapsIn(nested(o, "spec", "rules")) {
			if slices.ContainsFunc(mapsIn(rule["backendRefs"]), func(reference Map) bool {
				return referent(reference, "Service", o.GetNamespace()) == target
			}) {
				return true
			}
		}
	}
	return false
}
