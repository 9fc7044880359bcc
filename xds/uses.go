package xds

import (
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// census records which resources of a table exist, and how many of them refer to each Envoy cluster. It counts only the
// newest version of each resource. With it, streams do not have to iterate over the table.
type census struct {
	existing  bitset
	refCounts []int32 // number of items that refer to each cluster, by cluster id
}

// replace updates the set of existing resources and the reference counts when a resource's new version replaces its old
// one.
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

func (c *census) isClusterReferenced(cluster uint32) bool {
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
		if len(sub.stray.names) > 0 || sub.removing || s.holdsReferenceToCluster(t, cluster) {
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

// holdsReferenceToCluster reports whether any resource of type t that the client has may refer to the given Envoy
// cluster. It looks at the versions that the client last ACKed or reported. Usually the cluster has been deleted, and
// no resource refers to it in its newest version. In that case, only the client's outdated resources are checked.
func (s *stream) holdsReferenceToCluster(t resource.Type, cluster uint32) (found bool) {
	sub, table := &s.types[t], s.table(t)
	if table.isClusterReferenced(cluster) {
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

// usesCluster reports whether the client's version of a resource refers to an Envoy cluster. If that version has the
// same bytes as the newest version, it consults the newest version's list of referenced clusters.
//
// The two lists can differ even though the bytes are equal. When a backend must no longer be used, its routes still
// name its cluster, but the cluster is dropped from their lists. That allows the cluster to be removed from the client,
// and only after the removal does Envoy respond with 500.
func (s *stream) usesCluster(t resource.Type, it *item, cluster uint32) bool {
	if table := s.table(t); table.isNewest(it) {
		it = table.items[it.id]
	}
	return it.uses.has(cluster)
}

// expectsMore reports whether a client that has listeners has yet to request some of their Extensions or routes.
// Secrets need no check, because the client requests them together with the Extensions.
//
// If the client still lacks a listener, resources newer than that listener are ignored. The missing listener already
// keeps the client's acknowledged index from advancing past them. Counting them would stall that index completely
// during a burst of new tenants, when some listener is always missing.
func (s *stream) expectsMore() bool {
	s.fleet.mu.RLock()
	defer s.fleet.mu.RUnlock()
	index := max(s.types[resource.Listener].answered(), s.listened)
	return s.usesECDS && s.hasUnrequestedResource(resource.Extension, index) ||
		s.hasUnrequestedResource(resource.Route, index)
}

// hasUnrequestedResource reports whether the client has yet to request a resource of type t that its listeners refer
// to. It considers only the resources that existed at the given log index.
func (s *stream) hasUnrequestedResource(t resource.Type, index uint64) (found bool) {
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
