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

// Objects holds the objects of a member cluster, indexed for the lookups that compilers make. It is safe for concurrent
// use, and the zero value is empty.
type Objects struct {
	mu          sync.RWMutex
	byNamespace map[string]map[kindAndName]*event.Compact // keyed by owningNamespace
	sliceNames  map[namespacedServiceName][]string        // the sorted names of each Service's EndpointSlices
	count       int
}

type (
	kindAndName           struct{ kind, name string }
	namespacedServiceName struct{ namespace, name string }
)

// owningNamespace returns the namespace that an object belongs to. A Namespace belongs to itself.
func owningNamespace(ref event.Ref) string {
	if ref.Kind == "Namespace" {
		return ref.Name
	}
	return ref.Namespace
}

// Set stores or deletes the object of an event, and reports whether that object was already stored.
func (o *Objects) Set(e event.Event) (existed bool) {
	ref, packed := e.Ref(), e.Pack()
	space, id := owningNamespace(ref), kindAndName{ref.Kind, ref.Name}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.byNamespace == nil {
		o.byNamespace, o.sliceNames = map[string]map[kindAndName]*event.Compact{}, map[namespacedServiceName][]string{}
	}
	old := o.byNamespace[space][id]
	if old != nil {
		o.count--
	}
	if ref.Kind == "EndpointSlice" {
		o.reindexSlice(e, old)
	}
	if packed == nil {
		delete(o.byNamespace[space], id)
		if len(o.byNamespace[space]) == 0 {
			delete(o.byNamespace, space)
		}
		return old != nil
	}
	if o.byNamespace[space] == nil {
		o.byNamespace[space] = map[kindAndName]*event.Compact{}
	}
	o.byNamespace[space][id] = packed
	o.count++
	return old != nil
}

// reindexSlice indexes an EndpointSlice under its current Service. It unpacks the old version only if the slice is not
// yet indexed under that Service.
func (o *Objects) reindexSlice(e event.Event, old *event.Compact) {
	now := namespacedServiceName{e.Namespace, serviceOfEvent(e)}
	at, listed := slices.BinarySearch(o.sliceNames[now], e.Name)
	if listed {
		return
	}
	was := namespacedServiceName{e.Namespace, serviceOfEvent(event.Event{Packed: old})}
	o.sliceNames[was] = slices.DeleteFunc(o.sliceNames[was], func(name string) bool { return name == e.Name })
	if len(o.sliceNames[was]) == 0 {
		delete(o.sliceNames, was)
	}
	// A slice's name usually begins with its Service's name. Take a substring, so that both share memory.
	if strings.HasPrefix(e.Name, now.name) {
		now.name = e.Name[:len(now.name)]
	}
	if now.name != "" {
		o.sliceNames[now] = slices.Insert(o.sliceNames[now], at, e.Name)
	}
}

// serviceOfEvent returns the Service of an event's EndpointSlice, or "" if there is none.
func serviceOfEvent(e event.Event) string {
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
	return o.byNamespace[owningNamespace(ref)][kindAndName{ref.Kind, ref.Name}]
}

// Slices returns the EndpointSlices of a Service. It implements Config.Slices.
func (o *Objects) Slices(namespace, service string) (out []event.Event) {
	o.mu.RLock()
	defer o.mu.RUnlock()
	for _, name := range o.sliceNames[namespacedServiceName{namespace, service}] {
		id := kindAndName{"EndpointSlice", name}
		out = append(out, id.toEvent(namespace, o.byNamespace[namespace][id]))
	}
	return out
}

// In yields the objects of a namespace, including the Namespace itself. For "" it yields the cluster-scoped objects.
// The loop body must not call methods of o.
func (o *Objects) In(namespace string) iter.Seq[event.Event] {
	return func(yield func(event.Event) bool) {
		o.mu.RLock()
		defer o.mu.RUnlock()
		o.yieldNamespace(namespace, yield)
	}
}

// All yields all objects. The loop body must not call methods of o.
func (o *Objects) All() iter.Seq[event.Event] {
	return func(yield func(event.Event) bool) {
		o.mu.RLock()
		defer o.mu.RUnlock()
		for namespace := range o.byNamespace {
			if !o.yieldNamespace(namespace, yield) {
				return
			}
		}
	}
}

func (o *Objects) yieldNamespace(namespace string, yield func(event.Event) bool) (more bool) {
	for id, packed := range o.byNamespace[namespace] {
		if !yield(id.toEvent(namespace, packed)) {
			return false
		}
	}
	return true
}

func (id kindAndName) toEvent(space string, packed *event.Compact) event.Event {
	if id.kind == "Namespace" {
		space = ""
	}
	return event.Event{Kind: id.kind, Namespace: space, Name: id.name, Packed: packed}
}
