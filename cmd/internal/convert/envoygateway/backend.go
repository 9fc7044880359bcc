// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"net/netip"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

const experimentalGroup = "gateway.networking.x-k8s.io"

// backend is a converted Backend: an XBackend for a hostname, or a Service without a selector for addresses.
type backend struct {
	reference Map
	hostname  string // "" for addresses
}

// backendRef returns a reference that names what a Backend has become, or any other reference as it is.
func (c *converter) backendRef(reference Map, namespace string) (Map, bool) {
	target := referent(reference, "Service", namespace)
	if target.kind != "Backend" {
		return reference, true
	}
	b := c.backend(target)
	if b == nil {
		return nil, false
	}
	return compact(merged(merged(reference, Map{"group": nil, "kind": nil, "port": nil}), b.reference)), true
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
	validation := c.backendTLS(spec)
	var write func() *backend
	if len(endpoints) == 1 && endpoints[0].at("fqdn").isSet() {
		write = c.external(endpoints[0].at("fqdn"), http2, validation)
	} else {
		write = c.addressed(spec.at("endpoints"), http2, validation)
	}
	if spec.loseRest(); spec.complete && write != nil {
		b = write()
	}
	c.backends[target] = b
	return b
}

// backendTLS returns the validation of a Backend's certificate, nil if it speaks no TLS.
func (c *converter) backendTLS(spec field) (validation Map) {
	for _, policy := range c.in.All(convert.GatewayGroup, "BackendTLSPolicy") {
		for _, target := range mapsIn(nested(policy, "spec", "targetRefs")) {
			if referent(target, "", policy.GetNamespace()).at("") == refTo(spec.object) && validation == nil {
				validation, _ = nested(policy, "spec", "validation").(Map)
			}
		}
	}
	tls := spec.at("tls")
	if !tls.isSet() {
		return validation
	}
	validation = merged(validation, compact(Map{"caCertificateRefs": tls.at("caCertificateRefs").take(),
		"wellKnownCACertificates": tls.at("wellKnownCACertificates").text(), "hostname": tls.at("sni").text()}))
	if validation["hostname"] == nil {
		tls.lose("a backend's certificate is verified for a hostname. Set sni, and convert again")
	}
	return validation
}

// external returns the function that adds an XBackend.
func (c *converter) external(f field, http2 bool, validation Map) func() *backend {
	hostname, o := f.at("hostname").text(), f.object
	spec := Map{"type": "ExternalHostname", "externalHostname": Map{"hostname": hostname},
		"port": Map{"number": f.at("port").take()}}
	if validation != nil {
		spec["tls"] = Map{"mode": "ServerOnly", "validation": validation}
	}
	if http2 {
		spec["protocol"] = map[bool]string{false: "H2C", true: "HTTP2"}[validation != nil]
	}
	return func() *backend {
		c.add(f.notes, experimentalGroup+"/v1alpha1", "XBackend", o.GetNamespace(), o.GetName(), spec)
		return &backend{Map{"group": experimentalGroup, "kind": "XBackend", "name": o.GetName()}, hostname}
	}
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
		c.add(f.notes, "v1", "Service", namespace, name,
			Map{"clusterIP": "None", "ports": []Map{compact(Map{"port": port,
				"appProtocol": map[bool]string{true: "kubernetes.io/h2c"}[http2]})}})
		for _, s := range order {
			u := convert.New("discovery.k8s.io/v1", "EndpointSlice", namespace,
				c.unusedName("EndpointSlice", namespace, name), nil)
			u.SetLabels(map[string]string{"kubernetes.io/service-name": name})
			u.Object["addressType"], u.Object["endpoints"] = s.family, endpoints[s]
			u.Object["ports"] = []Map{{"name": "", "port": s.port}}
			f.notes.Add(u)
		}
		if validation != nil {
			c.add(f.notes, convert.GatewayAPI, "BackendTLSPolicy", namespace, name, Map{"validation": validation,
				"targetRefs": []Map{{"group": "", "kind": "Service", "name": name}}})
		}
		return &backend{reference: Map{"name": name, "port": port}}
	}
}
