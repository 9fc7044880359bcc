// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"strings"
	"testing"
)

func TestTheOldestRouteKeepsItsRequests(t *testing.T) {
	route := func(kind, name, year, spec string) string {
		text := object(kind, name, "parentRefs: [{name: edge, namespace: default}], "+spec)
		if year == "" {
			return text
		}
		return strings.Replace(text, "metadata: {", "metadata: {creationTimestamp: '"+year+"-01-01T00:00:00Z', ", 1)
	}
	http := func(name, year, hosts, matches string) string {
		return route("HTTPRoute", name, year, "hostnames: ["+hosts+"], rules: [{matches: ["+matches+"], "+toWeb+"}]")
	}
	pair := func(kind, listener string) example {
		const rules = "rules: [{" + toWeb + "}]"
		return example{in: edge(listener) + route(kind, "z", "2020", rules) + route(kind, "a", "2021", rules),
			has: []string{"z-fleetgate"}, lacks: []string{"a-fleetgate"}}
	}
	secured := edge(tlsListener) +
		object("SecurityPolicy", "p", "targetRef: {kind: HTTPRoute, name: z}, basicAuth: {users: {name: u}}")
	old, omitted := secured+http("z", "2020", "a.test", ""), verdicts{"rules[0]": different}
	ageless := http("z", "", "a.test", "") + http("a", "", "a.test", "")
	runExamples(t, map[string]example{
		"a whole route": {in: old + http("a", "2021", "a.test", ""), verdicts: omitted, lacks: []string{"a-fleetgate"}},
		"equal ages":    {in: old + http("z-a", "2020", "a.test", ""), lacks: []string{"z-a-fleetgate"}},
		"one host":      {in: old + http("a", "2021", "a.test, b.test", ""), has: []string{"hostnames: [b.test]"}},
		"one match on one host": {in: old + http("a", "2021", "a.test, b.test", "{}, {path: {value: /b}}"),
			verdicts: omitted, has: []string{"a-fleetgate-2", "value: /b"}},
		"an older route that is not allowed": {in: old + http("other/a", "2019", "a.test", ""), refused: true,
			has: []string{"z-fleetgate"}},
		"the listener's hostname": {has: []string{"hostnames: [a.test]"}, lacks: []string{"a-fleetgate"},
			in: edge("{name: h, port: 80, protocol: HTTP, hostname: a.test}") + http("z", "2020", "", "") +
				http("a", "2021", "a.test", "")},
		"other headers": {denies: true, has: []string{"a-fleetgate-review"}, lacks: []string{"z-fleetgate-review"},
			in: secured + http("z", "2020", "a.test", "{headers: [{name: z, value: b}]}") +
				http("a", "2021", "a.test", "{headers: [{name: a, value: b}]}")},
		"an invalid older rule": {refused: true, has: []string{"a-fleetgate"}, in: edge(tlsListener) +
			http("z", "2020", "a.test", "{}, {path: {type: RegularExpression, value: '/(?!x)'}}") +
			http("a", "2021", "a.test", "")},
		"unknown ages": {in: secured + ageless, denies: true, refused: true,
			has: []string{"a-fleetgate-review", "z-fleetgate-review"}},
		"unknown ages and equal access": {in: edge(tlsListener) + ageless, refused: true},
		"gRPC":                          pair("GRPCRoute", tlsListener),
		"TCP":                           pair("TCPRoute", "{name: db, protocol: TCP, port: 5432}"),
	})
}
