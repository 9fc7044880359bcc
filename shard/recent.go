package shard

import (
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/event"
)

// A new owner compiles a whole shard before it proposes anything. When a replica is lost, the others get dozens of
// shards at once, most of which have nothing to propose. Those with a change are compiled first (see turns), so that
// the change waits for one shard, and not for all.

// recentFor is how long a change may have waited for its shard's next owner.
const recentFor = 15 * time.Second

// recentBits is the number of leading bits of a namespace's hash by which recent tells namespaces apart.
const recentBits = 10

// recent holds, for ranges of namespaces, when an object last changed, in seconds of Unix time.
type recent [1 << recentBits]int64

func rangeOf(hash uint64) uint64 { return hash >> (64 - recentBits) }

// note records changes.
func (r *recent) note(events []event.Event, now time.Time) {
	for _, e := range events {
		r[rangeOf(store.Hash(e.Namespace))] = now.Unix()
	}
}

// changed reports whether an object of a shard, or one next to it, has changed recently.
func (r *recent) changed(s store.Shard, now time.Time) bool {
	since := now.Add(-recentFor).Unix()
	for i := rangeOf(s.From); i <= rangeOf(s.To-1); i++ { // To is 0 at the end of the space
		if r[i] >= since {
			return true
		}
	}
	return false
}

// noteChanges ends the quiet of the controllers that have changes to propose. The caller holds mu.
func (c *cache) noteChanges(events []event.Event) {
	now := time.Now()
	c.recent.note(events, now)
	for s := range c.subs {
		if s.turn.quiet.Load() && c.recent.changed(s.shard, now) {
			s.turn.quiet.Store(false)
		}
	}
}
