// SPDX-License-Identifier: Apache-2.0

package group

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/fleetgate/fleetgate/cluster/group/internal/peer"
)

// Raft needs only the connections that the leader dials, so it keeps a leader to which no follower can connect. The
// followers then cannot propose changes, or report on their proxies.
//
// Missing calls alone do not prove this fault: replicas that are starting make none either. So a leader that gets no
// calls asks the voters whom they can reach, and transfers leadership only to a voter that would do better. The former
// leader cannot win the next election, because it receives none of its successor's entries.

const callReach = "group/reach"

// maxTimeWithoutCalls is how long a leader waits for calls from a majority before it asks the voters. In a healthy
// group it never asks, because each replica reports to it twice a second.
const maxTimeWithoutCalls = 2 * time.Second

// watchCallers pushes the commit index to the followers that do not call this leader (push.go), and transfers
// leadership if a majority of the voters cannot.
func (g *Group) watchCallers(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	var handingOver sync.Mutex
	for {
		select {
		case <-time.After(Tick(time.Second)):
		case <-ctx.Done():
			return
		}
		for _, s := range g.servers() {
			if g.guard.answers.within(s.ID, LongQuiet) && !g.callers.within(s.ID, maxTimeWithoutCalls) {
				work.Go(func() { _ = g.pushTo(ctx, string(s.ID)) }) // The next round tries again.
			}
		}
		if g.timeWithoutCalls() > maxTimeWithoutCalls && handingOver.TryLock() {
			work.Go(func() { defer handingOver.Unlock(); g.handOverIfUnreachable(ctx) })
		}
	}
}

// timeWithoutCalls returns the time since a majority of the voters last called this leader, which counts itself.
func (g *Group) timeWithoutCalls() time.Duration {
	return g.callers.timeSinceQuorumContact(raft.ServerID(g.id), g.servers())
}

func (g *Group) handOverIfUnreachable(ctx context.Context) {
	asked := time.Now()
	successor := reachableSuccessor(g.id, len(g.Voters()), g.askReach(ctx))
	if successor == "" {
		return
	}
	pause(ctx, time.Second) // If this process has only stalled, the voters' probes arrive late.
	if ctx.Err() != nil || g.timeWithoutCalls() < time.Since(asked) {
		return
	}
	g.log.Warn("another replica should lead: most voters cannot connect to this one. Check the firewall and the DNS "+
		"name of its peer port", "address", g.cfg.Advertise, "replica", successor)
	if err := g.TransferLeadershipTo(ctx, successor); err != nil && ctx.Err() == nil {
		g.log.Warn("handing over leadership failed, retrying", "err", err)
	}
}

// reachableSuccessor returns a voter that has connections to and from a majority in which no voter reaches the leader,
// or "" if there is none. That voter can win an election without the leader's vote, and has no reason to hand over
// again. reach lists the voters that each voter can call. The choice is random, so that a retry may pick another voter.
func reachableSuccessor(leader string, voters int, reach map[string][]string) string {
	for candidate, reached := range reach {
		votes := 0
		for _, voter := range reached {
			if slices.Contains(reach[voter], candidate) && !slices.Contains(reach[voter], leader) {
				votes++
			}
		}
		if votes >= majority(voters) {
			return candidate
		}
	}
	return ""
}

// askReach returns the voters that each of the other voters can call. It omits the voters that do not answer, and those
// of earlier releases, which refuse the call.
func (g *Group) askReach(ctx context.Context) map[string][]string {
	ctx, cancel := context.WithTimeout(ctx, g.reachTimeout()+g.Timeout())
	defer cancel()
	reach := map[string][]string{}
	for voter, body := range g.callVoters(ctx, callReach) {
		var reached []string
		if json.Unmarshal(body, &reached) == nil {
			reach[voter] = reached
		}
	}
	return reach
}

// handleReach answers with the voters that this replica can call, including itself. A replica that could neither lead
// nor vote answers with an error.
func (g *Group) handleReach(ctx context.Context, _ string, _ []byte) ([]byte, error) {
	if err := g.Unfit(); err != nil {
		return nil, err
	}
	if !g.guard.member.Load() {
		return nil, errNoMember
	}
	ctx, cancel := context.WithTimeout(ctx, g.reachTimeout())
	defer cancel()
	return json.Marshal(slices.AppendSeq([]string{g.id}, maps.Keys(g.callVoters(ctx, peer.CallHello))))
}

// reachTimeout is how long a voter may take to answer a probe. The extra second allows for a new connection.
func (g *Group) reachTimeout() time.Duration { return g.Timeout() + time.Second }

// callVoters makes a call to all other voters concurrently, and returns the successful answers by replica ID.
func (g *Group) callVoters(ctx context.Context, name string) map[string][]byte {
	var mu sync.Mutex
	var calls sync.WaitGroup
	answers := map[string][]byte{}
	for _, id := range slices.DeleteFunc(g.Voters(), func(id string) bool { return id == g.id }) {
		calls.Go(func() {
			if body, err := g.Call(ctx, id, name, nil); err == nil {
				mu.Lock()
				defer mu.Unlock()
				answers[id] = body
			}
		})
	}
	calls.Wait()
	return answers
}
