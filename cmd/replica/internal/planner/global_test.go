// SPDX-License-Identifier: Apache-2.0

package planner

import "testing"

func TestAPlanRefusesAGlobalPolicyThatClosesAGateway(t *testing.T) {
	route := func(prefix string) string {
		return "{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: web, namespace: shop}, " +
			"spec: {parentRefs: [{name: edge, namespace: infra}], rules: [{matches: [{path: {value: " + prefix + "}}], " +
			"backendRefs: [{name: web, port: 80}]}]}}\n"
	}
	denying := func(match string) string { return "rules: [{action: Deny, match: {" + match + "}}, {action: Allow}]" }
	for _, c := range []struct {
		prefix, spec string
		refused      int
	}{
		{"/", "global: {}, " + denying("paths: [{prefix: /}]"), 1},
		{"/", "global: {emergency: true}, addresses: {deny: [0.0.0.0/0]}", 1},
		{"/", "global: {maxRefusedPercent: 100}, " + denying("paths: [{prefix: /}]"), 0},
		{"/", "global: {}, mode: Report, " + denying("paths: [{prefix: /}]"), 0},
		{"/", "global: {}, " + denying("paths: [{prefix: /actuator}]"), 0},
		{"/", "global: {}, " + denying("paths: [{exact: /}]"), 0},
		{"/", "global: {}, " + denying("methods: [GET]"), 0},
		{"/", "global: {}, addresses: {allow: [10.0.0.0/8]}", 0},
		{"/", "global: {}, rules: [{action: Allow, match: {headers: [{name: x-a, anyOf: [b]}]}}, {action: Deny}]", 0},
		{"/shop", "global: {}, " + denying("paths: [{prefix: /shop}]"), 1},
		{"/shop", "global: {maxRefusedPercent: 100}, " + denying("paths: [{prefix: /shop}]"), 0},
		{"/shop", "global: {}, " + denying("paths: [{exact: /shop}]"), 0},
		{"/shop", "global: {}, rules: [{action: Allow, match: {paths: [{prefix: /api}]}}, {action: Deny}]", 1},
	} {
		s := newSite(t, map[string]string{"east": fleet(t) + route(c.prefix)})
		report := s.plan(t, inShop("AccessPolicy", "all", c.spec), "", "")
		if report.Clusters[0].Refused.Total != c.refused {
			t.Errorf("%s, with a route for %s: want %d refusals, got:\n%s", c.spec, c.prefix, c.refused, report.Text())
		}
	}
}
