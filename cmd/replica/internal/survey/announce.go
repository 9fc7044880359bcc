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
	// eventRoundInterval is the time between two rounds of sending Kubernetes events. A failure gets an event only if two
	// consecutive rounds see it, so a backend whose pods become ready quickly causes no event.
	eventRoundInterval = 15 * time.Second
	maxEventsPerRound  = 100 // further events are sent in later rounds
)

// eventKey identifies a Kubernetes event by the object that receives it, and by the subject and reason of its finding.
type eventKey struct {
	target  record.Key
	subject api.Ref
	reason  string
}

// eventSender holds the state for sending Kubernetes events about failures that no status condition shows, such as an
// expired certificate. For failures that a condition shows, the status writer sends the events.
type eventSender struct {
	seenLastRound, sent     map[eventKey]member.Notice
	allSent                 bool            // the last round left nothing to send
	revisionInLastRound     uint64          // Survey.revision in the last round
	wroteClusterInLastRound map[string]bool // by cluster: whether this replica was its writer in the last round
}

// canSkipEventRound reports whether the next round of sending Kubernetes events would send nothing. That is the case if
// the last round sent all its events, and neither the findings nor the clusters that this replica writes to have
// changed since.
func (s *Survey) canSkipEventRound(a *eventSender, revision uint64) bool {
	for cluster, writes := range a.wroteClusterInLastRound {
		if writes != (s.WrittenCluster(cluster) != nil) {
			return false
		}
	}
	return a.allSent && a.revisionInLastRound == revision
}

// examineAndReturnRevision examines a batch of changed records, updates the findings, and returns the resulting
// s.revision.
func (s *Survey) examineAndReturnRevision() (revision uint64) {
	s.examineMu.Lock()
	defer s.examineMu.Unlock()
	s.examine()
	s.updateFindings(time.Now())
	return s.revision
}

// sendEvents sends Kubernetes events for the failures that have lasted since the previous call, and for the failures
// that were resolved. A replica that writes to no cluster forgets which events it has sent.
func (s *Survey) sendEvents(a *eventSender) {
	if !s.WritesAnyCluster() {
		*a = eventSender{}
		return
	}
	latest := s.examineAndReturnRevision()
	if s.canSkipEventRound(a, latest) {
		return
	}
	current, revision := s.currentEvents()
	left := maxEventsPerRound
	a.revisionInLastRound, a.wroteClusterInLastRound = revision, map[string]bool{}
	maps.DeleteFunc(current, func(id eventKey, _ member.Notice) bool {
		if _, known := a.wroteClusterInLastRound[id.target.Cluster]; !known {
			a.wroteClusterInLastRound[id.target.Cluster] = s.WrittenCluster(id.target.Cluster) != nil
		}
		return !a.wroteClusterInLastRound[id.target.Cluster]
	})
	send := func(id eventKey, n member.Notice) bool {
		left--
		if left >= 0 {
			if to, can := s.WrittenCluster(id.target.Cluster).(member.Notifier); can {
				to.Notify(n)
			}
		}
		return left >= 0
	}
	if a.sent == nil {
		a.sent = map[eventKey]member.Notice{}
	}
	for id, n := range current {
		if _, lasts := a.seenLastRound[id]; lasts && a.sent[id].Reason == "" && send(id, n) {
			a.sent[id] = n
		}
	}
	// A failure that continues with another reason, or is reported on another object, is not resolved.
	failing := map[api.Ref]bool{}
	for id := range current {
		failing[id.subject] = true
	}
	maps.DeleteFunc(a.sent, func(id eventKey, n member.Notice) bool {
		if _, lasts := current[id]; lasts {
			return false
		}
		if _, exists := s.State().InEffect("", id.target); !exists || failing[id.subject] {
			return true
		}
		n.Warning, n.Reason, n.Text = false, "Resolved", id.reason+" no longer applies"
		return send(id, n)
	})
	a.seenLastRound, a.allSent = current, left >= 0 && len(a.sent) == len(current)
}

// currentEvents returns the Kubernetes events for the current failures. An event about a certificate goes to each
// Gateway and ListenerSet that serves the certificate.
//
// An event about a backend goes to a route. A backend has one record for each port and each way in which it is used;
// for each of these records, only the first route that needs the record gets the event.
func (s *Survey) currentEvents() (out map[eventKey]member.Notice, revision uint64) {
	s.examineMu.Lock()
	defer s.examineMu.Unlock()
	s.examine()
	now := time.Now()
	s.updateFindings(now)
	out = map[eventKey]member.Notice{}
	add := func(to record.Key, f api.Finding) {
		served, _ := s.state.InEffect("", to)
		o := record.AsGateway(served.Value).Object
		switch r := served.Value.(type) {
		case *record.Route:
			o = r.Object
		case *record.Policy:
			o = r.Object
		}
		out[eventKey{to, f.Subject, f.Reason}] = member.Notice{Kind: o.Kind, Namespace: o.Namespace, Name: o.Name,
			UID: o.UID, Warning: true, Reason: f.Reason, Text: f.String()}
	}
	for k := range s.findingsByListenerOwner {
		for _, f := range s.listenerOwnerFindings(k, now) {
			add(k, f)
		}
	}
	for _, t := range s.ruleFindingsPerSubject() {
		add(t.key, t.Finding)
	}
	for _, findings := range s.backends.eventFindings {
		for _, t := range findings {
			add(keyOf(*t.Graph), t.Finding)
		}
	}
	return out, s.revision
}

// findingMetricLabels holds the labels by which the metrics count findings.
type findingMetricLabels struct{ cluster, severity, reason string }

// Count calls the callback once for each finding about an object, with the labels under which the metrics count that
// finding. It skips findings about proxies.
func (s *Survey) Count(add func(cluster, severity, reason string)) {
	for labels, n := range s.countFindings() {
		for range n {
			add(labels.cluster, labels.severity, labels.reason)
		}
	}
}

// countFindings returns the number of findings for each set of labels. The caller must not modify the map.
func (s *Survey) countFindings() map[findingMetricLabels]int {
	s.examineMu.Lock()
	defer s.examineMu.Unlock()
	s.examine()
	now := time.Now()
	version := s.updateFindings(now)
	return s.findingCounts.get(version, func() map[findingMetricLabels]int {
		out := map[findingMetricLabels]int{}
		for _, t := range groupByCause(slices.Concat(s.allFindings(version, now), s.gatewayConditionFindings())) {
			out[findingMetricLabels{t.Subject.Cluster, t.Severity, cmp.Or(t.Reason, "Unknown")}]++
		}
		return out
	})
}
