// SPDX-License-Identifier: Apache-2.0

package distribution

import (
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/loadtest/local"
)

func TestChangeIsInAShardOfTheLeader(t *testing.T) {
	const start, middle = "0000000000000000", "8000000000000000"
	shards := []api.Shard{{Cluster: local.Cluster, Owner: "low", From: start, To: middle},
		{Cluster: local.Cluster, Owner: "high", From: middle, To: start},
		{Cluster: local.ClusterName(1), Owner: "elsewhere", From: start, To: start}}
	for owner, half := range map[string]uint64{"low": 0, "high": 1} {
		if got := namespaceOwnedBy(owner, local.Cluster, shards); got == "" || store.Hash(got)>>63 != half {
			t.Errorf("%s does not compile namespace %q", owner, got)
		}
	}
	if namespaceOwnedBy("elsewhere", local.ClusterName(1), shards) == "" {
		t.Error("the owner of the second cluster compiles none of its namespaces")
	}
	if got := namespaceOwnedBy("elsewhere", local.Cluster, shards); got != "" {
		t.Errorf("a replica without a shard of the first cluster compiles its namespace %q", got)
	}
}
