package feature

import (
	"fmt"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
)

// TestRulesThatTheSchemaRefusesAreErrors covers a cluster whose CRD is older than the compiler.
func TestRulesThatTheSchemaRefusesAreErrors(t *testing.T) {
	for rules, want := range map[string]string{
		"{action: Allow}, {action: Deny, match: {methods: [PUT]}}":                  "entry 0 has no match",
		"{action: Allow, match: {headers: [{name: a, anyOf: [b], contains: [c]}]}}": "both anyOf and contains",
		"{action: Allow, match: {headers: [{name: a, contains: ['']}]}}":            "empty text",
	} {
		g := &AccessPolicyCompiler{Spec: &v1alpha1.AccessPolicySpec{}, Allows: func(int) bool { return true }}
		if err := yaml.UnmarshalStrict([]byte("rules: ["+rules+"]"), g.Spec); err != nil {
			t.Fatal(err)
		}
		if err := addAccessRules(g); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: want %s, got %v", rules, want, err)
		}
	}
}
