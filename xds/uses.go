package xds

import (
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// census summarizes the newest items of a table, so that a stream does not have to iterate over them.
type census struct {
	existing  bitset
	refCounts []int32 // number of items that refer to each cluster, by cluster id
}

// replace updates the census when a new item replaces old.
func (c *census) replace(old, it *item) {
	if it.exists() {
		c.existing.add(it.id)
	} else {
		c.existing.remove(it.id)
	}
	old.uses.eachExcept(it.uses, func(cluster uint32) { c.refCounts[cluster]-- })
	it.uses.eachExcept(old.uses, func(cluster uint32) {
		for int(cluster) >= len(c.refCounts) {
			c.refCounts = append(c.refCounts, 0)
		}
		c.refCounts[cluster]++
	})
}

func (c *census) isUsed(cluster uint32) bool {
	return uint(cluster) < uint(len(c.refCounts)) && c.refCounts[cluster] > 0
}

// mayUse reports whether the client may be running a listener or route that refers to a cluster. It considers the
// versions that the client ACKed last, versions in flight, and versions from an earlier stream that this replica does
// not know.
func (s *stream) mayUse(cluster uint32, now time.Time) bool {
	for _, t := range []resource.Type{resource.Listener, resource.Route} {
		sub := &s.types[t]
		if !sub.started && now.Before(s.settled) &&
			(t == resource.Listener || len(s.types[resource.Listener].held) > 0) {
			s.wakeAt(s.settled)
			return true
		}
		if len(sub.stray.names) > 0 || sub.removing || s.holdsReference(t, cluster) {
			return true
		}
		for _, r := range sub.inflight {
			if slices.ContainsFunc(r.items, func(it *item) bool { return s.usesCluster(t, it, cluster) }) {
				return true
			}
		}
	}
	return false
}

// holdsReference reports whether a version that the client ACKed last, or reported, may refer to a cluster. The newest
// versions rarely refer to a deleted cluster, so it is usually enough to check the outdated versions.
func (s *stream) holdsReference(t resource.Type, cluster uint32) (found bool) {
	sub, table := &s.types[t], s.table(t)
	if table.isUsed(cluster) {
		for _, it := range sub.held {
			if s.usesCluster(t, it, cluster) {
				return true
			}
		}
	}
	sub.outdated.each(func(id uint32) {
		it := sub.held[id]
		if it == nil || !it.opaque && table.isNewest(it) {
			sub.outdated.remove(id)
			return
		}
		found = found || it.opaque || it.uses.has(cluster)
	})
	return found
}

// isNewest reports whether an item has the same bytes as the newest version of its resource.
func (t *table) isNewest(it *item) bool {
	newest := t.items[it.id]
	return newest.exists() && newest.version == it.version
}

// usesCluster reports whether the client's version of a resource refers to a cluster. If that version has the same
// bytes as the newest version, the references of the newest version apply. The references can differ: when a backend
// must no longer be used, the bytes of its routes still name its cluster, and Envoy answers 500 only once that cluster
// is removed.
func (s *stream) usesCluster(t resource.Type, it *item, cluster uint32) bool {
	if table := s.table(t); table.isNewest(it) {
		it = table.items[it.id]
	}
	return it.uses.has(cluster)
}

// expectsMore reports whether a client that has listeners has yet to request some of their Extensions or routes. The
// client requests a listener's secrets together with its Extensions. Resources that are newer than a listener that the
// client still lacks are ignored. That listener already holds the watermark back, and while tenants are added in a
// burst, there always is such a listener.
func (s *stream) expectsMore() bool {
	s.fleet.mu.RLock()
	defer s.fleet.mu.RUnlock()
	index := max(s.types[resource.Listener].answered(), s.listened)
	return s.usesECDS && s.hasUnrequested(resource.Extension, index) || s.hasUnrequested(resource.Route, index)
}

// hasUnrequested reports whether the client's listeners refer to a resource of type t that existed at index, and that
// the client has not requested.
func (s *stream) hasUnrequested(t resource.Type, index uint64) (found bool) {
	sub, table := &s.types[t], s.table(t)
	if sub.wildcard {
		return false
	}
	table.existing.eachExcept(sub.named, func(id uint32) {
		it := table.items[id]
		found = found || it.absent < index && (t != resource.Route || !s.isOfOtherForm(it))
	})
	return found
}

// isWarming reports whether the client still lacks an Extension, route or secret that it has requested. Envoy puts a
// listener into service only when it has them all.
func (s *stream) isWarming() (lacks bool) {
	for _, t := range []resource.Type{resource.Secret, resource.Extension, resource.Route} {
		sub, table := &s.types[t], s.table(t)
		sub.named.eachExcept(sub.acked, func(id uint32) {
			lacks = lacks || table.existing.has(id) && sub.rejected[id] == nil
		})
	}
	return lacks
}
