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

// recent holds when an object of each namespace last changed, and who changed each object. It forgets changes that were
// longer ago than recentFor.
type recent struct {
	newer, older changes
	since        time.Time // when newer was begun
}

type changes struct {
	times   map[string]time.Time // by namespace
	authors map[event.Ref]string
}

func (r *recent) note(e event.Event, now time.Time) {
	if now.Sub(r.since) > recentFor {
		r.newer, r.older, r.since = changes{map[string]time.Time{}, map[event.Ref]string{}}, r.newer, now
	}
	r.newer.times[compiledIn(e)] = now
	delete(r.older.authors, e.Ref())
	delete(r.newer.authors, e.Ref())
	if e.By != "" {
		r.newer.authors[e.Ref()] = e.By
	}
}

// author returns who has changed an object recently, "" if that is unknown.
func (r *recent) author(e event.Event, now time.Time) string {
	for _, c := range []changes{r.newer, r.older} {
		if by := c.authors[e.Ref()]; by != "" && now.Sub(c.times[compiledIn(e)]) <= recentFor {
			return by
		}
	}
	return ""
}

// changed reports whether an object of a shard has changed recently.
func (r *recent) changed(s store.Shard, now time.Time) bool {
	for _, times := range []map[string]time.Time{r.newer.times, r.older.times} {
		for namespace, at := range times {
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
		c.recent.note(e, now)
	}
	for s := range c.subs {
		own := func(e event.Event) bool { return Contains(s.shard, compiledIn(e)) }
		if s.turn.quiet.Load() && slices.ContainsFunc(events, own) {
			s.turn.quiet.Store(false)
		}
	}
}
