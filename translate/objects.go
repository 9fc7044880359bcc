// SPDX-License-Identifier: Apache-2.0

package translate

import (
	"iter"
	"slices"
	"strings"
	"sync"

	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/fleetgate/fleetgate/translate/event"
)

// Objects holds the objects of a member cluster, and finds them in the ways in which compilers need them. It is safe
// for concurrent use, and the zero value is empty.
type Objects struct {
	mu     sync.RWMutex
	spaces map[string]map[kindAndName]*event.Compact // by spaceOf
	slices map[serviceName][]string                  // the names of EndpointSlices
	count  int
}

type (
	kindAndName struct{ kind, name string }
	serviceName struct{ namespace, name string }
)

// spaceOf returns the namespace that an object belongs to. A Namespace belongs to itself.
func spaceOf(ref event.Ref) string {
	if ref.Kind == "Namespace" {
		return ref.Name
	}
	return ref.Namespace
}

// Set stores or deletes the object of an event, and reports whether it was there before.
func (o *Objects) Set(e event.Event) (existed bool) {
	ref, packed := e.Ref(), e.Pack()
	space, id := spaceOf(ref), kindAndName{ref.Kind, ref.Name}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.spaces == nil {
		o.spaces, o.slices = map[string]map[kindAndName]*event.Compact{}, map[serviceName][]string{}
	}
	old := o.spaces[space][id]
	if old != nil {
		o.count--
	}
	if ref.Kind == "EndpointSlice" {
		o.moveSlice(e, old)
	}
	if packed == nil {
		delete(o.spaces[space], id)
		if len(o.spaces[space]) == 0 {
			delete(o.spaces, space)
		}
		return old != nil
	}
	if o.spaces[space] == nil {
		o.spaces[space] = map[kindAndName]*event.Compact{}
	}
	o.spaces[space][id] = packed
	o.count++
	return old != nil
}

// moveSlice lists an EndpointSlice under its present Service. It unpacks the old version only if that had another.
func (o *Objects) moveSlice(e event.Event, old *event.Compact) {
	now := serviceName{e.Namespace, serviceIn(e)}
	at, listed := slices.BinarySearch(o.slices[now], e.Name)
	if listed {
		return
	}
	was := serviceName{e.Namespace, serviceIn(event.Event{Packed: old})}
	o.slices[was] = slices.DeleteFunc(o.slices[was], func(name string) bool { return name == e.Name })
	if len(o.slices[was]) == 0 {
		delete(o.slices, was)
	}
	if strings.HasPrefix(e.Name, now.name) { // This is usual, and saves the memory of a string.
		now.name = e.Name[:len(now.name)]
	}
	if now.name != "" {
		o.slices[now] = slices.Insert(o.slices[now], at, e.Name)
	}
}

// serviceIn returns the Service of an event's EndpointSlice, or "" if there is none.
func serviceIn(e event.Event) string {
	_ = e.Unpack() // Object is nil after an error.
	if s, ok := e.Object.(*discoveryv1.EndpointSlice); ok {
		return serviceOfSlice(s)
	}
	return ""
}

// Len returns the number of objects.
func (o *Objects) Len() int {
	o.mu.RLock()
	defer o.mu.RUnlock()
	return o.count
}

// Get returns an object, or nil if there is none. It implements Config.Lookup.
func (o *Objects) Get(ref event.Ref) *event.Compact {
	o.mu.RLock()
	defer o.mu.RUnlock()
	return o.spaces[spaceOf(ref)][kindAndName{ref.Kind, ref.Name}]
}

// Slices returns the EndpointSlices of a Service. It implements Config.Slices.
func (o *Objects) Slices(namespace, service string) (out []event.Event) {
	o.mu.RLock()
	defer o.mu.RUnlock()
	for _, name := range o.slices[serviceName{namespace, service}] {
		id := kindAndName{"EndpointSlice", name}
		out = append(out, id.event(namespace, o.spaces[namespace][id]))
	}
	return out
}

// In yields the objects of a namespace and the Namespace itself, or for "" those that belong to none. The loop must not
// call o.
func (o *Objects) In(namespace string) iter.Seq[event.Event] {
	return func(yield func(event.Event) bool) {
		o.mu.RLock()
		defer o.mu.RUnlock()
		o.yieldIn(namespace, yield)
	}
}

// All yields all objects. The loop must not call o.
func (o *Objects) All() iter.Seq[event.Event] {
	return func(yield func(event.Event) bool) {
		o.mu.RLock()
		defer o.mu.RUnlock()
		for namespace := range o.spaces {
			if !o.yieldIn(namespace, yield) {
				return
			}
		}
	}
}

func (o *Objects) yieldIn(namespace string, yield func(event.Event) bool) (more bool) {
	for id, packed := range o.spaces[namespace] {
		if !yield(id.event(namespace, packed)) {
			return false
		}
	}
	return true
}

func (id kindAndName) event(space string, packed *event.Compact) event.Event {
	if id.kind == "Namespace" {
		space = ""
	}
	return event.Event{Kind: id.kind, Namespace: space, Name: id.name, Packed: packed}
}
