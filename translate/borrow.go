package translate

import (
	"slices"
	"strings"

	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/fleetgate/fleetgate/translate/event"
)

// Every tenant has a Service and a ListenerSet. Routes in other namespaces may refer to these objects, but few do. So a
// compiler does not hold the Services and ListenerSets of all shards. It "borrows" an object: it looks the object up
// when a unit reads it (Config.Lookup), and follows the object's events until no unit reads it any more. With
// Config.Slices, the compiler borrows all Services and EndpointSlices in this way.

// Borrowed reports whether a compiler with Config.Lookup looks up objects of this kind on demand when they belong to
// other shards.
func Borrowed(kind string) bool { return kind == "Service" || kind == "ListenerSet" }

// mustBorrow reports whether the compiler must look an object up before it can use the object or its events.
func (c *Compiler) mustBorrow(object input) bool {
	return c.cfg.Lookup != nil && Borrowed(object.kind) && !c.borrowed[object] &&
		(c.cfg.Slices != nil && object.kind == "Service" || !c.cfg.Owns(object.namespace))
}

// AlwaysBorrowed reports whether a compiler with Config.Slices looks up all objects of this kind on demand. The
// compiler then needs no events for the objects that exist before it starts.
func AlwaysBorrowed(kind string) bool { return kind == "Service" || kind == "EndpointSlice" }

// isUnusedSlice reports whether an object is an EndpointSlice of a Service whose slices no unit reads.
func (c *Compiler) isUnusedSlice(o event.Object) bool {
	s, ok := o.(*discoveryv1.EndpointSlice)
	return ok && c.cfg.Slices != nil && !c.borrowed[input{inputSlices, s.Namespace, serviceOfSlice(s)}]
}

// borrowSlices looks up the EndpointSlices of a Service, unless the compiler already has that set. A slice may be newer
// than the last event. If the slice has moved here from another set, it also stays in the old set until its event
// notifies that set's readers.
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

// find returns the fact of an object, and looks the object up first if necessary.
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

// giveBack forgets a borrowed object after its input has lost its last reader. Units read each borrowed object through
// only one input: the whole object for a Service, and the ports for a ListenerSet.
func (c *Compiler) giveBack(in input) {
	in.kind = strings.TrimSuffix(in.kind, inputPorts)
	if c.borrowed[in] {
		delete(c.borrowed, in)
		delete(c.facts, in)
		delete(c.unreadable, in)
		c.releaseSlices(in)
	}
}
