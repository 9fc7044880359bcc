package survey

import (
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate/record"
)

// listening is what was found about a Gateway or a ListenerSet.
type listening struct {
	gateway   record.Key
	listeners []problems.Listener
	orphan    *api.Finding // its class or its Gateway does not exist
	refused   *api.Finding // it is a Gateway that is not accepted, whatever its listeners are
}

// findings returns the findings at a time that no condition shows. hosts are those of routes.
func (l listening) findings(hosts []problems.Host, now time.Time) (out []api.Finding) {
	if l.orphan != nil {
		out = append(out, *l.orphan)
	}
	for _, each := range l.listeners {
		out = append(out, each.Findings(each.Hostname, now)...)
		out = append(out, each.OfHosts(hosts)...)
	}
	return out
}

// errors returns the errors that the conditions of a Gateway show.
func (l listening) errors() (out []api.Finding) {
	if l.refused != nil {
		return []api.Finding{*l.refused}
	}
	for _, each := range l.listeners {
		if each.Invalid != nil {
			out = append(out, *each.Invalid)
		}
	}
	return out
}

// examineListeners brings s.listening up to date for a record. The caller holds s.examining.
func (s *Survey) examineListeners(k record.Key) {
	if k.Kind != record.KindGateway && k.Kind != record.KindListenerSet {
		return
	}
	before := s.listening[k]
	delete(s.listening, k) // also if the rest panics
	delete(s.suspect, k)
	delete(s.invalid, k)
	omitted := s.omitted[k]
	delete(s.omitted, k)
	l := listening{gateway: k, orphan: problems.OfOrphan(s.state, k), refused: problems.OfRefusedGateway(s.state, k),
		listeners: problems.ListenersOf(s.state, k, problems.Served(s.state, s.Open))}
	if set, ok := s.state.ListenerSetStatus(k); ok {
		l.gateway = set.Gateway
	}
	if l.orphan != nil || l.refused != nil || l.listeners != nil {
		s.listening[k] = l
	}
	if !reflect.DeepEqual(before, s.listening[k]) {
		s.revision++
		s.findOmitted(k)
	} else if omitted != nil {
		s.omitted[k] = omitted
	}
	s.classify(k, time.Now())
	if k == l.gateway && len(l.errors()) > 0 {
		s.invalid[k] = struct{}{}
	}
}

// classify adds an entry of s.listening to s.suspect if it has a finding, and otherwise notes when it will have one.
func (s *Survey) classify(k record.Key, now time.Time) {
	l := s.listening[k]
	if len(s.omitted[k]) > 0 || len(l.findings(nil, now)) > 0 {
		s.suspect[k] = nil
	}
	for _, each := range l.listeners {
		for _, c := range each.Certificates {
			for _, t := range []time.Time{c.From, c.Due(), c.Until} {
				if !t.Before(now) && (s.due.IsZero() || t.Before(s.due)) {
					s.due = t
				} else if t.Before(now) && t.After(s.since) {
					s.since = t
				}
			}
		}
	}
}

// findingsOf returns the findings about an entry of s.suspect. The caller holds s.examining, and has called passTime.
func (s *Survey) findingsOf(k record.Key, now time.Time) []api.Finding {
	if s.suspect[k] == nil {
		s.suspect[k] = s.listening[k].findings(s.omitted.of(k), now)
	}
	return s.suspect[k]
}

// passTime classifies all listeners anew if the finding about any certificate has changed with the time, which includes
// a clock that was set back. The caller holds s.examining.
func (s *Survey) passTime(now time.Time) {
	if (s.due.IsZero() || !now.After(s.due)) && !now.Before(s.since) {
		return
	}
	s.due, s.since = time.Time{}, time.Time{}
	s.revision++
	clear(s.suspect)
	for k := range s.listening {
		s.classify(k, now)
	}
}

// failures returns the troubles that no condition shows, in no order. The caller holds s.examining, and must not modify
// the list.
func (s *Survey) failures(now time.Time) []*trouble {
	s.update(now)
	return s.failureList.get(s.revision, func() []*trouble {
		return append(slices.AppendSeq(s.listenerFailures(now), maps.Values(s.backends.troubles)), s.failingRules()...)
	})
}

// listenerFailures returns the troubles of s.suspect. A Secret that several listeners share has one. The caller holds
// s.examining.
func (s *Survey) listenerFailures(now time.Time) (all []*trouble) {
	known := map[api.Ref]*trouble{}                                                 // by Secret
	for _, k := range slices.SortedFunc(maps.Keys(s.suspect), record.Key.Compare) { // so that equal results are equal
		l := s.listening[k]
		for _, f := range s.findingsOf(k, now) {
			if t := known[f.Subject]; t != nil {
				t.gateways = appendNew(t.gateways, []record.Key{l.gateway}, maxGateways)
				t.Graph = new(refOf(slices.MinFunc(t.gateways, record.Key.Compare)))
				continue
			}
			f.Message = clip(f.Message)
			if l.gateway.Kind == record.KindGateway {
				f.Graph = new(refOf(l.gateway))
			}
			t := &trouble{Finding: f, key: k, gateways: []record.Key{l.gateway}}
			all = append(all, t)
			if f.Subject.Kind == "Secret" {
				known[f.Subject] = t
				t.key = record.Key{Cluster: k.Cluster, Namespace: f.Subject.Namespace, Kind: record.KindSecret,
					Name: f.Subject.Name}
			}
		}
	}
	return all
}

// batchesPerView bounds the work that a view does for the survey. Run does the rest.
const batchesPerView = 5

// AddFailures sets the fields of a view that say which requests fail: see api.View. The overview has the same findings.
func (s *Survey) AddFailures(v *api.View, q api.Query) {
	whole := q == api.Query{OmitLive: true}
	if !whole && !annotates(q) {
		return
	}
	s.examining.Lock()
	defer s.examining.Unlock()
	left := s.examine()
	if !whole {
		s.passTime(time.Now())
		v.FailuresRevision, v.Failures = s.revision, s.orphans(q)
		return
	}
	for n := 1; n < batchesPerView && left > 0; n++ {
		left = s.examine()
	}
	s.complete = s.complete || left == 0 && (s.Leads() || v.Edge != nil && v.Edge.Ready)
	if !s.complete {
		v.Unexamined = left // a later backlog is only a short delay
	}
	now, edge := time.Now(), v.Edge != nil
	version := s.update(now)
	if !edge { // Only the view of an edge replica has the errors of conditions.
		version = s.revision
	}
	p := s.viewFailures.get(version, edge, func() page { return s.pageOfFailures(edge, now) })
	v.Failures, v.MoreFailures = slices.Clone(p.findings), p.more
}

// pageOfFailures returns the failures that a view lists, and counts the other errors. The caller holds s.examining.
func (s *Survey) pageOfFailures(edge bool, now time.Time) (p page) {
	all := s.failures(now)
	if edge {
		all = slices.Concat(all, s.errorsOfConditions())
	}
	if edge || len(all) > maxFindings { // otherwise Summarize folds them, together with the conditions
		all = once(all)
	}
	for _, t := range all {
		p.tally.Add(t.Severity)
	}
	p.findings = mostUrgent(all)
	p.more = max(0, p.tally.Errors-len(p.findings))
	return p
}

// errorsOfConditions returns the errors that the statuses of objects would show, for a replica that knows none. The
// caller holds s.examining.
func (s *Survey) errorsOfConditions() []*trouble {
	all := slices.AppendSeq(s.invalidGateways(), maps.Values(s.troubles))
	return slices.DeleteFunc(all, func(t *trouble) bool { return t.Severity != api.SeverityError })
}

// invalidGateways returns the troubles of Gateways, which s.troubles lacks. The caller holds s.examining.
func (s *Survey) invalidGateways() (out []*trouble) {
	for k := range s.invalid {
		for _, f := range s.listening[k].errors() {
			out = append(out, &trouble{Finding: f, key: k})
		}
	}
	return out
}

// orphans returns the findings about the Gateways and ListenerSets that a query selects, and that no controller serves.
// A view does not list these. The caller holds s.examining.
func (s *Survey) orphans(q api.Query) []api.Finding {
	var selected []*trouble
	for k := range s.suspect {
		kind := api.Gateways
		if k.Kind == record.KindListenerSet {
			kind = api.ListenerSets
		}
		if f := s.listening[k].orphan; f != nil && q.Selects(kind, k.Cluster, k.Namespace, k.Name) &&
			(q.Name != "" || q.Only == kind) {
			selected = append(selected, &trouble{Finding: *f, key: k})
		}
	}
	return mostUrgent(selected)
}
