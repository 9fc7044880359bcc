// SPDX-License-Identifier: Apache-2.0

package api

import (
	"slices"
	"time"
)

// These constants limit how long a finding may last in a healthy installation.
const (
	// briefPatience covers an election, and a change on its way to the proxies.
	briefPatience = 5 * time.Second
	// restartPatience covers a replica that restarts, and the proxies that look for another one.
	restartPatience = 20 * time.Second
)

// A transient describes a finding that may end by itself.
type transient struct {
	key      string // identifies the finding from one view to the next, in which its text may differ
	patience time.Duration
	// progress means that a rollout is under way. It needs no time limit, because a failing rollout has other findings.
	progress bool
}

func brief(key string) *transient   { return &transient{key: key, patience: briefPatience} }
func restart(key string) *transient { return &transient{key: key, patience: restartPatience} }

// since deducts from the patience how long the finding has already lasted, if its start is known.
func (t *transient) since(began, now time.Time) *transient {
	if !began.IsZero() {
		t.patience -= max(now.Sub(began), 0)
	}
	return t
}

// mayEnd marks the last finding as one that may end by itself, unless t is nil.
func (s *summary) mayEnd(t *transient) {
	if s.transients == nil {
		s.transients = map[string]*transient{}
	}
	s.transients[s.Findings[len(s.Findings)-1]] = t
}

// A Watch distinguishes transient states from lasting ones by comparing successive views. It needs no state in the
// replicas, so it works across elections and with replicas of earlier releases. The zero value is ready to use.
type Watch struct {
	began     time.Time
	deadlines map[string]time.Time // by transient.key: the findings of the last view that are being watched
}

// Observe summarizes the next view. If the view has a problem, or a watched finding has outlasted its patience, Observe
// returns the same as Summarize. Otherwise all findings are notices, and the result is final once the watched findings
// have ended.
//
// Only findings that appear within briefPatience of the first view are watched, so a stream of changes cannot keep the
// caller waiting.
func (w *Watch) Observe(v View, now time.Time) (_ Status, final bool) {
	if w.began.IsZero() {
		w.began = now
	}
	s, deadlines := summarize(v), map[string]time.Time{}
	for _, line := range s.Findings {
		t := s.transients[line]
		if t == nil {
			return s.Status, true
		}
		deadline, watched := w.deadlines[t.key]
		if !watched {
			deadline = now.Add(t.patience)
		}
		switch {
		case t.progress:
		case !now.Before(deadline):
			return s.Status, true
		case watched || now.Sub(w.began) < briefPatience:
			deadlines[t.key] = deadline
		}
	}
	w.deadlines = deadlines
	s.Healthy, s.Findings, s.Notices = true, []string{}, slices.Concat(s.Findings, s.Notices)
	return s.Status, len(deadlines) == 0
}

// mayBeRestarting reports whether a replica is missing, but has not fallen silent. The leader forgets the heartbeat of
// a replica that announces its shutdown, and keeps that of a replica that crashes or is cut off.
func (r Replica) mayBeRestarting() bool { return !r.Live && r.Trouble == "" && r.LastHeard.IsZero() }

// transient describes a replica that has not read its cluster. If it gives no reason, it is still listing the cluster.
func (r ClusterReplica) transient(cluster string, now time.Time) *transient {
	t := brief("reader " + r.Replica + " of " + cluster)
	if !r.Synced && r.Reason == "" {
		t.patience = restartPatience
	}
	return t.since(r.Since, now)
}
