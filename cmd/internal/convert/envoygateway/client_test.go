// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"strings"
	"testing"
)

func TestHealthCheckPath(t *testing.T) {
	check := onEdge("ClientTrafficPolicy", "", "healthCheck: {path: /up}") +
		object("HTTPRoute", "web", "parentRefs: [{name: edge}], hostnames: [a.test], rules: [{"+toWeb+"}]")
	in := edge(plainListener) + check
	serve(t, in+object("SecurityPolicy", "p", "targetRef: {kind: HTTPRoute, name: web}, "+office)).expect(t,
		map[string]string{"http://192.0.2.9/up": "200", "http://a.test/up": "200", "http://a.test/up/a": "403"})
	unconverted := func(in string) example {
		return example{in: in, lacks: []string{"directResponse"}, verdicts: verdicts{"healthCheck.path": lost}}
	}
	runExamples(t, map[string]example{
		"two listeners":           {in: edge(plainListener, tlsListener) + check, has: []string{"sectionName: https"}},
		"a policy of the Gateway": unconverted(in + onEdge("SecurityPolicy", "", office)),
		"a listener for one host": unconverted(edge("{name: a, protocol: HTTP, port: 80, hostname: a.test}") + check),
		"a query":                 unconverted(strings.Replace(in, "/up", "'/up?a'", 1)),
	})
}

func TestHeadersWithTheClientsAddress(t *testing.T) {
	clients := func(spec string) string { return policy("ClientTrafficPolicy", "Gateway", spec) }
	const (
		required = "clientIPDetection: {customHeader: {name: x-client, failClosed: true}}"
		removed  = "headers: {earlyRequestHeaders: {remove: [X-Forwarded-For]}}"
		copied   = "headers: {earlyRequestHeaders: {set: [{name: X-Forwarded-For, value: '%REQ(X-CLIENT)%'}]}}"
	)
	serve(t, edge(plainListener)+web(toWeb)+onEdge("ClientTrafficPolicy", "", required)).expect(t, map[string]string{
		"http://a.test/": "403", "http://a.test/ X-Client:nobody": "403",
		"http://a.test/ X-Client:192.0.2.7": "Forward"})
	runExamples(t, map[string]example{
		"required on one listener": {denies: true,
			in: edge(plainListener, tlsListener) + web(toWeb) + onEdge("ClientTrafficPolicy", "https", required)},
		"removed": {in: clients(removed)},
		"removed behind a proxy": {denies: true,
			in: clients(removed + ", clientIPDetection: {xForwardedFor: {numTrustedHops: 1}}")},
		"copied":                     {in: clients(required + ", " + copied)},
		"copied from another header": {in: clients(copied), denies: true},
	})
}

func TestTheHeaderConnection(t *testing.T) {
	runExamples(t, map[string]example{"close": {incomplete: true, lacks: []string{"Connection"},
		in: edge(plainListener) + web(toWeb+", filters: [{type: RequestHeaderModifier, requestHeaderModifier: "+
			"{set: [{name: Connection, value: close}]}}]")}})
}
