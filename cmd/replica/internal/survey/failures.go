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

// listenerOwner holds the result of examining a Gateway or a ListenerSet.
type listenerOwner struct {
	gateway        record.Key
	listeners      []problems.Listener
	orphanFinding  *api.Finding // set if the GatewayClass or the parent Gateway does not exist
	refusedFinding *api.Finding // set if the Gateway is not accepted, regardless of its listeners
}

// findings returns the findings at time now that no condition shows. hosts lists the hostnames of routes to check
// against the certificates.
func (l listenerOwner) findings(hosts []problems.Host, now time.Time) (out []api.Finding) {
	if l.orphanFinding != nil {
		out = append(out, *l.orphanFinding)
	}
	for _, each := range l.listeners {
		out = append(out, each.Findings(each.Hostname, now)...)
		out = append(out, each.HostFindings(hosts)...)
	}
	return out
}

// conditionErrors returns the errors that the conditions of a Gateway show.
func (l listenerOwner) conditionErrors() (out []api.Finding) {
	if l.refusedFinding != nil {
		return []api.Finding{*l.refusedFinding}
	}
	for _, each := range l.listeners {
		if each.Invalid != nil {
			out = append(out, *each.Invalid)
		}
	}
	return out
}

// examineListeners updates s.listenerOwners for a record. The caller holds s.examineMu.
func (s *Survey) examineListeners(k record.Key) {
	if k.Kind != record.KindGateway && k.Kind != record.KindListenerSet {
		return
	}
	before := s.listenerOwners[k]
	delete(s.listenerOwners, k) // Delete first, in case the code below panics.
	delete(s.flaggedOwners, k)
	delete(s.invalidOwners, k)
	omitted := s.omittedHosts[k]
	delete(s.omittedHosts, k)
	l := listenerOwner{gateway: k, orphanFinding: problems.OrphanFinding(s.state, k),
		refusedFinding: problems.RefusedGatewayFinding(s.state, k),
		listeners:      problems.ListenersOf(s.state, k, problems.ServedCertificates(s.state, s.Decrypt))}
	if set, ok := s.state.ListenerSetStatus(k); ok {
		l.gateway = set.Gateway
	}
	if l.orphanFinding != nil || l.refusedFinding != nil || l.listeners != nil {
		s.listenerOwners[k] = l
	}
	if !reflect.DeepEqual(before, s.listenerOwners[k]) {
		s.revision++
		s.findOmittedHosts(k)
	} else if omitted != nil {
		s.omittedHosts[k] = omitted
	}
	s.classifyOwner(k, time.Now())
	if k == l.gateway && len(l.conditionErrors()) > 0 {
		s.invalidOwners[k] = struct{}{}
	}
}

// classifyOwner adds an entry of s.listenerOwners to s.flaggedOwners if it has a finding. It also tracks the previous
// and the next time at which a finding about one of its certificates changes.
func (s *Survey) classifyOwner(k record.Key, now time.Time) {
	l := s.listenerOwners[k]
	if len(s.omittedHosts[k]) > 0 || len(l.findings(nil, now)) > 0 {
		s.flaggedOwners[k] = nil
	}
	for _, each := range l.listeners {
		for _, c := range each.Certificates {
			for _, t := range []time.Time{c.From, c.Due(), c.Until} {
				if !t.Before(now) && (s.nextCertChange.IsZero() || t.Before(s.nextCertChange)) {
					s.nextCertChange = t
				} else if t.Before(now) && t.After(s.lastCertChange) {
					s.lastCertChange = t
				}
			}
		}
	}
}

// ownerFindings returns the findings about an entry of s.flaggedOwners. The caller holds s.examineMu, and has called
// recheckExpiry.
func (s *Survey) ownerFindings(k record.Key, now time.Time) []api.Finding {
	if s.flaggedOwners[k] == nil {
		s.flaggedOwners[k] = s.listenerOwners[k].findings(s.omittedHosts.hostsOf(k), now)
	}
	return s.flaggedOwners[k]
}

// recheckExpiry reclassifies all listeners if the passage of time has changed the finding about any certificate. It
// also handles a clock that was set back. The caller holds s.examineMu.
func (s *Survey) recheckExpiry(now time.Time) {
	if (s.nextCertChange.IsZero() || !now.After(s.nextCertChange)) && !now.Before(s.lastCertChange) {
		return
	}
	s.nextCertChange, s.lastCertChange = time.Time{}, time.Time{}
	s.revision++
	clear(s.flaggedOwners)
	for k := range s.listenerOwners {
		s.classifyOwner(k, now)
	}
}

// failures returns the findings that no condition shows, in no particular order. The caller holds s.examineMu, and must
// not modify the list.
func (s *Survey) failures(now time.Time) []*finding {
	s.updateFindings(now)
	return s.failureList.get(s.revision, func() []*finding {
		return append(slices.AppendSeq(s.listenerFailures(now), maps.Values(s.backends.findings)), s.failingRules()...)
	})
}

// listenerFailures returns the findings about s.flaggedOwners. A Secret that several listeners share gets a single
// finding. The caller holds s.examineMu.
func (s *Survey) listenerFailures(now time.Time) (all []*finding) {
	known := map[api.Ref]*finding{} // by Secret
	// Sort the keys to make the result deterministic.
	for _, k := range slices.SortedFunc(maps.Keys(s.flaggedOwners), record.Key.Compare) {
		l := s.listenerOwners[k]
		for _, f := range s.ownerFindings(k, now) {
			if t := known[f.Subject]; t != nil {
				t.gateways = appendUnique(t.gateways, []record.Key{l.gateway}, maxGateways)
				t.Graph = new(refOf(slices.MinFunc(t.gateways, record.Key.Compare)))
				continue
			}
			f.Message = truncateText(f.Message)
			if l.gateway.Kind == record.KindGateway {
				f.Graph = new(refOf(l.gateway))
			}
			t := &finding{Finding: f, key: k, gateways: []record.Key{l.gateway}}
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

// batchesPerView limits how many batches of changed records one view examines. Run examines the rest.
const batchesPerView = 5

// AddFailures sets the fields of a view that say which requests fail; see api.View. The overview shows the same
// findings.
func (s *Survey) AddFailures(v *api.View, q api.Query) {
	whole := q == api.Query{OmitLive: true}
	if !whole && !wantsAnnotations(q) {
		return
	}
	s.examineMu.Lock()
	defer s.examineMu.Unlock()
	left := s.examine()
	if !whole {
		s.recheckExpiry(time.Now())
		v.FailuresRevision, v.Failures = s.revision, s.orphanFindings(q)
		return
	}
	for n := 1; n < batchesPerView && left > 0; n++ {
		left = s.examine()
	}
	s.caughtUp = s.caughtUp || left == 0 && (s.Leads() || v.Edge != nil && v.Edge.Ready)
	if !s.caughtUp {
		v.Unexamined = left // Only the initial backlog is reported. A later backlog is just a short delay.
	}
	now, edge := time.Now(), v.Edge != nil
	version := s.updateFindings(now)
	if !edge { // Only the view of an edge replica also lists the errors from conditions.
		version = s.revision
	}
	p := s.viewFailures.get(version, edge, func() findingPage { return s.failurePage(edge, now) })
	v.Failures, v.MoreFailures = slices.Clone(p.findings), p.more
}

// failurePage returns the failures that a view lists, and counts the errors that do not fit. The caller holds
// s.examineMu.
func (s *Survey) failurePage(edge bool, now time.Time) (p findingPage) {
	all := s.failures(now)
	if edge {
		all = slices.Concat(all, s.conditionErrors())
	}
	if edge || len(all) > maxFindings { // Otherwise Summarize groups them by cause, along with the conditions.
		all = groupByCause(all)
	}
	for _, t := range all {
		p.tally.Add(t.Severity)
	}
	p.findings = mostUrgent(all)
	p.more = max(0, p.tally.Errors-len(p.findings))
	return p
}

// conditionErrors returns the errors that the statuses of objects would show. It is for an edge replica, which knows no
// statuses. The caller holds s.examineMu.
func (s *Survey) conditionErrors() []*finding {
	all := slices.AppendSeq(s.invalidGateways(), maps.Values(s.statusFindings))
	return slices.DeleteFunc(all, func(t *finding) bool { return t.Severity != api.SeverityError })
}

// invalidGateways returns the findings from the conditions of Gateways, which s.statusFindings does not include. The
// caller holds s.examineMu.
func (s *Survey) invalidGateways() (out []*finding) {
	for k := range s.invalidOwners {
		for _, f := range s.listenerOwners[k].conditionErrors() {
			out = append(out, &finding{Finding: f, key: k})
		}
	}
	return out
}

// orphanFindings returns the findings about the Gateways and ListenerSets that a query selects but no controller
// serves. A view does not list the objects themselves. The caller holds s.examineMu.
func (s *Survey) orphanFindings(q api.Query) []api.Finding {
	var selected []*finding
	for k := range s.flaggedOwners {
		kind := api.Gateways
		if k.Kind == record.KindListenerSet {
			kind = api.ListenerSets
		}
		if f := s.listenerOwners[k].orphanFinding; f != nil && q.Selects(kind, k.Cluster, k.Namespace, k.Name) &&
			(q.Name != "" || q.Only == kind) {
			selected = append(selected, &finding{Finding: *f, key: k})
		}
	}
	return mostUrgent(selected)
}
