package shard

import (
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/event"
)

// A new owner compiles a whole shard before it proposes anything. When a replica is lost, the others get dozens of
// shards at once, most of which have nothing to propose. Those with a change are compiled first (see turns), so that
// the change waits for one shard, and not for all.

// recentFor is how long a change may have waited for its shard's next owner.
const recentFor = 15 * time.Second

// recent holds when an object of each namespace last changed. It forgets those that were longer ago than recentFor.
type recent struct {
	newer, older map[string]time.Time
	since        time.Time // when newer was begun
}

func (r *recent) note(namespace string, now time.Time) {
	if now.Sub(r.since) > recentFor {
		r.newer, r.older, r.since = map[string]time.Time{}, r.newer, now
	}
	r.newer[namespace] = now
}

// changed reports whether an object of a shard has changed recently.
func (r *recent) changed(s store.Shard, now time.Time) bool {
	for _, changes := range []map[string]time.Time{r.newer, r.older} {
		for namespace, at := range changes {
			if now.Sub(at) <= recentFor && Contains(s, namespace) {
				return true
			}
		}
	}
	return false
}

// compiledIn returns the namespace whose shard compiles an object.
func compiledIn(e event.Event) string {
	if e.Kind == "Namespace" {
		return e.Name
	}
	return e.Namespace
}

// noteChanges ends the quiet of the controllers that have changes to propose. The caller holds mu.
func (c *cache) noteChanges(events []event.Event) {
	now := time.Now()
	for _, e := range events {
		c.recent.note(compiledIn(e), now)
	}
	for s := range c.subs {
		own := func(e event.Event) bool { return Contains(s.shard, compiledIn(e)) }
		if s.turn.quiet.Load() && slices.ContainsFunc(events, own) {
			s.turn.quiet.Store(false)
		}
	}
}
