// SPDX-License-Identifier: Apache-2.0

package shard

import (
	"log/slog"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// TestShardsLeaveSickSessions: the owner sends heartbeats and runs its shard, which has begun to drain.
func TestShardsLeaveSickSessions(t *testing.T) {
	unfit := func(b *Heartbeat) { b.Report = &Report{Trouble: "the volume is full"} }
	lost := func(b *Heartbeat) { b.Reads, b.Lost = nil, []string{"c"} }
	for name, c := range map[string]struct {
		owner, other func(*Heartbeat)
		moves        time.Duration // -1 = never
	}{
		"well":            {func(*Heartbeat) {}, func(*Heartbeat) {}, -1},
		"unfit":           {unfit, func(*Heartbeat) {}, 0},
		"applies nothing": {func(b *Heartbeat) { b.Applied = 0 }, func(*Heartbeat) {}, sickAfter},
		"applies nothing in a slow group": {func(b *Heartbeat) { b.Applied, b.Grace = 0, 7*time.Second },
			func(*Heartbeat) {}, 9 * time.Second},
		"repeats a heartbeat": {func(b *Heartbeat) { b.Applied, b.Taken = 0, time.Unix(1, 0) },
			func(*Heartbeat) {}, -1},
		"lost the cluster":    {lost, func(*Heartbeat) {}, worseFor},
		"all lost it":         {lost, lost, -1},
		"all are unfit":       {unfit, unfit, -1},
		"the other is slower": {unfit, func(b *Heartbeat) { b.Heard = b.Heard.Add(-overdue - 1) }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s, now := newSingle(t), time.Now()
			shard := store.Shard{ID: 1, Cluster: "c", Owner: "a@1", Epoch: 1, Next: "b@1"}
			if _, err := s.Propose(t.Context(),
				store.Command{Table: &store.TableCommand{Shards: []store.Shard{shard}}}); err != nil {
				t.Fatal(err)
			}
			l := &Leader{Store: s.db, Proposer: s, Logger: slog.New(slog.DiscardHandler),
				Now:     func() time.Time { return now },
				Weights: func() map[string]map[string]uint64 { return map[string]map[string]uint64{"c": {"n": 1}} }}
			beat := func(session string, change func(*Heartbeat)) Heartbeat {
				version, _ := s.db.Table()
				b := Heartbeat{Session: session, Heard: now, Taken: now, Applied: s.db.Applied(), Table: version,
					Running: map[uint64]uint64{1: 1}, Reads: []string{"c"}}
				change(&b)
				return b
			}
			moved := time.Duration(-1)
			for began := now; moved < 0 && now.Sub(began) < time.Minute; now = now.Add(time.Second) {
				l.step(t.Context(), map[string]Heartbeat{"a@1": beat("a@1", c.owner), "b@1": beat("b@1", c.other)})
				if _, shards := s.db.Table(); shards[0].Owner != "a@1" {
					moved = now.Sub(began)
				}
			}
			if moved != c.moves {
				t.Errorf("the shard has moved after %v, want %v", moved, c.moves)
			}
		})
	}
}
