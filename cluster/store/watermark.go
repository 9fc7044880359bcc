package store

import (
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Watermarks returns, for each kind and namespace of a member cluster, the newest resourceVersion from which a shard's
// records may have been compiled. An empty result means that the versions are unknown. The caller must not modify the
// result.
func (s *Store) Watermarks(shard uint64) record.Marks {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.mem.lastSeq[shard].Marks
}

// withMarks returns the old watermarks, overwritten with the changed ones. A changed watermark wins even if it is
// lower, because the member cluster may have been restored from a backup, which lowers its revisions.
func withMarks(old, changed record.Marks) record.Marks {
	if len(changed) == 0 {
		return old
	}
	out := make(record.Marks, len(old))
	maps.Copy(out, old)
	maps.Copy(out, changed)
	return out
}

// inheritedMarks returns the watermarks for each shard that gets a new hash range. A shard inherits the watermarks of
// the old shard that covered its whole range, if there is one.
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

// writeMarks replaces the watermarks of shards. It skips a shard that has neither old nor new watermarks, so it writes
// nothing at the format levels that predate watermarks.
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
