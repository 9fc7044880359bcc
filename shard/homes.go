// SPDX-License-Identifier: Apache-2.0

package shard

import "slices"

// A home records the session that originally owned a shard, if the shard has left or must leave that session because
// the session cannot read the shard's cluster. The shard still counts towards the original session's load, and moves
// back when that session can read the cluster again. Otherwise a fault in one cluster would change the sessions' loads,
// and rebalancing would move the shards of other clusters.
type home struct {
	session   string
	recovered bool // the session can read the cluster again
}

// addHomes records in the view the original session of each shard that has moved, or must move, because that session
// cannot read the shard's cluster.
func (l *Leader) addHomes(v *View, live map[string]Heartbeat) {
	next := map[uint64]string{}
	for _, r := range v.Shards {
		session, away := l.homes[r.ID]
		if !away {
			session = r.Owner
		}
		b, lives := live[session]
		unread := v.Unread[session][r.Cluster]
		gone := !lives || v.Vacated[session] || slices.Contains(b.Idle, r.Cluster)
		if gone || r.Placed != "" || session == r.Owner && !unread {
			continue
		}
		if v.homes == nil {
			v.homes = map[uint64]home{}
		}
		next[r.ID], v.homes[r.ID] = session, home{session, !unread && slices.Contains(b.Reads, r.Cluster)}
	}
	l.homes = next
}
