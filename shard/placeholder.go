package shard

import (
	"maps"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// One object never blocks a cluster. Until a cluster is complete (store.Shard.Complete), nothing of it is served, so
// its owners write a record.Placeholder for each record that others refer to and that they cannot write.

// answerPatience is how long a sweep waits for objects that were requested by name, while the cluster is reachable and
// no further answer arrives.
const answerPatience = 10 * time.Second

// waived reports whether a sweep counts as done without a record that waits for a requested object. Without its
// Gateway, proxies would lose everything.
func (c *Controller) waived(now time.Time, k store.Key) bool {
	return k.Kind != record.KindGateway && now.Sub(c.onDemand.progress) >= answerPatience
}

// placeholders returns the operations that write placeholders, except for keys of the given operations.
func (c *Controller) placeholders(now time.Time, besides []store.Op) (ops []store.Op) {
	table := c.db.Shards(c.shard.Cluster)
	if c.db.Level() < format.Placeholders ||
		slices.ContainsFunc(table, func(s store.Shard) bool { return s.ID == c.shard.ID && s.Complete }) {
		return nil
	}
	c.mu.Lock()
	keys := slices.AppendSeq(c.compiler.Lacking(), maps.Keys(c.tooLarge))
	c.mu.Unlock()
	for k := range c.onDemand.held {
		if c.waived(now, k) {
			keys = append(keys, k)
		}
	}
	size := 0
	for _, k := range keys {
		if c.placed[k] || !c.compiler.Wants(k) ||
			slices.ContainsFunc(besides, func(op store.Op) bool { return op.Key == k }) {
			continue
		}
		if r, err := c.db.Get(k); err != nil || r != nil {
			continue
		}
		op := store.Op{Key: k, Content: new(record.Placeholder())}
		size += sizeOf(op)
		if size > maxEntry { // the rest follows when this proposal returns
			break
		}
		ops, c.placed[k] = append(ops, op), true
	}
	return ops
}

// withoutPlaceholders returns a function like translate.Config.Committed, to which a placeholder is no record.
func withoutPlaceholders(committed func(record.Key) []byte) func(record.Key) []byte {
	if committed == nil {
		return nil
	}
	return func(k record.Key) []byte {
		if payload := committed(k); !record.IsPlaceholder(payload) {
			return payload
		}
		return nil
	}
}
