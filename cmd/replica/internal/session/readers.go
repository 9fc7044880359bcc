package session

import (
	"slices"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/format"
)

// duty says which member clusters the leader wants this replica to read.
type duty struct {
	all      bool // as in a small group, or under a leader of an earlier release
	clusters []string
}

// Needed returns a function that reports whether this replica must read a member cluster now. Until a leader has
// answered, the replica of a large group reads only those of its former shards.
func (s *Session) Needed() func(cluster string) bool {
	d := s.orders.Load()
	if d == nil {
		var known []string
		for _, r := range s.Store.Replicas() {
			known = append(known, r.ID)
		}
		d = &duty{all: !shard.IsLarge(known)}
	}
	if d.all || s.readsAll() {
		return func(string) bool { return true }
	}
	ordered := map[string]bool{}
	for _, cluster := range d.clusters {
		ordered[cluster] = true
	}
	_, shards := s.Store.Table()
	for _, r := range shards {
		if shard.Concerns(r, s.Group.ID()) {
			ordered[r.Cluster] = true
		}
	}
	return func(cluster string) bool { return ordered[cluster] }
}

// readsAll reports whether this replica leads a group that cannot have other writers yet.
func (s *Session) readsAll() bool { return s.Group.IsLeader() && s.Store.Level() < format.Writers }

// isSpare reports whether this replica is one of a large group on which nothing of a cluster depends yet.
func (s *Session) isSpare(cluster string) bool {
	_, shards := s.Store.Table()
	return !s.readsAll() && shard.IsLarge(s.memberIDs()) &&
		!slices.ContainsFunc(shards, func(r store.Shard) bool { return r.Cluster == cluster && r.Owner == s.ID })
}

// reader implements relay.Relay.Reader. A replica that does not lead knows no writers. If it belongs to a large group
// and has not read the cluster, it takes the owner of the first shard, which normally is the writer.
func (s *Session) reader(cluster string) string {
	if named, _ := s.Leader.Writers(); s.Group.IsLeader() && named[cluster].Session != "" {
		return shard.ReplicaOf(named[cluster].Session)
	}
	if s.Manager.Synced(cluster) || !shard.IsLarge(s.memberIDs()) {
		return s.Group.ID()
	}
	_, shards := s.Store.Table()
	for _, r := range shards {
		if r.Cluster == cluster && r.From == 0 && r.Owner != "" {
			return shard.ReplicaOf(r.Owner)
		}
	}
	return s.Group.ID()
}

// renamed implements relay.Relay.Renamed.
func (s *Session) renamed() <-chan struct{} {
	_, changed := s.Leader.Writers()
	return changed
}

// Writers returns the replica that writes to each member cluster, or nil unless this replica leads.
func (m *Membership) Writers() map[string]string {
	s := m.Session()
	if s == nil || !s.Group.IsLeader() {
		return nil
	}
	named, _ := s.Leader.Writers()
	out := make(map[string]string, len(named))
	for cluster, w := range named {
		out[cluster] = shard.ReplicaOf(w.Session)
	}
	return out
}
