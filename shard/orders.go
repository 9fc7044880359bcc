// SPDX-License-Identifier: Apache-2.0

package shard

import (
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
)

// Orders tells a replica which member clusters to read. The leader sends it in response to a heartbeat if the group is
// large enough to assign readers. A replica that gets no Orders, for example from a leader of an earlier release, reads
// all clusters.
type Orders struct {
	// Read lists the clusters that the replica must read. It must also read the clusters of the shards that it owns.
	Read []string `json:",omitempty"`
	// Unchanged means that the leader has not assigned readers yet, so the replica keeps reading the same clusters.
	Unchanged bool `json:",omitempty"`
}

// Orders returns the clusters that a session is assigned to read. Nil means that it must read all clusters.
func (l *Leader) Orders(session string) *Orders {
	if !l.hasCrews() {
		return nil
	}
	replica := ReplicaOf(session)
	l.mu.Lock()
	defer l.mu.Unlock()
	out := &Orders{Unchanged: l.crews == nil}
	for _, cluster := range slices.Sorted(maps.Keys(l.crews)) {
		if l.crews[cluster].has(replica) || l.scouts[cluster].replica == replica {
			out.Read = append(out.Read, cluster)
		}
	}
	if report := l.seen[session].Report; report != nil && l.crews != nil {
		for _, c := range report.Clusters { // The replica's --cluster flags may name a cluster unknown to the leader.
			if _, crewed := l.crews[c.Name]; c.Fixed && !crewed {
				out.Read = append(out.Read, c.Name)
			}
		}
	}
	return out
}

// IsLarge reports whether a Raft group with the given member IDs is large enough that only some replicas read each
// cluster. It counts pods rather than IDs, because a pod whose disk was replaced can appear under several member IDs.
func IsLarge(members []string) bool {
	pods := map[string]bool{}
	for _, id := range members {
		pod, _ := store.PodOf(id)
		pods[pod] = true
	}
	return len(pods) > maxSmallGroupSize
}

// Concerns reports whether a replica owns a shard, is the shard's next owner, or was chosen for the shard by an
// operator.
func Concerns(r store.Shard, replica string) bool {
	return ReplicaOf(r.Owner) == replica || ReplicaOf(r.Next) == replica || r.Placed == replica
}

func (l *Leader) hasCrews() bool {
	return l.Members != nil && l.Watched != nil && IsLarge(l.Members()) && len(l.Watched()) > 0
}

// addCrews adds the current reader assignments to a view, along with all inputs needed to compute the next assignments.
func (l *Leader) addCrews(v *View, live map[string]Heartbeat) {
	if !l.hasCrews() {
		l.setReaderAssignments(nil)
		return
	}
	c := crewView{crews: map[string]crew{}, hasReadCluster: map[string]map[string]bool{},
		frozenClusters: map[string]bool{},
		steady:         v.MayMove && len(live) >= len(l.Members())}
	if l.Store.Level() < format.Writers {
		c.leaderReadingAll = ReplicaOf(l.Session)
	}
	for _, cluster := range l.Watched() {
		c.crews[cluster] = l.crews[cluster]
	}
	for _, b := range live {
		for i := 0; b.Report != nil && i < len(b.Report.Held); i++ {
			c.frozenClusters[b.Report.Held[i].Cluster] = true
		}
	}
	for session, b := range live {
		c.hasReadCluster[ReplicaOf(session)] = map[string]bool{}
		for _, cluster := range b.Reads {
			c.hasReadCluster[ReplicaOf(session)][cluster] = true
			c.steady = c.steady && (len(v.Weights[cluster]) > 0 || c.frozenClusters[cluster])
		}
	}
	attempts := readProgressByCluster(live, v.Unread)
	for cluster := range c.crews {
		if a := attempts[cluster]; len(a.reading) == 0 {
			c.frozenClusters[cluster] = true
			for _, replica := range a.synced { // No replica is up to date, so prefer those with an old cache.
				c.hasReadCluster[replica][cluster] = true
			}
		}
	}
	l.mu.Lock()
	l.scouts = nextProbes(l.scouts, c.crews, attempts, l.Now())
	l.mu.Unlock()
	v.crewView = c
}

func (l *Leader) setReaderAssignments(crews map[string]crew) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.crews = crews
}

// planReaderAssignments computes the next reader assignments, and stores them in the view and in the leader.
func (l *Leader) formCrews(v *View) {
	if v.crews != nil {
		v.crews = planReaderAssignments(*v)
		l.setReaderAssignments(v.crews)
	}
}
