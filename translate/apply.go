package translate

import (
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Apply applies a batch of object changes, and returns the resulting changes of records.
//
// It calls Config.MayGoOn between units of work.
func (c *Compiler) Apply(events []event.Event) Output {
	dirty := map[record.Key]struct{}{}
	c.revisiting = c.setUnknown(events)
	if c.revisiting {
		for k := range c.results {
			dirty[k] = struct{}{}
		}
	}
	for _, e := range events {
		if !c.cfg.MayGoOn() {
			return Output{}
		}
		c.applyEvent(e, dirty)
	}
	c.markReaders(c.applyQuotas(), dirty)
	out := c.compileAll(dirty)
	out.UnknownChanged, c.revisiting, c.mustSweep = c.revisiting || c.mustSweep, false, false
	return out
}

// eventClass says what an event means to the compiler.
type eventClass int

const (
	// eventNotBorrowed is about an object that the compiler looks up when a unit reads it, and that no unit reads.
	eventNotBorrowed eventClass = iota
	// eventUndecodable has a compact form that cannot be unpacked, which makes the object unknown.
	eventUndecodable
	// eventUnknown says that the object may or may not exist. setUnknown has recorded that for the whole batch.
	eventUnknown
	// eventUnreadable has a stand-in for the object, whose last readable version stays in use.
	eventUnreadable
	// eventUnusedSlice has an EndpointSlice of a Service whose slices no unit reads.
	eventUnusedSlice
	// eventChange creates, updates or deletes an object.
	eventChange
)

// classify returns the class of an event, and the event with its object unpacked if the class needs that. It changes
// nothing. Events are unpacked one by one, to limit the peak of memory.
func (c *Compiler) classify(e event.Event) (eventClass, event.Event) {
	if c.mustBorrow(input{e.Kind, e.Namespace, e.Name}) {
		return eventNotBorrowed, e
	}
	err := e.Unpack()
	if err != nil {
		e.Unknown = true
		return eventUndecodable, e
	}
	if e.Unknown {
		return eventUnknown, e
	}
	if e.Kind == "GatewayClass" || e.Kind == "Namespace" || e.Kind == "CustomResourceDefinition" {
		e.Namespace = ""
	}
	kind := kinds.Named(e.Kind)
	hasTargets := kind.Is(kinds.Policy) && kind.Record != "" // Its stand-in still has the targets, and gets a status.
	switch {
	case e.Unreadable() != "" && !hasTargets:
		return eventUnreadable, e
	case c.isUnusedSlice(e.Object):
		return eventUnusedSlice, e
	}
	return eventChange, e
}

// applyEvent updates the compiler's knowledge of one object, and marks the units that must be compiled again.
func (c *Compiler) applyEvent(e event.Event, dirty map[record.Key]struct{}) {
	class, e := c.classify(e)
	if class == eventNotBorrowed {
		return
	}
	for _, k := range c.recordReply(e) { // An event of any class may answer a request for an object.
		dirty[k] = struct{}{}
	}
	switch class {
	case eventUndecodable:
		c.unknown[input{e.Kind, e.Namespace, e.Name}] = true
	case eventUnknown: // The object's fact, if it has one, stays.
	case eventUnreadable:
		c.setUnreadable(e, dirty)
	case eventUnusedSlice:
		e.Object = nil // The slice counts as deleted, because it may have left a Service that is used.
		c.applyChange(e, dirty)
	case eventChange:
		c.applyChange(e, dirty)
	}
}

// applyChange stores or deletes the fact of an object. It marks the units that read the fact, and the object's own unit
// if that is new.
func (c *Compiler) applyChange(e event.Event, dirty map[record.Key]struct{}) {
	c.clearUnreadable(input{e.Kind, e.Namespace, e.Name}, dirty)
	changed := c.setFacts(e)
	c.markReaders(changed, dirty)
	if k, ok := c.unitOf(e); ok && c.results[k] == nil {
		dirty[k] = struct{}{}
	}
}

// markReaders marks the units that read any of some inputs.
func (c *Compiler) markReaders(inputs []input, dirty map[record.Key]struct{}) {
	for _, in := range inputs {
		for k := range c.readers[in].All() {
			dirty[k] = struct{}{}
		}
	}
}
