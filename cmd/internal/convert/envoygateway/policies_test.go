// SPDX-License-Identifier: Apache-2.0

package envoygateway

import "testing"

func TestClientSettings(t *testing.T) {
	const mutual = "clientValidation: {caCertificateRefs: [{name: ca}]}"
	client := func(spec string) string { return policy("ClientTrafficPolicy", "Gateway", spec) }
	noHTTP3 := func(spec string) example {
		return example{in: client("http3: {}, " + spec), verdicts: verdicts{"http3": lost}, lacks: []string{"http3"}}
	}
	runExamples(t, map[string]example{
		"HTTP/3 beside hops": {verdicts: verdicts{"http3": different}, envoy: []string{"quicOptions"},
			in: client("http3: {}, clientIPDetection: {xForwardedFor: {numTrustedHops: 1}}")},
		"HTTP/3 beside PROXY":        noHTTP3("enableProxyProtocol: true"),
		"HTTP/3 beside certificates": noHTTP3("tls: {" + mutual + "}"),
		"HTTP/3 beside TLS 1.2":      noHTTP3("tls: {maxVersion: '1.2'}"),
		"HTTP/3 beside UDP": {verdicts: verdicts{"http3": lost}, in: onEdge("ClientTrafficPolicy", "", "http3: {}") +
			edge(tlsListener, "{name: udp, protocol: UDP, port: 443}")},
		"HTTP/3 beside ranges": {verdicts: verdicts{"http3": exact}, envoy: []string{"quicOptions"},
			in: client("http3: {}, clientIPDetection: {xForwardedFor: {trustedCIDRs: [10.0.0.0/8]}}")},
		"ciphers beside TLS 1.3": {in: client("tls: {minVersion: '1.3', ciphers: [AES128-SHA]}"),
			has: []string{`tls: {minVersion: "1.3"}`}},
		"TLS 1.0 without its ciphers": {in: client("tls: {minVersion: '1.0'}"),
			verdicts: verdicts{"minVersion": different}},
		"a group of ciphers, and an unknown one": {verdicts: verdicts{"ciphers": lost},
			in:  client("tls: {ciphers: ['[AES128-SHA|AES256-SHA]', DHE-RSA-AES128-SHA]}"),
			has: []string{"[AES128-SHA, AES256-SHA]"}},
		"a ClusterTrustBundle": {refused: true, has: []string{"group: certificates.k8s.io"}, // it is not in the output
			in: client("tls: {clientValidation: {caCertificateRefs: [{kind: ClusterTrustBundle, name: ca}]}}")},
		"the Gateway's own validation of another port": {has: []string{"name: partners", "name: ca"},
			in: onEdge("ClientTrafficPolicy", "https", "tls: {"+mutual+"}") + object("Gateway", "edge",
				"gatewayClassName: eg, listeners: ["+tlsListener+", {name: b, protocol: HTTPS, port: 8443, tls: "+
					"{certificateRefs: [{name: web}]}}], tls: {frontend: {default: {}, perPort: [{port: 8443, tls: "+
					"{validation: {caCertificateRefs: [{group: '', kind: ConfigMap, name: partners}]}}}]}}")},
		"tuning": {in: edge(plainListener) + onEdge("ClientTrafficPolicy", "", "connection: {bufferLimit: 4Mi}, "+
			"http2: {initialStreamWindowSize: 2Mi, initialConnectionWindowSize: 32Mi, maxConcurrentStreams: 100, "+
			"onInvalidMessage: TerminateStream}"),
			verdicts: verdicts{"bufferLimit": different, "initialStreamWindowSize": different},
			// The report states these figures.
			envoy: []string{`"perConnectionBufferLimitBytes":32768`, `"initialStreamWindowSize":262144`,
				`"initialConnectionWindowSize":67108864`, `"maxConcurrentStreams":1024`}},
		"a later field of http2": {in: client("http2: {later: 1}"), verdicts: verdicts{"http2.later": lost}},
	})
}

func TestHeaders(t *testing.T) {
	modifier := func(spec string) string {
		return web("filters: [{type: RequestHeaderModifier, requestHeaderModifier: {" + spec + "}}], " + toWeb)
	}
	early := onEdge("ClientTrafficPolicy", "", "headers: {earlyRequestHeaders: {remove: [X-User], "+
		"set: [{name: X-Zone, value: a}]}}") + edge(plainListener)
	runExamples(t, map[string]example{
		"an operator in a rule": {verdicts: verdicts{"spec.rules": lost}, lacks: []string{"DOWNSTREAM"},
			in: edge(plainListener) + modifier("set: [{name: X-Client, value: '%DOWNSTREAM_REMOTE_ADDRESS%'}, "+
				"{name: X-Share, value: 5%%}]"),
			envoy: []string{`"requestHeadersToRemove":["x-client"]`, `"value":"5%%"`}},
		"a header of the connection": {verdicts: verdicts{"set[0]": lost}, envoy: []string{"DENY"},
			in: policy("ClientTrafficPolicy", "Gateway", "headers: {lateResponseHeaders: {set: [{name: Connection, "+
				"value: close}, {name: X-Frame-Options, value: DENY}]}}")},
		"a late removal of what a rule sets": {lacks: []string{"secret"}, in: edge(plainListener) +
			onEdge("ClientTrafficPolicy", "", "headers: {lateResponseHeaders: {remove: [x-debug]}}") +
			web("filters: [{type: ResponseHeaderModifier, responseHeaderModifier: {set: [{name: X-Debug, value: "+
				"secret}]}}], "+toWeb)},
		"early changes that nothing reads": {in: early + modifier("set: [{name: x-zone, value: b}]"),
			has: []string{"remove: [X-User]", "value: b"}, lacks: []string{"value: a"}},
		"an early change that a match reads": {denies: true,
			in: early + web("matches: [{headers: [{name: x-user, value: admin}]}], "+toWeb)},
		"an early change that a server reads": {denies: true, in: early + web(toWeb) +
			onEdge("SecurityPolicy", "", "extAuth: {grpc: {backendRefs: [{name: auth, port: 80}]}}")},
	})
}

func TestBackendSettings(t *testing.T) {
	backends := func(spec string) string { return policy("BackendTrafficPolicy", "HTTPRoute", spec) }
	page := func(codes, body string) string {
		return "{match: {statusCodes: [" + codes + "]}, response: {body: {type: Inline, inline: " + body + "}}}"
	}
	runExamples(t, map[string]example{
		"tuning": {in: backends("connection: {bufferLimit: 8Mi}, http2: {initialStreamWindowSize: 1Mi}"),
			verdicts: verdicts{"bufferLimit": different, "initialStreamWindowSize": different}},
		"a slow health check": {verdicts: verdicts{"active.timeout": different},
			in:    backends("healthCheck: {active: {type: HTTP, timeout: 3s, http: {path: /up}}}"),
			envoy: []string{`"timeout":"1.500s"`, `"path":"/up"`}},
		"other durations out of range": {has: []string{"connectTimeout: 2m", "connectionIdleTimeout: 1h"},
			in: backends("timeout: {tcp: {connectTimeout: 5m}, http: {connectionIdleTimeout: 0s}}")},
		"attributes of a cookie": {verdicts: verdicts{"cookie.attributes": different}, envoy: []string{`"ttl":"60s"`},
			in: backends("loadBalancer: {type: ConsistentHash, consistentHash: {type: Cookie, cookie: {name: c, " +
				"ttl: 60s, attributes: {SameSite: Strict}}}}")},
		"pages that overlap": {has: []string{"resting", "broken"}, in: backends("responseOverride: [" +
			page("{value: 503}", "resting") + ", " + page("{range: {start: 500, end: 599}}", "broken") + "]")},
		"an attempt that outlasts its request": {has: []string{"backendRequest: 2s"},
			in: backends("timeout: {http: {requestTimeout: 2s}}, retry: {perRetry: {timeout: 5s}}")},
		"a retry of a success": {in: backends("retry: {retryOn: {httpStatusCodes: [204]}}"),
			verdicts: verdicts{"httpStatusCodes": lost}, has: []string{"attempts: 2"}},
		"origins and methods that the schema refuses": {verdicts: verdicts{"allowOrigins[1]": lost},
			in: policy("SecurityPolicy", "HTTPRoute", "cors: {allowOrigins: ['https://a.test', 'app://localhost'], "+
				"allowMethods: [GET, '*'], maxAge: 0s}"), has: []string{"https://a.test"}},
		"a rewrite that the compiler refuses": {refused: true, verdicts: verdicts{"spec": lost},
			lacks: []string{"regexRewrite"}, in: edge(plainListener) + object("HTTPRouteFilter", "f", "urlRewrite: "+
				"{path: {type: ReplaceRegexMatch, replaceRegexMatch: {pattern: ^/a, substitution: '/b$c d'}}}") +
				web("filters: [{type: ExtensionRef, extensionRef: {group: "+envoyGatewayGroup+", kind: HTTPRouteFilter, "+
					"name: f}}]")},
	})
}

// TestAListenerThatDropsACheckSaysSo: without the public policy, both converted policies would have an error.
func TestAListenerThatDropsACheckSaysSo(t *testing.T) {
	const (
		ten    = "principal: {clientCIDRs: [10.0.0.0/8]}"
		login  = "basicAuth: {users: {name: a}}"
		office = "authorization: {defaultAction: Deny, rules: [{action: Allow, " + ten + "}]}"
		ban    = "authorization: {defaultAction: Allow, rules: [{action: Deny, " + ten + "}]}"
	)
	site := func(whole, own string) string {
		return edge(plainListener, tlsListener) + web(toWeb) + onEdge("SecurityPolicy", "", whole) +
			onEdge("SecurityPolicy", "http", own)
	}
	public := []string{"public: true"}
	runExamples(t, map[string]example{
		"addresses for a login":         {in: site(login, office), has: public},
		"a login for addresses":         {in: site(office, login), has: public},
		"a deny list for an allow list": {in: site(office, ban), has: public},
		"a login for a login":           {in: site(login, login), lacks: public},
		"a deny list for a stream": {has: public, in: edge(plainListener, "{name: db, protocol: TCP, port: 81}") +
			web(toWeb) + onEdge("SecurityPolicy", "", login+", "+ban)},
	})
}
