package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/seeded"
)

// TestNonVoterHistories is like TestHistories, with up to three further replicas that mostly want no vote.
func TestNonVoterHistories(t *testing.T) { runSeeds(t, 60, playNonVoters) }

func playNonVoters(ctx context.Context, w *world) {
	w.kinds = slices.Concat(faults, []fault{scaling,
		{"change whether it wants a vote:", 6, changeWish},
		{"leave the leader with only the replicas that have no vote:", 4, strandLeader},
		{"crash all at an acknowledgement", 1, crashAll}})
	for range 1 + w.seed%3 {
		more := w.add()
		more.noVote.Store(true)
		if w.seed%4 != 0 { // they are there from the start
			more.wanted.Store(true)
			w.peers = append(w.peers, more.address())
		}
	}
	w.runRegisters(ctx)
}

// changeWish restarts a further replica with the opposite setting.
func changeWish(w *world, r *rand.Rand) string {
	a := w.pick(r)
	if _, why := w.settled(); why != "" || a.n < 3 {
		return ""
	}
	w.resized = true
	<-a.life
	defer func() { a.life <- struct{}{} }()
	a.end(false)
	a.noVote.Store(!a.noVote.Load())
	return fmt.Sprint(a.pod, " ", !a.noVote.Load())
}

// strandLeader cuts the leader and the non-voters off from the other voters, which elect another. Only the non-voters
// then answer the old leader, so its reads are stale if it counts them. It returns before them, while they still
// believe in it, and hold entries that will never be committed.
func strandLeader(w *world, r *rand.Rand) string {
	leader, why := w.settled()
	if why != "" {
		return ""
	}
	var stranded, others []*replica
	for _, a := range w.replicas {
		if a == leader.r || a.noVote.Load() {
			stranded = append(stranded, a)
		} else {
			others = append(others, a)
		}
	}
	cut := func(inside *replica, on bool) {
		for _, b := range others {
			w.net.cut(link{inside.pod, b.pod}, on)
			w.net.cut(link{b.pod, inside.pod}, on)
		}
	}
	back := 1200*time.Millisecond + upTo(r, 500*time.Millisecond) // Its last messages are still held.
	for _, a := range stranded {
		cut(a, true)
		if a == leader.r {
			w.after(back, func() { cut(a, false) })
		} else {
			w.after(back+upTo(r, 2*time.Second), func() { cut(a, false) })
		}
	}
	w.faults.Go(func() {
		ctx, cancel := context.WithTimeout(w.ctx, time.Second/2)
		defer cancel()
		w.newClient(clients, w.seed).register(ctx, leader)
	})
	return leader.r.pod
}

// TestMeasureSeededNonVoterFaults checks that these histories find what only they produce often.
func TestMeasureSeededNonVoterFaults(t *testing.T) {
	findSeeded(t, []seeded.Fault{{Name: "a deposed leader passes on its successor's commits",
		File: "cluster/group/guard.go", Right: "r.CurrentTerm() != m.Term", Wrong: "false"}},
		"TestNonVoterHistories", 1000)
}
