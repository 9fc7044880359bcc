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

// Each session caches a copy of a member cluster. That copy may be older than the copy from which the shard's previous
// owner wrote its records. So each write states how recent the writer's copy was, and the store keeps these marks as
// the shard's watermarks.
//
// A new owner compiles at once, but holds each record back until its copy has reached the watermarks of the kinds that
// the record depends on. That usually takes no time and no API request. If the marks cannot be compared, a list request
// that started after the owner saw its epoch is enough (see relist.go), because everything that earlier owners wrote is
// older than that list.

// wholeSource is the only record.Place of a source that provides no marks, such as a directory.
const wholeSource record.Place = ""

// unknownWatermark is used for a place if it is unknown what earlier owners have seen. No copy can reach this
// watermark.
var unknownWatermark = record.Mark{Ahead: math.MaxUint64}

// extent describes how up to date a session's copy of a cluster is. Its maps are immutable.
type extent struct {
	synced      bool
	marks       record.Marks            // nil if the source provides no marks
	listTickets map[record.Place]ticket // the last ticket issued before the newest list started
}

// watermarks holds the marks that a controller's copy must reach before the controller may write records.
type watermarks struct {
	stored record.Marks // the shard's watermarks as of the controller's last proposal
	// unreached holds the watermarks whose revision the copy has not reached. A matching checksum does not remove an
	// entry, because older changes may still arrive. The map is nil until the cluster is synced.
	unreached    record.Marks
	lastCompared record.Marks               // the copy's marks at the last comparison
	behind       map[record.Place]time.Time // since when the copy has been older than the watermark
}

// loadWatermarks determines the watermarks that the controller must reach.
func (c *Controller) loadWatermarks(view extent) {
	w, cfg := &c.watermarks, &c.manager.cfg
	w.stored, w.unreached, w.behind = c.db.Watermarks(c.shard.ID), record.Marks{}, map[record.Place]time.Time{}
	unknown := false
	switch {
	case view.marks == nil:
		if cfg.CatchUp != nil {
			w.unreached[wholeSource] = unknownWatermark
		}
		return
	case len(w.stored) > 0:
		maps.Copy(w.unreached, w.stored)
	case c.wasShardWritten():
		unknown = true
	}
	for place, own := range view.marks {
		if _, open := w.unreached[place]; !open && c.dependsOnPlace(place) && (unknown || own == record.Mark{}) {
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

// dependsOnPlace reports whether the objects of a place can affect a record of this shard.
func (c *Controller) dependsOnPlace(place record.Place) bool {
	kind, namespace := place.Split()
	// Without a name, it would mean the whole kind.
	object := event.Ref{Kind: kind, Namespace: namespace, Name: namespace}
	return kind != "Pod" && c.isRelevant(object)
}

// compare finds the places in which the controller's copy is behind the watermarks. It requests a new list of each
// place that will not catch up by itself, and reports whether any place has caught up. The compiler must already have
// received all events of view.
func (c *Controller) compare(view extent, now time.Time) (caughtUp bool) {
	w := &c.watermarks
	if w.unreached == nil {
		c.loadWatermarks(view)
	}
	w.lastCompared = view.marks
	var kinds []string
	for place, want := range w.unreached {
		own, followed := view.marks[place]
		reached := own.Reaches(want) || view.listTickets[place] >= c.ticket
		if reached {
			delete(w.unreached, place)
		}
		since, was := w.behind[place]
		if reached || own.Covers(want) {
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
	c.setWaiting(kinds, now)
	return caughtUp
}

// hasStrayed reports whether a part of the copy that matched its watermark only by checksum has changed since the last
// comparison. The compiler looks objects up in the copy, so it may have seen the change.
func (c *Controller) hasStrayed() bool {
	w := &c.watermarks
	if len(w.unreached) == len(w.behind) {
		return false
	}
	now := c.lender.extent().marks
	for place := range w.unreached {
		if _, behind := w.behind[place]; !behind && now[place] != w.lastCompared[place] {
			return true
		}
	}
	return false
}

// isBehind reports whether a record may have been compiled from older objects than the stored version of the record.
func (c *Controller) isBehind(k store.Key) bool {
	for place := range c.watermarks.behind {
		if place == wholeSource || c.compiler.DependsOn(k, place) {
			return true
		}
	}
	return false
}

// isBehindIn reports whether the controller is behind the watermark of any given kind in a namespace of its shard.
func (c *Controller) isBehindIn(kinds ...string) bool {
	for place := range c.watermarks.behind {
		kind, namespace := place.Split()
		if place == wholeSource || slices.Contains(kinds, kind) && (namespace == "" || Contains(c.shard, namespace)) {
			return true
		}
	}
	return false
}

// waitingNamespaces returns the namespaces in which an AccessPolicy, or a record protected by an AccessPolicy, waits
// for a watermark. If the kind of a policy's target cannot be listed, only the policy's own record exists.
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

// losesAccess reports whether an operation removes AccessPolicies from a record. The policies may have moved to another
// record of the namespace, and must not leave the old record before they protect the new record.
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

// changedMarks returns the watermarks that the next proposal must update. They come from the current state of the copy,
// which may be ahead of the compiler.
func (c *Controller) changedMarks() (out record.Marks) {
	w := &c.watermarks
	if w.lastCompared == nil || c.level < format.Watermarks {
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
	now := c.lender.extent().marks
	for place, m := range now {
		if want, open := w.unreached[place]; c.dependsOnPlace(place) && (!open || m.Reaches(want)) {
			add(place, m)
		}
	}
	for place, want := range w.unreached {
		if !now[place].Reaches(want) {
			add(place, want)
		}
	}
	return out
}

// proposed updates the stored watermarks with the changes that a proposal carries.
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
