package group

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// stalledStore is a store that applies nothing while mu is locked.
type stalledStore struct {
	*store.Store
	mu sync.RWMutex
}

func (s *stalledStore) Apply(entries []store.Entry) ([]store.Result, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.Store.Apply(entries)
}

// Raft drops the entries that are committed but not applied when it shuts down, and never answers their futures.
func TestStoppingAnswersWhatWaitsForTheStore(t *testing.T) {
	n := nodes(t, 1)[0]
	stalled := &stalledStore{}
	n.wrap = func(s *store.Store) StateMachine { stalled.Store = s; return stalled }
	n.cfg.Watchdog = time.Hour
	n.start()
	g := leader(t, n).Group
	stalled.mu.Lock()
	resume := sync.OnceFunc(stalled.mu.Unlock)
	defer resume()
	var waiting atomic.Int32
	commit := func(request func() error) {
		before := g.CommitIndex()
		waiting.Add(1)
		go func() { _ = request(); waiting.Add(-1) }()
		eventually(t, "a commit", func() bool { return g.CommitIndex() > before })
	}
	for range 30 { // before each entry, Raft tosses a coin between applying it and stopping
		commit(func() error {
			_, err := g.Propose(context.Background(), store.Command{Fleet: &store.Fleet{Name: "f"}})
			return err
		})
	}
	commit(func() error { return g.remove("fleetgate-9-00000000") })
	go func() { _ = g.Close() }()
	eventually(t, "a Raft that stops", func() bool { return g.raft.State() == raft.Shutdown })
	resume()
	eventually(t, "an answer to each request", func() bool { return waiting.Load() == 0 })
}

// Followers whose disks hang answer heartbeats, so the leader keeps leading, but commits nothing.
func TestStoppingDoesNotWaitForACommit(t *testing.T) {
	ns := nodes(t, 3)
	hangs := map[*node]*hang{}
	for _, n := range ns {
		n.cfg.Watchdog = time.Hour
		n.cfg.wrapLogs = func(l raft.LogStore) raft.LogStore { hangs[n] = &hang{LogStore: l}; return hangs[n] }
		n.start()
	}
	eventually(t, "three ready replicas", ready(ns...))
	l := leader(t, ns...)
	for _, n := range followers(ns, l) {
		hangs[n].mu.Lock()
		defer hangs[n].mu.Unlock()
	}
	g, before, answer := l.Group, l.raft.LastIndex(), make(chan error, 1)
	go func() { answer <- g.awaitFuture(context.Background(), func() raft.Future { return g.raft.Barrier(0) }) }()
	eventually(t, "a barrier in the log", func() bool { return g.raft.LastIndex() > before || len(answer) > 0 })
	go func() { _ = g.shutdown(false) }()
	eventually(t, "an answer to the barrier", func() bool { return len(answer) > 0 })
	if err := <-answer; err == nil {
		t.Error("a barrier that no follower has stored succeeded")
	}
}

// More checks of leadership than Raft's queue holds must not keep it from stopping.
func TestStoppingDuringManyReads(t *testing.T) {
	ns := nodes(t, 3)
	startAll(t, ns)
	eventually(t, "three ready replicas", ready(ns...))
	g := leader(t, ns...).Group
	var readers sync.WaitGroup
	var reads atomic.Int32
	for range 200 {
		readers.Go(func() {
			for !errors.Is(g.verifyLeader(context.Background()), raft.ErrRaftShutdown) {
				reads.Add(1)
			}
		})
	}
	eventually(t, "reads", func() bool { return reads.Load() > 400 })
	var stopped atomic.Bool
	go func() { _ = g.shutdown(false); readers.Wait(); stopped.Store(true) }()
	eventually(t, "a replica that has stopped", stopped.Load)
}
