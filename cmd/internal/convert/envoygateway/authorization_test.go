// SPDX-License-Identifier: Apache-2.0

package envoygateway

import "testing"

const writers = "authorization: {defaultAction: Allow, rules: [" +
	"{action: Allow, operation: {path: {value: /admin}}, principal: {clientCIDRs: [10.0.0.0/8]}}, " +
	"{action: Deny, operation: {path: {value: /admin}}}, " +
	"{action: Allow, operation: {methods: [PUT]}, principal: {headers: [{name: X-Team, values: [a, b]}]}}, " +
	"{action: Deny, operation: {methods: [PUT, DELETE]}}]}"

func TestRulesKeepTheirOrder(t *testing.T) {
	serve(t, edge(plainListener)+web(toWeb)+onEdge("SecurityPolicy", "", writers)).expect(t, map[string]string{
		"http://a.test/ from=192.0.2.1": "Forward", "http://a.test/admin/users from=192.0.2.1": "403",
		"http://a.test/admin/users from=10.0.0.1": "Forward", "http://a.test/administrator from=192.0.2.1": "Forward"})
}

func TestRulesAboutRequestsOpenNoStream(t *testing.T) {
	stream := object("TCPRoute", "stream", "parentRefs: [{name: edge}], rules: [{"+toWeb+"}]")
	for _, secured := range []string{onEdge("SecurityPolicy", "", writers),
		onEdge("SecurityPolicy", "db", writers+", basicAuth: {users: {name: a}}"),
		object("SecurityPolicy", "own", "targetRefs: [{kind: TCPRoute, name: stream}], "+writers)} {
		serve(t, edge(plainListener, "{name: db, protocol: TCP, port: 5432}")+stream+secured).
			expect(t, map[string]string{"tcp://a.test:5432 from=192.0.2.1": "Close"})
	}
}

func TestTokensAndRules(t *testing.T) {
	const admins = ", authorization: {rules: [{action: Allow, principal: {jwt: {provider: b, scopes: [admin]}}}]}"
	secured := func(spec string) string { return policy("SecurityPolicy", "HTTPRoute", spec) }
	both := "jwt: {providers: [" + issuer("a", ", audiences: [x]") + ", " + issuer("b", "") + "]}"
	runExamples(t, map[string]example{
		"two issuers": {in: secured(both), has: []string{"otherIssuers:\n      - issuer: https://b.test\n"}},
		"the claims of one of two issuers": {in: secured(both + admins),
			has: []string{"name: iss\n        anyOf: ['https://b.test']"}},
		"an optional token": {in: secured("jwt: {optional: true, providers: [" + issuer("b", "") + "]}"),
			has: []string{"optional: true"}},
		// The field claims would admit a request without a token.
		"the claims of an optional token": {has: []string{"optional: true", "action: Allow"},
			lacks: []string{"\n  claims:"},
			in:    secured("jwt: {optional: true, providers: [" + issuer("b", "") + "]}" + admins)},
		"rules after one that takes all": {has: []string{"methods: [PUT]"}, lacks: []string{"DELETE"},
			in: secured("authorization: {defaultAction: Allow, rules: [{action: Allow, operation: {methods: [PUT]}}, " +
				"{action: Deny, principal: {}}, {action: Allow, operation: {methods: [DELETE]}}]}")},
		"methods and headers": {in: secured(writers), has: []string{"methods: [PUT, DELETE]", "anyOf: [a, b]"}},
		"a limit for a range": {has: []string{"addresses: [10.0.0.0/8]"},
			in: policy("BackendTrafficPolicy", "HTTPRoute",
				"rateLimit: {local: {rules: [{limit: {requests: 1, unit: Hour}, clientSelectors: [{sourceCIDR: "+
					"{value: 10.0.0.0/8}}]}]}}")},
	})
}
