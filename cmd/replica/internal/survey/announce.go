package survey

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
)

const (
	// announceEvery is the time between two rounds of events. A failure gets one in the second round that sees it, so
	// pods that start quickly cause none.
	announceEvery = 15 * time.Second
	maxEvents     = 100 // in one round; the others follow in the next ones
)

// news identifies an event: a finding, and the object that gets the event.
type news struct {
	to      record.Key
	subject api.Ref
	reason  string
}

// announcer sends Kubernetes events for the failures that no condition shows. The status writer sends the others.
type announcer struct {
	seen, sent map[news]member.Notice
	done       bool            // the last round left nothing to send
	revision   uint64          // Survey.revision in the last round
	writes     map[string]bool // by the cluster of each notice in the last round: this replica sent its events
}

// isIdle reports whether a round at a revision would find the same as the last one, and send nothing.
func (s *Survey) isIdle(a *announcer, revision uint64) bool {
	for cluster, writes := range a.writes {
		if writes != (s.Cluster(cluster) != nil) {
			return false
		}
	}
	return a.done && a.revision == revision
}

// catchUp examines a batch of changed records, and returns the revision of the findings.
func (s *Survey) catchUp() (revision uint64) {
	s.examining.Lock()
	defer s.examining.Unlock()
	s.examine()
	s.update(time.Now())
	return s.revision
}

// announce runs one round of events. A replica that writes nothing forgets what it has sent.
func (s *Survey) announce(a *announcer) {
	if !s.Writes() {
		*a = announcer{}
		return
	}
	latest := s.catchUp()
	if s.isIdle(a, latest) {
		return
	}
	current, revision := s.notices()
	left := maxEvents
	a.revision, a.writes = revision, map[string]bool{}
	maps.DeleteFunc(current, func(id news, _ member.Notice) bool {
		if _, known := a.writes[id.to.Cluster]; !known {
			a.writes[id.to.Cluster] = s.Cluster(id.to.Cluster) != nil
		}
		return !a.writes[id.to.Cluster]
	})
	send := func(id news, n member.Notice) bool {
		left--
		if left >= 0 {
			if to, can := s.Cluster(id.to.Cluster).(member.Notifier); can {
				to.Notify(n)
			}
		}
		return left >= 0
	}
	if a.sent == nil {
		a.sent = map[news]member.Notice{}
	}
	for id, n := range current {
		if _, lasts := a.seen[id]; lasts && a.sent[id].Reason == "" && send(id, n) {
			a.sent[id] = n
		}
	}
	failing := map[api.Ref]bool{} // with another reason or on another object, a failure is not resolved
	for id := range current {
		failing[id.subject] = true
	}
	maps.DeleteFunc(a.sent, func(id news, n member.Notice) bool {
		if _, lasts := current[id]; lasts {
			return false
		}
		if _, exists := s.State().InEffect("", id.to); !exists || failing[id.subject] {
			return true
		}
		n.Warning, n.Reason, n.Text = false, "Resolved", id.reason+" no longer applies"
		return send(id, n)
	})
	a.seen, a.done = current, left >= 0 && len(a.sent) == len(current)
}

// notices returns the events that the present failures deserve. The finding about a certificate goes to each Gateway
// and ListenerSet that serves it, and that about a backend to the first route of each of its ports and uses.
func (s *Survey) notices() (out map[news]member.Notice, revision uint64) {
	s.examining.Lock()
	defer s.examining.Unlock()
	s.examine()
	now := time.Now()
	s.update(now)
	out = map[news]member.Notice{}
	add := func(to record.Key, f api.Finding) {
		served, _ := s.state.InEffect("", to)
		o := record.AsGateway(served.Value).Object
		if r, isRoute := served.Value.(*record.Route); isRoute {
			o = r.Object
		}
		out[news{to, f.Subject, f.Reason}] = member.Notice{Kind: o.Kind, Namespace: o.Namespace, Name: o.Name,
			UID: o.UID, Warning: true, Reason: f.Reason, Text: f.String()}
	}
	for k := range s.suspect {
		for _, f := range s.findingsOf(k, now) {
			add(k, f)
		}
	}
	for _, t := range s.failingRules() {
		add(t.key, t.Finding)
	}
	for _, troubles := range s.backends.events {
		for _, t := range troubles {
			add(keyOf(*t.Graph), t.Finding)
		}
	}
	return out, s.revision
}

// series has the labels by which the metrics count findings.
type series struct{ cluster, severity, reason string }

// Count calls add for each finding about an object, without the state of its proxies. It is for metrics.
func (s *Survey) Count(add func(cluster, severity, reason string)) {
	for labels, n := range s.countFindings() {
		for range n {
			add(labels.cluster, labels.severity, labels.reason)
		}
	}
}

// countFindings returns the numbers of findings, which the caller must not modify.
func (s *Survey) countFindings() map[series]int {
	s.examining.Lock()
	defer s.examining.Unlock()
	s.examine()
	now := time.Now()
	version := s.update(now)
	return s.counts.get(version, func() map[series]int {
		out := map[series]int{}
		for _, t := range once(slices.Concat(s.allTroubles(version, now), s.invalidGateways())) {
			out[series{t.Subject.Cluster, t.Severity, cmp.Or(t.Reason, "Unknown")}]++
		}
		return out
	})
}
