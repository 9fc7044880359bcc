package assemble

import (
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// InEffect is the content of a record that is served to proxies. It may not be the newest content.
type InEffect struct {
	Value      any    // *record.Route etc., by the kind of the key
	Hash       string // hash of the whole content; Value lacks the parts of a route that assembly does not need
	Pending    string // why the newest content is not fully served; empty if it is
	RolledBack bool
	Degraded   bool // the route responds with 500, and closes L4 connections
}

// InEffect returns the content of a record that is served to a fleet, and false if there is none. If fleet is empty, it
// returns the content that all fleets share. But if some fleet has rejected that content and runs a fallback, it
// returns the fallback.
func (s *State) InEffect(fleet string, k record.Key) (InEffect, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	e := s.entries[k]
	if e == nil {
		return InEffect{}, false
	}
	if fleet == "" && len(e.own) > 0 {
		fleet = slices.Min(slices.Collect(maps.Keys(e.own)))
	}
	l := e.forFleet(fleet).live
	if l.decoded == nil {
		return InEffect{}, false
	}
	return InEffect{Value: l.value, Hash: l.Hash, Pending: l.pending, RolledBack: l.rolledBack,
		Degraded: l.degraded}, true
}

// Keys returns the keys of all records of the given kinds, in no particular order.
func (s *State) Keys(kinds ...record.Kind) (out []record.Key) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for k := range s.entries {
		if slices.Contains(kinds, k.Kind) {
			out = append(out, k)
		}
	}
	return out
}
