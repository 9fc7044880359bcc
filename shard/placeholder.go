package shard

import (
	"maps"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A single object must never block a whole cluster. Nothing of a cluster is served until every record that another
// record refers to exists (store.Shard.Complete). Shard owners therefore write a record.Placeholder for each referenced
// record whose real content they cannot write.

// answerPatience is how long a sweep (a full comparison of a shard's records with the store) waits for objects that are
// fetched by name, such as Secrets. The wait starts over whenever the API server answers such a fetch. It does not run
// out while the cluster is unreachable.
const answerPatience = 10 * time.Second

// waived reports whether the controller has given up waiting for an object, such as a Secret, that the record with key
// k needs. The shard then counts as compiled without that record. The controller never gives up for a Gateway's record,
// because the Gateway's proxies would lose their whole configuration.
func (c *Controller) waived(now time.Time, k store.Key) bool {
	return k.Kind != record.KindGateway && now.Sub(c.onDemand.progress) >= answerPatience
}

// placeholders returns operations that write a record.Placeholder for each referenced record that is not in the store
// and cannot be written yet. The besides argument holds the operations that are already being proposed; their keys are
// skipped.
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
		if size > maxEntry { // The remaining placeholders go into a later proposal.
			break
		}
		ops, c.placed[k] = append(ops, op), true
	}
	return ops
}

// withoutPlaceholders wraps a translate.Config.Committed function so that it returns nil for placeholders.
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
