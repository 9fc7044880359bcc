package group

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

const callBackoff = "group/backoff"

// Timeout returns how long a leader may currently be silent before the followers elect a new leader. It is
// Config.Heartbeat, or up to Config.MaxHeartbeat while replicas are slow.
func (g *Group) Timeout() time.Duration { return g.backoff.timeout() }

// watchTimeouts keeps Raft's heartbeat timeout equal to Group.Timeout, and tells the peers which timeout this replica
// needs.
func (g *Group) watchTimeouts(ctx context.Context) {
	for last := g.cfg.Heartbeat; ; {
		wait := Tick(g.cfg.Heartbeat)
		due := time.Now().Add(wait)
		select {
		case <-time.After(wait):
			// If this process stalls between heartbeats, no late response shows it. So measure how late the timer
			// fired.
			g.backoff.observeDelay(time.Since(due))
		case <-g.backoff.grown:
		case <-ctx.Done():
			return
		}
		timeout := g.Timeout()
		if timeout > last {
			g.log.Warn("replicas answer late, so the group waits longer for them: check their CPU, disks and network",
				"timeout", timeout.String())
		} else if timeout < last {
			g.log.Info("replicas answer sooner again", "timeout", timeout.String())
		}
		last = timeout
		g.setTimeouts()
		for _, s := range g.servers() {
			if timeout > g.cfg.Heartbeat && string(s.ID) != g.id {
				g.work.Go(func() { g.exchangeTimeouts(ctx, s) })
			}
		}
	}
}

// exchangeTimeouts tells a member which timeout this replica needs, and records the member's timeout.
func (g *Group) exchangeTimeouts(ctx context.Context, s raft.Server) {
	ctx, cancel := context.WithTimeout(ctx, g.Timeout())
	defer cancel()
	var theirs time.Duration
	body, err := json.Marshal(g.backoff.locallyNeededDoublings())
	if err == nil {
		body, err = g.Call(ctx, string(s.ID), callBackoff, body) // earlier releases answer with an error
	}
	if err == nil && json.Unmarshal(body, &theirs) == nil {
		g.backoff.setPeerTimeout(s.ID, theirs)
		g.setTimeouts()
	}
}

func (g *Group) handleBackoff(_ context.Context, from string, body []byte) ([]byte, error) {
	var theirs backoffRequest
	if err := json.Unmarshal(body, &theirs); err != nil {
		return nil, fmt.Errorf("decoding the timeout that %s needs: %w", from, err)
	}
	g.backoff.applyPeerRequest(theirs)
	return json.Marshal(g.Timeout())
}

// setTimeouts sets Raft's timeouts for the current role of this replica.
func (g *Group) setTimeouts() {
	g.timing.Lock()
	defer g.timing.Unlock()
	timeout, lease := g.Timeout(), g.backoff.leaderLease(raft.ServerID(g.id), g.servers())
	var election time.Duration
	switch _, leader := g.raft.LeaderWithID(); {
	case string(leader) == g.id:
		// A leader keeps the base heartbeat timeout, because Raft derives the heartbeat rate from it, and some
		// followers may still expect that rate. Raft produces a heartbeat after a tenth to a fifth of the timeout, and
		// heartbeatPacer then delays it. On a leader, the election timeout limits how long a leadership transfer may
		// take.
		timeout, election = g.cfg.Heartbeat, g.cfg.Heartbeat+g.cfg.Heartbeat/2
	case g.sawLeader.Load():
	case timeout == g.cfg.Heartbeat: // see raftConfig
		return
	default:
		timeout = max(timeout, 3*g.cfg.Heartbeat)
	}
	election = max(election, timeout)
	if c := g.raft.ReloadableConfig(); c.HeartbeatTimeout != timeout || c.ElectionTimeout != election {
		setLease(g.raft, min(lease, timeout)) // ReloadConfig rejects a lease above the timeout.
		c.HeartbeatTimeout, c.ElectionTimeout = timeout, election
		g.reloadRaftConfig(c)
	}
	setLease(g.raft, lease)
}

// setLease sets how long a leader may continue without contact to a majority. The caller must hold Group.timing.
//
// Raft (1.7.3 and 1.8.0) cannot reload this setting, and limits it to the shortest heartbeat timeout. A leader would
// therefore step down after every one-second stall, however long its followers are willing to wait. But Raft rereads
// the setting for each check from an unexported atomic value, which setLease changes through reflection.
func setLease(r *raft.Raft, lease time.Duration) {
	field := reflect.ValueOf(r).Elem().FieldByName("conf")
	settings := reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Interface().(*atomic.Value)
	if c := settings.Load().(raft.Config); c.LeaderLeaseTimeout != lease {
		c.LeaderLeaseTimeout = lease
		settings.Store(c)
	}
}

// checkLeader makes Raft notice a dead leader as soon as the leader has been silent for the heartbeat timeout. It
// returns the time until it should be called again.
//
// Raft itself checks only every one to two timeouts. A follower that still recognizes the old leader grants no vote, so
// the slower of two followers would determine how long an election takes. The returned time includes a random delay,
// which keeps the replicas from standing for election at the same time and splitting the vote.
func (g *Group) checkLeader() time.Duration {
	g.setTimeouts()
	g.timing.Lock()
	defer g.timing.Unlock()
	c := g.raft.ReloadableConfig()
	limit, last := c.HeartbeatTimeout, g.raft.LastContact()
	turn := rand.N(limit / 5)
	state, left := g.raft.State(), limit-time.Since(last)
	switch {
	case state == raft.Leader:
		return Tick(limit)
	case state != raft.Follower || last.IsZero():
		return limit + turn
	case left-limit/10 > tickGrid:
		// Check again when this replica wakes up anyway. All followers wake up together, so the check must come well
		// before the deadline, or they would skip their turns.
		return Tick(left - limit/10)
	case left > 0:
		return left + turn
	}
	setLease(g.raft, limit-1)      // The lease may still have the value from when this replica led.
	c.HeartbeatTimeout = limit - 1 // Raft checks at once if the timeout shrinks
	g.reloadRaftConfig(c)
	c.HeartbeatTimeout = limit
	g.reloadRaftConfig(c)
	return limit + turn
}

// forgetSilentLeader makes this follower drop a leader that has been silent for the heartbeat timeout, without the
// random delay of checkLeader. It is called when a candidate with a newer log asks for a vote. A follower that still
// recognizes a leader refuses the vote. With its older log this follower cannot win either, so both replicas would wait
// for another election timeout.
//
// Raft drops a leader only by starting an election. With five or more voters, several followers would start one at once
// and could split the vote, so forgetSilentLeader then does nothing.
func (g *Group) forgetSilentLeader() {
	changed := g.changed.Wait()
	_, leader := g.raft.LeaderWithID()
	last := g.raft.LastContact()
	silent := !last.IsZero() && time.Since(last) >= g.raft.ReloadableConfig().HeartbeatTimeout
	if leader == "" || !silent || g.raft.State() != raft.Follower || len(g.Voters()) > 4 {
		return
	}
	g.checkLeader()
	select {
	case <-changed:
	case <-time.After(g.cfg.Heartbeat / 4): // The leader is back. Waiting longer would raise the candidate's timeout.
	case <-g.ctx.Done():
	}
}

func (g *Group) reloadRaftConfig(c raft.ReloadableConfig) {
	if err := g.raft.ReloadConfig(c); err != nil {
		g.log.Warn("cannot set the timeouts for normal operation", "err", err)
	}
}
