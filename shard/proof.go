// SPDX-License-Identifier: Apache-2.0

package shard

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/retry"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Each session has a copy of a member cluster, which may be older than the one from which the previous owner of a shard
// wrote its records. So a controller compiles at once, but writes nothing until its source has caught up with the
// cluster, in a proof that began after the session saw its epoch. Everything that earlier owners wrote is older than
// that, and a source never goes back, so one proof holds for the whole epoch. A session whose proof is overdue reports
// that it has lost the cluster, and the leader gives its shards to one that has not.

const (
	proofPatience = 5 * time.Second        // a proof that takes longer is overdue
	longestProof  = time.Minute            // a proof that took longer has waited for an outage to end
	resumePoll    = 100 * time.Millisecond // how often a controller checks whether a pause has ended
)

// proofs runs the proofs of one member cluster, one at a time. They are numbered.
type proofs struct {
	mu        sync.Mutex
	requested uint64
	proven    uint64
	since     time.Time     // when the oldest open request was made
	took      time.Duration // duration of the last proof that succeeded
	failure   error         // error of the last attempt
	urgent    chan struct{} // closed once a change waits for an open request
	stop      func()        // ends the goroutine that proves; nil = none runs
}

// ticket stands for a proof that a controller waits for. The zero value needs none.
type ticket struct {
	of     *proofs
	number uint64
	index  uint64 // the store's applied index when the proof was requested
}

// requestProof returns the ticket of a proof that begins after this call. The caller holds mu.
func (m *Manager) requestProof(ctx context.Context, cluster string) ticket {
	if m.cfg.CatchUp == nil {
		return ticket{}
	}
	c := m.cacheLocked(cluster)
	p := &c.proofs
	p.mu.Lock()
	defer p.mu.Unlock()
	p.requested++
	if p.stop == nil {
		ctx, stop := context.WithCancel(ctx)
		p.stop, p.since, p.urgent = stop, time.Now(), make(chan struct{})
		m.proving.Go(func() {
			defer stop()
			m.prove(ctx, cluster, c)
		})
	}
	return ticket{p, p.requested, m.cfg.Store.Applied()}
}

// prove runs proofs until no request is open. It goes on if the shards have left, so that they do not return to a
// session that would fail again.
func (m *Manager) prove(ctx context.Context, cluster string, c *cache) {
	p, backoff := &c.proofs, retry.Backoff{First: 100 * time.Millisecond, Longest: 2 * time.Second}
	for more := true; more; {
		p.mu.Lock()
		number, urgent := p.requested, p.urgent
		p.mu.Unlock()
		err := m.cfg.CatchUp(ctx, cluster, urgent)
		more = p.record(number, err, ctx.Err() != nil)
		if err == nil {
			c.wakeAll()
		} else if more {
			sleep(ctx, backoff.Next())
		}
	}
}

// record notes the result of a proof, and reports whether another one must follow.
func (p *proofs) record(number uint64, err error, stopped bool) (more bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failure = err; err == nil {
		p.proven, p.took, p.since = number, min(time.Since(p.since), longestProof), time.Now()
	}
	if stopped || p.proven == p.requested {
		p.stop = nil
	}
	return p.stop != nil
}

func (p *proofs) forget() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stop != nil {
		p.stop()
	}
}

// overdue returns why a request has been open for too long, nil if none has. A proof may take twice as long as the last
// one: if all sessions are slow, shards would otherwise keep moving, and no owner would write them.
func (p *proofs) overdue(now time.Time) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.proven == p.requested || now.Sub(p.since) < max(proofPatience, 2*p.took):
		return nil
	case p.failure != nil:
		return p.failure
	}
	return errors.New("its changes arrive late, or not at all")
}

// IsUnproven reports whether this session has been trying in vain to prove that its view of a cluster is current.
func (m *Manager) IsUnproven(cluster string) bool {
	c := m.cacheOf(cluster)
	return c.isSynced() && c.proofs.overdue(time.Now()) != nil
}

// unproven returns a problem for each cluster that was read, and whose proof is overdue. The caller holds mu.
func (m *Manager) unproven() (out []Problem) {
	for _, name := range slices.Sorted(maps.Keys(m.caches)) {
		if err := m.caches[name].proofs.overdue(time.Now()); err != nil && m.caches[name].isSynced() {
			out = append(out, Problem{Cluster: name, File: "cluster " + name, Message: fmt.Sprintf(
				"this replica cannot prove that it has the newest objects, so it changes nothing: %v. Its shards move "+
					"to a replica that can; check its access to the cluster", err)})
		}
	}
	return out
}

func (c *cache) wakeAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for s := range c.subs {
		s.signal()
	}
}

// trust is how much of a controller's view is known to be as new as the records of its shard. It never falls.
type trust int

const (
	trustNothing trust = iota
	// The proof has succeeded, but the cluster is paused. Each replica has stopped at another change, except for those
	// of endpoints.
	trustEndpoints
	trustAll
)

// earnedTrust returns how far the events that were delivered so far can be trusted.
func (c *Controller) earnedTrust() trust {
	if c.trust == trustAll || c.ticket.of == nil {
		return trustAll
	}
	c.ticket.of.mu.Lock()
	proven := c.ticket.of.proven >= c.ticket.number
	c.ticket.of.mu.Unlock()
	switch {
	case !proven:
		return trustNothing
	case c.paused():
		return trustEndpoints
	}
	return trustAll
}

// raiseTrust accepts earned trust. If the view has changed since the last sweep, the next write waits for another one,
// which discards what was compiled from the older view.
func (c *Controller) raiseTrust(earned trust, changed bool) {
	c.doubted = c.doubted || changed && c.swept && c.trust != trustAll
	if earned > c.trust {
		c.trust, c.swept, c.doubted = earned, c.swept && !c.doubted, false
	}
}

// hurryProof marks the open proof as urgent if a change is waiting for it.
func (c *Controller) hurryProof() {
	for k := range c.pending.ops {
		if !c.onDemand.held[k] {
			c.ticket.of.hurry()
			return
		}
	}
}

func (p *proofs) hurry() {
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case <-p.urgent:
	default:
		close(p.urgent)
	}
}

// mayWrite reports whether the view is trusted enough for an operation. During a pause, it is for endpoints, and for
// what a new rollback needs: its content (see mayResolve), and the missing records that it refers to.
func (c *Controller) mayWrite(op store.Op) bool {
	if c.trust == trustAll || c.ticket.of == nil {
		return true
	}
	return op.Content != nil && (isEndpoints(op) || op.Key.Kind == record.KindEarlier ||
		c.db.IsReferenced(op.Key) && !c.known(op.Key))
}

// mayResolve reports whether the view is trusted enough to resolve the earlier contents of a record. During a pause, it
// is for a rollback that no other owner has resolved.
func (c *Controller) mayResolve(r *store.Record) bool {
	return c.trust == trustAll || r != nil && r.Rollback != nil && r.Rollback.At > c.ticket.index
}

// referable is cache.referable, but known is false if this session may have missed changes.
func (m *Manager) referable(k store.Key) (events []event.Event, known bool) {
	events, synced := m.cacheOf(k.Cluster).referable(k.Namespace)
	return events, synced && (m.cfg.Hears == nil || m.cfg.Hears(k.Cluster)) && !m.IsUnproven(k.Cluster)
}
