package shard

import (
	"maps"

	"github.com/fleetgate/fleetgate/translate/format"
)

// kindAccess is the kind name of AccessPolicy. Compilers of earlier releases do not know this kind, and would serve the
// policy's targets unprotected.
const kindAccess = "AccessPolicy"

// Guarded reports whether some member cluster has an AccessPolicy.
func (m *Manager) Guarded() bool {
	m.mu.Lock()
	caches := maps.Clone(m.caches)
	m.mu.Unlock()
	for _, c := range caches {
		if c.hasAccessPolicy() {
			return true
		}
	}
	return false
}

func (c *cache) hasAccessPolicy() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.guards > 0
}

// vacateOutdated makes the planner move all shards away from sessions whose compilers predate AccessPolicy, if any
// AccessPolicy exists. A session whose compiler is outdated in any other way keeps its shards, because the Raft group's
// format level determines what a compiler writes.
//
// A session loses its shards only after this leader has received a heartbeat from it, which gives the session's format
// level. Otherwise every election would take the shards from the replicas whose heartbeats arrive last.
func (l *Leader) vacateOutdated(v *View, live map[string]Heartbeat) {
	unaware := maps.Clone(v.Outdated)
	maps.DeleteFunc(unaware, func(s string, _ bool) bool { return live[s].assumed || live[s].Level >= format.Policies })
	if len(unaware) == 0 || l.Guarded == nil || !l.Guarded() {
		return
	}
	all := maps.Clone(unaware)
	maps.Copy(all, v.Vacated)
	v.Vacated, v.unaware = all, unaware
}
