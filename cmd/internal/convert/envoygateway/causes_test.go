// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"strings"
	"testing"
)

const openID = "oidc: {provider: {issuer: 'https://a.test'}, clientID: a, clientSecret: {name: a}}"

func TestALoginTakesNoPathOfAnotherRoute(t *testing.T) {
	at := func(name, host, path string) string {
		return object("HTTPRoute", name, "parentRefs: [{name: edge}], hostnames: ['"+host+"'], rules: [{matches: "+
			"[{path: {value: "+path+"}}], "+toWeb+"}]")
	}
	secured := func(spec string) string {
		return edge(tlsListener) + object("SecurityPolicy", "p", "targetRef: {kind: HTTPRoute, name: admin}, "+spec)
	}
	kept := func(routes string) example {
		return example{in: secured(openID) + routes, has: []string{"logoutPath: /logout", "scopes: [openid]"}}
	}
	withdrawn := func(in string) example {
		return example{in: in, lacks: []string{"logoutPath"}, verdicts: verdicts{"logoutPath": different}}
	}
	root, admin := at("admin", "a.test", "/"), at("admin", "a.test", "/admin")
	runExamples(t, map[string]example{
		"the whole host":         kept(root),
		"another host":           kept(root + at("shop", "b.test", "/")),
		"a wildcard":             kept(root + at("shop", "*.test", "/logout")),
		"another public path":    kept(root + at("shop", "a.test", "/log")),
		"a public logout":        withdrawn(secured(openID) + root + at("shop", "a.test", "/logout")),
		"a public root":          withdrawn(secured(openID) + admin + at("shop", "a.test", "/")),
		"no rule for the logout": withdrawn(secured(openID) + admin),
		"a public callback": {in: secured(openID) + admin + at("shop", "a.test", "/"),
			verdicts: verdicts{"redirectURL": different}},
		"a path that the policy names": withdrawn(secured(strings.Replace(openID, "{", "{logoutPath: /bye, ", 1)) +
			admin + at("shop", "*.test", "/")),
	})
}

func TestCommonCausesOfLoss(t *testing.T) {
	grpc := edge(tlsListener) + object("GRPCRoute", "api", "parentRefs: [{name: edge}], rules: [{"+toWeb+"}]")
	secured := func(spec string) string { return policy("SecurityPolicy", "HTTPRoute", spec) }
	server := func(fields string) string {
		return secured("extAuth: {contextExtensions: [{name: a, value: b}], " + fields +
			"backendRefs: [{name: auth, port: 80}]}}")
	}
	both := strings.Replace(openID, "{", "{passThroughAuthHeader: true, ", 1) + ", jwt: {providers: [" +
		issuer("a", ", extractFrom: {headers: [{name: X-Token}], cookies: [session]}") + "]}"
	const headless = "---\n{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {clusterIP: None, ports: " +
		"[{port: 80}]}}\n"
	runExamples(t, map[string]example{
		"gRPC-Web by default": {in: grpc, envoy: []string{"grpc_web"}, has: []string{"grpcWeb: true"}},
		"gRPC-Web turned off": {in: grpc + onEdge("ClientTrafficPolicy", "", "grpc: {enableWeb: false}"),
			lacks: []string{"grpcWeb"}},
		"gRPC-Web for an HTTPRoute": {in: policy("ClientTrafficPolicy", "Gateway", "grpc: {enableWeb: true}"),
			has: []string{"grpcWeb: true"}},
		"the client's request ID": {in: policy("ClientTrafficPolicy", "Gateway", "headers: {preserveXRequestID: true}"),
			has: []string{"keepRequestID: true"}},
		"the cluster IP": {in: withProxy("routingType: Service"), has: []string{"sendTo: ClusterIP"}},
		"no cluster IP":  {in: withProxy("routingType: Service") + headless, lacks: []string{"sendTo"}},
		"the endpoints for a route": {lacks: []string{"sendTo"}, in: withProxy("routingType: Service") +
			onEdge("BackendTrafficPolicy", "", "routingType: Endpoint")},
		"the client's protocol": {in: policy("BackendTrafficPolicy", "HTTPRoute", "useClientProtocol: true"),
			verdicts: verdicts{"useClientProtocol": lost}},
		"an autoscaler for memory": {verdicts: verdicts{"metrics[0]": lost}, in: withProxy("provider: {kubernetes: " +
			"{envoyHpa: {maxReplicas: 4, metrics: [{type: Resource, resource: {name: memory}}]}}}")},
		"HTTP/1.1 for backends": {in: withProxy("backendTLS: {alpnProtocols: [h2, http/1.1]}"),
			verdicts: verdicts{"alpnProtocols": different}},
		"tokens beside a login": {in: secured(both), has: []string{"satisfy: Any", "X-Token"},
			lacks: []string{"cookie"}},
		"tokens beside a login and addresses": {in: secured(both + ", " + office), denies: true,
			lacks: []string{"satisfy"}},
		"a login that is not refreshed": {in: secured(strings.Replace(openID, "{", "{refreshToken: false, ", 1)),
			verdicts: verdicts{"refreshToken": different}},
		"Tinyauth": {in: server("http: {path: '/api/auth/envoy?path=', "), has: []string{"path: /api/auth/traefik"},
			verdicts: verdicts{"contextExtensions": noEffect}},
		"another server with a query": {in: server("http: {path: '/check?path=', "), denies: true},
		"context for a gRPC server":   {in: server("grpc: {"), denies: true},
		"a controller name of its own": {has: []string{"name: web-fleetgate"},
			in: strings.Replace(withProxy("concurrency: 2"), envoyGatewayGroup+"/gatewayclass", "a.test/own", 1)},
		"a page with a new status": {verdicts: verdicts{"statusCode": lost}, has: []string{"body: resting"},
			in: policy("BackendTrafficPolicy", "HTTPRoute", "responseOverride: [{match: {statusCodes: "+
				"[{value: 502}]}, response: {statusCode: 503, body: {inline: resting}}}]")},
		"an order of rules beside a policy": {denies: true,
			in: withProxy("preserveRouteOrder: true") + onEdge("SecurityPolicy", "", office)},
		"an order of rules that all forward": {in: withProxy("preserveRouteOrder: true"),
			verdicts: verdicts{"preserveRouteOrder": lost}},
		"an order of rules with a refusal": {denies: true, in: withProxy("preserveRouteOrder: true") +
			object("HTTPRouteFilter", "refuse", "directResponse: {statusCode: 403}") +
			object("HTTPRoute", "staff", "parentRefs: [{name: edge}], rules: [{matches: [{path: {value: /internal}}], "+
				"filters: [{type: ExtensionRef, extensionRef: {group: "+envoyGatewayGroup+", kind: HTTPRouteFilter, "+
				"name: refuse}}]}, {matches: [{path: {value: /internal/api}}], "+toWeb+"}]")},
		"a port that the Service lacks": {in: served + strings.Replace(headless, "80", "81", 1)},
		"a port that needs TLS": {incomplete: true,
			in: served + strings.Replace(headless, "80", "80, appProtocol: https", 1)},
	})
}

func TestSettingsOfFleetsAndGateways(t *testing.T) {
	kubernetes := func(spec string) string { return withProxy("provider: {kubernetes: {" + spec + "}}") }
	pod := func(port string) string {
		return kubernetes("envoyDaemonSet: {patch: {value: {spec: {template: {spec: {containers: [{name: envoy, " +
			"ports: [{containerPort: 10080, hostPort: 80" + port + "}]}]}}}}}}")
	}
	runExamples(t, map[string]example{
		"a name": {in: kubernetes("envoyService: {name: tunnel}"), has: []string{"name: tunnel-fleetgate"},
			verdicts: verdicts{"envoyService.name": different}},
		"source ranges": {in: kubernetes("envoyService: {loadBalancerSourceRanges: [10.0.0.0/8]}"),
			has: []string{"loadBalancerSourceRanges: [10.0.0.0/8]"}},
		"a host port":                {in: pod(""), has: []string{"{port: 80, hostPort: 80}"}},
		"a host port of one address": {in: pod(", hostIP: 10.0.0.1"), lacks: []string{"hostPort"}, incomplete: true},
		"an account and annotations": {has: []string{"serviceAccountName: envoy", "a.test/a: b"},
			in: kubernetes("envoyServiceAccount: {name: envoy}, envoyDeployment: {pod: {annotations: {a.test/a: b}}}")},
		"a header with the address": {envoy: []string{"cf-connecting-ip"}, in: policy("SecurityPolicy", "HTTPRoute",
			office) + onEdge("ClientTrafficPolicy", "", "clientIPDetection: {customHeader: {name: cf-connecting-ip}}")},
		"headers of all responses": {has: []string{"responseHeaders:"}, lacks: []string{"ResponseHeaderModifier"},
			envoy: []string{"DENY"}, in: policy("BackendTrafficPolicy", "Gateway", "compressor: [{type: Gzip}]") +
				onEdge("ClientTrafficPolicy", "",
					"headers: {lateResponseHeaders: {set: [{name: X-Frame, value: DENY}]}}")},
		"timeouts and retries of gRPC": {has: []string{"timeouts: {request: 9s}", "attempts: 4"},
			in: edge(tlsListener) + object("GRPCRoute", "api", "parentRefs: [{name: edge}], rules: [{"+toWeb+"}]") +
				onEdge("BackendTrafficPolicy", "", "timeout: {http: {requestTimeout: 9s}}, retry: {numRetries: 4}")},
	})
}

func TestNoCallIsRepeatedThatWasSentOnce(t *testing.T) {
	retried := func(retry string) string {
		return edge(tlsListener) + onEdge("BackendTrafficPolicy", "", "retry: {numRetries: 4"+retry+"}") +
			object("GRPCRoute", "api", "parentRefs: [{name: edge}], rules: [{name: pay, "+toWeb+"}]")
	}
	runExamples(t, map[string]example{
		"a rule without retries": {has: []string{"retry: {attempts: 0}"}, in: retried("") +
			object("BackendTrafficPolicy", "pay", "targetRefs: [{kind: GRPCRoute, name: api, sectionName: pay}], "+
				"timeout: {tcp: {connectTimeout: 1s}}")},
		"other triggers": {in: retried(", retryOn: {triggers: [reset]}"), lacks: []string{"retry:"}, incomplete: true},
		"UNAVAILABLE":    {in: retried(", retryOn: {triggers: [unavailable]}"), has: []string{"attempts: 4"}},
	})
}

func TestMergedRetriesRepeatNoAnsweredRequest(t *testing.T) {
	merged := func(ofGateway, ofRoute string) string {
		return edge(plainListener) + web(toWeb) + onEdge("BackendTrafficPolicy", "", "retry: {"+ofGateway+"}") +
			object("BackendTrafficPolicy", "own", "targetRef: {kind: HTTPRoute, name: web}, "+
				"mergeType: StrategicMerge, retry: {"+ofRoute+"}")
	}
	const unsent = "retryOn: {triggers: [connect-failure]}"
	runExamples(t, map[string]example{
		"the Gateway's triggers": {in: merged(unsent, "numRetries: 3"), lacks: []string{"codes"}},
		"the route's triggers":   {in: merged("numRetries: 3", unsent), lacks: []string{"codes"}},
		"the Gateway's codes": {in: merged("retryOn: {httpStatusCodes: [502]}", "numRetries: 3"),
			has: []string{"codes: [502]"}},
		"a trigger without codes": {in: merged("retryOn: {triggers: [retriable-status-codes]}", "numRetries: 3"),
			lacks: []string{"codes:"}},
		"an unknown field": {in: merged(unsent, "numRetries: 0, later: 1"), verdicts: verdicts{"later": lost}},
	})
}

func TestASelectorWithoutTargetsIsAnnounced(t *testing.T) {
	runExamples(t, map[string]example{"no route has the label": {verdicts: verdicts{"targetSelectors": different},
		in: edge(plainListener) + web(toWeb) + object("SecurityPolicy", "p",
			"targetSelectors: [{kind: HTTPRoute, matchLabels: {a: b}}], basicAuth: {users: {name: u}}")}})
}

func TestSettingsOfAuthServers(t *testing.T) {
	asked := func(rule, fields string) string {
		return edge(plainListener) + web(rule) +
			onEdge("SecurityPolicy", "", "extAuth: {"+fields+"backendRefs: [{name: auth, port: 80}]}}")
	}
	const again, byRole = "recomputeRoute: true, ", "matches: [{headers: [{name: role, value: a}]}], " + toWeb
	runExamples(t, map[string]example{
		"the same rule again":  {in: asked(toWeb, again+"http: {"), verdicts: verdicts{"recomputeRoute": noEffect}},
		"a match on a header":  {in: asked(byRole, again+"http: {"), denies: true},
		"a new host":           {in: asked(toWeb, again+"http: {headersToBackend: [Host], "), denies: true},
		"a new path from gRPC": {in: asked(toWeb, again+"grpc: {"), denies: true},
		"headers that are sent anyway": {has: []string{"requestHeaders: [cookie]"}, envoy: []string{"x-forwarded-uri"},
			in: asked(toWeb, "headersToExtAuth: [X-Forwarded-Host, X-Forwarded-Uri, cookie], "+
				"http: {pathOverride: /a, ")},
	})
}

func TestPortNamesHooksAndForeignObjects(t *testing.T) {
	const annotations = "annotations: {a.test/ssl-ports: http-80, a.test/healthcheck-port: http-80}"
	renamed := []string{`ssl-ports: "80"`, "healthcheck-port: tcp-80"}
	kubernetes := func(fields string) string { return withProxy("provider: {kubernetes: {" + fields + "}}") }
	hook := func(handler string) string {
		return kubernetes("envoyDeployment: {patch: {value: {spec: {template: {spec: {containers: [{name: envoy, " +
			"lifecycle: {preStop: {$patch: replace, " + handler + "}}}]}}}}}}")
	}
	runExamples(t, map[string]example{
		"ports of a Service": {in: kubernetes("envoyService: {" + annotations + "}"), has: renamed},
		"ports of a Gateway": {has: renamed,
			in: strings.Replace(edge(plainListener), "spec: {", "spec: {infrastructure: {"+annotations+"}, ", 1)},
		"a sleep command": {in: hook("exec: {command: [/bin/sleep, '90']}"), has: []string{"delay: 90s"}},
		"a sleep action":  {in: hook("sleep: {seconds: 90}"), has: []string{"delay: 90s"}},
		"another command": {in: hook("exec: {command: [sh, -c, 'sleep 9; a']}"), verdicts: verdicts{"lifecycle": lost}},
		"another controller": {verdicts: verdicts{"parentRefs": different}, lacks: []string{"mesh"},
			in: edge(plainListener) + object("Gateway", "mesh", "gatewayClassName: istio") +
				object("HTTPRoute", "mesh", "parentRefs: [{name: mesh}]")},
	})
}

func TestATCPRouteBehindTLSIsNotConverted(t *testing.T) {
	const terminates = "{name: db, protocol: TLS, port: 5432, tls: {mode: Terminate, certificateRefs: [{name: db}]}}"
	stream := object("TCPRoute", "db", "parentRefs: [{name: edge}], rules: [{"+toWeb+"}]")
	runExamples(t, map[string]example{
		"its only listener": {in: edge(terminates) + stream, refused: true, verdicts: verdicts{"spec.parentRefs": lost}},
		"beside a TCP listener": {in: edge(terminates+", {name: plain, protocol: TCP, port: 5433}") + stream,
			verdicts: verdicts{"spec.parentRefs": lost}},
		"passthrough takes none in Envoy Gateway either": {in: stream + edge("{name: db, protocol: TLS, port: 5432, "+
			"tls: {mode: Passthrough}}, {name: plain, protocol: TCP, port: 5433}")},
	})
	if result := converted(t, edge(terminates)+stream); result.Complete() {
		t.Errorf("the conversion counts as complete: %v", result.Findings)
	}
}
