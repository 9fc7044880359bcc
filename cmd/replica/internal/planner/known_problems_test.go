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
