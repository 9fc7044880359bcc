package translate

import (
	"strings"

	"github.com/fleetgate/fleetgate/translate/event"
)

// Every tenant has a Service and a ListenerSet, and routes of other namespaces may refer to them, but few do. Instead
// of holding those of all shards, a compiler borrows one when a unit reads it (Config.Lookup), and follows its events
// until no unit reads it any more.

// Borrowed reports whether a compiler with Config.Lookup looks up objects of a kind that belong to other shards.
func Borrowed(kind string) bool { return kind == "Service" || kind == "ListenerSet" }

// mustBorrow reports whether the compiler has to look an object up before it can use it, or its events.
func (c *Compiler) mustBorrow(object input) bool {
	return c.cfg.Lookup != nil && Borrowed(object.kind) && !c.borrowed[object] && !c.cfg.Owns(object.namespace)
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
	}
}
