package serving

import (
	"cmp"
	"slices"
	"sync"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A newly bootstrapped group at first knows nothing about its member clusters, and then only a part of their
// configuration, although their Gateways may have been served for months. Until a cluster's configuration is complete
// (store.Shard.Complete), an object that is missing from the store is unknown rather than absent. Therefore
//   - running proxies keep their configuration, and new proxies wait (xds/incomplete.go); endpoints and certificates
//     are still updated;
//   - no status is written: it would claim that Gateways have no routes and no address, and external-dns would act on
//     it;
//   - no fleet is changed: a Gateway's Service would lose the ports of ListenerSets that are not compiled yet;
//   - no finalizer is removed from a GatewayClass.
//
// A cluster stays incomplete until all its objects have been compiled once. If its API server is down, it stays
// incomplete until the server is back, and other clusters are unaffected. `fleetgate status` shows incomplete clusters.

// completenessTracker records which member clusters have had their complete configuration served since this replica
// started.
type completenessTracker struct {
	mu              sync.Mutex
	clusterComplete map[string]chan struct{} // each channel is closed once its cluster is complete
	withheldFleets  map[string]chan struct{} // fleets whose Gateway is unusable; closed when it is usable again
	// awaitingCerts holds the fleets whose certificates could not be read (placeholder.go). A fleet's channel is closed
	// once the certificates have been read.
	awaitingCerts map[string]chan struct{}
}

// setWithheld records whether a fleet's Gateway is unusable, in which case its proxies keep their configuration.
func (c *completenessTracker) setWithheld(fleet string, on bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	was := c.withheldFleets[fleet]
	switch {
	case on && was == nil:
		if c.withheldFleets == nil {
			c.withheldFleets = map[string]chan struct{}{}
		}
		c.withheldFleets[fleet] = make(chan struct{})
	case !on && was != nil:
		close(was)
		delete(c.withheldFleets, fleet)
	}
}

// isWithheld reports whether updates are withheld from a fleet's proxies, because the fleet's Gateway is unusable.
func (c *completenessTracker) isWithheld(fleet string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.withheldFleets[fleet] != nil
}

// fleetCompleteChan returns the channel that is closed once a fleet's configuration is complete.
func (c *completenessTracker) fleetCompleteChan(cluster, fleet string) <-chan struct{} {
	c.mu.Lock()
	held := cmp.Or(c.withheldFleets[fleet], c.awaitingCerts[fleet])
	c.mu.Unlock()
	if held != nil {
		return held
	}
	return c.clusterCompleteChan(cluster)
}

// clusterCompleteChan returns the channel that is closed once a cluster's configuration is complete.
func (c *completenessTracker) clusterCompleteChan(cluster string) chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.clusterComplete == nil {
		c.clusterComplete = map[string]chan struct{}{}
	}
	done := c.clusterComplete[cluster]
	if done == nil {
		done = make(chan struct{})
		c.clusterComplete[cluster] = done
	}
	return done
}

// forget marks a removed cluster as incomplete, so that the cluster does not start out as complete if it is added
// again.
func (c *completenessTracker) forget(cluster string) {
	if !c.isComplete(cluster) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.clusterComplete, cluster)
}

// isComplete reports whether a cluster's configuration is complete.
func (c *completenessTracker) isComplete(cluster string) bool {
	select {
	case <-c.clusterCompleteChan(cluster):
		return true
	default:
		return false
	}
}

// IsComplete reports whether the configuration of a cluster is complete and served.
func (p *Pipeline) IsComplete(cluster string) bool { return p.completeness.isComplete(cluster) }

// IncompleteClusters returns the sorted names of the store's member clusters whose configuration is not complete.
func IncompleteClusters(db *store.Store, isComplete func(cluster string) bool) (out []string) {
	_, shards := db.Table()
	for _, s := range shards {
		out = append(out, s.Cluster)
	}
	for _, entry := range db.Clusters() {
		if entry.Registered() {
			out = append(out, entry.Name)
		}
	}
	slices.Sort(out)
	return slices.DeleteFunc(slices.Compact(out), isComplete)
}

// Completed returns a channel that is closed once IsComplete returns true for the cluster.
func (p *Pipeline) Completed(cluster string) <-chan struct{} {
	return p.completeness.clusterCompleteChan(cluster)
}

// fleetCompleted returns the channel that is closed once a fleet's configuration is complete. Routes of any namespace
// may attach to a Gateway, so its whole cluster must be complete.
func (p *Pipeline) fleetCompleted(fleet string) <-chan struct{} {
	cluster, _, _ := record.SplitName(fleet)
	return p.completeness.fleetCompleteChan(cluster, fleet)
}

// IsFleetComplete reports whether the configuration of a fleet is complete and served.
func (p *Pipeline) IsFleetComplete(fleet string) bool {
	select {
	case <-p.fleetCompleted(fleet):
		return true
	default:
		return false
	}
}

// markComplete records that the clusters' configuration is complete. For a cluster that is still loading, that takes
// effect once the cluster is loaded. The caller holds mu.
func (p *Pipeline) markComplete(clusters ...string) {
	for _, cluster := range clusters {
		if p.loadQueue.isPending(cluster) {
			p.loadQueue.completeInStore[cluster] = true
			continue
		}
		delete(p.loadQueue.completeInStore, cluster)
		if p.completeness.isComplete(cluster) {
			continue
		}
		close(p.completeness.clusterCompleteChan(cluster))
		if p.markStatusStale != nil {
			p.markStatusStale(p.state.ObjectsIn(cluster))
		}
	}
}

// CompleteClusters returns the member clusters whose configuration is complete in the store, whether or not this
// replica serves it yet.
func CompleteClusters(db *store.Store) []string {
	_, shards := db.Table()
	var out []string
	seen := map[string]bool{}
	for _, shard := range shards {
		if shard.Complete && !seen[shard.Cluster] {
			out, seen[shard.Cluster] = append(out, shard.Cluster), true
		}
	}
	return out
}
