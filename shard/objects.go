package shard

import (
	"maps"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
)

// Objects returns the last known objects of a member cluster, and false unless it has been read completely. An object
// that may or may not exist is nil.
func (m *Manager) Objects(cluster string) (map[event.Ref]*event.Compact, bool) {
	c := m.cacheOf(cluster)
	c.mu.Lock()
	defer c.mu.Unlock()
	out := maps.Clone(c.objects)
	for id := range c.unknown {
		out[id] = c.objects[id]
	}
	return out, c.synced
}

// CompilerConfig returns what the compilers of all shards of a member cluster have in common.
func (m *Manager) CompilerConfig(cluster string) translate.Config {
	cfg := m.cfg.Translate
	cfg.Cluster, cfg.Level = cluster, m.cfg.Store.Level()
	cfg.SlicesFollow = m.cfg.SlicesFollow != nil && m.cfg.SlicesFollow(cluster)
	if m.cfg.Addresses != nil {
		cfg.Addresses = m.cfg.Addresses(cluster)
	}
	cfg.Committed = withoutPlaceholders(cfg.Committed)
	return cfg
}
