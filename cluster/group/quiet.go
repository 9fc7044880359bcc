// SPDX-License-Identifier: Apache-2.0

package group

import (
	"math"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// After delays, Raft keeps a leader that is cut off for up to Config.MaxHeartbeat, and so do its followers. Whoever
// must know sooner whether changes arrive asks how long the group has been quiet.

// Quiet returns for how long a follower has not heard from a leader, or a leader from a majority of the voters. If
// Config.Heartbeat is above a second, heartbeats are rarer, and the longer gap between them does not count.
func (g *Group) Quiet() time.Duration { return g.quiet(g.raft) }

// quiet is Quiet for callers that may run while Raft starts.
func (g *Group) quiet(r *raft.Raft) time.Duration {
	quiet := time.Since(r.LastContact())
	if r.State() == raft.Leader {
		quiet = g.guard.answers.quiet(raft.ServerID(g.id), r.GetConfiguration().Configuration().Servers)
	}
	gap := max(g.cfg.Heartbeat-time.Second, 0) / heartbeatsPerTimeout
	return max(quiet-gap, 0)
}

// answers holds when each member last answered this replica as its leader.
type answers struct {
	Signal          // fires after each answer
	last   sync.Map // when it arrived
	asked  sync.Map // when its message was sent
}

func (a *answers) record(id raft.ServerID) { a.last.Store(id, time.Now()) }

// recordAsked notes that a member has answered a message that was sent at some time. Heartbeats and entries may
// overtake each other, which only delays a confirmation.
func (a *answers) recordAsked(id raft.ServerID, sent time.Time) {
	a.asked.Store(id, sent)
	a.Fire()
}

// confirm reports whether a majority of the voters has answered messages that were sent after some time.
func (a *answers) confirm(leader raft.ServerID, servers []raft.Server, since time.Time) bool {
	voters, confirmed := 0, 0
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if sent, answered := a.asked.Load(s.ID); s.ID == leader || answered && !sent.(time.Time).Before(since) {
			confirmed++
		}
	}
	return confirmed >= majority(voters)
}

// quiet returns the time within which a majority of the voters has answered. The leader counts as one of them.
func (a *answers) quiet(leader raft.ServerID, servers []raft.Server) time.Duration {
	var ages []time.Duration
	for _, s := range servers {
		switch at, answered := a.last.Load(s.ID); {
		case s.Suffrage != raft.Voter:
		case s.ID == leader:
			ages = append(ages, 0)
		case answered:
			ages = append(ages, time.Since(at.(time.Time)))
		default:
			ages = append(ages, math.MaxInt64)
		}
	}
	if len(ages) == 0 {
		return math.MaxInt64
	}
	slices.Sort(ages)
	return ages[majority(len(ages))-1]
}
