package store

import (
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Drains returns the current drain percentage of each member cluster that was ever drained, sorted by cluster. A drain
// shifts requests away from a cluster.
func (s *Store) Drains() []record.Drain {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.mem.drains()
}

func (m *memory) drains() (out []record.Drain) {
	for _, name := range slices.Sorted(maps.Keys(m.clusters)) {
		if c := m.clusters[name]; c.DrainIndex != 0 {
			out = append(out, record.Drain{Cluster: name, Percent: c.Drained, Index: c.DrainIndex})
		}
	}
	return out
}

// announceDrains puts the current drains of all clusters into the event that the store publishes for this log entry. It
// is called after a drain has changed.
func (st *step) announceDrains() { st.event.DrainsMoved, st.event.Drains = true, st.m.drains() }

// copyDrains replaces the drain percentages of all member clusters in an edge replica's store. In that store, a member
// cluster's entry holds nothing but its drain, so whole entries are deleted and rewritten.
func (st *step) copyDrains(drains []record.Drain) error {
	old := st.m.drains()
	if slices.Equal(old, drains) {
		return nil
	}
	for _, d := range old {
		delete(st.m.clusters, d.Cluster)
		if err := st.write(bucketMembers, []byte(d.Cluster), nil); err != nil {
			return err
		}
	}
	for _, d := range drains {
		c := Cluster{Name: d.Cluster, Drained: d.Percent, DrainIndex: d.Index}
		st.m.clusters[c.Name] = c
		if err := st.write(bucketMembers, []byte(c.Name), c); err != nil {
			return err
		}
	}
	st.announceDrains()
	return nil
}
