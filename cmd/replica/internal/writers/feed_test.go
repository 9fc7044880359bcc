// SPDX-License-Identifier: Apache-2.0

package writers

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/converge"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns"
	"github.com/fleetgate/fleetgate/shard"
)

// scripted is a group whose leader sends the updates of a channel.
type scripted struct {
	Group
	updates chan Update
}

func (scripted) LeaderChanges() <-chan struct{} { return nil }

func (s scripted) CallLeader(ctx context.Context, _ string, _ []byte) ([]byte, error) {
	select {
	case u := <-s.updates:
		return json.Marshal(u)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func TestAWriterLearnsOfAnACKOnlyOnceItHasAssembledItsIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, assembled, learned := scripted{updates: make(chan Update)}, make(chan uint64), atomic.Uint64{}
		go NewLocal(LocalConfig{Group: g, OnUpdate: func(u *Update) { learned.Store(u.Index) },
			AwaitIndex: func(_ context.Context, _ string, index uint64) error {
				for <-assembled < index {
				}
				return nil
			}}).Follow(t.Context())
		expect := func(when string, want uint64) {
			synctest.Wait()
			if learned.Load() != want {
				t.Fatalf("%s, it has learned update %d, not %d", when, learned.Load(), want)
			}
		}
		g.updates <- Update{Index: 5}
		expect("without ACKs", 5)
		g.updates <- Update{Index: 7, Proxies: &converge.MirrorUpdate{Proxies: make([]converge.ProxyRecord, 1)}}
		expect("while it lags", 5)
		assembled <- 7
		expect("once it has caught up", 7)
	})
}

// TestAFormerWriterDoesNotSubscribeOverTheNewOne names another writer while the request of the first is under way.
func TestAFormerWriterDoesNotSubscribeOverTheNewOne(t *testing.T) {
	var asked atomic.Int32
	var order []string
	var second sync.WaitGroup
	lead := &leaderTerm{ctx: t.Context(), raftTerm: 1, feeds: map[string]*writerFeed{}}
	lead.LeaderConfig = LeaderConfig{Applied: func() uint64 { return 7 },
		AwaitReports: func(context.Context) bool { return true },
		Verdicts:     func([]string) []dns.Verdict { return nil },
		Subscribe: func(clusters []string, _ func()) *converge.Subscription {
			order = append(order, []string{"old", "new"}[len(clusters)-1])
			return nil
		},
		Assignments: func() (map[string]shard.Writer, <-chan struct{}) {
			if asked.Add(1) > 1 {
				return map[string]shard.Writer{"a": {Session: "new@1"}, "b": {Session: "new@1"}}, nil
			}
			second.Go(func() { _, _ = lead.nextUpdate(t.Context(), feedRequest{Session: "new@1"}) })
			time.Sleep(20 * time.Millisecond) // The second request would overtake this one now, if it could.
			return map[string]shard.Writer{"a": {Session: "old@1"}}, nil
		}}
	if _, err := lead.nextUpdate(t.Context(), feedRequest{Session: "old@1"}); err != nil {
		t.Fatal(err)
	}
	second.Wait()
	if !slices.Equal(order, []string{"old", "new"}) {
		t.Errorf("the writers subscribe in the order %v", order)
	}
	f := lead.feedOf("new@1")
	f.pendingDNSVerdicts = make([]dns.Verdict, 1)
	if u, _, _ := lead.takeUpdate(f, feedRequest{"new@1", f.lastSent}, false); u.Full || u.Index != 7 {
		t.Errorf("the next update is %+v", u)
	}
}

func TestALateConfirmationDoesNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, delays := shard.Writer{Session: "a@1"}, []time.Duration{shard.Silence + time.Millisecond, time.Second}
		l := newLease(func(context.Context) (map[string]shard.Writer, error) {
			time.Sleep(delays[0])
			delays = delays[1:]
			return map[string]shard.Writer{"c": w}, nil
		})
		if err := l.awaitConfirmation(t.Context(), "c", w); err != nil || len(delays) > 0 {
			t.Errorf("it writes without the answers after %v: %v", delays, err)
		}
	})
}
