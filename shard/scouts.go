// SPDX-License-Identifier: Apache-2.0

package shard

import (
	"maps"
	"slices"
	"time"
)

const (
	// scoutTurn is how long one replica tries a cluster, before the next one does.
	scoutTurn = 10 * time.Second
	// listPatience is how much longer a turn lasts while a replica lists the cluster, or another one reads it.
	listPatience = 2 * time.Minute
)

// A scout is a replica outside a crew that tries a cluster which the crew, or a part of it, cannot read: the fault may
// lie on the way of the crew, and not with the API server. Scouts take turns, so that few of them list an API server
// that comes back. One that succeeds stays until the crew has recovered.
type scout struct {
	replica string    // "" = the loss is too recent
	until   time.Time // the end of its turn
}

// attempts says how far the live replicas have got with one member cluster. The lists are sorted.
type attempts struct {
	reading []string // They have read it, and are not known to be worse than another.
	synced  []string // They have a copy, of whatever age.
	idle    []string
	behind  bool // Some replica is known to be worse than another.
	listing bool // Some replica is connected, and has no copy yet.
}

// attemptsOf returns the attempts by cluster. unread is View.Unread.
func attemptsOf(live map[string]Heartbeat, unread map[string]map[string]bool) map[string]attempts {
	out := map[string]attempts{}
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
				a.listing = true
			}
			a.behind = a.behind || unread[session][c.Name]
			out[c.Name] = a
		}
	}
	return out
}

// nextScouts returns the scouts of the clusters that lack readers.
func nextScouts(scouts map[string]scout, crews map[string]crew, all map[string]attempts,
	now time.Time) map[string]scout {
	next := map[string]scout{}
	for cluster, c := range crews {
		a := all[cluster]
		fails := func(replica string) bool { return !slices.Contains(a.reading, replica) }
		s, known := scouts[cluster]
		due := s.until
		if a.listing || len(a.reading) > 0 && s.replica != "" { // A kind that fails for all is no reason to list often.
			due = due.Add(listPatience)
		}
		switch {
		case !fails(s.replica) && slices.ContainsFunc(slices.Concat(c.owners, c.standbys), fails):
		case len(a.reading) >= readers, len(a.reading) > 0 && !a.behind:
			continue
		case !known && len(a.reading) == 0: // Changes wait meanwhile.
			s.until = now.Add(scoutTurn / 5)
		case !known:
			s.until = now.Add(scoutTurn)
		case len(a.idle) > 0 && !now.Before(due):
			after := slices.IndexFunc(a.idle, func(replica string) bool { return replica > s.replica })
			s = scout{a.idle[max(after, 0)], now.Add(scoutTurn)}
		}
		next[cluster] = s
	}
	return next
}
