package assemble

import (
	"cmp"
	"iter"
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// The queries in this file return many records. They hold the lock only while they copy keys, and sort afterwards, so
// that they do not hold up Apply.

// Dependents returns the records whose status may depend on the proxies of a Gateway, in no order: its own, those of
// its ListenerSets and routes, and the policies of its cluster.
func (s *State) Dependents(gateway record.Key) []record.Key {
	s.mu.RLock()
	defer s.mu.RUnlock()
	out := slices.AppendSeq([]record.Key{gateway}, s.sets[gateway].All())
	out = slices.AppendSeq(out, s.attached[gateway].All())
	for in, policies := range s.policies {
		if in.cluster == gateway.Cluster {
			out = slices.AppendSeq(out, policies.All())
		}
	}
	return out
}

// NewestObjects returns the records of all objects that have a status, the one that changed last first. It may miss
// objects that are created meanwhile.
func (s *State) NewestObjects() []record.Key {
	var all []changed
	for e := range s.scan() {
		if hasStatus(e.key.Kind) {
			all = append(all, changed{&e.key, e.cur.Index})
		}
	}
	return newestFirst(all)
}

// NewestObjectsIn is NewestObjects for one member cluster.
func (s *State) NewestObjectsIn(cluster string) []record.Key {
	var all []changed
	for keys := range slices.Chunk(s.ObjectsIn(cluster), 1024) { // A change must not wait for all of them.
		s.mu.RLock()
		for _, k := range keys {
			if e := s.entries[k]; e != nil {
				all = append(all, changed{&e.key, e.cur.Index})
			}
		}
		s.mu.RUnlock()
	}
	return newestFirst(all)
}

// changed is an object with the index of its last change.
type changed struct {
	key   *record.Key
	index uint64
}

func newestFirst(all []changed) []record.Key {
	slices.SortFunc(all, func(a, b changed) int { return cmp.Compare(b.index, a.index) })
	out := make([]record.Key, len(all))
	for i, o := range all {
		out[i] = *o.key
	}
	return out
}

// SortedKeys returns the keys of all records of some kinds, sorted. It may miss records that are created meanwhile.
func (s *State) SortedKeys(kinds ...record.Kind) (out []record.Key) {
	for e := range s.scan() {
		if slices.Contains(kinds, e.key.Kind) {
			out = append(out, e.key)
		}
	}
	slices.SortFunc(out, record.Key.Compare)
	return slices.Compact(out)
}

// scanAtOnce is the number of records after which scan lets Apply run.
const scanAtOnce = 1024

// scan iterates over the records with the read lock held, but releases it in between. As with any map that changes
// during an iteration, it yields each record that exists all the time exactly once.
func (s *State) scan() iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		s.mu.RLock()
		defer s.mu.RUnlock()
		n := 0
		for _, e := range s.entries {
			if !yield(e) {
				return
			}
			n++
			if n%scanAtOnce == 0 {
				s.mu.RUnlock()
				s.mu.RLock()
			}
		}
	}
}
