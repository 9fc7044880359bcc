// SPDX-License-Identifier: Apache-2.0

package translate

import (
	"reflect"
	"testing"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestCausesWaitForTheirLevel has a problem in each kind of place: a list, a pointer and a map.
func TestCausesWaitForTheirLevel(t *testing.T) {
	records := func(p record.Problem) []any {
		return []any{record.Backend{Problem: new(p)}, record.Policy{Overruled: map[string]record.Problem{"gw": p}},
			record.Gateway{Problems: []record.Problem{p},
				Listeners: []record.Listener{{Filters: &record.Filters{Problems: []record.Problem{p}}}},
				Policies:  []record.Attached{{Guard: &record.Guard{Problem: new(p)}}}}}
	}
	bare := unresolved("BackendNotFound", "it is missing")
	whole := bare.CausedBy(record.CodeReferentNotFound, record.Cause{Kind: "Service", Name: "web"})
	whole.Field = "backendRef"
	for level, want := range map[int]record.Problem{format.Causes - 1: bare, format.Causes: whole} {
		cfg := testConfig()
		cfg.Level = level
		v := &view{c: New(cfg)}
		for i, value := range records(whole) {
			got := v.atLevel(compiled{value: value}).value
			if !reflect.DeepEqual(got, records(want)[i]) {
				t.Errorf("level %d: got %+v", level, got)
			}
		}
	}
}
