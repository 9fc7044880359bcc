package shard

import (
	"maps"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
)

// onDemand tracks the objects that a controller requests by name, and which of these requests have been answered. A
// record that depends on an unanswered request is not proposed: unknown does not mean absent, and the last good record
// stays. "Access denied" is an answer too: the compiler then keeps the last good record, or, if there is none, the
// listener reports the reason.
type onDemand struct {
	request    func(added, dropped []event.Ref) // nil = the source delivers every object without a request
	requested  map[event.Ref]bool
	unanswered map[event.Ref]bool
	held       map[store.Key]bool // records that must not be proposed yet
	progress   time.Time          // when requests last changed or were answered, or the cluster was unreachable
}

func newOnDemand(request func(added, dropped []event.Ref)) onDemand {
	return onDemand{request: request, requested: map[event.Ref]bool{}, unanswered: map[event.Ref]bool{}}
}

// observe records which requests the events answer. It removes the events of objects that are not requested, so that
// the compiler keeps no Secret that it does not need.
func (a *onDemand) observe(events []event.Event) []event.Event {
	if a.request == nil {
		return events
	}
	for _, e := range events {
		if a.unanswered[e.Ref()] && (!e.Unknown || e.Denied) {
			delete(a.unanswered, e.Ref())
			a.progress = time.Now()
		}
	}
	return slices.DeleteFunc(events, func(e event.Event) bool {
		return translate.ByName(e.Kind) && e.Name != "" && !a.requested[e.Ref()]
	})
}

// update requests the objects that the compiler currently needs, and finds the records that must wait for an answer.
func (a *onDemand) update(c *translate.Compiler) {
	added, dropped := c.Requests()
	if a.request == nil {
		return
	}
	for _, r := range dropped {
		delete(a.requested, r)
		delete(a.unanswered, r)
	}
	for _, r := range added {
		a.requested[r], a.unanswered[r] = true, true
	}
	if len(added)+len(dropped) > 0 {
		a.request(added, dropped)
		a.progress = time.Now()
	}
	if len(a.unanswered) == 0 {
		if a.held != nil { // maps never shrink, and after a start these have held all Secrets of the shard
			a.unanswered, a.held = map[event.Ref]bool{}, nil
		}
		return
	}
	a.held = make(map[store.Key]bool, len(a.unanswered))
	for r := range a.unanswered {
		for _, k := range c.Readers(r) {
			a.held[k] = true
		}
	}
}

// dropAll ends all requests.
func (a *onDemand) dropAll() {
	if len(a.requested) > 0 {
		a.request(nil, slices.Collect(maps.Keys(a.requested)))
	}
}
