package assemble

import (
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// InEffect is the content of a record that proxies are served, which need not be its newest one.
type InEffect struct {
	Value      any    // *record.Route etc., by the kind of the key
	Hash       string // hash of the whole content; Value lacks the parts of a route that assembly does not need
	Pending    string // why the newest content is not fully served, "" = it is
	RolledBack bool
	Degraded   bool // the matches of the route answer 500, and its streams are closed
}

// InEffect returns the content of a record that a fleet is served, and false if there is none. For the fleet "", it
// prefers a content that some fleet is served because it rejected that of the others.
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

// Keys returns the keys of all records of some kinds, in no order.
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
