// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/member/kube"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
)

const (
	// linger is how long a replica goes on reading a cluster that it no longer needs. Leadership or a shard that
	// comes back sooner costs the API server no list.
	linger = 20 * time.Second
	// visit is how long a replica reads a cluster for a user's question, in case that another one follows.
	visit = 2 * time.Minute
)

// demand decides whether a replica reads a cluster. It has no timer, so a replica that stalls drops nothing.
type demand struct {
	idle   atomic.Bool   // the source does not run, and nothing of the cluster is kept
	events atomic.Uint64 // that the source has delivered
	woke   atomic.Int64  // when it last stopped being idle, in Unix seconds

	mu       sync.Mutex
	wanted   bool
	unneeded time.Time          // since when, zero = it was needed at the last review
	visited  time.Time          // when a user last asked about it
	end      context.CancelFunc // of the context that follow returned last
}

// review updates and returns whether the cluster is wanted. It ends the last context of follow if that has changed.
func (d *demand) review(needed bool, now time.Time) (wanted bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if needed = needed || now.Sub(d.visited) < visit; needed {
		d.unneeded = time.Time{}
	} else if d.unneeded.IsZero() {
		d.unneeded = now
	}
	wanted = needed || d.wanted && now.Sub(d.unneeded) < linger
	if wanted != d.wanted && d.end != nil {
		d.end()
	}
	d.wanted = wanted
	return wanted
}

// follow returns whether the cluster is wanted, and a context that ends when that changes.
func (d *demand) follow(ctx context.Context) (_ context.Context, end func(), wanted bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	ctx, d.end = context.WithCancel(ctx)
	return ctx, d.end, d.wanted
}

// FollowWhileNeeded is KeepFollowing for a member of the group, which reads a cluster only while it needs it.
func (r *Registry) FollowWhileNeeded(ctx context.Context, c *Cluster) {
	for c.demand.review(r.needs(c, r.Needed()), time.Now()); ctx.Err() == nil; {
		until, end, wanted := c.demand.follow(ctx)
		switch {
		case wanted:
			if c.demand.idle.Load() {
				c.demand.woke.Store(time.Now().Unix())
				c.demand.idle.Store(false)
				r.Log.Info("this replica begins to read a member cluster", "cluster", c.Name)
			}
			r.KeepFollowing(until, c)
		case c.demand.idle.Load() || r.unload(c):
			<-until.Done()
		default: // It has just got a shard.
			c.demand.review(true, time.Now())
		}
		end()
	}
}

// unload drops what was read of a cluster whose source has stopped, unless this replica compiles a shard of it.
func (r *Registry) unload(c *Cluster) bool {
	if !r.manager.ForgetUnowned(c.Name) {
		return false
	}
	c.demand.idle.Store(true)
	c.Source.(*kube.Source).Forget()
	c.failure.Store(nil)
	r.Log.Info("other replicas read a member cluster, and this one does not", "cluster", c.Name)
	return true
}

// needs reports whether this replica must read a cluster. All replicas read a directory, which costs no API server.
// It keeps its copy of a paused cluster, since none can be made until the pause ends.
func (r *Registry) needs(c *Cluster, needed func(cluster string) bool) bool {
	_, watched := c.Source.(*kube.Source)
	return !watched || needed(c.Name) || r.IsPaused(c.Name) && r.manager.Synced(c.Name)
}

// Review starts to read the clusters that this replica needs, and stops reading the others. It must be called
// regularly.
func (r *Registry) Review() {
	needed := r.Needed()
	for _, c := range r.List() {
		c.demand.review(r.needs(c, needed), time.Now())
	}
}

// Visit makes this replica read a cluster for a while. If it has only just begun, Visit waits until it has read all, or
// fails to.
func (r *Registry) Visit(ctx context.Context, cluster string) {
	c := r.Get(cluster)
	if c == nil {
		return
	}
	c.demand.mu.Lock()
	c.demand.visited = time.Now()
	c.demand.mu.Unlock()
	c.demand.review(false, time.Now())
	ctx, cancel := context.WithTimeout(ctx, visit)
	defer cancel()
	lists := func() bool {
		woke := time.Unix(c.demand.woke.Load(), 0)
		return time.Since(woke) < visit && r.IsFollowing(cluster) && !r.manager.Synced(cluster)
	}
	for !r.IsPaused(cluster) && (c.IsIdle() || lists()) && loop.Pause(ctx, 50*time.Millisecond) {
	}
}

// IsIdle reports whether this replica leaves the cluster to others.
func (c *Cluster) IsIdle() bool { return c.demand.idle.Load() }

// Events returns the number of events that the cluster has delivered to this replica.
func (c *Cluster) Events() uint64 { return c.demand.events.Load() }

// Watched returns the names of the member clusters that have API servers.
func (r *Registry) Watched() (names []string) {
	for _, c := range r.List() {
		if _, watched := c.Source.(*kube.Source); watched {
			names = append(names, c.Name)
		}
	}
	return names
}
