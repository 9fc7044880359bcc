package shard

import (
	"maps"
	"slices"
	"time"
)

// unreadFor is how long a session may be unable to read a member cluster before its shards of that cluster move to a
// session that can. A session that has just started may still be listing objects.
const unreadFor = 10 * time.Second

// worseFor replaces unreadFor for a session that has lost the cluster, or lacks a change that another one has. It is
// longer than busy replicas differ.
const worseFor = 5 * time.Second

// inheritedFor replaces worseFor for what a new leader finds when it begins. That may have lasted for long, and changes
// have waited for the election too.
const inheritedFor = time.Second

// unreadClusters tracks which live sessions cannot read which member clusters.
type unreadClusters struct {
	since   map[string]map[string]time.Time // session -> member cluster -> since when it has been worse than another
	lagging map[string]map[string]time.Time // the last result of lags.update
	elected time.Time                       // when the term of this leader began
	newest  map[string]newest               // by session
}

// newest is the last heartbeat of a session that was not a repetition. A busy session repeats its old marks.
type newest struct{ taken, seen time.Time }

// update takes the current heartbeats, and the result of lags.update. It returns, by session, the clusters for which
// another session has been better for unreadFor or worseFor. If none is, the shards of a cluster stay where they are.
func (r *unreadClusters) update(live map[string]Heartbeat, lagging map[string]map[string]time.Time,
	now time.Time) (unread map[string]map[string]bool) {
	read := map[string]bool{}
	for _, b := range live {
		for _, c := range b.Reads {
			read[c] = true
		}
	}
	since := map[string]map[string]time.Time{}
	unread = map[string]map[string]bool{}
	r.noteNewest(live, now)
	for s, b := range live {
		since[s], unread[s] = map[string]time.Time{}, map[string]bool{}
		for c, at := range lagging[s] {
			if r.hasLasted(s, at, now) {
				since[s][c], unread[s][c] = at, true
			}
		}
		if b.assumed { // Nothing is known of it.
			continue
		}
		lacking := maps.Clone(read)
		for _, c := range slices.Concat(b.Reads, b.Idle) {
			delete(lacking, c)
		}
		for c := range lacking {
			at, known := r.since[s][c]
			if !known {
				at, known = r.lagging[s][c] // It has lagged before it noticed the loss.
			}
			if !known {
				at = now
			}
			since[s][c] = at
			if now.Sub(at) >= unreadFor || r.hasLasted(s, at, now) && slices.Contains(b.Lost, c) {
				unread[s][c] = true
			}
		}
	}
	r.since = since
	r.lagging = lagging
	return unread
}

func (r *unreadClusters) noteNewest(live map[string]Heartbeat, now time.Time) {
	before := r.newest
	r.newest = make(map[string]newest, len(live))
	for s, b := range live {
		last := before[s]
		if !b.Taken.Equal(last.taken) {
			last = newest{b.Taken, now}
		}
		r.newest[s] = last
	}
}

// hasLasted reports whether a session that was first seen to be worse at some time has been so for long enough.
func (r *unreadClusters) hasLasted(session string, since, now time.Time) bool {
	if since.Before(r.elected.Add(Silence)) && r.newest[session].seen.After(since) {
		return now.Sub(since) >= inheritedFor
	}
	return now.Sub(since) >= worseFor
}
