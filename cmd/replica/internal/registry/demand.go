// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/member/kube"
)

// linger is how long a replica goes on reading a cluster that it no longer needs. A shard that comes back sooner costs
// the API server no list.
const linger = 20 * time.Second

// demand decides whether a replica reads a cluster. It has no timer, so a replica that stalls drops nothing.
type demand struct {
	idle   atomic.Bool   // the source does not run, and nothing of the cluster is kept
	events atomic.Uint64 // that the source has delivered

	mu       sync.Mutex
	wanted   bool
	unneeded time.Time          // since when, zero = it was needed at the last review
	end      context.CancelFunc // of the context that follow returned last
}

// review updates and returns whether the cluster is wanted. It ends the last context of follow if that has changed.
func (d *demand) review(needed bool, now time.Time) (wanted bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if needed {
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
	for c.demand.review(needs(c, r.Needed()), time.Now()); ctx.Err() == nil; {
		until, end, wanted := c.demand.follow(ctx)
		switch {
		case wanted:
			if c.demand.idle.Load() {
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
func needs(c *Cluster, needed func(cluster string) bool) bool {
	_, watched := c.Source.(*kube.Source)
	return !watched || needed(c.Name)
}

// Review starts to read the clusters that this replica needs, and stops reading the others. It must be called
// regularly.
func (r *Registry) Review() {
	needed := r.Needed()
	for _, c := range r.List() {
		c.demand.review(needs(c, needed), time.Now())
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
