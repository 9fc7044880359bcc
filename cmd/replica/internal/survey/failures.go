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

// listenerOwner holds the listeners of one Gateway or ListenerSet, and the findings about that object as a whole.
// A policy that has certificates is stored as a listenerOwner without listeners.
type listenerOwner struct {
	gateway        record.Key
	listeners      []problems.Listener
	peers          *problems.Peers
	orphanFinding  *api.Finding // set if the GatewayClass or the parent Gateway does not exist
	refusedFinding *api.Finding // set if the Gateway is not accepted, regardless of its listeners
}

// findings returns the problems that the Gateway or ListenerSet has at the given time, and that its conditions do not
// show. The first argument lists the route hostnames to check against the listeners' certificates.
func (l listenerOwner) findings(hosts []problems.Host, now time.Time) (out []api.Finding) {
	if l.orphanFinding != nil {
		out = append(out, *l.orphanFinding)
	}
	for _, each := range l.listeners {
		out = append(out, each.Findings(each.Hostname, now)...)
		out = append(out, each.HostFindings(hosts)...)
	}
	return append(out, l.peers.Findings(now)...)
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

// examineListeners updates the entry for k in s.listenerOwners, if k is a Gateway, a ListenerSet or a policy. The
// caller holds s.examineMu.
func (s *Survey) examineListeners(k record.Key) {
	if k.Kind != record.KindGateway && k.Kind != record.KindListenerSet && k.Kind != record.KindPolicy {
		return
	}
	before := s.listenerOwners[k]
	delete(s.listenerOwners, k) // Delete first, in case the code below panics.
	delete(s.findingsByListenerOwner, k)
	delete(s.invalidGatewayKeys, k)
	omitted := s.hostsWithoutCert[k]
	delete(s.hostsWithoutCert, k)
	l := s.readListenerOwner(k)
	if l.orphanFinding != nil || l.refusedFinding != nil || l.listeners != nil || l.peers != nil {
		s.listenerOwners[k] = l
	}
	if !reflect.DeepEqual(before, s.listenerOwners[k]) {
		s.revision++
		s.recordHostsWithoutCert(k)
	} else if omitted != nil {
		s.hostsWithoutCert[k] = omitted
	}
	s.flagOwnerIfFailing(k, time.Now())
	if k == l.gateway && len(l.conditionErrors()) > 0 {
		s.invalidGatewayKeys[k] = struct{}{}
	}
}

func (s *Survey) readListenerOwner(k record.Key) listenerOwner {
	read := problems.ServedCertificates(s.state, s.Decrypt)
	l := listenerOwner{gateway: k, peers: problems.PeersToCheck(s.state, k, read)}
	if k.Kind == record.KindPolicy {
		if l.peers == nil {
			return listenerOwner{}
		}
		status, _ := s.state.PolicyStatus(k)
		if len(status.Ancestors) > 0 {
			l.gateway = status.Ancestors[0].Gateway
		} else if !status.Global { // It affects no request.
			return listenerOwner{}
		}
		return l
	}
	l.orphanFinding, l.refusedFinding = problems.OrphanFinding(s.state, k), problems.RefusedGatewayFinding(s.state, k)
	l.listeners = problems.ListenersToCheck(s.state, k, read)
	if set, ok := s.state.ListenerSetStatus(k); ok {
		l.gateway = set.Gateway
	}
	return l
}

// flagOwnerIfFailing adds the Gateway or ListenerSet with key k to s.findingsByListenerOwner if the object has a
// finding.
//
// It also considers the times at which the object's certificates become valid, are due for renewal, and expire. It
// keeps the latest past time in s.lastCertChange, and the earliest future time in s.nextCertChange.
func (s *Survey) flagOwnerIfFailing(k record.Key, now time.Time) {
	l := s.listenerOwners[k]
	if len(s.hostsWithoutCert[k]) > 0 || len(l.findings(nil, now)) > 0 {
		s.findingsByListenerOwner[k] = nil
	}
	changes := l.peers.Changes()
	for _, each := range l.listeners {
		for _, c := range each.Expiring() {
			changes = append(changes, c.Changes()...)
		}
	}
	for _, t := range changes {
		if !t.Before(now) && (s.nextCertChange.IsZero() || t.Before(s.nextCertChange)) {
			s.nextCertChange = t
		} else if t.Before(now) && t.After(s.lastCertChange) {
			s.lastCertChange = t
		}
	}
}

// listenerOwnerFindings returns the findings about a Gateway or ListenerSet in s.findingsByListenerOwner, and computes
// them on first use. The caller holds s.examineMu, and has called recheckCertificateValidity.
func (s *Survey) listenerOwnerFindings(k record.Key, now time.Time) []api.Finding {
	if s.findingsByListenerOwner[k] == nil {
		s.findingsByListenerOwner[k] = s.listenerOwners[k].findings(s.hostsWithoutCert.hostsOf(k), now)
	}
	return s.findingsByListenerOwner[k]
}

// recheckCertificateValidity rebuilds s.findingsByListenerOwner if any certificate has become valid, become due for
// renewal or expired since the last rebuild, or if the clock was set back past such a moment. The caller holds
// s.examineMu.
func (s *Survey) recheckCertificateValidity(now time.Time) {
	if (s.nextCertChange.IsZero() || !now.After(s.nextCertChange)) && !now.Before(s.lastCertChange) {
		return
	}
	s.nextCertChange, s.lastCertChange = time.Time{}, time.Time{}
	s.revision++
	clear(s.findingsByListenerOwner)
	for k := range s.listenerOwners {
		s.flagOwnerIfFailing(k, now)
	}
}

// findingsNotInConditions returns the findings that no status condition shows, such as expired certificates and
// backends without endpoints, in no particular order. The caller holds s.examineMu, and must not modify the list.
func (s *Survey) findingsNotInConditions(now time.Time) []*finding {
	s.updateFindings(now)
	return s.failureList.get(s.revision, func() []*finding {
		return append(slices.AppendSeq(s.listenerFailures(now), maps.Values(s.backends.findings)),
			s.ruleFindingsPerSubject()...)
	})
}

// listenerFailures returns the findings about the Gateways and ListenerSets in s.findingsByListenerOwner. A Secret or a
// port that several listeners share gets a single finding. The caller holds s.examineMu.
func (s *Survey) listenerFailures(now time.Time) (all []*finding) {
	known := map[api.Ref]*finding{} // by Secret
	knownOfPorts := map[string]bool{}
	// Sort the keys to make the result deterministic.
	for _, k := range slices.SortedFunc(maps.Keys(s.findingsByListenerOwner), record.Key.Compare) {
		l := s.listenerOwners[k]
		for _, f := range s.listenerOwnerFindings(k, now) {
			if t := known[f.Subject]; t != nil {
				t.gateways = appendUnique(t.gateways, []record.Key{l.gateway}, maxGateways)
				t.Graph = new(refOf(slices.MinFunc(t.gateways, record.Key.Compare)))
				continue
			}
			about := k
			if problems.IsOfClientCA(f) {
				if knownOfPorts[f.String()] {
					continue
				}
				about, knownOfPorts[f.String()] = l.gateway, true
			}
			f.Message = truncateText(f.Message)
			if l.gateway.Kind == record.KindGateway {
				f.Graph = new(refOf(l.gateway))
			}
			t := &finding{Finding: f, key: about, gateways: []record.Key{l.gateway}}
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

// maxBatchesPerView limits how many batches of changed records are examined while one view is built. Run examines the
// rest in the background.
const maxBatchesPerView = 5

// AddFailures sets the fields of a view that say which requests fail; see api.View. The console's overview shows the
// same findings.
func (s *Survey) AddFailures(v *api.View, q api.Query) {
	whole := q == api.Query{OmitLive: true}
	if !whole && !wantsPerObjectFailures(q) {
		return
	}
	s.examineMu.Lock()
	defer s.examineMu.Unlock()
	left := s.examine()
	if !whole {
		s.recheckCertificateValidity(time.Now())
		v.FailuresRevision, v.Failures = s.revision, s.orphanFindings(q)
		return
	}
	for n := 1; n < maxBatchesPerView && left > 0; n++ {
		left = s.examine()
	}
	s.initialBacklogExamined = s.initialBacklogExamined || left == 0 && (s.Leads() || v.Edge != nil && v.Edge.Ready)
	if !s.initialBacklogExamined {
		// Report only the records that are unexamined since the start. Later changes are examined after a short delay.
		v.Unexamined = left
	}
	now, edge := time.Now(), v.Edge != nil
	version := s.updateFindings(now)
	if !edge { // Only the view of an edge replica also lists the errors from conditions.
		version = s.revision
	}
	p := s.viewFailures.get(version, edge, func() findingPage { return s.failurePage(edge, now) })
	v.Failures, v.MoreFailures = slices.Clone(p.findings), p.omittedCount
}

// failurePage returns up to maxFindings failures for a view to list, and the number of errors that were left out. The
// first argument says whether the view is for an edge replica. The caller holds s.examineMu.
func (s *Survey) failurePage(edge bool, now time.Time) (p findingPage) {
	all := s.findingsNotInConditions(now)
	if edge {
		all = slices.Concat(all, s.conditionErrors())
	}
	if edge || len(all) > maxFindings { // Otherwise Summarize groups them later, together with the conditions.
		all = groupByCause(all)
	}
	for _, t := range all {
		p.tally.Add(t.Severity)
	}
	p.findings = mostUrgent(all)
	p.omittedCount = max(0, p.tally.Errors-len(p.findings))
	return p
}

// conditionErrors returns the errors that the status conditions of objects would show. It is for the view of an edge
// replica, which cannot read statuses. The caller holds s.examineMu.
func (s *Survey) conditionErrors() []*finding {
	all := slices.AppendSeq(s.gatewayConditionFindings(), maps.Values(s.statusFindings))
	return slices.DeleteFunc(all, func(t *finding) bool { return t.Severity != api.SeverityError })
}

// gatewayConditionFindings returns the findings from the conditions of Gateways. s.statusFindings holds such findings
// only for the other kinds of objects. The caller holds s.examineMu.
func (s *Survey) gatewayConditionFindings() (out []*finding) {
	for k := range s.invalidGatewayKeys {
		for _, f := range s.listenerOwners[k].conditionErrors() {
			out = append(out, &finding{Finding: f, key: k})
		}
	}
	return out
}

// orphanFindings returns the findings about the Gateways and ListenerSets that a query selects but no controller
// serves. A view omits such objects, so only these findings mention them. The caller holds s.examineMu.
func (s *Survey) orphanFindings(q api.Query) []api.Finding {
	var selected []*finding
	for k := range s.findingsByListenerOwner {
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
