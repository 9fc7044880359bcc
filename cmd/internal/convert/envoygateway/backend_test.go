// SPDX-License-Identifier: Apache-2.0

package envoygateway

import "testing"

const twoPorts = "---\n{apiVersion: v1, kind: Service, metadata: {name: api}, spec: {ports: [{name: plain, port: " +
	"80}, {name: tls, port: 8080}]}}\n"

func TestBackends(t *testing.T) {
	const to = "backendRefs: [{group: " + envoyGatewayGroup + ", kind: Backend, name: api"
	named := func(hostname, rest string) string {
		return "endpoints: [{fqdn: {hostname: " + hostname + ", port: 8080}}]" + rest
	}
	routed := func(spec string) string { return edge(plainListener) + web(to+"}]") + object("Backend", "api", spec) }
	foreign := func(spec string) string {
		return edge(plainListener) + web(to+", namespace: shared}]") + object("Backend", "shared/api", spec) +
			object("ReferenceGrant", "shared/routes", "from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, "+
				"namespace: default}], to: [{group: "+envoyGatewayGroup+", kind: Backend}]")
	}
	runExamples(t, map[string]example{
		"a Service by its DNS name": {in: routed(named("api.shop.svc.cluster.local.", "")),
			verdicts: verdicts{"fqdn.hostname": different}, lacks: []string{"XBackend"},
			has: []string{"{name: api, namespace: shop, port: 8080}", "kind: ReferenceGrant"}},
		"a Service as the server of extAuth": {has: []string{"backendRef: {name: auth, namespace: sso, port: 8080}"},
			in: policy("SecurityPolicy", "HTTPRoute", "extAuth: {http: {"+to+"}]}}") +
				object("Backend", "api", named("auth.sso.svc.cluster.local", ""))},
		"TLS to a Service never becomes plain text": {refused: true, verdicts: verdicts{"fqdn.hostname": lost},
			in:    routed(named("api.shop.svc.cluster.local", ", tls: {wellKnownCACertificates: System, sni: a.test}")),
			lacks: []string{"port: 8080"}},
		"a Service without verification": {has: []string{"sectionName: tls", "unverifiedBackendTLS: Allow",
			"unverifiedTLS: {serverName: a.test}"},
			in: routed(named("api.default.svc", ", tls: {insecureSkipVerify: true, sni: a.test}")) + twoPorts},
		"addresses without verification": {has: []string{"unverifiedTLS: {}"}, envoy: []string{"UpstreamTlsContext"},
			in: routed("endpoints: [{ip: {address: 192.0.2.1, port: 443}}], tls: {insecureSkipVerify: true}") +
				object("Gateway", "second", "gatewayClassName: eg, listeners: ["+plainListener+"]")},
		"a server without verification": {denies: true, in: policy("SecurityPolicy", "HTTPRoute",
			"extAuth: {http: {"+to+"}]}}") +
			object("Backend", "api", named("a.b.svc", ", tls: {insecureSkipVerify: true}"))},
		"the PROXY protocol for a stream": {has: []string{"sectionName: tls", "proxyProtocol: V2"},
			in: edge("{name: db, protocol: TCP, port: 25}") + twoPorts +
				object("TCPRoute", "mail",
					"parentRefs: [{name: edge}], rules: [{backendRefs: [{name: api, port: 8080}]}]") +
				object("BackendTrafficPolicy", "mail",
					"targetRef: {kind: TCPRoute, name: mail}, proxyProtocol: {version: V2}")},
		"HTTP/2 to a Service": {verdicts: verdicts{"spec.rules": lost},
			in: routed(named("api.default.svc", ", appProtocols: ["+envoyGatewayGroup+"/h2c]"))},
		"a domain that only looks like a Service": {in: routed(named("api.shop.svc.example.com.", "")),
			has: []string{"{hostname: api.shop.svc.example.com}"}},
		"TLS without sni": {in: routed(named("api.example.com", ", tls: {wellKnownCACertificates: System}")),
			verdicts: verdicts{"spec.tls": different}, envoy: []string{`"sni":"api.example.com"`}},
		"a hostname of another namespace": {in: foreign(named("api.example.com", "")),
			envoy: []string{"api.example.com"}, lacks: []string{"namespace: shared"}},
		"authorities of another namespace": {refused: true, verdicts: verdicts{"spec.rules": lost},
			in: foreign(named("api.example.com",
				`, tls: {caCertificateRefs: [{group: "", kind: ConfigMap, name: ca}]}`)),
			lacks: []string{"XBackend"}},
		"addresses for UDP": {envoy: []string{"192.0.2.1"}, in: edge("{name: dns, protocol: UDP, port: 53}") +
			object("UDPRoute", "dns", "parentRefs: [{name: edge}], rules: [{"+to+"}]}]") +
			object("Backend", "api", "endpoints: [{ip: {address: 192.0.2.1, port: 53}}]")},
	})
}

func TestOlderSpellings(t *testing.T) {
	session := func(spec string) string {
		return edge(plainListener) + web("matches: [{path: {value: /cart}}], sessionPersistence: {"+spec+"}, "+toWeb)
	}
	runExamples(t, map[string]example{
		"a permanent cookie": {envoy: []string{`"name":"S","ttl":"300s","path":"/cart"`},
			in: session("sessionName: S, type: Cookie, cookieConfig: {lifetimeType: Permanent}, " +
				"absoluteTimeout: 300s")},
		"a timeout of a session cookie": {in: session("absoluteTimeout: 1h"),
			verdicts: verdicts{"absoluteTimeout": noEffect}, envoy: []string{`"name":"httproute-default-web-rule-0"`}},
		"a header": {in: session("sessionName: X-Session, type: Header"), envoy: []string{`"name":"x-session"`}},
		"a route of an XListenerSet": {verdicts: verdicts{"spec.parentRefs": lost},
			in: edge(plainListener) + object("HTTPRoute", "web", "parentRefs: [{kind: XListenerSet, name: a}]")},
		"a TLSRoute without hostnames": {has: []string{"hostnames: [db.example.com]"},
			in: edge("{name: tls, protocol: TLS, port: 443, hostname: db.example.com, tls: {mode: Passthrough}}") +
				object("TLSRoute", "db", "parentRefs: [{name: edge}], rules: [{"+toWeb+"}]")},
	})
}
