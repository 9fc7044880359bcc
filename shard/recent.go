package shard

import (
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/event"
)

// A new owner compiles a whole shard before it proposes anything. When a replica is lost, the remaining replicas get
// dozens of shards at once, most of which have nothing to propose. Shards in which an object changed recently are
// therefore compiled first (see turns). Such a change then waits only for its own shard to compile, rather than for all
// of them.

// recentChangeWindow is how long a change to an object counts as recent. It is at least as long as it may take to give
// a shard a new owner, so that a change made while the shard had no owner still counts as recent.
const recentChangeWindow = 15 * time.Second

// recent records when an object last changed in each namespace, and who changed each object. It forgets changes that
// are older than recentChangeWindow.
type recent struct {
	newer, older   changesInWindow
	newerStartedAt time.Time // when newer was created
}

type changesInWindow struct {
	lastChangeTimes map[string]time.Time // by namespace
	authors         map[event.Ref]string
	deleted         map[event.Ref]bool
}

func (r *recent) record(e event.Event, now time.Time) {
	if now.Sub(r.newerStartedAt) > recentChangeWindow {
		r.older, r.newerStartedAt = r.newer, now
		r.newer = changesInWindow{map[string]time.Time{}, map[event.Ref]string{}, map[event.Ref]bool{}}
	}
	r.newer.lastChangeTimes[owningNamespace(e)] = now
	delete(r.older.authors, e.Ref())
	delete(r.newer.authors, e.Ref())
	if e.By != "" {
		r.newer.authors[e.Ref()] = e.By
	}
}

// author returns who recently changed an object, or "" if that is unknown.
func (r *recent) author(e event.Event, now time.Time) string {
	for _, c := range []changesInWindow{r.newer, r.older} {
		if by := c.authors[e.Ref()]; by != "" && now.Sub(c.lastChangeTimes[owningNamespace(e)]) <= recentChangeWindow {
			return by
		}
	}
	return ""
}

// changed reports whether an object of a shard has changed recently.
func (r *recent) changed(s store.Shard, now time.Time) bool {
	for _, times := range []map[string]time.Time{r.newer.lastChangeTimes, r.older.lastChangeTimes} {
		for namespace, at := range times {
			if now.Sub(at) <= recentChangeWindow && Contains(s, namespace) {
				return true
			}
		}
	}
	return false
}

// sawDeletion reports whether the cache had an object until its source recently delivered the deletion.
func (c *cache) sawDeletion(id event.Ref) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.recent.newer.deleted[id] || c.recent.older.deleted[id]
}

// owningNamespace returns the namespace that decides which shard compiles an object: the object's namespace or, for a
// Namespace object, its name.
func owningNamespace(e event.Event) string {
	if e.Kind == "Namespace" {
		return e.Name
	}
	return e.Namespace
}

// noteChanges records events as recent changes. If an event belongs to a controller's shard, noteChanges also clears
// that controller's quiet flag, so that the shard is compiled before shards without recent changes. The caller must
// hold c.mu.
func (c *cache) noteChanges(events []event.Event) {
	now := time.Now()
	for _, e := range events {
		c.recent.record(e, now)
		if !e.Unknown && e.Object == nil && e.Packed == nil && c.objects.Get(e.Ref()) != nil {
			c.recent.newer.deleted[e.Ref()] = true
		}
	}
	for s := range c.subs {
		own := func(e event.Event) bool { return Contains(s.shard, owningNamespace(e)) }
		if s.turn.quiet.Load() && slices.ContainsFunc(events, own) {
			s.turn.quiet.Store(false)
		}
	}
}
