// SPDX-License-Identifier: Apache-2.0

package group

import (
	"math"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// After slow answers have raised the heartbeat timeout, a partitioned leader and its followers keep their roles for up
// to Config.MaxHeartbeat. Callers that must know sooner whether changes still arrive use Quiet.

// Quiet returns the time since this follower last heard from a leader, or since this leader last heard from a majority
// of the voters. If Config.Heartbeat exceeds a second, heartbeats are less frequent, and Quiet subtracts the extra time
// between them.
func (g *Group) Quiet() time.Duration { return g.timeSinceContact(g.raft) }

// timeSinceContact is like Quiet, for callers that may run before g.raft is set.
func (g *Group) timeSinceContact(r *raft.Raft) time.Duration {
	quiet := time.Since(r.LastContact())
	if r.State() == raft.Leader {
		quiet = g.guard.answers.timeSinceQuorumContact(raft.ServerID(g.id), r.GetConfiguration().Configuration().Servers)
	}
	gap := max(g.cfg.Heartbeat-time.Second, 0) / heartbeatsPerTimeout
	return max(quiet-gap, 0)
}

// followerAnswers records when each member last answered a message that this replica sent as the leader.
type followerAnswers struct {
	Signal              // fires after each answer
	receivedAt sync.Map // by member: when its last answer arrived
	asked      sync.Map // by member: when the message that it last answered was sent
}

func (a *followerAnswers) record(id raft.ServerID) { a.receivedAt.Store(id, time.Now()) }

// within reports whether a member has answered in the last d.
func (a *followerAnswers) within(id raft.ServerID, d time.Duration) bool {
	at, answered := a.receivedAt.Load(id)
	return answered && time.Since(at.(time.Time)) <= d
}

// recordAsked records the send time of a message that a member has answered. Heartbeats and entries may overtake each
// other, so the recorded time may move backwards, but that only makes a leadership check wait longer.
func (a *followerAnswers) recordAsked(id raft.ServerID, sent time.Time) {
	a.asked.Store(id, sent)
	a.Fire()
}

// hasQuorumSince reports whether a majority of the voters has answered a message that was sent at or after since.
func (a *followerAnswers) hasQuorumSince(leader raft.ServerID, servers []raft.Server, since time.Time) bool {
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

// timeSinceQuorumContact returns the shortest period, ending now, in which a majority of the voters has answered. The
// leader counts toward the majority.
func (a *followerAnswers) timeSinceQuorumContact(leader raft.ServerID, servers []raft.Server) time.Duration {
	var ages []time.Duration
	for _, s := range servers {
		switch at, answered := a.receivedAt.Load(s.ID); {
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
