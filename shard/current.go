package shard

import "github.com/fleetgate/fleetgate/cluster/store"

// Current returns the shards for which this session knows the newest endpoints. For such a shard, the session receives
// the cluster's changes, and has committed its first sweep (a full comparison of the compiled records with the store).
// It has also sent every later endpoint change directly to the other replicas, without waiting for the Raft log.
//
// The second result is the highest log index that the controllers of these shards have committed.
func (m *Manager) Current() (shards []store.Shard, index uint64) {
	return m.selectWatchedShards(func(c *Controller) bool { return c.current.Load() })
}

// Following is like Current, but returns the shards whose endpoints are up to date although other records of the shard
// still wait for a Secret or a ConfigMap. It omits the shards that Current returns.
func (m *Manager) Following() (shards []store.Shard, index uint64) {
	return m.selectWatchedShards(func(c *Controller) bool { return c.following.Load() && !c.current.Load() })
}

// selectWatchedShards returns the running shards that receive their cluster's changes, and whose controller satisfies
// the given predicate. It also returns the highest log index that those controllers have committed.
func (m *Manager) selectWatchedShards(selected func(*Controller) bool) (shards []store.Shard, index uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range m.running {
		if r.stopped == "" && selected(r.ctl) && r.ctl.hears() {
			shards, index = append(shards, r.shard), max(index, r.ctl.committed.Load())
		}
	}
	return shards, index
}

// noteCurrent records whether the shard's endpoints are up to date, for Manager.Current and Manager.Following. The
// caller passes a proposal that was committed or had nothing to commit. Once set, the two flags stay set.
func (c *Controller) noteCurrent(p proposal) {
	c.current.Store(c.current.Load() || p.current)
	c.following.Store(c.following.Load() || p.following)
}
