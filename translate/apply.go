package translate

import (
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Apply applies a batch of object changes, and returns the resulting changes of records.
//
// It calls Config.MayGoOn between steps, and returns early if that function returns false.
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
	c.markDependentsDirty(c.applyQuotas(), dirty)
	out := c.compileAll(dirty)
	out.UnknownChanged, c.revisiting, c.mustSweep = c.revisiting || c.mustSweep, false, false
	return out
}

// eventClass determines how the compiler handles an event.
type eventClass int

const (
	// eventUnusedObject is an event that is ignored, because the compiler looks its object up on demand and no record
	// currently depends on the object.
	eventUnusedObject eventClass = iota
	// eventUndecodable is an event whose compact form cannot be unpacked. The object then counts as unknown.
	eventUndecodable
	// eventUnknown is an event for an object that may or may not exist. setUnknown records these events for the whole
	// batch, before any event is classified.
	eventUnknown
	// eventUnreadable is an event that carries a placeholder for an unreadable object. The last readable version stays
	// in use.
	eventUnreadable
	// eventUnusedSlice is an event for an EndpointSlice of a Service whose endpoints no record depends on.
	eventUnusedSlice
	// eventChange creates, updates or deletes an object.
	eventChange
)

// classify returns the class of an event, and the event itself, unpacked if the class requires it. It does not modify
// the compiler. Events are unpacked one at a time to limit peak memory use.
func (c *Compiler) classify(e event.Event) (eventClass, event.Event) {
	if c.needsLookup(input{e.Kind, e.Namespace, e.Name}) {
		return eventUnusedObject, e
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
	// A policy's placeholder keeps its targets and gets a status.
	hasTargets := kind.Is(kinds.Policy) && kind.Record != ""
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
	if class == eventUnusedObject {
		return
	}
	for _, k := range c.recordReply(e) { // An event of any class may answer a request for an object.
		dirty[k] = struct{}{}
	}
	switch class {
	case eventUndecodable:
		c.unknown[input{e.Kind, e.Namespace, e.Name}] = true
	case eventUnknown: // Keep what the compiler last knew about the object.
	case eventUnreadable:
		c.setUnreadable(e, dirty)
	case eventUnusedSlice:
		e.Object = nil // Treat the slice as deleted, because it may have moved away from a Service that is in use.
		c.applyChange(e, dirty)
	case eventChange:
		c.applyChange(e, dirty)
	}
}

// applyChange stores or deletes an object's fact, which is the compiler's digest of the object. It marks as dirty the
// records that depend on the fact, and the object's own record if that has not been compiled yet.
func (c *Compiler) applyChange(e event.Event, dirty map[record.Key]struct{}) {
	c.clearUnreadable(input{e.Kind, e.Namespace, e.Name}, dirty)
	changed := c.setFacts(e)
	c.markDependentsDirty(changed, dirty)
	if k, ok := c.unitOf(e); ok && c.results[k] == nil {
		dirty[k] = struct{}{}
		if e.Kind == record.InferencePool {
			dirty[c.poolExportKey(e.Namespace, e.Name)] = struct{}{}
		}
	}
}

// markDependentsDirty marks as dirty the records whose last compilation read any of the inputs.
func (c *Compiler) markDependentsDirty(inputs []input, dirty map[record.Key]struct{}) {
	for _, in := range inputs {
		for k := range c.readers[in].All() {
			dirty[k] = struct{}{}
		}
	}
}
