package survey

import (
	"cmp"
	"maps"
	"reflect"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// examineRules checks whether a rule of a route fails in a way that no condition shows, and stores the result in
// s.ruleFailures. The caller holds s.examineMu.
func (s *Survey) examineRules(k record.Key) {
	if k.Kind == record.KindGateway {
		s.examineGlobalRules(k)
	}
	if k.Kind != record.KindRoute {
		return
	}
	before := s.ruleFailures[k]
	delete(s.ruleFailures, k) // Delete first, in case the code below panics.
	if f := hostnames.RuleFinding(s.state, k); f != nil {
		status, _ := s.state.RouteStatus(k)
		t := &finding{Finding: *f, key: k, gateways: gatewaysOf(k, status)}
		t.Graph = new(refOf(k))
		t.Hostnames, _ = truncateList(status.Hostnames, 3)
		s.ruleFailures[k] = t
	}
	if !reflect.DeepEqual(before, s.ruleFailures[k]) {
		s.revision++
	}
}

// ruleFindingsPerSubject returns the findings in s.ruleFailures. If several findings are about the same object, such as
// a policy that breaks many routes, it returns only one of them. The caller holds s.examineMu.
func (s *Survey) ruleFindingsPerSubject() []*finding {
	first := map[api.Ref]*finding{} // Many routes can fail because of one policy on their listener.
	for _, t := range s.ruleFailures {
		if other := first[t.Subject]; other == nil || t.key.Compare(other.key) < 0 {
			first[t.Subject] = t
		}
	}
	return slices.Collect(maps.Values(first))
}

// examineGlobalRules marks the routes of a Gateway for another examination if the rules of its global policies changed.
func (s *Survey) examineGlobalRules(gateway record.Key) {
	rules := hostnames.GlobalRules(s.state, gateway)
	if rules != s.globalRules[gateway] {
		s.globalRules[gateway] = rules
		s.markUnexamined(s.state.RoutesOf(gateway))
	}
	if rules == "" {
		delete(s.globalRules, gateway)
	}
}

// routeFailure returns why requests fail when they reach a route through the given listener attachments, and the first
// error that no condition of the route reports. Both may be nil. The caller holds s.examineMu.
func (s *Survey) routeFailure(route record.Key, bindings []assemble.Binding) (first, unreported *api.Finding) {
	var reported, denial *api.Finding
	for _, f := range (&hostnames.Reader{State: s.state, Observed: s.Observed}).Failures(route, bindings) {
		switch {
		case f == nil:
		case hostnames.IsDenial(f):
			denial = f
		case problems.IsInConditions(f):
			reported = cmp.Or(reported, f)
		default:
			unreported = cmp.Or(unreported, f)
		}
	}
	if reported != nil {
		unreported = cmp.Or(unreported, s.tlsPolicyFailure(route))
		if unreported != nil && unreported.Subject.Kind == "BackendTLSPolicy" {
			reported = nil // It names only the backend.
		}
	}
	return cmp.Or(reported, unreported, denial), unreported
}

// tlsPolicyFailure returns the finding about the first BackendTLSPolicy that keeps a route from using a backend, or
// nil. The caller holds s.examineMu.
func (s *Survey) tlsPolicyFailure(route record.Key) *api.Finding {
	for _, k := range s.state.BackendsOf(route) {
		for _, policy := range problems.BlockingTLSPolicies(s.state, k) {
			if t := policyFinding(s.state, policy); t != nil && t.Reason != "Conflicted" && s.needsBackend(route, k) {
				return &t.Finding
			}
		}
	}
	return nil
}

// parentFailure returns why no controller serves a parent of a route, or nil. The caller holds s.examineMu.
func (s *Survey) parentFailure(route record.Key) *api.Finding {
	served, _ := s.state.InEffect("", route)
	r, ok := served.Value.(*record.Route)
	if !ok {
		return nil
	}
	for _, p := range r.Parents {
		if f := problems.OrphanedParentFinding(s.state, route.Cluster, p); f != nil {
			return f
		}
	}
	return nil
}
