package translate

import (
	"slices"
	"strings"

	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/fleetgate/fleetgate/translate/event"
)

// Every tenant has a Service and a ListenerSet, and routes of other namespaces may refer to them, but few do. Instead
// of holding those of all shards, a compiler borrows one when a unit reads it (Config.Lookup), and follows its events
// until no unit reads it any more. With Config.Slices, it does the same with all Services and EndpointSlices.

// Borrowed reports whether a compiler with Config.Lookup looks up objects of a kind that belong to other shards.
func Borrowed(kind string) bool { return kind == "Service" || kind == "ListenerSet" }

// mustBorrow reports whether the compiler has to look an object up before it can use it, or its events.
func (c *Compiler) mustBorrow(object input) bool {
	return c.cfg.Lookup != nil && Borrowed(object.kind) && !c.borrowed[object] &&
		(c.cfg.Slices != nil && object.kind == "Service" || !c.cfg.Owns(object.namespace))
}

// AlwaysBorrowed reports whether a compiler with Config.Slices looks up all objects of a kind. It needs no events of
// those that exist before it starts.
func AlwaysBorrowed(kind string) bool { return kind == "Service" || kind == "EndpointSlice" }

// isUnusedSlice reports whether an object is an EndpointSlice of a Service whose slices no unit reads.
func (c *Compiler) isUnusedSlice(o event.Object) bool {
	s, ok := o.(*discoveryv1.EndpointSlice)
	return ok && c.cfg.Slices != nil && !c.borrowed[input{inputSlices, s.Namespace, serviceOfSlice(s)}]
}

// borrowSlices fills a set of EndpointSlices, unless the compiler has it. A slice may be newer than the last event. If
// it has come from another set, it stays there until its event tells the readers of that set.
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

func (c *Compiler) giveBackSlices(set input) {
	for name := range c.sets[set] {
		object := input{"EndpointSlice", set.namespace, name}
		c.inSets[object] = slices.DeleteFunc(c.inSets[object], func(in input) bool { return in == set })
		if len(c.inSets[object]) == 0 {
			delete(c.inSets, object)
		}
	}
	delete(c.sets, set)
}

// find returns the fact of an object, which it borrows if necessary.
func (c *Compiler) find(object input) (any, bool) {
	if c.mustBorrow(object) {
		c.borrow(object)
	}
	f, ok := c.facts[object]
	return f, ok
}

func (c *Compiler) borrow(object input) {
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

// giveBack forgets the object of an input that has lost its last reader, if it is borrowed. Units read a borrowed
// object through only one input: a Service as a whole, and the ports of a ListenerSet.
func (c *Compiler) giveBack(in input) {
	in.kind = strings.TrimSuffix(in.kind, inputPorts)
	if c.borrowed[in] {
		delete(c.borrowed, in)
		delete(c.facts, in)
		delete(c.unreadable, in)
		c.giveBackSlices(in)
	}
}
