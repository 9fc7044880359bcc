// SPDX-License-Identifier: Apache-2.0

package shard

import (
	"fmt"
	"testing"
	"time"
)

func TestTheWeightOfAFailingClusterMovesNoOtherShard(t *testing.T) {
	names := func(objects uint64) map[string]uint64 {
		out := map[string]uint64{}
		for i := range 64 {
			out[fmt.Sprint("tenant-", i)] = objects
		}
		return out
	}
	v := settleTable(t, View{Sessions: []string{"a@1", "b@1", "c@1"},
		Weights: map[string]map[string]uint64{"failing": names(2), "quiet": names(2)}})
	v.Changes = map[string]map[string]uint64{"failing": {}}
	away := map[uint64]home{}
	for _, r := range v.Shards {
		if r.Cluster != "failing" {
			continue
		}
		away[r.ID] = home{session: r.Owner}
		for name := range v.Weights[r.Cluster] {
			if r.Owner == "a@1" && Contains(r, name) {
				v.Changes[r.Cluster][name] = 2
			}
		}
	}
	if Plan(v) == nil {
		t.Fatal("the changes are too few to upset the balance")
	}
	v.homes = away
	if cmd := Plan(v); cmd != nil {
		t.Errorf("shards move: %+v", cmd.Shards)
	}
	v.homes, v.resting = nil, true
	if cmd := Plan(v); cmd != nil {
		t.Errorf("before the fault is known, shards move: %+v", cmd.Shards)
	}
	v.Sessions = append(v.Sessions, "d@1")
	if Plan(v) == nil {
		t.Error("a new replica gets nothing of a table that has rested")
	}
}

func TestOnlyAChangeOfSessionsEndsARest(t *testing.T) {
	var r rest
	two, now := []string{"a@1", "b@1"}, time.Now()
	for _, step := range []struct {
		when string
		view View
		want bool
	}{
		{"at first", View{Sessions: two, Rested: true}, false},
		{"while shards move", View{Sessions: two}, false},
		{"after the last move", View{Sessions: two, Rested: true}, true},
		{"while a fault moves shards", View{Sessions: two}, true},
		{"after a drain", View{Sessions: two, Vacated: map[string]bool{"a@1": true}, Rested: true}, false},
		{"some time after it", View{Sessions: two, Vacated: map[string]bool{"a@1": true}, Rested: true}, true},
		{"while one is sick", View{Sessions: two, Sick: map[string]bool{"b@1": true}, Rested: true}, false},
		{"when it is well again", View{Sessions: two, Rested: true}, false},
	} {
		now = now.Add(restTime)
		if got := r.update(step.view, now); got != step.want {
			t.Errorf("%s, the rest is reached: %t", step.when, got)
		}
	}
}
