package shard

import (
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Each session caches the objects of a member cluster. Its cache may be older than the cache from which the shard's
// previous owner compiled the stored records. So each write carries record.Marks, which state for each kind how recent
// the writer's cache was. The store keeps these marks as the shard's watermarks.
//
// A new owner compiles at once, but does not write a record until its cache has reached the watermarks of the kinds
// that the record depends on. That usually takes no time and no API request. If the cache's marks cannot be compared
// with the watermarks, the owner lists the objects again (see relist.go). A list request that starts after the session
// has become the owner returns objects at least as new as any that an earlier owner saw.

// allObjectsOfSource is the record.Place that stands for all objects of a source that provides no record.Marks, such as
// a directory.
const allObjectsOfSource record.Place = ""

// unknownWatermark is the watermark to use if it is unknown which versions of the objects earlier owners have seen. No
// cache can reach it, so only a new list request ends the wait.
var unknownWatermark = record.Mark{Ahead: math.MaxUint64}

// extent describes how up to date a session's cache of a cluster's objects is. Its maps are immutable.
type extent struct {
	synced         bool
	marks          record.Marks            // nil if the source provides no marks
	exact          record.Marks            // the last mark of each place that had a Sum
	listStartTimes map[record.Place]ticket // the logical time at which the last successful list request started
}

// watermarks holds the marks that the session's object cache must reach before a controller may write records.
type watermarks struct {
	stored record.Marks // the shard's watermarks as of the controller's last proposal
	// unreached holds the watermarks whose revision the object cache has not reached. A watermark stays in the map even
	// if the cache has the same checksum, because changes older than the watermark may still arrive and alter the
	// cache. The map is nil until the cluster is synced.
	unreached record.Marks
	// the object cache's marks when they were last compared with the watermarks
	lastComparedMarks record.Marks
	behind            map[record.Place]time.Time // since when the object cache has been older than each watermark
}

// loadWatermarks determines the watermarks that the controller must reach.
func (c *Controller) loadWatermarks(view extent) {
	w, cfg := &c.watermarks, &c.manager.cfg
	w.stored, w.unreached, w.behind = c.db.Watermarks(c.shard.ID), record.Marks{}, map[record.Place]time.Time{}
	unknown := false
	switch {
	case view.marks == nil:
		if cfg.CatchUp != nil {
			w.unreached[allObjectsOfSource] = unknownWatermark
		}
		return
	case len(w.stored) > 0:
		maps.Copy(w.unreached, w.stored)
	case c.wasShardWritten():
		unknown = true
	}
	for place, own := range view.marks {
		if _, open := w.unreached[place]; !open && c.dependsOnObjectsIn(place) && (unknown || own == record.Mark{}) {
			w.unreached[place] = unknownWatermark
		}
	}
	if cfg.SentAhead == nil {
		return
	}
	for _, update := range cfg.SentAhead(c.shard) {
		for place, m := range update.Marks {
			if old := w.unreached[place]; max(m.Revision, m.Ahead) > max(old.Revision, old.Ahead) {
				w.unreached[place] = m
			}
		}
	}
}

// wasShardWritten reports whether any owner of the shard has written to the store.
func (c *Controller) wasShardWritten() bool {
	own := func(namespace string) bool { return Contains(c.shard, namespace) }
	stop := func(*store.Record) error { return errors.New("there is a record") }
	return c.shard.Swept || c.db.ScanNamespaces(c.shard.Cluster, own, stop) != nil
}

// dependsOnObjectsIn reports whether objects of the given kind and namespace can affect a record of this shard.
func (c *Controller) dependsOnObjectsIn(place record.Place) bool {
	kind, namespace := place.Split()
	// Any non-empty name will do. A Ref without a name would stand for all objects of the kind.
	object := event.Ref{Kind: kind, Namespace: namespace, Name: namespace}
	return kind != "Pod" && c.isRelevant(object)
}

// compare checks the state of the object cache, given in the first argument, against the watermarks. It notes each kind
// and namespace (record.Place) for which the cache is behind, and requests a new list where the cache will not catch up
// by itself. It reports whether the cache has caught up with any watermark since the last call. The compiler must
// already have received all events up to that state of the cache.
func (c *Controller) compare(view extent, now time.Time) (caughtUp bool) {
	w := &c.watermarks
	if w.unreached == nil {
		c.loadWatermarks(view)
	}
	w.lastComparedMarks = view.marks
	var kinds []string
	for place, want := range w.unreached {
		own, followed := view.marks[place]
		reached := own.Reaches(want) || view.listStartTimes[place] >= c.ticket
		// A stand-in updates only endpoints that are being served, so it cannot bring back a deleted object.
		outdated := reached && !c.standsIn && view.isOutdated(place, want)
		if outdated {
			c.lender.noteOutdated(place, want)
		} else if reached {
			delete(w.unreached, place)
		}
		since, was := w.behind[place]
		if !outdated && (reached || own.Covers(want)) {
			caughtUp = caughtUp || was
			delete(w.behind, place)
			continue
		}
		if !was {
			since, w.behind[place] = now, now
		}
		if !followed || want == unknownWatermark || now.Sub(since) >= worseFor {
			c.manager.requestRelist(c.lender, c.shard.Cluster, place, c.ticket)
		}
		kind, _ := place.Split()
		kinds = append(kinds, kind)
	}
	c.setAwaitedKinds(kinds, now)
	return caughtUp
}

// hasStrayed reports whether the object cache has changed, since the last comparison, for a kind that had only the
// checksum of its watermark and not yet the revision. The cached objects may now be older than the watermark. The
// compiler may already have used those objects, because it looks objects up directly in the cache.
func (c *Controller) hasStrayed() bool {
	w := &c.watermarks
	if len(w.unreached) == len(w.behind) {
		return false
	}
	now := c.lender.extent().marks
	for place := range w.unreached {
		if _, behind := w.behind[place]; !behind && now[place] != w.lastComparedMarks[place] {
			return true
		}
	}
	return false
}

// isBehind reports whether a record may have been compiled from older objects than the stored version of the record.
func (c *Controller) isBehind(k store.Key) bool {
	for place := range c.watermarks.behind {
		if place == allObjectsOfSource || c.compiler.DependsOn(k, place) {
			return true
		}
	}
	return false
}

// isBehindIn reports whether the object cache is behind the watermark of any of the given kinds, either cluster-wide or
// in a namespace of the controller's shard.
func (c *Controller) isBehindIn(kinds ...string) bool {
	for place := range c.watermarks.behind {
		kind, namespace := place.Split()
		if place == allObjectsOfSource || slices.Contains(kinds, kind) &&
			(namespace == "" || Contains(c.shard, namespace)) {
			return true
		}
	}
	return false
}

// isBehindAnywhere reports whether the object cache is behind a watermark of a kind in any namespace, or has not been
// compared with the watermarks yet.
func (c *Controller) isBehindAnywhere(kind string) bool {
	for place := range c.watermarks.behind {
		if of, _ := place.Split(); of == kind || place == allObjectsOfSource {
			return true
		}
	}
	return c.watermarks.unreached == nil
}

// waitingNamespaces returns the namespaces in which an AccessPolicy's record, or a record protected by an AccessPolicy,
// waits for a watermark. The policy's own record must count too: if the kind of the policy's target cannot be listed,
// the target has no record.
func (c *Controller) waitingNamespaces() (out map[string]bool) {
	if len(c.watermarks.behind) == 0 {
		return nil
	}
	out = map[string]bool{}
	for k, op := range c.pending.ops {
		if out[k.Namespace] || !c.isBehind(k) {
			continue
		}
		kind, _, _ := translate.ObjectOf(k)
		if kind == kindAccess || canHaveAccessPolicy(k) && op.Content != nil && record.AccessIn(op.Content.Payload) != "" {
			out[k.Namespace] = true
		}
	}
	return out
}

func canHaveAccessPolicy(k store.Key) bool {
	return k.Kind == record.KindRoute || k.Kind == record.KindGateway || k.Kind == record.KindListenerSet
}

// losesCredentials reports whether op clears the credentials of a deleted AccessPolicy while the shard is behind a
// watermark. A stored route may still enforce that policy, and would reject every request without the credentials.
func (c *Controller) losesCredentials(op store.Op) bool {
	if len(c.watermarks.behind) == 0 || op.Key.Kind != record.KindSecret || op.Content == nil {
		return false
	}
	kind, _, name := translate.ObjectOf(op.Key)
	policy := op.Key
	policy.Kind, policy.Name = record.KindPolicy, record.Join(kind, name)
	_, exists := c.compiler.Record(policy)
	return kind == kindAccess && !exists
}

// losesAccess reports whether an operation removes or changes the AccessPolicies of a stored record. Such a policy may
// have moved to another record of the namespace, and the old record must keep the policy until the new record has it.
func (c *Controller) losesAccess(op store.Op) bool {
	if !canHaveAccessPolicy(op.Key) {
		return false
	}
	r, err := c.db.Get(op.Key)
	if err != nil || r == nil {
		return err != nil
	}
	access := record.AccessIn(r.Cur.Payload)
	return access != "" && (op.Content == nil || record.AccessIn(op.Content.Payload) != access)
}

// changedMarks returns the watermarks that the next proposal must update. They come from the current state of the
// object cache, which may include events that the compiler has not received yet.
func (c *Controller) changedMarks() (out record.Marks) {
	w := &c.watermarks
	if w.lastComparedMarks == nil || c.level < format.Watermarks {
		return nil
	}
	add := func(place record.Place, m record.Mark) {
		if w.stored[place] != m {
			if out == nil {
				out = record.Marks{}
			}
			out[place] = m
		}
	}
	now := c.lender.extent()
	replaces := func(place record.Place, want record.Mark) bool {
		return now.marks[place].Reaches(want) && !now.isOutdated(place, want)
	}
	for place, m := range now.marks {
		if want, open := w.unreached[place]; c.dependsOnObjectsIn(place) && (!open || replaces(place, want)) {
			add(place, m)
		}
	}
	for place, want := range w.unreached {
		if !replaces(place, want) {
			add(place, want)
		}
	}
	return out
}

// proposed applies the watermark changes that a proposal carries to w.stored.
func (w *watermarks) proposed(changed record.Marks) {
	if len(changed) > 0 {
		next := record.Marks{}
		maps.Copy(next, w.stored)
		maps.Copy(next, changed)
		w.stored = next
	}
}

// marksOf returns the marks of the kinds that an endpoints record is compiled from, for EndpointUpdate.Marks.
func marksOf(k store.Key, all record.Marks) (out record.Marks) {
	own, _, _ := translate.ObjectOf(k)
	for _, kind := range []string{own, "EndpointSlice"} {
		for _, place := range []record.Place{record.PlaceOf(kind, ""), record.PlaceOf(kind, k.Namespace)} {
			if m, ok := all[place]; ok {
				if out == nil {
					out = record.Marks{}
				}
				out[place] = m
			}
		}
	}
	return out
}
