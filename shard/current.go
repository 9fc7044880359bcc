package shard

import "github.com/fleetgate/fleetgate/cluster/store"

// Current returns the shards for which this session knows the newest endpoints. A shard qualifies if the session
// receives its cluster's changes, has committed the shard's first sweep, and has sent every later endpoint change ahead
// of the Raft log. index is the highest log index that the controllers of these shards have committed.
func (m *Manager) Current() (shards []store.Shard, index uint64) {
	return m.selectWatchedShards(func(c *Controller) bool { return c.current.Load() })
}

// Following is like Current, but returns the shards that have current endpoints while other records still wait for a
// Secret or a ConfigMap.
func (m *Manager) Following() (shards []store.Shard, index uint64) {
	return m.selectWatchedShards(func(c *Controller) bool { return c.following.Load() && !c.current.Load() })
}

// selectWatchedShards returns the running shards that receive their cluster's changes and for which selected returns
// true. index is the highest log index that their controllers have committed.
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

// noteCurrent sets the controller's current and following flags from a proposal that was committed or turned out to be
// empty.
func (c *Controller) noteCurrent(p proposal) {
	c.current.Store(c.current.Load() || p.current)
	c.following.Store(c.following.Load() || p.following)
}
