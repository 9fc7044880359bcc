package agent

import (
	"context"
	"fmt"
	"testing"
	"time"
)

// TestTenantEvictsOnlyItsOwnRenewals: a successor outlasts any number of refreshes in a busier namespace.
func TestTenantEvictsOnlyItsOwnRenewals(t *testing.T) {
	r := newRefreshCache(time.Now)
	refresh := func(policy, id string) {
		e, _ := r.startRefresh(policy, id, func(context.Context) (*session, error) { return &session{ID: id + "'"}, nil })
		r.await(t.Context(), e)
	}
	refresh("shop/app", "ann")
	for i := range 2 * maxRefreshEntries {
		refresh(fmt.Sprint("busy/app", i), fmt.Sprint(i))
	}
	refresh("late/app", "bob")
	kept := func(policy, id string) bool { return r.newestSession(policy, &session{ID: id}).ID != id }
	if !kept("shop/app", "ann") || !kept("late/app", "bob") {
		t.Error("a quiet namespace has lost its renewal")
	}
	n := 0
	for i := range 2 * maxRefreshEntries {
		if kept("busy/app", fmt.Sprint(i)) {
			n++
		}
	}
	if n != maxRefreshEntries-2 || !kept("busy/app", fmt.Sprint(2*maxRefreshEntries-1)) {
		t.Errorf("the busy namespace has %d renewals, want its latest %d", n, maxRefreshEntries-2)
	}
}
