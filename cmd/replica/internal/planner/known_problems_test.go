// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"strings"
	"testing"
)

// TestAPlanMissesAnExpressionThatOpensAProtectedPrefix, although it finds an exact path that does the same.
func TestAPlanMissesAnExpressionThatOpensAProtectedPrefix(t *testing.T) {
	admin := strings.Replace(guarded("a", "{basic: {secretRef: {name: users}}}"), "rules: [{",
		"rules: [{matches: [{path: {value: /admin}}], ", 1)
	live := fleet(t) + secret("users", "ann:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=") + admin
	planOf := func(path string) string {
		return newSite(t, map[string]string{"east": live}).plan(t, `
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: styles, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra}]
  hostnames: [a.example]
  rules: [{matches: [{path: `+path+`}], backendRefs: [{name: web, port: 80}]}]
`, "", "").Text()
	}
	if text := planOf("{type: Exact, value: /admin/x.css}"); !strings.Contains(text, "lose protection") {
		t.Errorf("the plan misses an exact path:\n%s", text)
	}
	if text := planOf(`{type: RegularExpression, value: '.*\.css'}`); strings.Contains(text, "lose protection") {
		t.Errorf("if the fault is cured, remove it from its row in known-problems.md, and this test:\n%s", text)
	}
}

// TestAPlanMissesRequestsThatFallToAnOpenRoute, if its samples stay with a narrower expression, or if the open route
// names another Service. That Service may have the same pods.
func TestAPlanMissesRequestsThatFallToAnOpenRoute(t *testing.T) {
	const closed = "addresses: {allow: [10.0.0.0/8]}"
	losesProtection := func(site, narrower string) bool {
		s := newSite(t, map[string]string{"east": fleet(t) + site + atPath("a", "RegularExpression", "/admin/.*", closed)})
		return strings.Contains(s.plan(t, atPath("a", "RegularExpression", narrower, closed), "", "").Text(),
			"lose protection")
	}
	if !losesProtection(openSite(), "/admin/x") {
		t.Error("the plan misses a sample that falls to the same Service")
	}
	elsewhere := strings.Replace(openSite(), "name: web", "name: api", 1)
	if losesProtection(openSite(), "/admin/[a-z]*") || losesProtection(elsewhere, "/admin/x") {
		t.Error("if a fault is cured, remove it from its row in known-problems.md, and from this test")
	}
}
