// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/member/kube"
)

// clusterUnloadDelay is how long a replica keeps reading a cluster that it no longer needs. If the replica is assigned
// a shard of the cluster again within that time, it does not have to list the cluster's objects again.
const clusterUnloadDelay = 20 * time.Second

// readDemand decides whether this replica reads a member cluster. The decision changes only when update is called,
// never on a timer. A timer could fire while the replica is stalled, and drop cached objects that are still needed.
type readDemand struct {
	idle       atomic.Bool   // the source is stopped, and no objects of the cluster are cached
	eventCount atomic.Uint64 // number of events that the source has delivered

	mu                     sync.Mutex
	shouldRead             bool
	unneededSince          time.Time          // zero if the cluster was needed at the last update
	cancelOnDecisionChange context.CancelFunc // cancels the context that watch returned last
}

// update decides whether this replica should read the cluster, and returns the decision. The replica should read the
// cluster while the cluster is needed, and for clusterUnloadDelay afterwards. If the decision has changed, update
// cancels the context that the watch method returned most recently.
func (d *readDemand) update(needed bool, now time.Time) (wanted bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if needed {
		d.unneededSince = time.Time{}
	} else if d.unneededSince.IsZero() {
		d.unneededSince = now
	}
	wanted = needed || d.shouldRead && now.Sub(d.unneededSince) < clusterUnloadDelay
	if wanted != d.shouldRead && d.cancelOnDecisionChange != nil {
		d.cancelOnDecisionChange()
	}
	d.shouldRead = wanted
	return wanted
}

// watch returns whether this replica should read the cluster, and a context that is canceled when that decision
// changes.
func (d *readDemand) watch(ctx context.Context) (_ context.Context, end func(), wanted bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	ctx, d.cancelOnDecisionChange = context.WithCancel(ctx)
	return ctx, d.cancelOnDecisionChange, d.shouldRead
}

// FollowWhileNeeded is like KeepFollowing, but reads the cluster only while this replica needs its objects. Members of
// the Raft group call FollowWhileNeeded; edge replicas call KeepFollowing.
func (r *Registry) FollowWhileNeeded(ctx context.Context, c *Cluster) {
	for c.readDemand.update(mustReadCluster(c, r.Needed()), time.Now()); ctx.Err() == nil; {
		until, end, wanted := c.readDemand.watch(ctx)
		switch {
		case wanted:
			if c.readDemand.idle.Load() {
				c.readDemand.idle.Store(false)
				r.Log.Info("this replica begins to read a member cluster", "cluster", c.Name)
			}
			r.KeepFollowing(until, c)
		case c.readDemand.idle.Load() || r.unloadCluster(c):
			<-until.Done()
		default: // This replica has just been assigned a shard of the cluster.
			c.readDemand.update(true, time.Now())
		}
		end()
	}
}

// unloadCluster drops the cached objects of a cluster whose source has stopped. It does nothing and returns false if
// this replica compiles a shard of the cluster.
func (r *Registry) unloadCluster(c *Cluster) bool {
	if !r.manager.ForgetUnowned(c.Name) {
		return false
	}
	c.readDemand.idle.Store(true)
	c.Source.(*kube.Source).Forget()
	c.sourceFailure.Store(nil)
	r.Log.Info("other replicas read a member cluster, and this one does not", "cluster", c.Name)
	return true
}

// mustReadCluster reports whether this replica must read a cluster. A cluster that is a directory of manifests is read
// by every replica, because that puts no load on an API server.
func mustReadCluster(c *Cluster, needed func(cluster string) bool) bool {
	_, watched := c.Source.(*kube.Source)
	return !watched || needed(c.Name)
}

// UpdateDemand starts reading the clusters that this replica needs, and stops reading the clusters that it does not
// need. It must be called regularly.
func (r *Registry) UpdateDemand() {
	needed := r.Needed()
	for _, c := range r.List() {
		c.readDemand.update(mustReadCluster(c, needed), time.Now())
	}
}

// IsIdle reports whether this replica has stopped reading the cluster, and leaves the reading to other replicas.
func (c *Cluster) IsIdle() bool { return c.readDemand.idle.Load() }

// EventCount returns the number of events that the cluster has delivered to this replica.
func (c *Cluster) EventCount() uint64 { return c.readDemand.eventCount.Load() }

// WatchedClusters returns the names of the member clusters that have API servers.
func (r *Registry) WatchedClusters() (names []string) {
	for _, c := range r.List() {
		if _, watched := c.Source.(*kube.Source); watched {
			names = append(names, c.Name)
		}
	}
	return names
}
