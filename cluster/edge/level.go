package edge

import (
	"cmp"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
)

// Replica is an edge replica that is being fed.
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

// readable returns a change as the edge replica may get it. A record that needs a higher level than the edge replica
// supports becomes a deletion: the edge replica would serve it without the fields that it does not know, or keep an
// earlier version that lacks them.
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

// sharedLevel returns the level that both the group and the edge replica have, by which the latter compiles the
// endpoints of its cluster. It is 0 below the first level at which that matters.
func (s *session) sharedLevel() int {
	if level := min(s.Store.Level(), s.level); level >= format.Overflowing {
		return level
	}
	return 0
}
