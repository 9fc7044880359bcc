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

func TestProblemsKeepTheirReasonsBelowLevel10(t *testing.T) {
	for reason, p := range map[string]Problem{
		"ClassNotFound": {Object: "Gateway shop/a", Field: "spec.gatewayClassName", Message: `GatewayClass "x" does not`},
		"NoBackend":     {Object: "HTTPRoute shop/a", Field: "spec.rules[0].backendRefs", Message: "all weights are 0, so"},
	} {
		for level, want := range map[int]string{9: reason + " a", 10: "Problem east"} {
			p.Cluster = "east"
			got := View{Leader: "any", Format: &Format{Level: level, Target: level}, Problems: []Problem{p}}.Findings()
			if len(got) != 1 || got[0].Reason+" "+got[0].Subject.Name != want {
				t.Errorf("level %d: want %s, got %#v", level, want, got)
			}
		}
	}
}
