package shard

import "github.com/fleetgate/fleetgate/cluster/store"

// Current returns the shards for which this session knows the newest endpoints: it receives the changes of their
// clusters, its first sweep is committed, and it has sent every later change ahead of the log. index covers all that
// their controllers have committed.
func (m *Manager) Current() (shards []store.Shard, index uint64) {
	return m.hearing(func(c *Controller) bool { return c.current.Load() })
}

// Following is like Current for the shards whose endpoints are current, while other records still wait for a Secret or
// a ConfigMap.
func (m *Manager) Following() (shards []store.Shard, index uint64) {
	return m.hearing(func(c *Controller) bool { return c.following.Load() && !c.current.Load() })
}

// hearing returns the selected shards among those that receive the changes of their clusters.
func (m *Manager) hearing(selected func(*Controller) bool) (shards []store.Shard, index uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range m.running {
		if r.stopped == "" && selected(r.ctl) && r.ctl.hears() {
			shards, index = append(shards, r.shard), max(index, r.ctl.committed.Load())
		}
	}
	return shards, index
}

// noteCurrent records what a proposal shows, once it is committed or has turned out empty.
func (c *Controller) noteCurrent(p proposal) {
	c.current.Store(c.current.Load() || p.current)
	c.following.Store(c.following.Load() || p.following)
}
