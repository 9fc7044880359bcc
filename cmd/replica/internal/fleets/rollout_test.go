package fleets

import (
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/shard"
)

func TestARolloutWaitsForAllReplicas(t *testing.T) {
	for _, c := range []struct {
		version string
		report  *shard.Report // of replica b
		want    string
	}{
		{"2", &shard.Report{FleetImage: "v2"}, ""},
		{"1", &shard.Report{FleetImage: "v2"}, "replica a has version 2, and b has 1"},
		{"2", &shard.Report{FleetImage: "v1"}, "replica b has another --fleet-image"},
		{"2", &shard.Report{}, "replica b has another --fleet-image"}, // of a release that does not report it
		{"2", nil, "replica b does not answer"},
	} {
		reported := map[string]shard.Report{"a": {FleetImage: "v2"}}
		if c.report != nil {
			reported["b"] = *c.report
		}
		why := describeReplicaMismatch([]store.Replica{{ID: "a", Version: "2"}, {ID: "b", Version: c.version}}, reported,
			"v2")
		if got, _, _ := strings.Cut(why, ":"); got != c.want {
			t.Errorf("%q, want %q", why, c.want)
		}
	}
}
