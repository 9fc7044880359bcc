package translate

import (
	"slices"
	"strings"

	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/fleetgate/fleetgate/translate/event"
)

// A cluster may have many Services and ListenerSets. Routes in other namespaces may refer to these objects, but few do.
// So a compiler does not hold the Services and ListenerSets of other shards. Instead it "borrows" such an object: it
// calls Config.Lookup when a record first needs the object, and applies the object's events until no record depends on
// the object any more. If Config.Slices is set, the compiler also borrows the Services and EndpointSlices of its own
// shard.

// Borrowed reports whether a compiler with Config.Lookup looks up objects of this kind on demand when they belong to
// other shards.
func Borrowed(kind string) bool { return kind == "Service" || kind == "ListenerSet" }

// needsLookup reports whether the compiler must look an object up before it can use the object or its events.
func (c *Compiler) needsLookup(object input) bool {
	return c.cfg.Lookup != nil && Borrowed(object.kind) && !c.borrowed[object] &&
		(c.cfg.Slices != nil && object.kind == "Service" || !c.cfg.Owns(object.namespace))
}

// AlwaysBorrowed reports whether a compiler with Config.Slices looks up all objects of this kind on demand. The
// compiler then needs no events for the objects that exist before it starts.
func AlwaysBorrowed(kind string) bool { return kind == "Service" || kind == "EndpointSlice" }

// isUnusedSlice reports whether an object is an EndpointSlice of a Service whose endpoints no record depends on.
func (c *Compiler) isUnusedSlice(o event.Object) bool {
	s, ok := o.(*discoveryv1.EndpointSlice)
	return ok && c.cfg.Slices != nil && !c.borrowed[input{inputSlices, s.Namespace, serviceOfSlice(s)}]
}

// borrowSlices looks up the EndpointSlices of the Service that the argument names, unless the compiler already has
// them. The lookup may return a slice whose latest event the compiler has not received yet. If that slice has just
// moved from another Service, the compiler lists it under both Services until the event arrives. The event then marks
// the old Service's dependents as dirty.
func (c *Compiler) borrowSlices(set input) {
	if c.cfg.Slices == nil || c.borrowed[set] || !c.cfg.Owns(set.namespace) {
		return
	}
	c.borrowed[set] = true
	for _, e := range c.cfg.Slices(set.namespace, set.name) {
		object := input{e.Kind, e.Namespace, e.Name}
		if e.Unpack() != nil {
			c.unknown[object] = true
			continue
		}
		c.updateSet(set, e.Name, factOf(e.Kind, e.Object))
		c.inSets[object] = append(c.inSets[object], set)
	}
}

func (c *Compiler) releaseSlices(set input) {
	for name := range c.sets[set] {
		object := input{"EndpointSlice", set.namespace, name}
		c.inSets[object] = slices.DeleteFunc(c.inSets[object], func(in input) bool { return in == set })
		if len(c.inSets[object]) == 0 {
			delete(c.inSets, object)
		}
	}
	delete(c.sets, set)
}

// find returns the compiler's digest (fact) of an object. It first looks the object up if the object is loaded on
// demand.
func (c *Compiler) find(object input) (any, bool) {
	if c.needsLookup(object) {
		c.lookUpObject(object)
	}
	f, ok := c.facts[object]
	return f, ok
}

func (c *Compiler) lookUpObject(object input) {
	c.borrowed[object] = true
	packed := c.cfg.Lookup(event.Ref{Kind: object.kind, Namespace: object.namespace, Name: object.name})
	if packed == nil {
		return
	}
	if (event.Event{Packed: packed}).Unreadable() != "" {
		c.unreadable[object] = true
		return
	}
	o, err := packed.Object()
	if err != nil {
		c.unknown[object] = true
		return
	}
	c.facts[object] = factOf(object.kind, o)
}

// giveBack forgets an object that was looked up on demand. Call it when no record depends on the given input any more.
// No other input can still need the object, because each such object has only one input: the whole object for a
// Service, and the ports for a ListenerSet.
func (c *Compiler) giveBack(in input) {
	in.kind = strings.TrimSuffix(in.kind, inputPorts)
	if c.borrowed[in] {
		delete(c.borrowed, in)
		delete(c.facts, in)
		delete(c.unreadable, in)
		c.releaseSlices(in)
	}
}
