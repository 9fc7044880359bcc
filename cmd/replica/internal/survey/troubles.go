package survey

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/cmd/internal/rootcause"
	"github.com/fleetgate/fleetgate/cmd/internal/statusview"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A finding is an api.Finding together with the objects that it affects. It is never modified.
type finding struct {
	api.Finding
	key                record.Key   // the record of the object that the finding is about; zero if there is none
	subjectChangeIndex uint64       // the index at which the subject last changed; 0 if unknown
	gateways           []record.Key // the affected Gateways
}

func (t *finding) rootCauseInput() rootcause.Finding {
	return rootcause.Finding{Subject: rootcause.Object(t.Subject), Reason: t.Reason, Code: t.Code, Cause: t.Cause}
}

// groupByCause drops each finding that is only a consequence of another finding. The message of the remaining finding,
// the root cause, mentions the dropped ones.
func groupByCause(all []*finding) []*finding {
	return rootcause.Fold(all, (*finding).rootCauseInput, func(cause *finding, others []*finding, text string) *finding {
		out := *cause
		out.Message, out.gateways = cause.Message+text, slices.Clip(cause.gateways)
		if out.Hostnames == nil {
			out.Hostnames = others[0].Hostnames
		}
		for _, t := range others {
			out.gateways = appendUnique(out.gateways, t.gateways, maxGateways)
		}
		return &out
	})
}

// examine updates the findings about one batch of changed records, and returns the number of records that remain. The
// caller holds s.examineMu.
func (s *Survey) examine() (left int) {
	keys, left := s.takeUnexaminedBatch()
	// Read the state after takeUnexaminedBatch, so that it includes every change that marked these records.
	state := s.State()
	if s.state == nil {
		s.statusFindings, s.emptyBackendRecords = map[record.Key]*finding{}, map[record.Key]struct{}{}
		s.globalRules, s.ruleFailures = map[record.Key]string{}, map[record.Key]*finding{}
		s.authServers, s.authServerUsers = map[record.Key][]problems.AuthServer{}, map[record.Key]map[record.Key]struct{}{}
		s.routeHosts, s.routeCountsOfHosts, s.hostsWithoutCert = map[record.Key][]problems.Host{}, routeCountsByHost{},
			routeCountsByHost{}
		s.listenerOwners, s.findingsByListenerOwner, s.invalidGatewayKeys = map[record.Key]listenerOwner{},
			map[record.Key][]api.Finding{},
			map[record.Key]struct{}{}
		s.backends, s.tracingCollectors = newEmptyBackends(), map[record.Key]api.Ref{}
	}
	if state != s.state { // A rebuilt state does not report which records are gone, so reexamine all known ones.
		keys = slices.AppendSeq(slices.AppendSeq(keys, maps.Keys(s.statusFindings)), maps.Keys(s.emptyBackendRecords))
		keys = slices.AppendSeq(slices.AppendSeq(keys, maps.Keys(s.listenerOwners)), maps.Keys(s.routeHosts))
		keys = slices.AppendSeq(slices.AppendSeq(keys, maps.Keys(s.ruleFailures)), maps.Keys(s.authServers))
		keys = slices.AppendSeq(keys, maps.Keys(s.tracingCollectors))
		s.state = state
		s.examinedCount++
		clear(s.backends.backendsByRoute) // Examining the keys rebuilds this index, since they include all empty backends.
	}
	for _, k := range keys {
		s.examineRecord(k)
	}
	return left
}

// examineRecord updates the findings about one record. The caller holds s.examineMu.
func (s *Survey) examineRecord(k record.Key) {
	if k.Kind == record.KindRoute || k.Kind == record.KindGateway || k.Kind == record.KindListenerSet {
		s.examinedCount++
	}
	before, panicked := s.statusFindings[k], true
	_, wasEmpty := s.emptyBackendRecords[k]
	delete(s.statusFindings, k)
	delete(s.emptyBackendRecords, k)
	t := s.computeFindingRecovering(k, func() *finding {
		if k.Kind == record.KindBackend && explain.LacksEndpoints(s.state, k) {
			s.emptyBackendRecords[k] = struct{}{}
		}
		s.examineListeners(k)
		s.examineRouteHostnames(k)
		s.examineRules(k)
		s.examineAuthServers(k)
		s.examineTracingCollector(k)
		s.invalidateBackendsOf(k)
		found := cmp.Or(statusFinding(s.state, k), s.dnsFinding(k))
		panicked = false
		return found
	})
	if t != nil {
		s.statusFindings[k] = t
	}
	if !reflect.DeepEqual(before, t) {
		s.statusRevision++
	}
	_, empty := s.emptyBackendRecords[k]
	if empty || wasEmpty {
		s.backends.setEmpty(k, empty)
	}
	if wasEmpty && !empty {
		s.forgetBackend(k)
	}
	// Raise the revision after a panic too, because the interrupted code may have removed findings without raising it.
	if empty != wasEmpty || panicked {
		s.revision++
	}
}

// examineIfChanged updates the findings about a record immediately, if the record is marked as changed. The caller
// holds s.examineMu, and must have called s.examine first.
func (s *Survey) examineIfChanged(k record.Key) {
	s.mu.Lock()
	_, changed := s.unexaminedKeys[k]
	delete(s.unexaminedKeys, k)
	s.mu.Unlock()
	if !changed {
		return
	}
	// The state was rebuilt. Mark the record again for s.examine, which switches to the new state.
	if s.State() != s.state {
		s.markUnexamined([]record.Key{k})
		return
	}
	s.examineRecord(k)
}

// currentFindings returns the findings about all objects, in no particular order. The caller must not modify them. It
// also returns a version under which derived results can be cached in a memo. That version changes whenever a finding,
// a route, a Gateway or a ListenerSet changes.
func (s *Survey) currentFindings() (all []*finding, version uint64) {
	s.examineMu.Lock()
	defer s.examineMu.Unlock()
	s.examine()
	now := time.Now()
	version = s.updateFindings(now)
	return s.allFindings(version, now), version + s.examinedCount
}

// allFindings returns all findings. version must be the value that updateFindings has just returned. The caller holds
// s.examineMu.
func (s *Survey) allFindings(version uint64, now time.Time) []*finding {
	return s.findingList.get(version, func() []*finding {
		return slices.AppendSeq(slices.Clone(s.findingsNotInConditions(now)), maps.Values(s.statusFindings))
	})
}

// statusFinding returns the worst problem in the status of a record's object, or nil. It returns nil for Gateways,
// whose findings are taken from the api.View instead.
func statusFinding(state *assemble.State, k record.Key) *finding {
	switch k.Kind {
	case record.KindRoute:
		return routeStatusFinding(state, k)
	case record.KindListenerSet:
		return listenerSetFinding(state, k)
	case record.KindPolicy:
		return policyFinding(state, k)
	case record.KindExport:
		s, _ := state.ExportStatus(k)
		return worstFinding(k, api.Conditions(s.Conditions))
	}
	return nil
}

// worstFinding returns the worst finding in the conditions of an object, or nil. Each variadic argument holds the
// conditions of one parent or listener. If an error only says that a policy denies all requests, any other error is
// preferred to it.
func worstFinding(k record.Key, parts ...[]api.Condition) (t *finding) {
	rank := func(t *finding) int {
		switch {
		case t == nil:
			return 0
		case t.Severity != api.SeverityError:
			return 1
		case rootcause.IsFailClosed(t.Reason):
			return 2
		}
		return 3
	}
	for _, conditions := range parts {
		if next := firstErrorOrWarning(k, conditions); rank(next) > rank(t) {
			t = next
		}
	}
	return t
}

// firstErrorOrWarning returns the first error in conditions, or else the first warning. It returns nil if there is
// neither.
func firstErrorOrWarning(k record.Key, conditions []api.Condition) (warning *finding) {
	for i, c := range conditions {
		if !c.Bad() {
			continue
		}
		c = *api.Cause(conditions[i:])
		t := &finding{key: k, Finding: api.Finding{Severity: c.Severity(), Subject: refOf(k), Reason: c.Reason,
			Message: truncateText(c.Message), Code: c.Code, Cause: c.Cause}}
		if t.Severity == api.SeverityError {
			return t
		}
		warning = cmp.Or(warning, t)
	}
	return warning
}

// assumeConverged returns, for any fleet, the result that all its proxies have ACKed all changes. Routes are examined
// under this assumption, so that lagging proxies cause one finding about the proxies instead of a finding about each
// route.
func assumeConverged(string) status.Convergence { return statusview.FullyConvergedFleet }

func routeStatusFinding(state *assemble.State, k record.Key) *finding {
	s, _ := state.RouteStatus(k)
	var parts [][]api.Condition
	for _, p := range statusview.ParentsFromComputedStatus(s, assumeConverged) {
		parts = append(parts, p.Conditions)
	}
	t := worstFinding(k, parts...)
	if t != nil {
		t.Graph, t.subjectChangeIndex, t.gateways = &t.Subject, s.Index, gatewaysOf(k, s)
		t.Hostnames, _ = truncateList(s.Hostnames, 3)
	}
	return t
}

// parentKey returns the record key of the Gateway or ListenerSet that a route's parentRef names.
func parentKey(route record.Key, ref gatewayv1.ParentReference) record.Key {
	k := record.Key{Cluster: route.Cluster, Namespace: route.Namespace, Kind: record.KindGateway, Name: string(ref.Name)}
	if ref.Namespace != nil {
		k.Namespace = string(*ref.Namespace)
	}
	if ref.Kind != nil && *ref.Kind == "ListenerSet" {
		k.Kind = record.KindListenerSet
	}
	return k
}

// gatewaysOf returns the Gateways that a route is attached to or that it names, sorted.
func gatewaysOf(route record.Key, s assemble.RouteStatus) (out []record.Key) {
	for _, p := range s.Parents {
		if p.Fleet != "" {
			out = append(out, gatewayKeyOf(p.Fleet))
		} else if p.Ref.Kind == nil || *p.Ref.Kind == "Gateway" {
			out = append(out, parentKey(route, p.Ref))
		}
	}
	slices.SortFunc(out, record.Key.Compare)
	return slices.Compact(out)
}

// listenerSetListeners returns the listeners of a ListenerSet, named namespace/set/listener as in a graph, and the
// ListenerSet's own conditions.
func listenerSetListeners(k record.Key, s assemble.ListenerSetStatus) (listeners []api.Listener, own []api.Condition) {
	st := status.ListenerSet(s, statusview.FullyConvergedFleet, metav1.Time{}, gatewayv1.ListenerSetStatus{})
	listeners = api.Listeners(api.ListenersOfEntries(s.Listeners), s.Facts, api.ListenersOfEntries(st.Listeners))
	for i, l := range statusview.WithCauses(listeners, s.Problems) {
		listeners[i].Name = record.Join(k.Namespace, k.Name, l.Name)
	}
	return listeners, statusview.Conditions(st.Conditions, s.Problems[""])
}

func listenerSetFinding(state *assemble.State, k record.Key) *finding {
	s, ok := state.ListenerSetStatus(k)
	if !ok {
		return nil
	}
	listeners, own := listenerSetListeners(k, s)
	var parts [][]api.Condition
	for _, l := range listeners { // Prefer the conditions of listeners, which are more precise.
		parts = append(parts, l.Conditions)
	}
	t := worstFinding(k, parts...)
	if t == nil || t.Severity != api.SeverityError {
		t = worstFinding(k, append(parts, own)...)
	}
	if t != nil {
		t.Graph, t.subjectChangeIndex, t.gateways = new(refOf(s.Gateway)), s.Index, []record.Key{s.Gateway}
	}
	return t
}

func policyFinding(state *assemble.State, k record.Key) *finding {
	s, _ := state.PolicyStatus(k)
	if len(s.Ancestors) == 0 && s.Unserved == nil && s.Export == nil { // It has no status, and affects no request.
		return nil
	}
	t := worstFinding(k, statusview.PolicyConditions(s))
	if t == nil || len(s.Ancestors) == 0 {
		return t
	}
	for _, a := range s.Ancestors {
		t.gateways = append(t.gateways, a.Gateway)
	}
	t.Graph = new(refOf(t.gateways[0]))
	served, _ := state.InEffect("", k)
	if p, ok := served.Value.(*record.Policy); ok && len(p.Targets) > 0 {
		if to := p.Targets[0]; slices.Contains(api.RouteKinds, to.Kind) {
			t.Graph = &api.Ref{Cluster: k.Cluster, Kind: to.Kind, Namespace: k.Namespace, Name: to.Name}
		}
	}
	return t
}

// routeFinding returns the problem with a route, its listeners or its backends, or nil if there is none.
func (s *Survey) routeFinding(k record.Key) *api.Finding {
	s.examineMu.Lock()
	defer s.examineMu.Unlock()
	t := routeStatusFinding(s.state, k)
	if t != nil && t.Severity == api.SeverityError {
		return &t.Finding
	}
	status, _ := s.state.RouteStatus(k)
	bindings, now := s.state.Bindings(k), time.Now()
	for _, p := range status.Parents {
		if _, f := s.hostnamesAndFailureAtParent(k, status.Hostnames, p, bindings, now); f != nil {
			return f
		}
	}
	if _, f := s.routeFailure(k, bindings); f != nil {
		return f
	}
	if t == nil {
		return nil
	}
	return &t.Finding
}
