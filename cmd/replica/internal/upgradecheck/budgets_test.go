package upgradecheck

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate/format"
)

func TestWhatExceedsABudgetIsNamed(t *testing.T) {
	const web = "backendRefs: [{name: web, port: 80}]"
	manifests := replicatest.GatewayWith("80") + replicatest.OneBackend
	for name, expr := range map[string]string{"slow": "/.*a.{600}", "usual": "/users/[^/]+"} {
		manifests += route(name, web+", matches: [{path: {type: RegularExpression, value: '"+expr+"'}}]")
	}
	rule := "{action: Deny, match: {headers: [" + strings.Repeat("{name: a, contains: [b]}, ", 4) + "]}}, "
	for name, rules := range map[string]int{"few": 25, "many": 26} {
		manifests += route(name, web) + fmt.Sprintf(`
---
apiVersion: fleetgate.io/v1alpha1
kind: AccessPolicy
metadata: {name: %[1]s}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: %[1]s}]
  rules: [%[2]s {action: Allow}]
`, name, strings.Repeat(rule, rules))
	}
	g := compiled(t, format.RequestBudgets-1, true, manifests, "a")
	for word, want := range map[string]string{"256 scans": "a/slow", "100 scans": "a/many",
		"the authorization code of an OIDC login": "a/gw"} {
		if got := names(g.find(t, word)); !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("the change %q names %q, want %s", word, got, want)
		}
	}
}
