package shard

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/record"
)

// compute takes a number of steps, in turns with others, and returns how long that took.
func compute(all *turns, steps int) time.Duration {
	begin, mine := time.Now(), turn{all: all}
	mine.begin()
	defer mine.end()
	for range steps {
		time.Sleep(longestTurn / 10)
		mine.pass()
	}
	return time.Since(begin)
}

// TestSmallChangesGetTheirTurn: while dozens of controllers have work for minutes, a small change waits for one turn.
func TestSmallChangesGetTheirTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := &turns{free: 1}
		var busy sync.WaitGroup
		for range 30 {
			busy.Go(func() { compute(all, 10_000) })
		}
		time.Sleep(time.Second) // until each has had its first turn
		for range 100 {
			if took := compute(all, 1); took > 2*longestTurn {
				t.Errorf("a small change took %v", took)
			}
		}
		busy.Wait()
	})
}

// TestSmallChangesDoNotStarveOthers: a namespace that changes all the time does not hold up the shards that are being
// compiled.
func TestSmallChangesDoNotStarveOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all, done := &turns{free: 1}, make(chan struct{})
		var flood sync.WaitGroup
		for range 30 {
			flood.Go(func() {
				for {
					select {
					case <-done:
						return
					default:
						compute(all, 5)
					}
				}
			})
		}
		if took := compute(all, 1_000); took > 100*(mostAhead+2)*longestTurn {
			t.Errorf("100 turns took %v", took)
		}
		close(done)
		flood.Wait()
	})
}

// TestLostShardIsNotSwept: a controller that has to stop while it compiles knows only some of the objects. It must not
// take the others for deleted.
func TestLostShardIsNotSwept(t *testing.T) {
	s := newSingle(t)
	m := NewManager(Config{Session: "a@1", Store: s.db, Proposer: s, Logger: slog.New(slog.DiscardHandler)})
	shard := store.Shard{ID: 1, Cluster: "c", Owner: "a@1", Epoch: 1}
	route := store.Key{Cluster: "c", Namespace: "n", Kind: record.KindRoute, Name: record.Join("HTTPRoute", "s")}
	for _, cmd := range []store.Command{
		{Version: 1, Table: &store.TableCommand{Shards: []store.Shard{shard}}},
		{Version: 1, Put: &store.PutCommand{Proposer: "a@1", Shard: 1, Epoch: 1, Seq: 1,
			Ops: []store.Op{{Key: route, Content: new(record.NewContent([]byte("the last good one"), nil))}}}},
	} {
		if res, err := s.Propose(t.Context(), cmd); err != nil || res.Code != "" {
			t.Fatalf("%v: %+v", err, res)
		}
	}
	c := newController(shard, m)
	c.lender = m.cacheOf("c")
	c.lender.join(c)
	m.Observe("c", backend("10.0.0.1"), true)
	ctx, lose := context.WithCancel(t.Context())
	lose()
	if err := c.run(ctx); err == nil {
		t.Error("the controller did not stop")
	}
	if ops, _ := c.pending.choose(func(store.Op) bool { return true }); len(ops) > 0 {
		t.Errorf("%+v is to be proposed", ops)
	}
}
