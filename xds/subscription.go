package xds

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// subscription is the state of one type on one stream. Only the stream's own goroutine uses it. A name costs a few
// bits, not a map entry, since a client may have ten thousand.
type subscription struct {
	started  bool
	since    time.Time // when it started
	began    uint64    // the fleet's seq at that time
	resumed  bool      // the client reported versions from an earlier stream
	wildcard bool
	// the first response of a wildcard subscription is due: it is sent even if it is empty, since Envoy waits for it
	firstDue bool
	explicit bool    // a name, or *, was subscribed to: an empty list no longer means everything (legacy wildcard)
	named    bitset  // ids subscribed to by name
	unknown  nameSet // names subscribed to that have no id yet
	sent     uint64  // changes up to this seq were collected
	due      bitset  // to be sent, or held back by the gate
	floor    uint64  // the client has everything up to this index, whatever is in due
	asked    uint64  // the client's watermark at its oldest unanswered request
	late     bitset  // deleted, but the client may still use it: to be removed later
	present  bitset  // the client may hold it
	acked    bitset  // the client has ACKed a version of it since it was last added
	expired  bitset  // clusters that were not ACKed in time: they no longer hold anything back
	forced   bitset  // requested (again): answered at once, whatever else is in flight
	answers  nameSet // names to report as nonexistent, at once
	stray    nameSet // names that the client holds, but that have no id here: to be removed
	removing bool    // the removal of strays is in flight
	outdated bitset  // includes all ids whose version in held is opaque, or not the newest
	inflight []*response
	// the versions that the client ACKed last (Listener and Route), or that it reported and this replica does not know
	held     map[uint32]*item
	gated    map[uint32]*gate
	rejected map[uint32]*rejection
}

type rejection struct {
	version, message string
	parts            map[string]string // the culprits, as far as they are known
	search           *search           // nil = ended, or there was nothing to search
	bad              *item
	floor            uint64
}

// gate records how long a resource has been held back.
type gate struct {
	since    time.Time
	received time.Time // when the client had received the clusters that the resource needs; zero = not yet
	routes   time.Time // since when the resource waits only for scoped routes; zero = it does not
}

// response is a response that the client has not answered yet.
type response struct {
	typ        resource.Type
	nonce      string
	items      []*item
	removed    []uint32
	names      []string // removed by name: they have no id
	stray      bool     // names are strays
	superseded bool     // items are superseded RouteConfigurations, which hold up no others
	floor      uint64
	index      uint64 // of the fleet when it was sent
	sent       time.Time
	trial      *rejection // the rejection that it helps to narrow down; nil = it is not a trial
}

func (sub *subscription) wants(id uint32) bool { return sub.wildcard || sub.named.has(id) }

// refers reports whether resources of a type refer to clusters.
func refers(t resource.Type) bool { return t == resource.Listener || t == resource.Route }

// lowerFloor records that the client lacks something that is due, and so has everything only up to index floor.
func (sub *subscription) lowerFloor(floor uint64) { sub.floor = min(sub.floor, floor) }

// answered returns the index up to which the client has answered all that it needs of this type.
func (sub *subscription) answered() uint64 {
	index := noFloor
	if !sub.started {
		return index
	}
	if !sub.due.empty() || len(sub.inflight) >= maxAnswers {
		index = min(sub.floor, sub.asked)
	}
	for _, r := range sub.inflight {
		index = min(index, r.floor)
	}
	return index
}

// collect adds the changes since the last call to due.
func (sub *subscription) collect(t *table, seq, acked uint64) {
	if !sub.started || sub.sent == seq {
		return
	}
	ok := t.since(sub.sent, func(c change) {
		if sub.resolve(t.items[c.id]) {
			sub.due.add(c.id)
			sub.lowerFloor(c.floor)
		}
	})
	if !ok {
		for _, it := range t.items {
			if it.seq > sub.sent && sub.resolve(it) {
				sub.due.add(it.id)
				sub.lowerFloor(acked)
			}
		}
	}
	sub.sent = seq
}

// resolve reports whether the stream wants an item. If the client subscribed to or held its name before the name had an
// id, resolve records the id in place of the name.
func (sub *subscription) resolve(it *item) bool {
	sub.outdated.add(it.id)
	if sub.unknown.remove(it.name) {
		sub.named.add(it.id)
	}
	if sub.stray.remove(it.name) {
		// this replica knows it by now: it must not be removed as a stray after it was sent
		sub.present.add(it.id)
		sub.acked.add(it.id)
		sub.held[it.id] = &item{id: it.id, name: it.name, opaque: true}
	}
	return sub.wants(it.id)
}

// busy reports whether changes that the client did not request must wait, and until when. Only one response of a type
// is in flight at a time, so that changes coalesce while the client works. If the client takes longer than patience to
// answer, the next response is sent anyway: Envoy does not answer as long as one of the clusters does not become warm.
func (sub *subscription) busy(now time.Time, patience time.Duration) (until time.Time, yes bool) {
	n := 0
	for _, r := range sub.inflight {
		if r.superseded {
			continue
		}
		if n++; n == maxInflight {
			return time.Time{}, true
		}
		until = r.sent.Add(patience)
	}
	return until, now.Before(until)
}

const maxInflight = 4

// start handles the first request for a type on a stream. It reports whether the client holds versions that this
// replica does not know.
func (sub *subscription) start(typ resource.Type, t *table, r *request, seq, acked uint64) (unknownVersions bool) {
	sub.started, sub.sent, sub.floor, sub.asked = true, seq, noFloor, noFloor
	sub.began, sub.resumed = seq, len(r.initial) > 0
	sub.held = map[uint32]*item{}
	if len(r.subscribe) == 0 {
		sub.openWildcard(t, acked)
	}
	sub.subscribe(t, r.subscribe, acked)
	sub.firstDue = sub.wildcard && len(r.initial) == 0
	for _, nv := range r.initial {
		unknownVersions = sub.reported(typ, t, nv, acked) || unknownVersions
	}
	return unknownVersions
}

// reported records a version that the client holds from an earlier stream, and reports whether this replica does not
// know it.
func (sub *subscription) reported(typ resource.Type, t *table, nv nameVersion, acked uint64) (unknown bool) {
	it := t.lookup(nv.name)
	if it == nil {
		if sub.unknown.has(nv.name) || sub.wildcard {
			sub.stray.add(strings.Clone(nv.name))
			sub.answers.remove(nv.name) // the client still holds it: it is removed when that is safe
			return true
		}
		return false
	}
	if !sub.wants(it.id) {
		return false
	}
	sub.present.add(it.id)
	sub.acked.add(it.id)
	sub.forced.remove(it.id)
	if it.exists() && it.version == nv.version {
		if refers(typ) {
			sub.held[it.id] = it
		}
		sub.due.remove(it.id)
		return false
	}
	sub.held[it.id] = &item{id: it.id, name: it.name, version: strings.Clone(nv.version), opaque: true}
	sub.outdated.add(it.id)
	sub.due.add(it.id)
	sub.lowerFloor(acked)
	return true
}

// absent returns the names to report as nonexistent, and clears the list. A name that has come into existence since the
// request is left out: it is due, and must not be removed after it was sent.
func (sub *subscription) absent(t *table) []string {
	if len(sub.answers.names) == 0 {
		return nil
	}
	names := slices.Sorted(maps.Keys(sub.answers.names))
	sub.answers.clear()
	return slices.DeleteFunc(names, func(n string) bool {
		it := t.lookup(n)
		return it != nil && it.exists()
	})
}

func (sub *subscription) openWildcard(t *table, acked uint64) {
	sub.wildcard = true
	for _, it := range t.items {
		if it.exists() && !sub.present.has(it.id) {
			sub.due.add(it.id)
			sub.lowerFloor(acked)
		}
	}
	// The client has yet to apply responses that were sent under an earlier wildcard. They count for the new one.
	for _, r := range sub.inflight {
		for _, it := range r.items {
			sub.present.add(it.id)
			if !t.items[it.id].exists() {
				sub.late.add(it.id)
			}
		}
	}
}

// subscribe adds names to the subscription. Every name is answered, even if it was subscribed to before or does not
// exist.
func (sub *subscription) subscribe(t *table, names []string, acked uint64) {
	if len(names) == 0 {
		return
	}
	if !sub.explicit {
		sub.explicit = true
		if sub.wildcard {
			sub.closeWildcard()
		}
	}
	for _, name := range names {
		if name == "*" {
			sub.openWildcard(t, acked)
			continue
		}
		sub.stray.remove(name)
		it := t.lookup(name)
		if it == nil {
			name = strings.Clone(name)
			sub.unknown.add(name)
			sub.answers.add(name)
			continue
		}
		sub.named.add(it.id)
		sub.forced.add(it.id)
		if it.exists() {
			sub.asked = min(sub.asked, acked)
		}
	}
}

// closeWildcard forgets everything that the client held only through the wildcard, because the client drops it too.
func (sub *subscription) closeWildcard() {
	sub.wildcard = false
	sub.due.keep(sub.named)
	sub.late.keep(sub.named)
	sub.present.keep(sub.named)
	sub.acked.keep(sub.named)
	for id := range sub.held {
		if !sub.named.has(id) {
			delete(sub.held, id)
		}
	}
	sub.stray.clear()
}

func (sub *subscription) unsubscribe(t *table, names []string) {
	for _, name := range names {
		if name == "*" {
			if sub.wildcard {
				sub.closeWildcard()
			}
			continue
		}
		sub.unknown.remove(name)
		sub.answers.remove(name)
		it := t.lookup(name)
		if it == nil {
			sub.stray.remove(name)
			if sub.wildcard {
				sub.answers.add(strings.Clone(name))
			}
			continue
		}
		sub.named.remove(it.id)
		if sub.wildcard { // still wanted: the client asks whether it may keep it
			sub.forced.add(it.id)
			continue
		}
		sub.drop(it.id)
	}
}

// drop forgets an id that the client no longer holds or wants.
func (sub *subscription) drop(id uint32) {
	for _, b := range []bitset{sub.due, sub.late, sub.present, sub.acked, sub.forced} {
		b.remove(id)
	}
	delete(sub.held, id)
	delete(sub.gated, id)
	delete(sub.rejected, id)
}

func (sub *subscription) names() int {
	return sub.named.count() + len(sub.unknown.names) + len(sub.stray.names)
}

// take removes the response with the given nonce from those in flight, and returns it.
func (sub *subscription) take(nonce string) *response {
	for i, r := range sub.inflight {
		if r.nonce == nonce {
			sub.inflight = append(sub.inflight[:i], sub.inflight[i+1:]...)
			return r
		}
	}
	return nil
}
