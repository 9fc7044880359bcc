package shard

import "maps"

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

// vacateOutdated moves all shards away from older compilers if there are AccessPolicies. It waits for a session's own
// heartbeat: otherwise every election would empty the replicas that are heard last, and may depose the new leader.
func (l *Leader) vacateOutdated(v *View, live map[string]Heartbeat) {
	if len(v.Outdated) == 0 || l.Guarded == nil || !l.Guarded() {
		return
	}
	all := maps.Clone(v.Outdated)
	maps.DeleteFunc(all, func(session string, _ bool) bool { return live[session].assumed })
	maps.Copy(all, v.Vacated)
	v.Vacated = all
}
