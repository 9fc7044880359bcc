package survey

import (
	"cmp"
	"maps"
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
}

// announce runs one round of events. A replica that writes nothing forgets what it has sent.
func (s *Survey) announce(a *announcer, now time.Time) {
	if !s.Writes() {
		*a = announcer{}
		return
	}
	current, left := s.notices(now), maxEvents
	maps.DeleteFunc(current, func(id news, _ member.Notice) bool { return s.Cluster(id.to.Cluster) == nil })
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
	a.seen = current
}

// notices returns the events that the present failures deserve. The finding about a certificate goes to each Gateway
// and ListenerSet that serves it, and that about a backend to its first route.
func (s *Survey) notices(now time.Time) map[news]member.Notice {
	s.examining.Lock()
	defer s.examining.Unlock()
	s.examine()
	s.passTime(now)
	out := map[news]member.Notice{}
	add := func(to record.Key, f api.Finding) {
		served, _ := s.state.InEffect("", to)
		var o record.Object
		switch r := served.Value.(type) {
		case *record.Gateway:
			o = r.Object
		case *record.ListenerSet:
			o = r.Object
		case *record.Route:
			o = r.Object
		}
		out[news{to, f.Subject, f.Reason}] = member.Notice{Kind: o.Kind, Namespace: o.Namespace, Name: o.Name,
			UID: o.UID, Warning: true, Reason: f.Reason, Text: f.String()}
	}
	for k := range s.suspect {
		for _, f := range s.listening[k].findings(s.omitted.of(k), now) {
			add(k, f)
		}
	}
	for _, t := range s.failingRules() {
		add(t.key, t.Finding)
	}
	for k := range s.empty {
		if t := s.emptyBackend(k); t != nil {
			add(keyOf(*t.Graph), t.Finding)
		}
	}
	return out
}

// Count calls add for each finding about an object, without the state of its proxies. It is for metrics.
func (s *Survey) Count(add func(cluster, severity, reason string)) {
	troubles, _ := s.current()
	s.examining.Lock()
	troubles = append(troubles, s.invalidGateways()...)
	s.examining.Unlock()
	for _, t := range once(troubles) {
		add(t.Subject.Cluster, t.Severity, cmp.Or(t.Reason, "Unknown"))
	}
}
