package survey

import (
	"cmp"
	"maps"
	"reflect"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// examineRules checks whether a rule of a route fails in a way that no condition shows, and stores the result in
// s.ruleFailures. It ignores keys of other kinds. The caller holds s.examineMu.
func (s *Survey) examineRules(k record.Key) {
	if k.Kind != record.KindRoute {
		return
	}
	before := s.ruleFailures[k]
	delete(s.ruleFailures, k) // Delete first, in case the code below panics.
	if f := problems.RuleFinding(s.state, k); f != nil {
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

// routeFailure returns why requests fail when they reach a route through the given listener attachments. It returns nil
// if the requests succeed, or if a condition of the route already reports the failure. The caller holds s.examineMu.
func (s *Survey) routeFailure(route record.Key, bindings []assemble.Binding) *api.Finding {
	s.examineIfChanged(route)
	if s.ruleFailures[route] != nil {
		if f := problems.RuleFindingAt(s.state, route, bindings); f != nil {
			return f
		}
	}
	var servers []problems.AuthServer
	for _, at := range bindings {
		servers = append(servers, problems.AuthServersAt(s.state, at)...)
	}
	return cmp.Or(s.authServerFailure(append(servers, s.authServers[route]...)), s.backendFailure(route))
}

// backendFailure returns the finding about the first backend of a route that has no ready endpoint, or whose
// BackendTLSPolicy cannot be applied. It returns nil if there is no such backend. The caller holds s.examineMu.
func (s *Survey) backendFailure(route record.Key) *api.Finding {
	for _, k := range s.state.BackendsOf(route) {
		s.examineIfChanged(k)
		if _, empty := s.emptyBackendRecords[k]; empty && s.needsBackend(route, k) {
			return problems.EmptyBackendFinding(k, refOf(route), 1)
		}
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
