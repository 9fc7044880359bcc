// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

const office = "authorization: {rules: [{action: Allow, principal: {clientCIDRs: [10.0.0.0/8]}}]}"

func issuer(name, rest string) string {
	return fmt.Sprintf("{name: %s, issuer: 'https://%[1]s.test', remoteJWKS: {uri: 'https://%[1]s.test/keys'}%s}", name,
		rest)
}

func TestLossesThatAdmitNobodyNew(t *testing.T) {
	// Envoy cannot take one address from this header.
	const header = "clientIPDetection: {customHeader: {name: X-Forwarded-For}}"
	const mixed = "oidc: {provider: {issuer: 'https://a.test'}, clientID: a, clientSecret: {name: a}, " +
		"passThroughAuthHeader: true}"
	secured := func(spec string) string { return policy("SecurityPolicy", "HTTPRoute", spec) }
	twice := func(a, b string) string {
		return served + onEdge("BackendTrafficPolicy", "", a) +
			object("BackendTrafficPolicy", "other", "targetRef: {kind: Gateway, name: edge}, "+b)
	}
	runExamples(t, map[string]example{
		"the issuer whose claims are checked": {verdicts: verdicts{"providers[0]": lost},
			in: secured("jwt: {providers: [" + issuer("a", "") + ", " + issuer("b", ", extractFrom: {params: [t]}") +
				"]}, authorization: " +
				"{rules: [{action: Allow, principal: {jwt: {provider: b, scopes: [admin]}}}]}"),
			has: []string{"https://b.test", "admin"}, lacks: []string{"a.test"}},
		"an issuer whose header could be forged": {denies: true, in: secured("jwt: {providers: [" + issuer("a", "") +
			", " + issuer("b", ", claimToHeaders: [{claim: sub, header: X-User}]") + "]}")},
		"a second Secret of keys": {verdicts: verdicts{"credentialRefs[1]": lost}, has: []string{"{name: first}"},
			in: secured("apiKeyAuth: {credentialRefs: [{name: first}, {name: b}], extractFrom: [{headers: [k]}]}")},
		"a rule that allows by an expression": {verdicts: verdicts{"rules[0]": lost},
			has: []string{"allow: [10.0.0.0/8]"},
			in:  secured(strings.Replace(office, "[", "[{action: Allow, cel: 'true'}, ", 1))},
		"a rule that denies by an expression": {denies: true,
			in: secured("authorization: {defaultAction: Allow, rules: [{action: Deny, cel: 'true'}]}")},
		"a header with the address, and a rule": {denies: true,
			in: secured("authorization: {defaultAction: Allow, rules: [{action: Deny, operation: {methods: [PUT]}, "+
				"principal: {clientCIDRs: [10.0.0.0/8]}}]}") + onEdge("ClientTrafficPolicy", "", header)},
		"a header with the address, and a limit": {denies: true,
			in: policy("BackendTrafficPolicy", "HTTPRoute", "rateLimit: {local: {rules: [{limit: {requests: 1, unit: "+
				"Hour}, clientSelectors: [{sourceCIDR: {value: 10.0.0.0/8}}]}]}}") +
				onEdge("ClientTrafficPolicy", "", header)},
		"the settings of a server": {verdicts: verdicts{"backendSettings": lost}, has: []string{"ExternalAuth"},
			in: secured("extAuth: {http: {backendRefs: [{name: a, port: 80}], backendSettings: {retry: {}}}}")},
		"an optional certificate": {verdicts: verdicts{"clientValidation": lost}, in: policy("ClientTrafficPolicy",
			"Gateway", "tls: {clientValidation: {optional: true, caCertificateRefs: [{name: ca}]}}")},
		"a header with the address": {in: policy("ClientTrafficPolicy", "Gateway", header),
			verdicts: verdicts{"customHeader.name": lost}},
		"a header with the address, and a route's list": {denies: true,
			in: secured(office) + onEdge("ClientTrafficPolicy", "", header)},
		// The listener's refusal replaces the Gateway's list, whose status then says Overridden.
		"a header with the address, and the Gateway's list": {denies: true, refused: true,
			in: policy("SecurityPolicy", "Gateway", office) + onEdge("ClientTrafficPolicy", "", header)},
		"a header with the address, and a server": {denies: true,
			in: secured("extAuth: {http: {backendRefs: [{name: a, port: 80}]}}") +
				onEdge("ClientTrafficPolicy", "", header)},
		"tokens beside a login":             {in: secured(mixed), verdicts: verdicts{"passThroughAuthHeader": lost}},
		"tokens beside a login, with rules": {in: secured(mixed + ", " + office), denies: true},
		"paths of one listener": {verdicts: verdicts{"spec.path": lost}, in: edge(plainListener, tlsListener) +
			onEdge("ClientTrafficPolicy", "https", "path: {escapedSlashesAction: KeepUnchanged}")},
		"TLS and a plain listener": {denies: true, has: []string{"https-review"}, lacks: []string{"http-review"},
			in: edge(plainListener, tlsListener) + onEdge("ClientTrafficPolicy", "", "tls: {ciphers: [NEW]}")},
		"two policies without limits": {in: twice("retry: {}", "compressor: [{type: Gzip}]"), incomplete: true},
		"two policies, one with a limit": {denies: true,
			in: twice("retry: {}", "rateLimit: {local: {rules: [{limit: {requests: 1, unit: Hour}}]}}")},
	})
}

func TestLoginOfAGatewaySparesItsStreams(t *testing.T) {
	stream := func(kind string) string {
		return object(kind, "stream", "parentRefs: [{name: edge}], rules: [{"+toWeb+"}]")
	}
	g := serve(t, edge(plainListener, "{name: db, protocol: TCP, port: 5432}", "{name: dns, protocol: UDP, port: 53}")+
		web(toWeb)+stream("TCPRoute")+stream("UDPRoute")+
		onEdge("SecurityPolicy", "", office+", jwt: {providers: ["+issuer("a", "")+"]}"))
	g.expect(t, map[string]string{"http://a.test/": "403", "tcp://a.test:5432": "Close", "udp://a.test:53": "Forward",
		"tcp://a.test:5432 from=10.0.0.1": "Forward"})
}

func TestAStaleParentDeniesOnlyItsCopy(t *testing.T) {
	g := serve(t, edge(plainListener)+
		object("HTTPRoute", "web", "parentRefs: [{name: edge}, {name: gone}], rules: [{"+toWeb+"}]"))
	g.expect(t, map[string]string{"http://a.test/": "Forward"})
	if !bytes.Contains(g.Manifests, []byte("the policies of Gateway default/gone are unknown")) {
		t.Errorf("the copy for the unknown Gateway is open:\n%s", g.Manifests)
	}
}

func TestClientIDInASecret(t *testing.T) {
	result := converted(t, policy("SecurityPolicy", "Gateway", "oidc: {provider: {issuer: 'https://a.test'}, "+
		"clientIDRef: {name: sso}, clientSecret: {name: sso}}"))
	if !result.Complete() || !bytes.Contains(result.Manifests, []byte("clientIDRef: {name: sso}")) {
		t.Errorf("%v\n%s", result.Findings, result.Manifests)
	}
}

func TestAParentThatAClusterLacksDeniesNothing(t *testing.T) {
	objects := map[string]*unstructured.Unstructured{
		"gatewayclasses": convert.New(convert.GatewayAPI, "GatewayClass", "", "eg",
			Map{"controllerName": envoyGatewayGroup + "/"}),
		"gateways": convert.New(convert.GatewayAPI, "Gateway", "default", "edge", Map{"gatewayClassName": "eg",
			"listeners": []any{Map{"name": "http", "protocol": "HTTP", "port": int64(80)}}}),
		"httproutes": convert.New(convert.GatewayAPI, "HTTPRoute", "default", "web",
			Map{"parentRefs": []any{Map{"name": "edge"}, Map{"name": "gone"}}})}
	list := func(_ context.Context, r schema.GroupVersionResource) (all []unstructured.Unstructured, _ error) {
		if o := objects[r.Resource]; o != nil {
			all = append(all, *o)
		}
		return all, nil
	}
	in, err := convert.FromCluster(t.Context(), list, Origin.Kinds, nil)
	if err != nil {
		t.Fatal(err)
	}
	result, err := convert.Run(in, convert.Options{GatewayClass: "fleetgate"}, Origin)
	if err != nil {
		t.Fatal(err)
	}
	if !result.Complete() || !bytes.Contains(result.Manifests, []byte("web-fleetgate")) {
		t.Errorf("%v\n%s", result.Findings, result.Manifests)
	}
}
