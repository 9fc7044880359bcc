package group

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// TestEntriesAreNotPipelined: with more than one request in flight, Raft deadlocks if a follower rejects an entry at
// the wrong moment. Replication to that follower then stops forever although heartbeats continue, and the replica never
// shuts down.
func TestEntriesAreNotPipelined(t *testing.T) {
	ns := nodes(t, 1)
	startAll(t, ns)
	_, err := ns[0].guard.AppendEntriesPipeline("another", "another:1#1")
	if !errors.Is(err, raft.ErrPipelineReplicationNotSupported) {
		t.Errorf("got %v, want %v", err, raft.ErrPipelineReplicationNotSupported)
	}
}

// TestStoppingWaitsForHandlers: a handler that was still running wrote into a data directory that had been closed, and
// that the next start had opened.
func TestStoppingWaitsForHandlers(t *testing.T) {
	n := nodes(t, 1)[0]
	n.start()
	leader(t, n)
	begun, done := make(chan struct{}), atomic.Bool{}
	n.calls.Handle("test/slow", func(ctx context.Context, _ string, _ []byte) ([]byte, error) {
		close(begun)
		<-ctx.Done()
		time.Sleep(quick) // its last work takes a while
		done.Store(true)
		return nil, nil
	})
	calls := n.calls
	go func() { _, _ = calls.Call(within(t, time.Minute), n.cfg.Advertise, "", "test/slow", nil) }()
	<-begun
	n.kill()
	if !done.Load() {
		t.Error("the replica has stopped, and a handler of it runs")
	}
}

// TestEntriesOfAFormerLeaderAreNotCommitted: a leader writes an entry that only one follower receives. Its successor
// then sends that follower a newer commit index, in a message without entries.
func TestEntriesOfAFormerLeaderAreNotCommitted(t *testing.T) {
	ns := nodes(t, 3)
	startAll(t, ns)
	eventually(t, "three ready replicas", ready(ns...))
	follower, leads := ns[0], ns[1]
	leads.kill()
	ns[2].kill()
	if err := MarkDamaged(leads.cfg.Dir, errors.New("the test leads, not this replica")); err != nil {
		t.Fatal(err)
	}
	leads.start()
	last, term := lastOf(follower.raft), follower.Term()
	send := func(a raft.AppendEntriesRequest) {
		t.Helper()
		a.RPCHeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax,
			ID: []byte(leads.id), Addr: []byte(leads.addr)}
		a.PrevLogEntry, a.PrevLogTerm = last.Index, last.Term
		var answer raft.AppendEntriesResponse
		id, address := raft.ServerID(follower.id), raft.ServerAddress(follower.addr)
		if err := leads.guard.NetworkTransport.AppendEntries(id, address, &a, &answer); err != nil || !answer.Success {
			t.Fatalf("the follower answers %+v, %v", answer, err)
		}
	}
	entry := &raft.Log{Index: last.Index + 1, Term: term + 1, Type: raft.LogNoop}
	send(raft.AppendEntriesRequest{Term: term + 1, Entries: []*raft.Log{entry}})
	send(raft.AppendEntriesRequest{Term: term + 2, LeaderCommitIndex: last.Index + 10})
	if got := follower.CommitIndex(); got > last.Index {
		t.Errorf("the follower committed up to %d, but the logs are known to agree only up to %d", got, last.Index)
	}
}

func TestAMessageOfAnEndedTermCommitsNothing(t *testing.T) {
	ns := nodes(t, 1)
	startAll(t, ns)
	l := leader(t, ns...)
	for term, kept := range map[uint64]bool{l.Term(): true, l.Term() - 1: false} {
		m := &raft.AppendEntriesRequest{Term: term, PrevLogEntry: 6, Entries: []*raft.Log{{Index: 7}},
			LeaderCommitIndex: 7}
		_ = l.guard.AppendEntries("another", raft.ServerAddress(l.addr), m, &raft.AppendEntriesResponse{})
		if (m.LeaderCommitIndex > 0) != kept || (len(m.Entries) > 0) != kept {
			t.Errorf("in term %d, this was sent: %+v", l.Term(), m)
		}
	}
}

func TestOnlyTheMainLoopChangesTermAndRole(t *testing.T) {
	ns := nodes(t, 1)
	startAll(t, ns)
	l := leader(t, ns...)
	term, answer := l.Term(), make(chan raft.RPCResponse, 1)
	m := &raft.AppendEntriesRequest{Term: term + 1, RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax,
		ID: []byte("another"), Addr: []byte("another:1#1")}}
	l.guard.dispatchHeartbeat(raft.RPC{Command: m, RespChan: answer}, func(rpc raft.RPC) {
		rpc.Respond(nil, errors.New("the heartbeat of a new leader has overtaken the main loop"))
	})
	if got := <-answer; got.Error != nil || l.Term() <= term {
		t.Errorf("the term is %d after %d: %v", l.Term(), term, got.Error)
	}
}
