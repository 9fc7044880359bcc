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

// Each session has a copy of a member cluster, which may be older than the one from which the previous owner of a shard
// wrote its records. So each write says how far its copy had come, and the store keeps that as the shard's watermarks.
// A new owner compiles at once, but holds each record until it has reached the watermarks of the kinds that the record
// depends on. That usually takes no time, and no request. Where it cannot compare, a list that began after it saw its
// epoch will do (relist.go): all that earlier owners wrote is older.

// whole is the only place of a source without marks, such as a directory.
const whole record.Place = ""

// unreachable is the watermark of a place if it is unknown what earlier owners have seen.
var unreachable = record.Mark{Ahead: math.MaxUint64}

// extent is how far a session's copy of a cluster has come. Its maps are never changed.
type extent struct {
	synced bool
	marks  record.Marks            // nil = the source has none
	listed map[record.Place]ticket // the last ticket that was given out before the newest list began
}

// watermarks is what a controller has to reach.
type watermarks struct {
	stored record.Marks // as of its last proposal
	// wanted has the watermarks that the copy has not reached by revision. An equal sum is not final, because older
	// changes may still arrive. It is nil until the cluster is synced.
	wanted record.Marks
	seen   record.Marks               // its own at the last comparison
	behind map[record.Place]time.Time // since when they do not cover the wanted ones
}

// loadWatermarks determines what the controller has to reach.
func (c *Controller) loadWatermarks(view extent) {
	w, cfg := &c.watermarks, &c.manager.cfg
	w.stored, w.wanted, w.behind = c.db.Watermarks(c.shard.ID), record.Marks{}, map[record.Place]time.Time{}
	unknown := false
	switch {
	case view.marks == nil:
		if cfg.CatchUp != nil {
			w.wanted[whole] = unreachable
		}
		return
	case len(w.stored) > 0:
		maps.Copy(w.wanted, w.stored)
	case c.wasWritten():
		unknown = true
	}
	for place, own := range view.marks {
		if _, open := w.wanted[place]; !open && c.needs(place) && (unknown || own == record.Mark{}) {
			w.wanted[place] = unreachable
		}
	}
	if cfg.SentAhead == nil {
		return
	}
	for _, update := range cfg.SentAhead(c.shard) {
		for place, m := range update.Marks {
			if old := w.wanted[place]; max(m.Revision, m.Ahead) > max(old.Revision, old.Ahead) {
				w.wanted[place] = m
			}
		}
	}
}

// wasWritten reports whether the shard has had an owner that wrote something.
func (c *Controller) wasWritten() bool {
	own := func(namespace string) bool { return Contains(c.shard, namespace) }
	stop := func(*store.Record) error { return errors.New("there is a record") }
	return c.shard.Swept || c.db.ScanNamespaces(c.shard.Cluster, own, stop) != nil
}

// needs reports whether the objects of a place can affect a record of this shard.
func (c *Controller) needs(place record.Place) bool {
	kind, namespace := place.Split()
	object := event.Ref{Kind: kind, Namespace: namespace, Name: namespace} // without a name, it is the whole kind
	return kind != "Pod" && c.isRelevant(object)
}

// compare finds the places in which the controller is behind, and has those listed that will not catch up by
// themselves. The compiler must have got all events of the view. It reports whether a place has caught up.
func (c *Controller) compare(view extent, now time.Time) (caughtUp bool) {
	w := &c.watermarks
	if w.wanted == nil {
		c.loadWatermarks(view)
	}
	w.seen = view.marks
	var kinds []string
	for place, want := range w.wanted {
		own, followed := view.marks[place]
		reached := own.Reaches(want) || view.listed[place] >= c.ticket
		if reached {
			delete(w.wanted, place)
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
		if !followed || want == unreachable || now.Sub(since) >= worseFor {
			c.manager.relist(c.lender, c.shard.Cluster, place, c.ticket)
		}
		kind, _ := place.Split()
		kinds = append(kinds, kind)
	}
	c.setWaiting(kinds, now)
	return caughtUp
}

// hasStrayed reports whether a copy that was only equal to a watermark has changed since the last comparison. The
// compiler borrows from the copy, so it may have seen that.
func (c *Controller) hasStrayed() bool {
	w := &c.watermarks
	if len(w.wanted) == len(w.behind) {
		return false
	}
	now := c.lender.extent().marks
	for place := range w.wanted {
		if _, behind := w.behind[place]; !behind && now[place] != w.seen[place] {
			return true
		}
	}
	return false
}

// isBehind reports whether a record may have been compiled from older objects than the one in the store.
func (c *Controller) isBehind(k store.Key) bool {
	for place := range c.watermarks.behind {
		if place == whole || c.compiler.DependsOn(k, place) {
			return true
		}
	}
	return false
}

// isBehindIn reports whether the controller is behind in one of some kinds, in a namespace of its shard.
func (c *Controller) isBehindIn(kinds ...string) bool {
	for place := range c.watermarks.behind {
		kind, namespace := place.Split()
		if place == whole || slices.Contains(kinds, kind) && (namespace == "" || Contains(c.shard, namespace)) {
			return true
		}
	}
	return false
}

// waitingNamespaces returns the namespaces in which an AccessPolicy, or a record that has one, waits for a watermark.
// A policy whose target is of a kind that cannot be listed has only its own record.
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
		if kind == kindAccess || isProxied(k) && op.Content != nil && record.AccessIn(op.Content.Payload) != "" {
			out[k.Namespace] = true
		}
	}
	return out
}

func isProxied(k store.Key) bool {
	return k.Kind == record.KindRoute || k.Kind == record.KindGateway || k.Kind == record.KindListenerSet
}

// losesAccess reports whether an operation takes AccessPolicies off a record. They may have moved to another record of
// the namespace, and must not leave the one before they have reached the other.
func (c *Controller) losesAccess(op store.Op) bool {
	if !isProxied(op.Key) {
		return false
	}
	r, err := c.db.Get(op.Key)
	if err != nil || r == nil {
		return err != nil
	}
	access := record.AccessIn(r.Cur.Payload)
	return access != "" && (op.Content == nil || record.AccessIn(op.Content.Payload) != access)
}

// changedMarks returns the watermarks that the next proposal must replace. They are those of the copy as it is now,
// which may be further than the compiler.
func (c *Controller) changedMarks() (out record.Marks) {
	w := &c.watermarks
	if w.seen == nil || c.level < format.Watermarks {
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
		if want, open := w.wanted[place]; c.needs(place) && (!open || m.Reaches(want)) {
			add(place, m)
		}
	}
	for place, want := range w.wanted {
		if !now[place].Reaches(want) {
			add(place, want)
		}
	}
	return out
}

// proposed records that a proposal has some watermarks.
func (w *watermarks) proposed(changed record.Marks) {
	if len(changed) > 0 {
		next := record.Marks{}
		maps.Copy(next, w.stored)
		maps.Copy(next, changed)
		w.stored = next
	}
}

// marksOf returns the marks that endpoints are compiled from, for EndpointUpdate.Marks.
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
