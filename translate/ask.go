package translate

import (
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
)

// ByName reports whether objects of a kind are read only if another object refers to them. A control plane that read
// every Secret would be a valuable target for attackers.
func ByName(kind string) bool { return kinds.Named(kind).Is(kinds.ByName) }

// Local reports whether objects of a kind affect only records of their own namespace, so that the compilers of other
// shards do not need them. These kinds are the most numerous.
func Local(kind string) bool { return kinds.Named(kind).Is(kinds.Local) }

// setRequested records that units started or stopped reading an object.
func (c *Compiler) setRequested(in input, read bool) {
	if !ByName(in.kind) {
		return
	}
	r := event.Ref{Kind: in.kind, Namespace: in.namespace, Name: in.name}
	if _, changed := c.wasRequested[r]; !changed {
		c.wasRequested[r] = !read
	}
	if read {
		c.requested[r] = struct{}{}
	} else {
		delete(c.requested, r)
	}
}

// Requests returns the objects of the kinds in ByName that units have started and stopped to read since the last call,
// whether they were found or not. The caller thus knows which objects to watch, without a list of the fields that can
// contain references. If the source delivers on demand, the compiler forgets the dropped objects.
func (c *Compiler) Requests() (added, dropped []event.Ref) {
	if len(c.wasRequested) == 0 {
		return nil, nil
	}
	for r, before := range c.wasRequested {
		switch _, now := c.requested[r]; {
		case now && !before:
			added = append(added, r)
		case before && !now:
			dropped = append(dropped, r)
			if in := (input{r.Kind, r.Namespace, r.Name}); c.cfg.OnDemand {
				delete(c.answers, in)
				delete(c.facts, in)
			}
		}
	}
	c.wasRequested = map[event.Ref]bool{}
	return added, dropped
}

// NeededObjects is like Requests, but returns all objects that some unit reads. If they have not changed since the last
// call of either, it returns nil and false.
func (c *Compiler) NeededObjects() (refs []event.Ref, changed bool) {
	if added, dropped := c.Requests(); len(added)+len(dropped) == 0 {
		return nil, false
	}
	return slices.Collect(maps.Keys(c.requested)), true
}

// Readers returns the records that are compiled from an object.
func (c *Compiler) Readers(r event.Ref) []record.Key {
	return slices.Collect(c.readers[input{r.Kind, r.Namespace, r.Name}].All())
}
