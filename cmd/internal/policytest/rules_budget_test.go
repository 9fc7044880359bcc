package policytest

import (
	"fmt"
	"strings"
	"testing"
)

// manyPaths returns rules that deny 16 paths each, and allow the rest. Eight take less than half of a budget for
// regular expressions.
func manyPaths(rules int) string {
	out := "rules: ["
	for i := range rules {
		var paths []string
		for j := range 16 {
			paths = append(paths, fmt.Sprintf("{prefix: /a/b/c/%d-%d}", i, j))
		}
		out += "{action: Deny, match: {paths: [" + strings.Join(paths, ", ") + "]}}, "
	}
	return out + "{action: Allow}]"
}

// TestExpressionsOfPoliciesAreBounded: each match of a rule has a copy of them, and each copy counts.
func TestExpressionsOfPoliciesAreBounded(t *testing.T) {
	t.Parallel()
	const four = "matches: [{path: {value: /1}}, {path: {value: /2}}, {path: {value: /3}}, {path: {value: /4}}], "
	deep := "{paths: [" + strings.Repeat("{exact: "+strings.Repeat("/a", 100)+"}, ", 15) + "{exact: /}]}"
	hosted := func(name string) string {
		return strings.Replace(routeOf(name, four+forwards), "a.example", name+".example", 1)
	}
	manifests := twoListeners + protected("fits", manyPaths(8)) +
		hosted("copied") + policy("AccessPolicy", "copied", "HTTPRoute/copied", manyPaths(8)) +
		hosted("report") + policy("AccessPolicy", "report", "HTTPRoute/report", reporting+manyPaths(8)) +
		protected("limit", "rateLimits: [{requests: 9, per: Day, match: "+deep+"}]")
	for i := range 4 {
		manifests += policy("AccessPolicy", fmt.Sprint("set", i), "ListenerSet/tenant", manyPaths(8))
	}
	manifests += policy("AccessPolicy", "wide", "ListenerSet/wide", manyPaths(8)) + `---
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {name: wide}
spec:
  parentRef: {name: edge}
  listeners:
`
	for i := range 4 {
		manifests += fmt.Sprintf("  - {name: l%d, port: $PORT, protocol: HTTP, hostname: wide%[1]d.example}\n", i)
	}
	r := start(t, manifests)
	for target, want := range map[string]string{"fits.example/": "200", "fits.example/a/b/c/7-15": "403",
		"copied.example/1": "500", "report.example/1": "200", "limit.example/": "500", "tenant.example/": "500"} {
		r.answers(want, "GET "+target)
	}
	for name, want := range map[string]bool{"fits": false, "copied": true, "report": true, "limit": true,
		"set3": true, "wide": true} {
		got := r.conditions("AccessPolicy", name) + r.ancestorConditions("AccessPolicy", name)
		if strings.Contains(got, "regular expressions") != want {
			t.Errorf("the policy %s says\n%s", name, got)
		}
	}
}
