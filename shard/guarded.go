package shard

import (
	"maps"

	"github.com/fleetgate/fleetgate/translate/format"
)

// kindAccess is the kind of the policy that restricts access. A compiler of an earlier release does not know it, and
// would serve its targets to everybody.
const kindAccess = "AccessPolicy"

// Guarded reports whether some member cluster has an AccessPolicy.
func (m *Manager) Guarded() bool {
	m.mu.Lock()
	caches := maps.Clone(m.caches)
	m.mu.Unlock()
	for _, c := range caches {
		if c.guarded() {
			return true
		}
	}
	return false
}

func (c *cache) guarded() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.guards > 0
}

// vacateOutdated moves all shards away from the compilers that know no AccessPolicy, if there is one. Later compilers
// keep their shards, because the format level decides what they write. It waits for a session's own heartbeat:
// otherwise every election would empty the replicas that are heard last.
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
