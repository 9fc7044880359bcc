// SPDX-License-Identifier: Apache-2.0

package group

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// Each replica declares for itself, in Config.NoVote, whether it wants to be a Raft voter. If the leader's settings
// decided, successive leaders with different settings would undo each other's changes. A leader of an earlier release
// makes every replica a voter, and a newer leader reverts that.

const callReview = "group/review"

// ServesWithoutVote reports whether this replica is ready and is configured as a non-voter.
func (g *Group) ServesWithoutVote() bool { return g.cfg.NoVote && g.ready.Load() }

// decliners returns the IDs of the members that do not want to be voters.
func decliners(all []memberStatus) (ids []string) {
	for _, s := range all {
		if s.declines {
			ids = append(ids, s.server.ID)
		}
	}
	return ids
}

// settleVote starts a correction if this replica's Raft suffrage does not match Config.NoVote, which may have changed
// with a restart. A follower asks the leader to recheck which members vote. A leader that should not vote transfers its
// leadership.
func (g *Group) settleVote(ctx context.Context) {
	servers := g.servers()
	i := slices.IndexFunc(servers, func(s raft.Server) bool { return string(s.ID) == g.id })
	if i < 0 || (servers[i].Suffrage == raft.Voter) != g.cfg.NoVote || !g.membership().Joined {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	var err error
	if leader, at := g.Leader(); leader == g.id {
		err = g.TransferLeadership(ctx)
	} else if leader != "" {
		_, err = g.calls.Call(ctx, at, leader, callReview, nil)
	}
	if err != nil {
		g.log.Debug("asking the leader to change the vote of this replica failed, retrying", "err", err)
	}
}

// handleReview makes the leader recheck once which members should vote.
func (g *Group) handleReview(context.Context, string, []byte) ([]byte, error) {
	g.reviewAsked.Store(true)
	g.memberChange.Fire()
	return nil, nil
}

// awaitVoters waits until a majority of the voters has answered a message that this leader sent at or after since.
func (g *Group) awaitVoters(ctx context.Context, since time.Time) error {
	for {
		answered := g.guard.answers.Wait()
		if g.guard.answers.hasQuorumSince(raft.ServerID(g.id), g.servers(), since) {
			return nil
		}
		if g.raft.State() != raft.Leader {
			return raft.ErrNotLeader
		}
		select {
		case <-answered:
		case <-time.After(g.cfg.Heartbeat):
		case <-g.stopping:
			return raft.ErrRaftShutdown
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
