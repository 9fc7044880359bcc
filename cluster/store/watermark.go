package store

import (
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Watermarks returns the marks of the newest objects that the records of a shard may have been compiled from. If there
// are none, that is unknown. The caller must not change them.
func (s *Store) Watermarks(shard uint64) record.Marks {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.mem.lastSeq[shard].Marks
}

// withMarks returns watermarks with some replaced. They may go back: an owner can have listed a restored cluster.
func withMarks(old, changed record.Marks) record.Marks {
	if len(changed) == 0 {
		return old
	}
	out := make(record.Marks, len(old))
	maps.Copy(out, old)
	maps.Copy(out, changed)
	return out
}

// inheritedMarks returns the watermarks of the shards that get a new range: those of the shard that had all of it.
func (m *memory) inheritedMarks(changed []Shard) map[uint64]record.Marks {
	out := map[uint64]record.Marks{}
	for _, r := range changed {
		if old, known := m.shards[r.ID]; known && old.Cluster == r.Cluster && old.From == r.From && old.To == r.To {
			continue
		}
		out[r.ID] = nil
		for _, old := range m.shardsOf(r.Cluster) {
			if old.From <= r.From && (old.To == 0 || r.To != 0 && r.To <= old.To) {
				out[r.ID] = m.lastSeq[old.ID].Marks
			}
		}
	}
	return out
}

// writeMarks replaces the watermarks of shards. It writes nothing while there are none, as at earlier levels.
func (st *step) writeMarks(marks map[uint64]record.Marks) error {
	for _, id := range slices.Sorted(maps.Keys(marks)) {
		last := st.m.lastSeq[id]
		if len(last.Marks)+len(marks[id]) == 0 {
			continue
		}
		last.Marks = marks[id]
		st.m.lastSeq[id] = last
		if err := st.write(bucketSeqs, seqKey(id), last); err != nil {
			return err
		}
	}
	return nil
}
