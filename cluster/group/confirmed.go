// SPDX-License-Identifier: Apache-2.0

package group

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// A replica learns how current it is without a call of its own. Each message with entries carries the leader's commit
// index, and a leader that has nothing new repeats its last message once in Config.Heartbeat; see notifier. A leader
// that no majority answers leaves the index out. Leaders of earlier releases send it until their lease ends.

// confirmedFor is for how long a majority's answers let a leader vouch for its commit index.
const confirmedFor = time.Second

// confirmations holds the newest commit index that a leader has sent this replica.
type confirmations struct {
	mu      sync.Mutex
	commit  uint64
	at      time.Time // nothing beyond commit was committed by this time
	arrived time.Time // when the last message came
}

// note records the commit index of a message. The leader read it after the answer to its previous message, and waited
// for at most repeat. A message that comes later than that was delayed, and proves nothing about the time since.
func (c *confirmations) note(commit uint64, repeat time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if commit > 0 && !c.arrived.IsZero() {
		c.commit, c.at = commit, c.arrived.Add(min(now.Sub(c.arrived), repeat))
	}
	c.arrived = now
}

// Confirmed returns an index at which a store holds everything that was committed until a time, as far as a leader has
// confirmed that. The time is zero if no leader has. At rest it is up to a second ago: if Config.Heartbeat is longer,
// the longer gap between two confirmations does not count.
func (g *Group) Confirmed() (index uint64, at time.Time) {
	if g.raft.State() == raft.Leader && g.IsLeader() {
		at = time.Now().Add(-g.Quiet())
		return g.lastForStore(g.raft.CommitIndex()), at
	}
	c := &g.guard.confirmed
	c.mu.Lock()
	index, at = c.commit, c.at
	c.mu.Unlock()
	if !at.IsZero() {
		at = at.Add(min(max(g.cfg.Heartbeat-time.Second, 0), time.Since(at)))
	}
	return g.lastForStore(index), at
}

// skipped is a run of committed entries that no store applies: those after from, up to and including to.
type skipped struct{ from, to uint64 }

// lastForStore returns an index that a store reaches once it has the committed entries up to commit. Elections and
// barriers have indices too, which no store ever applies.
func (g *Group) lastForStore(commit uint64) uint64 {
	if commit > g.raft.CommitIndex() { // The log may still have other entries there.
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

// ReportAge sets how old the configuration is that this replica serves. Other replicas learn it from their Lookout.
func (g *Group) ReportAge(age time.Duration) { g.age.Store(int64(age)) }
