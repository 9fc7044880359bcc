package shard

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/translate/record"
)

// lags detects sessions whose copy of a cluster is behind another session's copy, by comparing their marks
// (record.Mark). If a cluster is equally slow for all sessions, no session lags.
type lags struct {
	mu        sync.Mutex
	byReplica map[string]*sessionMarks // by replica
}

// sessionMarks holds the marks that one session has reported to the leader. It is kept across Raft terms, because the
// session also remembers which marks it has already sent.
type sessionMarks struct {
	session string
	marks   map[string]record.Marks   // by cluster
	missing map[string]missingChanges // by cluster
}

// missingChanges holds marks that a session has not reached yet, and the time at which other sessions were seen to have
// them.
type missingChanges struct {
	marks record.Marks
	since time.Time
}

// take records the marks of a heartbeat.
func (l *lags) take(b Heartbeat) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.byReplica[ReplicaOf(b.Session)]
	if r == nil || r.session != b.Session {
		r = &sessionMarks{session: b.Session, marks: map[string]record.Marks{}}
		if l.byReplica == nil {
			l.byReplica = map[string]*sessionMarks{}
		}
		l.byReplica[ReplicaOf(b.Session)] = r
	}
	maps.Copy(r.marks, b.Marks)
	reads := make(map[string]bool, len(b.Reads))
	for _, cluster := range b.Reads {
		reads[cluster] = true
	}
	maps.DeleteFunc(r.marks, func(cluster string, _ record.Marks) bool { return !reads[cluster] })
}

// update finds the live sessions that lack a change that another session has. It returns the time since which each has
// lagged, by session and cluster.
func (l *lags) update(live map[string]Heartbeat, now time.Time) map[string]map[string]time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	copies := map[string][]record.Marks{}
	for _, r := range l.byReplica {
		if b, ok := live[r.session]; ok && !b.assumed {
			for cluster, marks := range r.marks {
				copies[cluster] = append(copies[cluster], marks)
			}
		}
	}
	out := map[string]map[string]time.Time{}
	for _, r := range l.byReplica {
		before := r.missing
		r.missing = map[string]missingChanges{}
		if b, ok := live[r.session]; !ok || b.assumed {
			continue
		}
		out[r.session] = map[string]time.Time{}
		for cluster, own := range r.marks {
			if next := before[cluster].advance(own, copies[cluster], now); len(next.marks) > 0 {
				r.missing[cluster], out[r.session][cluster] = next, next.since
			}
		}
	}
	return out
}

// advance returns the marks in k that the session's copy has still not reached. If none remain, it returns the marks
// that the copy lacks now. Only marks with a Sum are compared, because a copy that holds back deletions differs from
// other copies on purpose.
func (k missingChanges) advance(own record.Marks, all []record.Marks, now time.Time) missingChanges {
	lacks := func(place record.Place, m record.Mark) bool {
		mine, followed := own[place]
		return followed && (mine.Sum != 0 || mine == record.Mark{}) && !mine.Covers(m)
	}
	maps.DeleteFunc(k.marks, func(place record.Place, m record.Mark) bool {
		has := func(other record.Marks) bool { return other[place].Covers(m) }
		return !lacks(place, m) || !slices.ContainsFunc(all, has)
	})
	if len(k.marks) > 0 {
		return k
	}
	k = missingChanges{since: now}
	for _, other := range all {
		for place, m := range other {
			if m.Sum != 0 && m.Ahead == 0 && m.Revision > k.marks[place].Revision && lacks(place, m) {
				if k.marks == nil {
					k.marks = record.Marks{}
				}
				k.marks[place] = m
			}
		}
	}
	return k
}

// explain returns b with a problem added to its report for each cluster in which the session lags. A session cannot
// detect its own lag.
func (l *lags) explain(b Heartbeat, now time.Time) Heartbeat {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.byReplica[ReplicaOf(b.Session)]
	if r == nil || r.session != b.Session || b.Report == nil {
		return b
	}
	for _, cluster := range slices.Sorted(maps.Keys(r.missing)) {
		k := r.missing[cluster]
		if now.Sub(k.since) < worseFor {
			continue
		}
		var kinds []string
		for place := range k.marks {
			kind, _ := place.Split()
			kinds = append(kinds, kind)
		}
		slices.Sort(kinds)
		report := *b.Report
		report.Problems = append(slices.Clip(report.Problems), Problem{Cluster: cluster, File: "cluster " + cluster,
			Object: strings.Join(slices.Compact(kinds), ", "), Since: k.since,
			Message: "this replica lacks changes that another one has. Check its connection to the API server, and " +
				"the API server's connection to etcd"})
		b.Report = &report
	}
	return b
}
