package group

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// TestNotifierHoldsBackRepetitions: a message to a follower that is up to date waits until there is something new.
func TestNotifierHoldsBackRepetitions(t *testing.T) {
	const repeat = time.Second
	for _, c := range []struct {
		name    string
		happens func(logs raft.LogStore, commit *atomic.Uint64) error
		lost    bool // a heartbeat is lost
		entries int
		commit  uint64
		after   time.Duration
	}{
		{"nothing", func(raft.LogStore, *atomic.Uint64) error { return nil }, false, 0, 5, repeat},
		{"the follower restarts", func(raft.LogStore, *atomic.Uint64) error { return nil }, true, 0, 5,
			time.Millisecond},
		{"a commit", func(_ raft.LogStore, commit *atomic.Uint64) error { commit.Store(6); return nil }, false, 0, 6,
			time.Millisecond},
		{"two entries", func(logs raft.LogStore, _ *atomic.Uint64) error {
			return logs.StoreLogs([]*raft.Log{{Index: 7, Term: 2}, {Index: 8, Term: 2}})
		}, false, 2, 5, time.Millisecond},
		{"an entry of the next leader", func(logs raft.LogStore, _ *atomic.Uint64) error {
			return logs.StoreLog(&raft.Log{Index: 7, Term: 3})
		}, false, 0, 5, repeat},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				logs, commit := raft.NewInmemStore(), atomic.Uint64{}
				commit.Store(5)
				n := &notifier{committed: commit.Load, logs: logs, repeat: repeat, done: t.Context().Done(),
					known: map[raft.ServerID]progress{}, lost: map[raft.ServerID]time.Time{}}
				message := func() *raft.AppendEntriesRequest {
					return &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 6, PrevLogTerm: 2, LeaderCommitIndex: 5}
				}
				began := time.Now()
				first := message()
				n.await("f", "f:1", first)
				if waited := time.Since(began); waited != 0 {
					t.Fatalf("the first message waited for %s", waited)
				}
				n.record("f", "f:1", first, true)
				time.AfterFunc(time.Millisecond, func() {
					if err := c.happens(logs, &commit); err != nil {
						t.Error(err)
					}
					n.record("f", "f:1", &raft.AppendEntriesRequest{Term: 2}, !c.lost)
					if !c.lost {
						n.Fire()
					}
				})
				second := message()
				n.await("f", "f:1", second)
				if len(second.Entries) != c.entries || second.LeaderCommitIndex != c.commit ||
					time.Since(began) != c.after {
					t.Errorf("got %d entries, commit index %d after %s; want %d, %d, %s", len(second.Entries),
						second.LeaderCommitIndex,
						time.Since(began), c.entries, c.commit, c.after)
				}
				n.record("f", "f:1", second, false)
				n.record("f", "f:1", &raft.AppendEntriesRequest{Term: 2}, true)
				began = time.Now()
				if n.await("f", "f:1", message()); time.Since(began) != 0 {
					t.Error("a message waited although the last one was refused")
				}
			})
		})
	}
}

// TestMessagesWaitForContact: Raft backs off for up to ten seconds after messages that fail, and for half a second at
// most after heartbeats. So no message is sent to a follower that does not answer heartbeats, until it does.
func TestMessagesWaitForContact(t *testing.T) {
	const repeat, interval, down = time.Second, 500 * time.Millisecond, 8 * time.Second
	for name, want := range map[string]time.Duration{
		"the follower returns":         down,
		"this replica no longer leads": 2 * repeat,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &notifier{repeat: repeat, done: t.Context().Done(),
					known: map[raft.ServerID]progress{}, lost: map[raft.ServerID]time.Time{}}
				heartbeat := func(accepted bool) {
					n.record("f", "f:1", &raft.AppendEntriesRequest{Term: 2}, accepted)
				}
				heartbeat(false)
				began := time.Now()
				if want == down {
					go func() {
						for time.Since(began) < down-interval {
							time.Sleep(interval)
							heartbeat(false)
						}
						time.Sleep(interval)
						heartbeat(true)
					}()
				}
				n.await("f", "f:1", &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 6,
					Entries: []*raft.Log{{Index: 7, Term: 2}}})
				if waited := time.Since(began); waited != want {
					t.Errorf("waited for %s, want %s", waited, want)
				}
			})
		})
	}
}

func TestAFollowerThatStartsWaitsForNoHeartbeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &notifier{repeat: time.Second, done: t.Context().Done(), lost: map[raft.ServerID]time.Time{}}
		n.record("f", "f:1", &raft.AppendEntriesRequest{Term: 2}, false)
		began := time.Now()
		time.AfterFunc(time.Millisecond, func() { n.started("f") })
		n.await("f", "f:1", &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 6, Entries: []*raft.Log{{Index: 7}}})
		if waited := time.Since(began); waited != time.Millisecond {
			t.Errorf("waited for %s", waited)
		}
	})
}

// TestNothingIsHeldDuringATransfer: Raft gives up a transfer of leadership, and in the worst case all later ones, if
// the goroutine that sends entries does not come back.
func TestNothingIsHeldDuringATransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &notifier{committed: func() uint64 { return 5 }, logs: raft.NewInmemStore(), repeat: time.Second,
			done: t.Context().Done(), known: map[raft.ServerID]progress{}, lost: map[raft.ServerID]time.Time{}}
		message := func() *raft.AppendEntriesRequest {
			return &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 6, PrevLogTerm: 2, LeaderCommitIndex: 5}
		}
		n.record("idle", "f:1", message(), true)
		n.record("away", "g:1", &raft.AppendEntriesRequest{Term: 2}, false)
		began, sent := time.Now(), make(chan time.Duration, 2)
		for id, address := range map[raft.ServerID]raft.ServerAddress{"idle": "f:1", "away": "g:1"} {
			go func() { n.await(id, address, message()); sent <- time.Since(began) }()
		}
		time.Sleep(time.Millisecond)
		n.sendAll()
		for range 2 {
			if waited := <-sent; waited != time.Millisecond {
				t.Errorf("a message waited for %s", waited)
			}
		}
		time.Sleep(2*time.Second - time.Millisecond) // A repetition ends on the grid of Tick.
		began = time.Now()
		if n.await("idle", "f:1", message()); time.Since(began) != time.Second {
			t.Errorf("a repetition was held back for %s after the transfer", time.Since(began))
		}
	})
}
