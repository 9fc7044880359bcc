package translate

import "testing"

// TestOwnFiltersFailOverOnlyWithUnsentRetries: beside a ServiceImport, a Service with its own filters keeps the routes
// of release v0.4.0 until the upgrade is finished.
func TestOwnFiltersFailOverOnlyWithUnsentRetries(t *testing.T) {
	for _, finished := range []bool{false, true} {
		a := &action{failOver: true, retriesSafeMethods: finished}
		service, imported := a.forShare(share{}).failOver, a.forShare(share{imported: true}).failOver
		if service != finished || !imported {
			t.Errorf("finished %t: a Service fails over: %t, a ServiceImport: %t", finished, service, imported)
		}
	}
}
