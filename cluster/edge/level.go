package edge

import (
	"cmp"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
)

// Replica describes an edge replica that is connected to a Feed.
type Replica struct {
	Cluster, Pod string
	Level        int // highest format level that it supports
}

// Replicas returns the edge replicas that this replica feeds, sorted by cluster and pod.
func (f *Feed) Replicas() []Replica {
	f.mu.Lock()
	defer f.mu.Unlock()
	var out []Replica
	for s := range f.sessions {
		out = append(out, Replica{Cluster: s.cluster, Pod: s.pod, Level: s.level})
	}
	slices.SortFunc(out, func(a, b Replica) int {
		return cmp.Or(cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.Pod, b.Pod), cmp.Compare(a.Level, b.Level))
	})
	return out
}

// readable returns the store change to send to the edge replica: c itself if the edge replica supports the format level
// that the record needs, and otherwise a deletion of the record. Without the deletion, the edge replica would serve the
// record minus the fields that it does not know, or keep an earlier version that lacks those fields.
func (s *session) readable(c store.Change) store.Change {
	needs := (*store.Record).Needs
	if s.needs != nil {
		needs = s.needs
	}
	if c.Record == nil || needs(c.Record) <= s.level {
		return c
	}
	s.log.Error("an edge replica is too old for a record and does not serve it: run fleetgate cluster upgrade",
		"record", c.Key.String())
	return store.Change{Index: c.Index, Key: c.Key}
}

// sharedLevel returns the highest format level that both the Raft group and the edge replica support. The edge replica
// compiles its cluster's endpoints at that level. sharedLevel returns 0 if that level is below format.Overflowing, the
// first level that affects endpoints.
func (s *session) sharedLevel() int {
	if level := min(s.Store.Level(), s.level); level >= format.Overflowing {
		return level
	}
	return 0
}
