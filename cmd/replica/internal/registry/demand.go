// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/member/kube"
)

// unloadDelay is how long a replica keeps reading a cluster that it no longer needs. If the replica is assigned a shard
// of the cluster again within that time, it does not have to list the cluster's objects again.
const unloadDelay = 20 * time.Second

// readDemand decides whether this replica reads a member cluster. The decision changes only when update is called,
// never on a timer, so a replica that stalls does not drop the cluster's cached objects.
type readDemand struct {
	idle       atomic.Bool   // the source is stopped, and no objects of the cluster are cached
	eventCount atomic.Uint64 // number of events that the source has delivered

	mu            sync.Mutex
	shouldRead    bool
	unneededSince time.Time          // zero if the cluster was needed at the last update
	cancelWatch   context.CancelFunc // cancels the context that watch returned last
}

// update decides whether this replica should read the cluster, and returns the decision. It should while the cluster is
// needed, and for unloadDelay afterwards. If the decision has changed, update cancels the context that watch returned
// last.
func (d *readDemand) update(needed bool, now time.Time) (wanted bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if needed {
		d.unneededSince = time.Time{}
	} else if d.unneededSince.IsZero() {
		d.unneededSince = now
	}
	wanted = needed || d.shouldRead && now.Sub(d.unneededSince) < unloadDelay
	if wanted != d.shouldRead && d.cancelWatch != nil {
		d.cancelWatch()
	}
	d.shouldRead = wanted
	return wanted
}

// watch returns whether this replica should read the cluster, and a context that is canceled when that decision
// changes.
func (d *readDemand) watch(ctx context.Context) (_ context.Context, end func(), wanted bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	ctx, d.cancelWatch = context.WithCancel(ctx)
	return ctx, d.cancelWatch, d.shouldRead
}

// FollowWhileNeeded is like KeepFollowing, but reads the cluster only while this replica needs it. Members of the group
// use it.
func (r *Registry) FollowWhileNeeded(ctx context.Context, c *Cluster) {
	for c.demand.update(mustRead(c, r.Needed()), time.Now()); ctx.Err() == nil; {
		until, end, wanted := c.demand.watch(ctx)
		switch {
		case wanted:
			if c.demand.idle.Load() {
				c.demand.idle.Store(false)
				r.Log.Info("this replica begins to read a member cluster", "cluster", c.Name)
			}
			r.KeepFollowing(until, c)
		case c.demand.idle.Load() || r.unload(c):
			<-until.Done()
		default: // This replica has just been assigned a shard of the cluster.
			c.demand.update(true, time.Now())
		}
		end()
	}
}

// unload drops the cached objects of a cluster whose source has stopped. It does nothing and returns false if this
// replica compiles a shard of the cluster.
func (r *Registry) unload(c *Cluster) bool {
	if !r.manager.ForgetUnowned(c.Name) {
		return false
	}
	c.demand.idle.Store(true)
	c.Source.(*kube.Source).Forget()
	c.sourceFailure.Store(nil)
	r.Log.Info("other replicas read a member cluster, and this one does not", "cluster", c.Name)
	return true
}

// mustRead reports whether this replica must read a cluster. A cluster that is a directory of manifests is read by
// every replica, because that puts no load on an API server.
func mustRead(c *Cluster, needed func(cluster string) bool) bool {
	_, watched := c.Source.(*kube.Source)
	return !watched || needed(c.Name)
}

// UpdateDemand starts reading the clusters that this replica needs, and stops reading the clusters that it does not
// need. It must be called regularly.
func (r *Registry) UpdateDemand() {
	needed := r.Needed()
	for _, c := range r.List() {
		c.demand.update(mustRead(c, needed), time.Now())
	}
}

// IsIdle reports whether this replica does not read the cluster because other replicas do.
func (c *Cluster) IsIdle() bool { return c.demand.idle.Load() }

// EventCount returns the number of events that the cluster has delivered to this replica.
func (c *Cluster) EventCount() uint64 { return c.demand.eventCount.Load() }

// WatchedClusters returns the names of the member clusters that have API servers.
func (r *Registry) WatchedClusters() (names []string) {
	for _, c := range r.List() {
		if _, watched := c.Source.(*kube.Source); watched {
			names = append(names, c.Name)
		}
	}
	return names
}
