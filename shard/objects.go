package shard

import (
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
)

// Objects returns the last known objects of a member cluster, and reports whether the cluster has been read completely.
// An object whose existence is unknown maps to nil.
func (m *Manager) Objects(cluster string) (map[event.Ref]*event.Compact, bool) {
	c := m.peek(cluster)
	c.mu.Lock()
	defer c.mu.Unlock()
	out := make(map[event.Ref]*event.Compact, c.objects.Len())
	for id := range c.unknown {
		out[id] = nil
	}
	for e := range c.objects.All() {
		out[e.Ref()] = e.Packed
	}
	return out, c.synced
}

// Live is like Objects, but returns the cache's own objects instead of a copy. They may change while the caller reads
// them, and the caller must not modify them. The second result lists the objects whose existence is unknown.
func (m *Manager) Live(cluster string) (objects *translate.Objects, unknown []event.Ref, synced bool) {
	c := m.peek(cluster)
	c.mu.Lock()
	defer c.mu.Unlock()
	return &c.objects, slices.Collect(maps.Keys(c.unknown)), c.synced
}

// CompilerConfig returns the compiler settings that all shards of a member cluster share.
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

// get returns a cached object, or nil if it does not exist. It takes c.mu, and so never sees a partly applied batch of
// events.
func (c *cache) get(id event.Ref) *event.Compact {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.objects.Get(id)
}

// slices returns the EndpointSlices of a Service.
func (c *cache) slices(namespace, service string) []event.Event {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.objects.Slices(namespace, service)
}
