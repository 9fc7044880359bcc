// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"strings"
	"testing"
)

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

func TestAPlanRefusesAGlobalPolicyThatClosesAHostname(t *testing.T) {
	route := func(name, prefix string) string {
		return "{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: " + name + ", namespace: " +
			"shop}, spec: {parentRefs: [{name: edge, namespace: infra}], hostnames: [" + name + ".example.com], rules: " +
			"[{matches: [{path: {value: " + prefix + "}}], backendRefs: [{name: web, port: 80}]}]}}\n"
	}
	s := newSite(t, map[string]string{"east": fleet(t) + route("www", "/") + "---\n" + route("api", "/v1")})
	for path, closes := range map[string]bool{"prefix: /v1": true, "prefix: /v1/admin": false, "exact: /v1": false} {
		text := s.plan(t, inShop("AccessPolicy", "all", "global: {}, rules: [{action: Deny, match: {paths: [{"+path+
			"}]}}, {action: Allow}]"), "", "").Text()
		if strings.Contains(text, "every request for api.example.com would be denied") != closes {
			t.Errorf("%s:\n%s", path, text)
		}
	}
}
