package assemble

import (
	"iter"
	"maps"
	"math"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Records is a snapshot of some records of a State. Later changes to the State do not affect it. It shares the decoded
// contents with the State.
type Records struct {
	config  Config
	changes map[record.Key]Change
	drains  map[string]record.Drain
	// isExcerpt means that the records cover too few hosts to decide whether a Gateway uses scoped routes.
	isExcerpt bool
}

// Copy returns the records that a change in a cluster can affect, and the records that they depend on. These are the
// records of the cluster itself and of all clusters that export or import a Service. If cluster is empty, Copy returns
// all records.
func (s *State) Copy(cluster string) Records {
	s.mu.RLock()
	defer s.mu.RUnlock()
	related := map[string]bool{cluster: true, "": true}
	for exporter := range s.exports {
		related[exporter] = true
	}
	for _, backends := range s.imports {
		for k := range backends.All() {
			related[k.Cluster] = true
		}
	}
	out := Records{config: s.config, changes: make(map[record.Key]Change, s.clusters[cluster]), drains: s.drains}
	for k, e := range s.entries {
		if related[k.Cluster] || cluster == "" {
			out.changes[k] = e.change()
		}
	}
	return out
}

// Hash returns the hash of a record's newest content, or "" if the record does not exist.
func (s *State) Hash(k record.Key) string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if e := s.entries[k]; e != nil {
		return e.cur.Hash
	}
	return ""
}

// EachKey is like Keys, but copies nothing. The loop body must not call methods of the State.
func (s *State) EachKey() iter.Seq[record.Key] {
	return func(yield func(record.Key) bool) {
		for e := range s.scanEntries() {
			if !yield(e.key) {
				return
			}
		}
	}
}

// Keys iterates over the keys of the records.
func (r Records) Keys() iter.Seq[record.Key] { return maps.Keys(r.changes) }

// Len returns the number of records.
func (r Records) Len() int { return len(r.changes) }

// Hash returns the hash of a record's newest content, or "" if the record does not exist.
func (r Records) Hash(k record.Key) string {
	if c, ok := r.changes[k]; ok {
		return c.Cur.Hash
	}
	return ""
}

// Assemble builds a State from the records, with the contents in newer applied. A nil content deletes its record.
func (r Records) Assemble(newer map[record.Key]*record.Content) *State {
	changes := make([]Change, 0, len(r.changes)+len(newer))
	for k, c := range r.changes {
		if _, replaced := newer[k]; !replaced {
			changes = append(changes, c)
		}
	}
	for k, content := range newer {
		if old := r.changes[k]; content != nil {
			changes = append(changes, Change{Key: k, Cur: &Content{Content: *content}, Prev: old.Cur, Pins: old.Pins,
				Rollback: old.Rollback})
		}
	}
	s := New(r.config)
	s.drains = r.drains
	if r.isExcerpt {
		s.scopedFrom, s.config.KeepsScopes = math.MaxInt, nil
	}
	s.Apply(changes)
	return s
}
