// SPDX-License-Identifier: Apache-2.0

package shard

import (
	"maps"
	"slices"
	"time"
)

const (
	// probeDuration is how long one replica probes a cluster before the next replica takes over.
	probeDuration = 10 * time.Second
	// probeExtension is how much longer a probe lasts while some replica is listing or reading the cluster.
	probeExtension = 2 * time.Minute
)

// A scout is a replica's turn at probing a member cluster, that is, at trying to read it although other replicas are
// assigned to do so. Probing starts when some or all of the assigned readers cannot read the cluster, because the fault
// may be in their network path rather than in the API server. Replicas probe one at a time, so that few of them send
// list requests to an API server that has just recovered. A replica whose probe succeeds keeps reading until the
// assigned readers have recovered.
type scout struct {
	replica  string    // the probing replica; empty if the readers' failure is too recent to start probing
	deadline time.Time // when the next replica takes over
}

// readProgress describes how far the live replicas have got in reading one member cluster. The lists are sorted.
type readProgress struct {
	reading    []string // replicas that have read the cluster and are not known to lag behind another replica
	synced     []string // replicas that have cached the cluster's objects, however old the cache is
	idle       []string
	anyBehind  bool // some replica is known to lag behind another
	anyListing bool // some replica is connected, but has not finished listing the cluster's objects
}

// readProgressByCluster returns the read progress of each cluster. unread is View.Unread: for each session, the
// clusters that it reads less well than another session does.
func readProgressByCluster(live map[string]Heartbeat, unread map[string]map[string]bool) map[string]readProgress {
	out := map[string]readProgress{}
	for _, session := range slices.Sorted(maps.Keys(live)) {
		b, replica := live[session], ReplicaOf(session)
		for _, cluster := range b.Reads {
			if a := out[cluster]; !unread[session][cluster] {
				a.reading = append(a.reading, replica)
				out[cluster] = a
			}
		}
		for i := 0; b.Report != nil && i < len(b.Report.Clusters); i++ {
			c := b.Report.Clusters[i]
			a := out[c.Name]
			switch {
			case c.Idle:
				a.idle = append(a.idle, replica)
			case c.Synced:
				a.synced = append(a.synced, replica)
			case !c.Disconnected:
				a.anyListing = true
			}
			a.anyBehind = a.anyBehind || unread[session][c.Name]
			out[c.Name] = a
		}
	}
	return out
}

// nextProbes returns, for each cluster that lacks working readers, the replica that should probe it.
func nextProbes(scouts map[string]scout, crews map[string]crew, all map[string]readProgress,
	now time.Time) map[string]scout {
	next := map[string]scout{}
	for cluster, c := range crews {
		a := all[cluster]
		fails := func(replica string) bool { return !slices.Contains(a.reading, replica) }
		s, known := scouts[cluster]
		due := s.deadline
		// Let the probe last longer if a replica is still listing the cluster, or already reads it. What is missing may
		// be a kind that no replica can list, so quick changes of the probing replica would not help.
		if a.anyListing || len(a.reading) > 0 && s.replica != "" {
			due = due.Add(probeExtension)
		}
		switch {
		case !fails(s.replica) && slices.ContainsFunc(slices.Concat(c.owners, c.standbys), fails):
		case len(a.reading) >= readersPerCluster, len(a.reading) > 0 && !a.anyBehind:
			continue
		case !known && len(a.reading) == 0: // No replica reads the cluster, so its changes are blocked.
			s.deadline = now.Add(probeDuration / 5)
		case !known:
			s.deadline = now.Add(probeDuration)
		case len(a.idle) > 0 && !now.Before(due):
			after := slices.IndexFunc(a.idle, func(replica string) bool { return replica > s.replica })
			s = scout{a.idle[max(after, 0)], now.Add(probeDuration)}
		}
		next[cluster] = s
	}
	return next
}
