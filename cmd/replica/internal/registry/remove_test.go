package registry

import (
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/shard"
)

// TestClustersAreNotRemovedByMistake: if only some replicas lack a cluster, a rollout is in progress, and a silent
// replica may still have it configured.
func TestClustersAreNotRemovedByMistake(t *testing.T) {
	without := shard.Report{Clusters: []shard.ClusterReport{{Name: "west"}}}
	with := shard.Report{Clusters: []shard.ClusterReport{{Name: "west"}, {Name: "east", Fixed: true}}}
	for name, c := range map[string]struct {
		known map[string]shard.Report
		says  string
	}{
		"taken out everywhere":     {map[string]shard.Report{"a": without, "b": without}, ""},
		"configured on one":        {map[string]shard.Report{"a": without, "b": with}, "replica b still has east"},
		"one replica is not heard": {map[string]shard.Report{"a": without}, "replica b has sent no report"},
	} {
		if got := removalBlocker("east", []string{"a", "b"}, c.known); (got == "") != (c.says == "") ||
			!strings.Contains(got, c.says) {
			t.Errorf("%s: %q, want %q", name, got, c.says)
		}
	}
}
