package assemble

import (
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/translate/record"
)

// TestAnotherControllerMarksStatuses: routes and policies name the controller of their Gateway's class, which changes
// if the class is deleted and created again within one step.
func TestAnotherControllerMarksStatuses(t *testing.T) {
	w, changes := many(t, 1, false)
	policy := record.Key{Cluster: "c", Namespace: "ns0", Kind: record.KindPolicy, Name: "BackendTLSPolicy/p"}
	s := New(Config{ControllerNames: []string{ours, "example.com/second"}})
	s.Apply(append(changes, w.put(policy, record.Policy{Services: []string{"s0"}})))
	d := s.Apply([]Change{w.put(classKey("one"), class("one", "example.com/second"))})
	for _, k := range []record.Key{policy, routeKey("ns0", "r0")} {
		if !slices.Contains(d.Status, k) {
			t.Errorf("%v is not marked", k)
		}
	}
	got, _ := s.PolicyStatus(policy)
	if len(got.Ancestors) != 1 || got.Ancestors[0].Controller != "example.com/second" {
		t.Errorf("the ancestors are %+v", got.Ancestors)
	}
}
