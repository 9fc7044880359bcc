// SPDX-License-Identifier: Apache-2.0

package shard

import (
	"maps"
	"slices"
	"time"
)

// scoutTurn is how long one replica tries a cluster that all of its readers have lost, before the next one does.
const scoutTurn = 10 * time.Second

// A scout is a replica outside a crew that tries a cluster: the fault may lie on the way of the crew, and not with the
// API server. They take turns, so that few of them list an API server that comes back. If one succeeds, the readers
// count as unfit, and it takes over.
type scout struct {
	replica string    // "" = the loss is too recent
	until   time.Time // the end of its turn
}

// nextScouts returns the scouts of the clusters that no live session reads.
func nextScouts(scouts map[string]scout, clusters []string, live map[string]Heartbeat, now time.Time) map[string]scout {
	next := map[string]scout{}
	for _, cluster := range clusters {
		read, listing, idle := false, false, []string(nil)
		for _, session := range slices.Sorted(maps.Keys(live)) {
			b := live[session]
			read = read || slices.Contains(b.Reads, cluster)
			if c, reported := b.cluster(cluster); c.Idle {
				idle = append(idle, ReplicaOf(session))
			} else if reported && !c.Disconnected {
				listing = true
			}
		}
		s, known := scouts[cluster]
		due := s.until
		if listing {
			due = due.Add(listPatience)
		}
		switch {
		case read:
			continue
		case !known:
			s.until = now.Add(lostFor)
		case len(idle) > 0 && !now.Before(due):
			after := slices.IndexFunc(idle, func(replica string) bool { return replica > s.replica })
			s = scout{idle[max(after, 0)], now.Add(scoutTurn)}
		}
		next[cluster] = s
	}
	return next
}

// cluster returns what a heartbeat reports of a member cluster.
func (b Heartbeat) cluster(name string) (_ ClusterReport, reported bool) {
	for i := 0; b.Report != nil && i < len(b.Report.Clusters); i++ {
		if b.Report.Clusters[i].Name == name {
			return b.Report.Clusters[i], true
		}
	}
	return ClusterReport{}, false
}
