package assemble

import (
	"cmp"
	"iter"
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// The queries in this file return many records. They hold the lock only while they copy keys, and sort afterwards, so
// that they do not hold up Apply.

// Dependents returns, in no particular order, the records whose status may depend on the proxies of a Gateway: the
// Gateway itself, its ListenerSets and routes, and the policies of its cluster.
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

// NewestObjects returns the keys of all objects that have a status, most recently changed first. It may miss objects
// that are created during the call.
func (s *State) NewestObjects() []record.Key {
	var all []keyWithChangeIndex
	for e := range s.scanEntries() {
		if hasStatus(e.key.Kind) {
			all = append(all, keyWithChangeIndex{&e.key, e.cur.Index})
		}
	}
	return newestFirst(all)
}

// NewestObjectsIn is like NewestObjects, but for one member cluster.
func (s *State) NewestObjectsIn(cluster string) []record.Key {
	var all []keyWithChangeIndex
	for keys := range slices.Chunk(s.ObjectsIn(cluster), 1024) { // Lock per chunk, so that Apply is not blocked.
		s.mu.RLock()
		for _, k := range keys {
			if e := s.entries[k]; e != nil {
				all = append(all, keyWithChangeIndex{&e.key, e.cur.Index})
			}
		}
		s.mu.RUnlock()
	}
	return newestFirst(all)
}

// keyWithChangeIndex is an object's key with the index of its last change.
type keyWithChangeIndex struct {
	key   *record.Key
	index uint64
}

func newestFirst(all []keyWithChangeIndex) []record.Key {
	slices.SortFunc(all, func(a, b keyWithChangeIndex) int { return cmp.Compare(b.index, a.index) })
	out := make([]record.Key, len(all))
	for i, o := range all {
		out[i] = *o.key
	}
	return out
}

// SortedKeys returns the sorted keys of all records of the given kinds. It may miss records that are created during the
// call.
func (s *State) SortedKeys(kinds ...record.Kind) (out []record.Key) {
	for e := range s.scanEntries() {
		if slices.Contains(kinds, e.key.Kind) {
			out = append(out, e.key)
		}
	}
	slices.SortFunc(out, record.Key.Compare)
	return slices.Compact(out)
}

// scanBatchSize is the number of records after which scanEntries releases the lock to let Apply run.
const scanBatchSize = 1024

// scanEntries iterates over the records with the read lock held, but releases the lock between batches. As with any map
// that changes during iteration, each record that exists throughout is yielded exactly once.
func (s *State) scanEntries() iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		s.mu.RLock()
		defer s.mu.RUnlock()
		n := 0
		for _, e := range s.entries {
			if !yield(e) {
				return
			}
			n++
			if n%scanBatchSize == 0 {
				s.mu.RUnlock()
				s.mu.RLock()
			}
		}
	}
}
