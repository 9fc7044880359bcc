package translate

import (
	"testing"

	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestEveryPolicyOfTheTableCompiles: its targets have a type that policyFact knows, and policyKinds has a row for it.
func TestEveryPolicyOfTheTableCompiles(t *testing.T) {
	for _, k := range kinds.All() {
		if _, has := policyKinds[k.Name]; has != (k.Is(kinds.Policy) && k.Record == record.KindPolicy) {
			t.Errorf("%s: has a row in policyKinds = %v", k.Name, has)
		}
		if k.Is(kinds.Policy) {
			policyFact(identity{}, k.New()) // panics for another type
		}
	}
}
