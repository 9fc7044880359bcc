package xds

import (
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// census sums up the newest items of a table, so that a stream need not look at each of them.
type census struct {
	existing bitset
	users    []int32 // by cluster id: the number of items that refer to it
}

// replace records that an item takes the place of another.
func (c *census) replace(old, it *item) {
	if it.exists() {
		c.existing.add(it.id)
	} else {
		c.existing.remove(it.id)
	}
	old.uses.eachExcept(it.uses, func(cluster uint32) { c.users[cluster]-- })
	it.uses.eachExcept(old.uses, func(cluster uint32) {
		for int(cluster) >= len(c.users) {
			c.users = append(c.users, 0)
		}
		c.users[cluster]++
	})
}

func (c *census) isUsed(cluster uint32) bool {
	return uint(cluster) < uint(len(c.users)) && c.users[cluster] > 0
}

// mayUse reports whether the client may be running a listener or route that refers to a cluster: the version that it
// ACKed last, one that is in flight, or one from an earlier stream that this replica does not know.
func (s *stream) mayUse(cluster uint32, now time.Time) bool {
	for _, t := range []resource.Type{resource.Listener, resource.Route} {
		sub := &s.types[t]
		if !sub.started && now.Before(s.settled) &&
			(t == resource.Listener || len(s.types[resource.Listener].held) > 0) {
			s.wakeAt(s.settled)
			return true
		}
		if len(sub.stray.names) > 0 || sub.removing || s.holdsUser(t, cluster) {
			return true
		}
		for _, r := range sub.inflight {
			if slices.ContainsFunc(r.items, func(it *item) bool { return s.uses(t, it, cluster) }) {
				return true
			}
		}
	}
	return false
}

// holdsUser reports whether a version that the client ACKed last, or reported, may refer to a cluster. The newest
// versions rarely refer to a deleted cluster, so it is usually enough to look at the outdated ones.
func (s *stream) holdsUser(t resource.Type, cluster uint32) (found bool) {
	sub, table := &s.types[t], s.table(t)
	if table.isUsed(cluster) {
		for _, it := range sub.held {
			if s.uses(t, it, cluster) {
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

// uses reports whether the client's version of a resource refers to a cluster. If it has the same bytes as the newest
// version, the references of the newest version count. They can differ: if a backend must no longer be used, the bytes
// of its routes still name its cluster, and Envoy answers 500 only once that cluster is removed.
func (s *stream) uses(t resource.Type, it *item, cluster uint32) bool {
	if table := s.table(t); table.isNewest(it) {
		it = table.items[it.id]
	}
	return it.uses.has(cluster)
}

// expectsMore reports whether the client, which has listeners, still has to request some of the Extensions or routes.
// It requests the secrets of a listener together with its Extensions. What came after a listener that the client still
// lacks does not count: that listener holds the watermark back, and in a burst of tenants there always is one.
func (s *stream) expectsMore() bool {
	s.fleet.mu.RLock()
	defer s.fleet.mu.RUnlock()
	index := max(s.types[resource.Listener].answered(), s.listened)
	return s.extended && s.hasUnrequested(resource.Extension, index) || s.hasUnrequested(resource.Route, index)
}

// hasUnrequested reports whether the listeners that the client is served refer to a resource that existed at an index,
// and that it has not requested.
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
