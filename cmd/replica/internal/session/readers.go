package session

import (
	"slices"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/shard"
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
	if d.all || s.Group.IsLeader() {
		return func(string) bool { return true }
	}
	ordered := slices.Clone(d.clusters)
	_, shards := s.Store.Table()
	for _, r := range shards {
		if shard.Concerns(r, s.Group.ID()) {
			ordered = append(ordered, r.Cluster)
		}
	}
	return func(cluster string) bool { return slices.Contains(ordered, cluster) }
}

// isSpare reports whether this replica is one of a large group on which nothing of a cluster depends yet.
func (s *Session) isSpare(cluster string) bool {
	_, shards := s.Store.Table()
	return !s.Group.IsLeader() && shard.IsLarge(s.memberIDs()) &&
		!slices.ContainsFunc(shards, func(r store.Shard) bool { return r.Cluster == cluster && r.Owner == s.ID })
}

// ReaderFor returns the replica that should answer a question about an object in place of this one, "" = none. It is
// the owner of the object's shard, if this replica belongs to a large group and has not read the cluster.
func (s *Session) ReaderFor(k store.Key) string {
	_, shards := s.Store.Table()
	i := slices.IndexFunc(shards, func(r store.Shard) bool { return r.Covers(k) })
	if i < 0 || s.Manager.Synced(k.Cluster) || shards[i].Owner == s.ID || !shard.IsLarge(s.memberIDs()) {
		return ""
	}
	return shard.ReplicaOf(shards[i].Owner)
}
