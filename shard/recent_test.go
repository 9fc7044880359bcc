package shard

import (
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/event"
)

// TestChangedShardIsCompiledFirst: among ten times as many shards that are taken over, the one with a change takes as
// long. The clock is that of the test.
func TestChangedShardIsCompiledFirst(t *testing.T) {
	among := func(shards int) (took time.Duration) {
		synctest.Test(t, func(*testing.T) {
			all := &turns{free: 1}
			var others sync.WaitGroup
			for range shards {
				others.Go(func() {
					mine := turn{all: all}
					mine.quiet.Store(true)
					mine.begin()
					defer mine.end()
					for range 200 {
						time.Sleep(longestTurn)
						mine.pass()
					}
				})
			}
			time.Sleep(100 * longestTurn)
			took = compute(all, 1_000)
			others.Wait()
		})
		return took
	}
	if few, many := among(3), among(30); few > 120*longestTurn || many > 120*longestTurn {
		t.Errorf("100 turns took %v among 3 shards, and %v among 30", few, many)
	}
}

// TestShardsWithRecentChangesAreNotQuiet: a change counts whether it arrives before the shard or after it, but the
// first list of a cluster does not. Namespaces with similar names have similar hashes.
func TestShardsWithRecentChangesAreNotQuiet(t *testing.T) {
	s := newSingle(t)
	synctest.Test(t, func(t *testing.T) {
		m := NewManager(Config{Session: "a@1", Store: s.db, Proposer: s, Logger: slog.New(slog.DiscardHandler)})
		change := func(namespace string) {
			m.Observe("c", []event.Event{{Kind: "HTTPRoute", Namespace: namespace, Name: "r"}}, true)
		}
		own := func(namespace string) *Controller {
			at := store.Hash(namespace)
			c := newController(store.Shard{Cluster: "c", From: at, To: at + 1}, m)
			m.cacheOf("c").join(c)
			return c
		}
		change("listed")
		if !own("listed").turn.quiet.Load() {
			t.Error("a list counts as a change")
		}
		change("tenant-1")
		time.Sleep(2 * recentChangeWindow)
		change("tenant-2")
		old, before, after := own("tenant-1"), own("tenant-2"), own("tenant-3")
		change("tenant-3")
		if !old.turn.quiet.Load() || before.turn.quiet.Load() || after.turn.quiet.Load() {
			t.Errorf("quiet after a change long ago: %t, just before: %t, just after: %t", old.turn.quiet.Load(),
				before.turn.quiet.Load(), after.turn.quiet.Load())
		}
	})
}

// TestNewOwnerKnowsRecentAuthors: the history names the author of an edit that falls between two owners of its shard.
func TestNewOwnerKnowsRecentAuthors(t *testing.T) {
	s := newSingle(t)
	synctest.Test(t, func(t *testing.T) {
		m := NewManager(Config{Session: "a@1", Store: s.db, Proposer: s, Logger: slog.New(slog.DiscardHandler)})
		edit := func(by string) {
			m.Observe("c", []event.Event{{Kind: "HTTPRoute", Namespace: "shop", Name: "r", By: by,
				Object: &gatewayv1.HTTPRoute{}}}, true)
		}
		expect := func(want string) {
			t.Helper()
			c := newController(store.Shard{Cluster: "c", From: store.Hash("shop"), To: store.Hash("shop") + 1}, m)
			m.cacheOf("c").join(c)
			if len(c.queue) != 1 || c.queue[0].By != want {
				t.Errorf("a new owner gets %+v, want the author %q", c.queue, want)
			}
		}
		edit("the first list")
		expect("")
		edit("ann")
		expect("ann")
		edit("")
		expect("")
		edit("bob")
		time.Sleep(recentChangeWindow + time.Second)
		expect("")
	})
}
