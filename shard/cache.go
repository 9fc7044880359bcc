package shard

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
)

// cache is the last known state of one member cluster. It feeds controllers that start; running controllers get the
// same events.
type cache struct {
	// objects changes only with mu held. It is never emptied: a compiler would take its Services for deleted.
	objects translate.Objects

	mu         sync.Mutex
	counts     map[string]uint64 // number of objects that count as load, by namespace
	copied     map[string]uint64 // copy of counts for weights
	stale      int               // changes of counts since it was copied
	synced     bool
	marks      record.Marks            // see extent
	exact      record.Marks            // the same
	listed     map[record.Place]ticket // the same
	doubts     doubts                  // as of the last event
	outdatedBy record.Marks            // see noteOutdated
	tickets    ticket                  // the last that was given out
	relistings map[record.Place]*relisting
	recent     recent
	unknown    map[event.Ref]bool // objects that may exist, as in event.Event
	subs       map[*Controller]bool
	asks       map[event.Ref][]*Controller // objects that are read by name -> the controllers that request them
	absent     map[event.Ref]bool          // requested objects that are known not to exist
	denied     map[event.Ref]bool          // requested objects that may not be read
	guards     int                         // number of AccessPolicies
}

func newCache() *cache {
	return &cache{counts: map[string]uint64{"": 1},
		unknown: map[event.Ref]bool{}, subs: map[*Controller]bool{}, asks: map[event.Ref][]*Controller{},
		absent: map[event.Ref]bool{}, denied: map[event.Ref]bool{}, listed: map[record.Place]ticket{},
		relistings: map[record.Place]*relisting{}, outdatedBy: record.Marks{}}
}

// loadNamespace returns the namespace whose load an object counts towards; ok is false if it counts towards none.
func loadNamespace(id event.Ref) (namespace string, ok bool) {
	switch kinds.Named(id.Kind).Record {
	case "", record.KindClass:
		return "", false
	case record.KindNamespace:
		return id.Name, true
	}
	return id.Namespace, true
}

// set stores or deletes the object of an event. The caller holds mu.
func (c *cache) set(e event.Event) {
	id, before, now := e.Ref(), c.objects.Set(e), e.Object != nil || e.Packed != nil
	switch {
	case id.Kind != kindAccess || before == now:
	case before:
		c.guards--
	default:
		c.guards++
	}
	namespace, counts := loadNamespace(id)
	if !counts || before == now {
		return
	}
	c.stale++
	switch {
	case now:
		c.counts[namespace]++
	case c.counts[namespace] == 1:
		delete(c.counts, namespace)
	default:
		c.counts[namespace]--
	}
}

// observe applies events from a source, and passes them on to all controllers.
func (c *cache) observe(events []event.Event, synced bool, marks record.Marks, d doubts) {
	c.mu.Lock()
	defer c.mu.Unlock()
	needsMayChange := !maps.Equal(c.doubts, d) ||
		slices.ContainsFunc(events, func(e event.Event) bool { return kinds.Named(e.Kind).Proxied() })
	c.marks, c.exact, c.doubts = marks, withExact(c.exact, marks), d
	before := c.synced
	c.synced = c.synced || synced
	if before {
		c.noteChanges(events)
	}
	for _, e := range events {
		id := e.Ref()
		delete(c.denied, id)
		switch {
		case e.Denied:
			if len(c.asks[id]) > 0 {
				c.denied[id] = true
			}
			continue
		case e.Unknown:
			c.unknown[id] = true
			continue
		}
		delete(c.unknown, id)
		delete(c.absent, id)
		c.set(e)
		if e.Object == nil && len(c.asks[id]) > 0 {
			c.absent[id] = true
		}
	}
	for s := range c.subs {
		// Most events concern only one shard: do not wake the controllers of the others.
		if own := s.relevantEvents(events); len(own) > 0 || c.synced != before {
			s.deliver(own)
		} else if s.followsMarks.Load() {
			s.signal()
		}
		if needsMayChange {
			s.needsMayChange()
		}
	}
}

// updateRequests changes which objects a controller requests by name, and delivers at once those that are known. It
// returns the objects that the source must read, and those that it must forget before. What it was asked for before a
// controller's epoch may be older than what the last owner has read, so that is in both.
func (c *cache) updateRequests(s *Controller, added, dropped []event.Ref) (first, last []event.Ref) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var known []event.Event
	for _, id := range added {
		others := c.asks[id]
		c.asks[id] = append(others, s)
		switch o := c.objects.Get(id); {
		case len(others) == 0:
			first = append(first, id)
			c.forgetAnswer(id) // It may have arrived after the last request had ended.
		case !slices.ContainsFunc(others, func(other *Controller) bool { return other.ticket >= s.ticket }):
			first, last = append(first, id), append(last, id)
			c.forgetAnswer(id)
		case o != nil || c.absent[id]:
			known = append(known, eventOf(id, o))
		case c.denied[id]:
			known = append(known, event.Event{Kind: id.Kind, Namespace: id.Namespace, Name: id.Name, Unknown: true,
				Denied: true})
		}
	}
	for _, id := range dropped {
		c.asks[id] = slices.DeleteFunc(c.asks[id], func(other *Controller) bool { return other == s })
		if len(c.asks[id]) == 0 {
			last = append(last, id)
			delete(c.asks, id)
			c.forgetAnswer(id)
		}
	}
	if len(known) > 0 {
		s.deliver(known)
	}
	return first, last
}

func (c *cache) forgetAnswer(id event.Ref) {
	delete(c.absent, id)
	delete(c.denied, id)
	c.set(eventOf(id, nil))
}

// requested returns the objects that any controller requests by name.
func (c *cache) requested() []event.Ref {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Keys(c.asks))
}

// join subscribes a controller: it delivers the complete known state, and then every change, without a gap.
func (c *cache) join(s *Controller) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var events []event.Event
	now := time.Now()
	for e := range c.objects.All() {
		if !s.isRelevant(e.Ref()) || translate.Borrowed(e.Kind) && !Contains(s.shard, e.Namespace) {
			continue
		}
		e.By = c.recent.author(e, now) // the previous owner may not have proposed that change
		if e.By != "" || !translate.AlwaysBorrowed(e.Kind) {
			events = append(events, e)
		}
	}
	for id := range c.unknown {
		if s.isRelevant(id) {
			events = append(events, event.Event{Kind: id.Kind, Namespace: id.Namespace, Name: id.Name, Unknown: true})
		}
	}
	c.subs[s] = true
	s.turn.quiet.Store(!c.recent.changed(s.shard, now))
	s.deliver(events)
}

// eventOf returns the event for a cached object; nil = the object was deleted.
func eventOf(id event.Ref, kept *event.Compact) event.Event {
	return event.Event{Kind: id.Kind, Namespace: id.Namespace, Name: id.Name, Packed: kept}
}

func (c *cache) leave(s *Controller) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.subs, s)
}

func (c *cache) extent() extent {
	c.mu.Lock()
	defer c.mu.Unlock()
	return extent{c.synced, c.marks, c.exact, c.listed}
}

func (c *cache) isSynced() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.synced
}

// staleShare bounds how far weights lag behind: by one object for this many namespaces. New weights lead to a new plan,
// which costs time for each namespace.
const staleShare = 64

// weights returns the number of objects of each namespace, by which Plan balances, and whether the cluster is synced.
// Callers share the map and must not modify it.
func (c *cache) weights() (map[string]uint64, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.copied == nil || c.stale*staleShare > len(c.counts) {
		c.copied, c.stale = maps.Clone(c.counts), 0
	}
	return c.copied, c.synced
}

// objectOf returns the object that a record is compiled from.
func objectOf(k record.Key) event.Ref {
	kind, namespace, name := translate.ObjectOf(k)
	return event.Ref{Kind: kind, Namespace: namespace, Name: name}
}

// mayExist reports whether the object of a record exists, or may exist.
func (c *cache) mayExist(k record.Key) bool {
	id := objectOf(k)
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.objects.Get(id) != nil || c.denied[id] || c.unknown[id] || c.unknown[event.Ref{Kind: id.Kind}] ||
		c.unknown[event.Ref{}]
}
