package view

import (
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/xds"
)

func TestWhoHoldsTheLevelBackIsNamed(t *testing.T) {
	names := func(all []api.Laggard) (out []string) {
		for _, l := range all {
			out = append(out, l.Name)
		}
		return out
	}
	edge := &store.Edge{Authority: []byte("own")}
	clusters := []store.Cluster{{Name: "away", Edge: edge}, {Name: "mixed", Edge: edge}, {Name: "plain"},
		{Name: "voter", Edge: &store.Edge{}}}
	known := map[string]shard.Report{
		"a": {Edges: []shard.EdgeReport{{Cluster: "mixed", Pod: "new", Level: 2}}},
		"b": {Edges: []shard.EdgeReport{{Cluster: "mixed", Pod: "old", Level: 1}}},
	}
	for level, want := range map[int][]string{1: {"mixed/old", "away/*"}, 2: {"mixed/old"}} {
		if got := names(edgesBelowTargetLevel(clusters, known, api.Format{Level: level, Target: 2})); !slices.Equal(got,
			want) {
			t.Errorf("at level %d, the edge replicas %q are behind, want %q", level, got, want)
		}
	}
	proxies := []xds.Report{{Fleet: "new", Connected: true, Level: 2}, {Fleet: "replaced"},
		{Fleet: "rolling", Connected: true, Level: 2}, {Fleet: "rolling", Connected: true}}
	if got := names(fleetsBelowTargetLevel(proxies, 2)); !slices.Equal(got, []string{"rolling"}) {
		t.Errorf("the fleets %q are behind, want only the one with an old proxy that is connected", got)
	}
}
