// SPDX-License-Identifier: Apache-2.0

package shard

import (
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
)

// Orders is the leader's answer to a heartbeat in a group whose clusters have crews. Without an answer, as from an
// earlier release, a replica reads all clusters.
type Orders struct {
	// Read lists the clusters that the replica must read, beside those of its shards.
	Read []string `json:",omitempty"`
	// Unchanged means that the leader has not formed its crews yet, so that the last orders still hold.
	Unchanged bool `json:",omitempty"`
}

// Orders returns those for a session, nil = it must read all clusters.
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
		for _, c := range report.Clusters { // The leader may not have been given its --cluster yet.
			if _, crewed := l.crews[c.Name]; c.Fixed && !crewed {
				out.Read = append(out.Read, c.Name)
			}
		}
	}
	return out
}

// IsLarge reports whether a group with some members is so large that its clusters have crews. The disks of one pod
// count as one member.
func IsLarge(members []string) bool {
	pods := map[string]bool{}
	for _, id := range members {
		pod, _ := store.PodOf(id)
		pods[pod] = true
	}
	return len(pods) > smallGroup
}

// Concerns reports whether a replica owns a shard, is about to, or was chosen for it by an operator.
func Concerns(r store.Shard, replica string) bool {
	return ReplicaOf(r.Owner) == replica || ReplicaOf(r.Next) == replica || r.Placed == replica
}

func (l *Leader) hasCrews() bool {
	return l.Members != nil && l.Watched != nil && IsLarge(l.Members()) && len(l.Watched()) > 0
}

// addCrews adds the present crews to a view, with all that their next ones depend on.
func (l *Leader) addCrews(v *View, live map[string]Heartbeat) {
	if !l.hasCrews() {
		l.setCrews(nil)
		return
	}
	c := crewView{crews: map[string]crew{}, warm: map[string]map[string]bool{}, frozen: map[string]bool{},
		steady: v.MayMove && len(live) >= len(l.Members())}
	if l.Store.Level() < format.Writers {
		c.leader = ReplicaOf(l.Session)
	}
	for _, cluster := range l.Watched() {
		c.crews[cluster] = l.crews[cluster]
	}
	for _, b := range live {
		for i := 0; b.Report != nil && i < len(b.Report.Held); i++ {
			c.frozen[b.Report.Held[i].Cluster] = true
		}
	}
	for session, b := range live {
		c.warm[ReplicaOf(session)] = map[string]bool{}
		for _, cluster := range b.Reads {
			c.warm[ReplicaOf(session)][cluster] = true
			c.steady = c.steady && (len(v.Weights[cluster]) > 0 || c.frozen[cluster])
		}
	}
	attempts := attemptsOf(live, v.Unread)
	for cluster := range c.crews {
		if a := attempts[cluster]; len(a.reading) == 0 {
			c.frozen[cluster] = true
			for _, replica := range a.synced { // A copy that is out of date is still better than none.
				c.warm[replica][cluster] = true
			}
		}
	}
	l.mu.Lock()
	l.scouts = nextScouts(l.scouts, c.crews, attempts, l.Now())
	l.mu.Unlock()
	v.crewView = c
}

func (l *Leader) setCrews(crews map[string]crew) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.crews = crews
}

// formCrews replaces the crews of a view with the next ones.
func (l *Leader) formCrews(v *View) {
	if v.crews != nil {
		v.crews = formCrews(*v)
		l.setCrews(v.crews)
	}
}
