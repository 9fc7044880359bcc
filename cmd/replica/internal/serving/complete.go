package serving

import (
	"cmp"
	"slices"
	"sync"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A group that was just bootstrapped knows nothing about its member clusters at first, and then only a part of their
// configuration, although their Gateways may have been served for months. Until a cluster's configuration is complete
// (store.Shard.Complete), an object that is missing in the store is unknown rather than absent. Therefore
//   - running proxies keep their configuration, and new ones wait (xds/incomplete.go); endpoints and certificates are
//     updated all the same;
//   - no status is written: it would claim that Gateways have no routes and no address, and external-dns would
//     act on it;
//   - no fleet is changed: a Gateway's Service would lose the ports of ListenerSets that are not compiled yet;
//   - no finalizer is removed from a GatewayClass.
//
// This lasts for one sweep of the cluster. If the cluster's API server is down, it lasts until the server is back, for
// this cluster only. `fleetgate status` shows it.

// completeness records which member clusters' configuration has been served completely since this replica started.
type completeness struct {
	mu       sync.Mutex
	clusters map[string]chan struct{} // closed = complete
	withheld map[string]chan struct{} // by fleet whose Gateway is unusable; closed when it is usable again
	// by fleet whose certificates could not be read (placeholder.go); closed when they were
	uncertified map[string]chan struct{}
}

// withhold records whether a fleet's Gateway is unusable, in which case its proxies keep their configuration.
func (c *completeness) withhold(fleet string, on bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	was := c.withheld[fleet]
	switch {
	case on && was == nil:
		if c.withheld == nil {
			c.withheld = map[string]chan struct{}{}
		}
		c.withheld[fleet] = make(chan struct{})
	case !on && was != nil:
		close(was)
		delete(c.withheld, fleet)
	}
}

// withholds reports whether a fleet's Gateway is unusable.
func (c *completeness) withholds(fleet string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.withheld[fleet] != nil
}

// ofFleet returns the channel that is closed once a fleet's configuration is complete.
func (c *completeness) ofFleet(cluster, fleet string) <-chan struct{} {
	c.mu.Lock()
	held := cmp.Or(c.withheld[fleet], c.uncertified[fleet])
	c.mu.Unlock()
	if held != nil {
		return held
	}
	return c.of(cluster)
}

// of returns the channel that is closed once a cluster's configuration is complete.
func (c *completeness) of(cluster string) chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.clusters == nil {
		c.clusters = map[string]chan struct{}{}
	}
	done := c.clusters[cluster]
	if done == nil {
		done = make(chan struct{})
		c.clusters[cluster] = done
	}
	return done
}

// forget makes a removed cluster incomplete again, in case it is added again.
func (c *completeness) forget(cluster string) {
	if !c.has(cluster) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.clusters, cluster)
}

// has reports whether a cluster's configuration is complete.
func (c *completeness) has(cluster string) bool {
	select {
	case <-c.of(cluster):
		return true
	default:
		return false
	}
}

// IsComplete reports whether the configuration of a cluster is complete and served.
func (p *Pipeline) IsComplete(cluster string) bool { return p.complete.has(cluster) }

// Unread returns the member clusters of a store whose configuration is not complete, sorted.
func Unread(db *store.Store, isComplete func(cluster string) bool) (out []string) {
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

// Completed returns the channel that is closed once IsComplete holds.
func (p *Pipeline) Completed(cluster string) <-chan struct{} { return p.complete.of(cluster) }

// completeFleet returns the channel that is closed once a fleet's configuration is complete. Routes of any namespace
// may attach to a Gateway, so its whole cluster must be complete.
func (p *Pipeline) completeFleet(fleet string) <-chan struct{} {
	cluster, _, _ := record.SplitName(fleet)
	return p.complete.ofFleet(cluster, fleet)
}

// IsFleetComplete reports whether the configuration of a fleet is complete and served.
func (p *Pipeline) IsFleetComplete(fleet string) bool {
	select {
	case <-p.completeFleet(fleet):
		return true
	default:
		return false
	}
}

// finish records that the configuration of clusters is complete, and served once they are loaded. The caller holds mu.
func (p *Pipeline) finish(clusters ...string) {
	for _, cluster := range clusters {
		if p.loading.isPending(cluster) {
			p.loading.complete[cluster] = true
			continue
		}
		delete(p.loading.complete, cluster)
		if p.complete.has(cluster) {
			continue
		}
		close(p.complete.of(cluster))
		if p.touch != nil {
			p.touch(p.state.ObjectsIn(cluster))
		}
	}
}

// CompleteClusters returns the member clusters whose configuration is complete.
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
