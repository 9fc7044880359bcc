package shard

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/translate/record"
)

// lags compares the marks of the sessions that read a cluster. A cluster that is slow for all of them makes none lag.
type lags struct {
	mu sync.Mutex
	of map[string]*reported // by replica
}

// reported is what the leader knows of the copies of one session. It outlasts a term, like the memory of what the
// session has sent.
type reported struct {
	session string
	marks   map[string]record.Marks // by cluster
	lacks   map[string]lack         // by cluster
}

// lack holds marks that other sessions had at a time, and that a session has not covered since.
type lack struct {
	marks record.Marks
	since time.Time
}

// take records the marks of a heartbeat.
func (l *lags) take(b Heartbeat) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.of[ReplicaOf(b.Session)]
	if r == nil || r.session != b.Session {
		r = &reported{session: b.Session, marks: map[string]record.Marks{}}
		if l.of == nil {
			l.of = map[string]*reported{}
		}
		l.of[ReplicaOf(b.Session)] = r
	}
	maps.Copy(r.marks, b.Marks)
	reads := make(map[string]bool, len(b.Reads))
	for _, cluster := range b.Reads {
		reads[cluster] = true
	}
	maps.DeleteFunc(r.marks, func(cluster string, _ record.Marks) bool { return !reads[cluster] })
}

// update returns, by session and cluster, since when a live session has lacked a change that another one has.
func (l *lags) update(live map[string]Heartbeat, now time.Time) map[string]map[string]time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	copies := map[string][]record.Marks{}
	for _, r := range l.of {
		if b, ok := live[r.session]; ok && !b.assumed {
			for cluster, marks := range r.marks {
				copies[cluster] = append(copies[cluster], marks)
			}
		}
	}
	out := map[string]map[string]time.Time{}
	for _, r := range l.of {
		before := r.lacks
		r.lacks = map[string]lack{}
		if b, ok := live[r.session]; !ok || b.assumed {
			continue
		}
		out[r.session] = map[string]time.Time{}
		for cluster, own := range r.marks {
			if next := before[cluster].next(own, copies[cluster], now); len(next.marks) > 0 {
				r.lacks[cluster], out[r.session][cluster] = next, next.since
			}
		}
	}
	return out
}

// next returns what remains of a lack, or else what a copy lacks now. Only copies with a sum are compared: one that
// holds deletions back differs from the others on purpose.
func (k lack) next(own record.Marks, all []record.Marks, now time.Time) lack {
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
	k = lack{since: now}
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

// explain returns a heartbeat whose report also says in which clusters its session lags. It cannot know that itself.
func (l *lags) explain(b Heartbeat, now time.Time) Heartbeat {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.of[ReplicaOf(b.Session)]
	if r == nil || r.session != b.Session || b.Report == nil {
		return b
	}
	for _, cluster := range slices.Sorted(maps.Keys(r.lacks)) {
		k := r.lacks[cluster]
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
