// SPDX-License-Identifier: Apache-2.0

package group

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// A follower learns how up to date it is without making a call. Each AppendEntries message other than a heartbeat
// carries the leader's commit index, and an idle leader repeats its last message every Config.Heartbeat; see notifier.
// A leader that gets no answers from a majority omits the index. Leaders of earlier releases send the index until their
// lease ends.

// maxTimeSinceQuorumContact is how long a leader keeps sending its commit index after a majority last answered it.
const maxTimeSinceQuorumContact = time.Second

// confirmedCommit holds the newest commit index that a leader has sent to this replica.
type confirmedCommit struct {
	mu            sync.Mutex
	commit        uint64
	confirmedAt   time.Time // a time at which commit was still the group's highest committed index
	lastMessageAt time.Time // when the last message arrived
}

// recordMessage records the commit index in a message from the leader, and a time at which that index was current.
// repeat is the longest interval at which a leader sends messages.
//
// The leader read the index at most one interval after this replica answered the previous message. A longer gap between
// two messages means a delay in transit. So the recorded time is now, but no later than one interval after the previous
// message arrived.
func (c *confirmedCommit) recordMessage(commit uint64, repeat time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if commit > 0 && !c.lastMessageAt.IsZero() {
		c.commit, c.confirmedAt = commit, c.lastMessageAt.Add(min(now.Sub(c.lastMessageAt), repeat))
	}
	c.lastMessageAt = now
}

// Confirmed returns an index and a time that a leader has confirmed: a store that has applied the index holds
// everything that was committed by that time. The time is zero if no leader has confirmed an index.
//
// While the Raft group is idle and healthy, the time is at most a second old. If Config.Heartbeat exceeds a second, the
// time is advanced to make up for the longer gap between confirmations.
func (g *Group) Confirmed() (index uint64, at time.Time) {
	if g.raft.State() == raft.Leader && g.IsLeader() {
		at = time.Now().Add(-g.Quiet())
		return g.storeIndexForCommit(g.raft.CommitIndex()), at
	}
	c := &g.guard.leaderCommit
	c.mu.Lock()
	index, at = c.commit, c.confirmedAt
	c.mu.Unlock()
	if !at.IsZero() {
		at = at.Add(min(max(g.cfg.Heartbeat-time.Second, 0), time.Since(at)))
	}
	return g.storeIndexForCommit(index), at
}

// skipped is a range of committed log entries that the store never applies: the indices in (from, to].
type skipped struct{ from, to uint64 }

// storeIndexForCommit returns the applied index that the store will report once it has all committed entries up to the
// given commit index. The result can be lower than the commit index, because the store never applies Raft's no-op and
// barrier entries.
func (g *Group) storeIndexForCommit(commit uint64) uint64 {
	if commit > g.raft.CommitIndex() { // The local log may still have uncommitted entries at these indices.
		return commit
	}
	index, applied, known := commit, g.cfg.Store.Applied(), g.skipped.Load()
	for ; index > applied; index-- {
		if known != nil && index == known.to {
			index = known.from
			break
		}
		var entry raft.Log
		if g.notifier.logs.GetLog(index, &entry) != nil || entry.Type != raft.LogNoop && entry.Type != raft.LogBarrier {
			break
		}
	}
	g.skipped.Store(&skipped{index, commit})
	return index
}

// ReportAge sets how far the configuration that this replica serves may lag behind the Raft group. Other replicas read
// the value with Lookout.Poll.
func (g *Group) ReportAge(age time.Duration) { g.age.Store(int64(age)) }
