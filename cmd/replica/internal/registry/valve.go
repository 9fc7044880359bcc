package registry

import (
	"sync"
	"sync/atomic"

	"github.com/fleetgate/fleetgate/translate/event"
)

// valve passes on the events of a member cluster. While the cluster is paused it withholds them, except those of
// endpoints: traffic must not be sent to pods that are gone.
type valve struct {
	deliver func(events []event.Event, synced bool)
	closed  atomic.Bool // paused, for readers that must not wait for mu

	mu       sync.Mutex // held while deliver is called, so that events stay in order
	paused   bool
	withheld []event.Event     // the newest of each object
	at       map[event.Ref]int // index of an object in withheld
	synced   bool
}

// pass delivers events of the source, or withholds them during a pause.
func (v *valve) pass(events []event.Event, synced bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.synced = synced
	if !v.paused {
		v.deliver(events, synced)
		return
	}
	var endpoints []event.Event
	for _, e := range events {
		i, known := v.at[e.Ref()]
		switch {
		case e.Kind == "EndpointSlice":
			endpoints = append(endpoints, e)
		case known:
			v.withheld[i] = e
		default:
			v.at[e.Ref()] = len(v.withheld)
			v.withheld = append(v.withheld, e)
		}
	}
	if len(endpoints) > 0 {
		v.deliver(endpoints, false)
	}
}

// pause starts or ends a pause. At its end, it delivers what was withheld.
func (v *valve) pause(on bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.paused && !on && (len(v.withheld) > 0 || v.synced) {
		v.deliver(v.withheld, v.synced)
	}
	if v.paused != on {
		v.paused, v.withheld, v.at = on, nil, map[event.Ref]int{}
	}
	v.closed.Store(on)
}

// forget drops what is withheld, because the source will deliver all objects again.
func (v *valve) forget() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.withheld, v.at, v.synced = nil, map[event.Ref]int{}, false
}
