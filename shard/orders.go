// SPDX-License-Identifier: Apache-2.0

package shard

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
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
	if slices.Contains(l.heirs, replica) {
		return nil
	}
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
		pods[id[:max(strings.LastIndexByte(id, '-'), 0)]] = true
	}
	return len(pods) > readers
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
		l.setCrews(nil, nil)
		return
	}
	c := crewView{crews: map[string]crew{}, leader: ReplicaOf(l.Session), warm: map[string]map[string]bool{},
		frozen: map[string]bool{}, steady: v.MayMove && len(live) >= len(l.Members())}
	for _, cluster := range l.Watched() {
		entry, _ := l.Store.Cluster(cluster)
		c.crews[cluster], c.frozen[cluster] = l.crews[cluster], entry.Paused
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
	scouts := nextScouts(l.scouts, l.Watched(), live, l.Now())
	for cluster := range scouts { // A copy that is out of date is still better than none.
		for session, b := range live {
			if report, _ := b.cluster(cluster); report.Synced {
				c.warm[ReplicaOf(session)][cluster] = true
			}
		}
	}
	l.mu.Lock()
	l.scouts = scouts
	l.mu.Unlock()
	c.unfit = l.failed.update(live, l.unread, c.frozen, l.Now())
	v.crewView = c
}

// setCrews publishes crews. heirs are the replicas that read all clusters, because one of them is to lead next.
func (l *Leader) setCrews(crews map[string]crew, heirs []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.crews, l.heirs = crews, heirs
}

// formCrews replaces the crews of a view with the next ones.
func (l *Leader) formCrews(v *View) {
	if v.crews == nil {
		return
	}
	var heirs []string
	if (v.Vacated[l.Session] || len(v.unfit[v.leader]) > 0) && l.Voters != nil {
		heirs = l.Voters()
	}
	v.crews = formCrews(*v)
	l.setCrews(v.crews, heirs)
}

const (
	// listPatience is how long a replica that is connected to a cluster may take to read it, before its crew gives up.
	listPatience = 2 * time.Minute
	// unfitFor is how long a replica that failed to read a cluster is kept out of its crew. A timeout is needed because
	// the replica stops reading the cluster, and so cannot report that it has recovered.
	unfitFor = 5 * time.Minute
)

// failedReaders holds, by replica and cluster, when a replica last failed to read a cluster that others read.
type failedReaders map[[2]string]time.Time

// update takes the current heartbeats, and returns crewView.unfit. A paused cluster cannot be read anew.
func (f *failedReaders) update(live map[string]Heartbeat, unread unreadClusters, frozen map[string]bool,
	now time.Time) map[string]map[string]bool {
	if *f == nil {
		*f = failedReaders{}
	}
	for session, b := range live {
		for cluster, since := range unread.since[session] {
			if d := now.Sub(since); d >= lostFor && slices.Contains(b.Lost, cluster) ||
				d >= listPatience && !frozen[cluster] {
				(*f)[[2]string{ReplicaOf(session), cluster}] = now
			}
		}
		for _, cluster := range b.Reads {
			delete(*f, [2]string{ReplicaOf(session), cluster})
		}
	}
	maps.DeleteFunc(*f, func(_ [2]string, at time.Time) bool { return now.Sub(at) >= unfitFor })
	out := map[string]map[string]bool{}
	for at := range *f {
		if out[at[0]] == nil {
			out[at[0]] = map[string]bool{}
		}
		out[at[0]][at[1]] = true
	}
	return out
}
