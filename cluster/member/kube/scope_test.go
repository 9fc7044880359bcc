package kube

import (
	"errors"
	"log/slog"
	"maps"
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/scope"
)

// TestProblemsOfAFormerScopeEnd: no later request would end a problem of a place that is no longer read.
func TestProblemsOfAFormerScopeEnd(t *testing.T) {
	s := &Source{log: slog.New(slog.DiscardHandler), problems: map[string]failure{}}
	s.note("HTTPRoute in web", errors.New("forbidden"))
	s.note(noteCluster, errors.New("another cluster"))
	s.SetScope(scope.Scope{})
	if left := slices.Collect(maps.Keys(s.problems)); !slices.Equal(left, []string{noteCluster}) {
		t.Errorf("the problems are about %q, want only the cluster", left)
	}
}
