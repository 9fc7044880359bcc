package shard

import (
	"slices"
	"time"
)

// unreadFor is how long a session may be unable to read a member cluster before its shards of that cluster move to a
// session that can. A session that has just started may still be listing objects.
const unreadFor = 10 * time.Second

// lostFor replaces unreadFor for a session that knows that it misses changes. It is longer than the replicas differ in
// noticing that an API server is gone, or back.
const lostFor = 2 * time.Second

// unreadClusters tracks which live sessions cannot read which member clusters.
type unreadClusters struct {
	since map[string]map[string]time.Time // session -> member cluster -> when it was first found unreadable
}

// update takes the current heartbeats. It returns, by session, the clusters that the session has been unable to read
// for unreadFor or lostFor, although another session reads them. If no session reads a cluster, its shards stay where
// they are.
func (r *unreadClusters) update(live map[string]Heartbeat, now time.Time) (unread map[string]map[string]bool) {
	read := map[string]bool{}
	for _, b := range live {
		for _, c := range b.Reads {
			read[c] = true
		}
	}
	since := map[string]map[string]time.Time{}
	unread = map[string]map[string]bool{}
	for s, b := range live {
		since[s], unread[s] = map[string]time.Time{}, map[string]bool{}
		for c := range read {
			if slices.Contains(b.Reads, c) || slices.Contains(b.Idle, c) {
				continue
			}
			at, known := r.since[s][c]
			if !known {
				at = now
			}
			since[s][c] = at
			if now.Sub(at) >= unreadFor || now.Sub(at) >= lostFor && slices.Contains(b.Lost, c) {
				unread[s][c] = true
			}
		}
	}
	r.since = since
	return unread
}
