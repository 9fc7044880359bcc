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

// Timeout returns how long a leader may currently be silent before the others elect a new one: Config.Heartbeat, or up
// to Config.MaxHeartbeat while replicas are slow.
func (g *Group) Timeout() time.Duration { return g.backoff.timeout() }

// watchTimeouts keeps Raft's timeouts at what backoff decides, and shares the needs of this replica with the others.
func (g *Group) watchTimeouts(ctx context.Context) {
	for last := g.cfg.Heartbeat; ; {
		wait := Tick(g.cfg.Heartbeat)
		due := time.Now().Add(wait)
		select {
		case <-time.After(wait):
			g.backoff.observe(time.Since(due)) // a leader that stalls between two heartbeats sees no late answer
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
				g.work.Go(func() { g.shareNeeds(ctx, s) })
			}
		}
	}
}

// shareNeeds tells a member which timeout this replica needs, and learns the member's timeout.
func (g *Group) shareNeeds(ctx context.Context, s raft.Server) {
	ctx, cancel := context.WithTimeout(ctx, g.Timeout())
	defer cancel()
	var theirs time.Duration
	body, err := json.Marshal(g.backoff.needs())
	if err == nil {
		body, err = g.Call(ctx, string(s.ID), callBackoff, body) // earlier releases answer with an error
	}
	if err == nil && json.Unmarshal(body, &theirs) == nil {
		g.backoff.confirm(s.ID, theirs)
		g.setTimeouts()
	}
}

func (g *Group) handleBackoff(_ context.Context, from string, body []byte) ([]byte, error) {
	var theirs needs
	if err := json.Unmarshal(body, &theirs); err != nil {
		return nil, fmt.Errorf("decoding the timeout that %s needs: %w", from, err)
	}
	g.backoff.adopt(theirs)
	return json.Marshal(g.Timeout())
}

// setTimeouts sets Raft's timeouts for the current role of this replica.
func (g *Group) setTimeouts() {
	g.timing.Lock()
	defer g.timing.Unlock()
	timeout, lease := g.Timeout(), g.backoff.lease(raft.ServerID(g.id), g.servers())
	var election time.Duration
	switch _, leader := g.raft.LeaderWithID(); {
	case string(leader) == g.id:
		// Raft offers a heartbeat after a tenth to a fifth of this; see pace. A leader does not back off, because some
		// followers may not have. The election timeout limits a transfer of leadership.
		timeout, election = g.cfg.Heartbeat, g.cfg.Heartbeat+g.cfg.Heartbeat/2
	case g.sawLeader.Load():
	case timeout == g.cfg.Heartbeat: // see raftConfig
		return
	default:
		timeout = max(timeout, 3*g.cfg.Heartbeat)
	}
	election = max(election, timeout)
	if c := g.raft.ReloadableConfig(); c.HeartbeatTimeout != timeout || c.ElectionTimeout != election {
		setLease(g.raft, min(lease, timeout)) // Raft validates it on a reload
		c.HeartbeatTimeout, c.ElectionTimeout = timeout, election
		g.reload(c)
	}
	setLease(g.raft, lease)
}

// setLease sets how long a leader may be without a majority. The caller must hold Group.timing.
//
// Raft (1.7.3 and 1.8.0) cannot reload this setting, and limits it to the shortest heartbeat timeout. A leader would
// thus step down after every stall of a second, however long its followers wait. But Raft reads the setting anew for
// each check, from an atomic value that it does not export.
func setLease(r *raft.Raft, lease time.Duration) {
	field := reflect.ValueOf(r).Elem().FieldByName("conf")
	settings := reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Interface().(*atomic.Value)
	if c := settings.Load().(raft.Config); c.LeaderLeaseTimeout != lease {
		c.LeaderLeaseTimeout = lease
		settings.Store(c)
	}
}

// checkLeader makes Raft check its leader as soon as the leader has been silent for the heartbeat timeout, and returns
// the time until the next check. Raft itself checks only at intervals of one to two timeouts. A follower that still
// believes in the old leader grants no vote, so the slower of two followers would determine how long an election takes.
// A random delay keeps the replicas from standing for election at the same time, which would split the vote.
func (g *Group) checkLeader() time.Duration {
	g.setTimeouts()
	g.timing.Lock()
	defer g.timing.Unlock()
	c := g.raft.ReloadableConfig()
	limit, last := c.HeartbeatTimeout, g.raft.LastContact()
	turn := rand.N(limit / 5)
	if g.raft.State() != raft.Follower || last.IsZero() {
		return limit + turn
	}
	if silent := time.Since(last); silent < limit {
		return limit - silent + turn
	}
	setLease(g.raft, limit-1)      // it may still be that of a leader
	c.HeartbeatTimeout = limit - 1 // Raft checks at once if the timeout shrinks
	g.reload(c)
	c.HeartbeatTimeout = limit
	g.reload(c)
	return limit + turn
}

// forgetSilentLeader ends this follower's belief in a leader that has been silent for the heartbeat timeout, without
// the random delay of checkLeader. It is called for a candidate with a newer log. If this replica refused that
// candidate, it could not win in its place, and both would wait for another election timeout.
//
// Raft forgets a leader only by campaigning. Among five voters or more, several followers would do so at once, and
// could split the vote, so they keep their turns.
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
	case <-time.After(g.cfg.Heartbeat / 4): // The leader is back. A longer wait would count as a delay; see backoff.
	case <-g.ctx.Done():
	}
}

func (g *Group) reload(c raft.ReloadableConfig) {
	if err := g.raft.ReloadConfig(c); err != nil {
		g.log.Warn("cannot set the timeouts for normal operation", "err", err)
	}
}
