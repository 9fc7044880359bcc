package api

import (
	"testing"

	"github.com/fleetgate/fleetgate/shard"
)

// The `cluster add` of 796809f4 waits until it finds as many synced entries as the group has replicas.
func TestIdleReplicasAreAsSyncedAsTheReaders(t *testing.T) {
	for _, read := range []bool{false, true} {
		reports := map[string]shard.Report{}
		for id, c := range map[string]shard.ClusterReport{"a": {Synced: true}, "b": {Synced: read}, "c": {Idle: true},
			"d": {Spare: true}} {
			c.Name = "east"
			reports[id] = shard.Report{Clusters: []shard.ClusterReport{c}}
		}
		c, synced := viewClusters(reports, nil)[0], 0
		for _, r := range c.Replicas {
			if r.Synced {
				synced++
			}
		}
		if want := map[bool]int{false: 1, true: 4}[read]; synced != want || c.Synced != read || len(c.Readers()) != 2 {
			t.Errorf("b has read it: %v; %d entries are synced, want %d: %+v", read, synced, want, c)
		}
	}
}
