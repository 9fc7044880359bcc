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

// examineRules brings s.failing up to date for a route. The caller holds s.examining.
func (s *Survey) examineRules(k record.Key) {
	if k.Kind != record.KindRoute {
		return
	}
	before := s.failing[k]
	delete(s.failing, k) // also if the rest panics
	if f := problems.OfRules(s.state, k); f != nil {
		status, _ := s.state.RouteStatus(k)
		t := &trouble{Finding: *f, key: k, gateways: gatewaysOf(k, status)}
		t.Graph = new(refOf(k))
		t.Hostnames, _ = head(status.Hostnames, 3)
		s.failing[k] = t
	}
	if !reflect.DeepEqual(before, s.failing[k]) {
		s.revision++
	}
}

// failingRules returns the troubles in s.failing, each cause once. The caller holds s.examining.
func (s *Survey) failingRules() []*trouble {
	first := map[api.Ref]*trouble{} // a policy of a listener is the subject for all of its routes
	for _, t := range s.failing {
		if other := first[t.Subject]; other == nil || t.key.Compare(other.key) < 0 {
			first[t.Subject] = t
		}
	}
	return slices.Collect(maps.Values(first))
}

// examineServers brings s.servers and s.asking up to date for the policies of an object. The caller holds s.examining.
func (s *Survey) examineServers(owner record.Key) {
	for _, server := range s.servers[owner] {
		if delete(s.asking[server], owner); len(s.asking[server]) == 0 {
			delete(s.asking, server)
		}
	}
	delete(s.servers, owner)
	served, _ := s.state.InEffect("", owner)
	for _, a := range record.PoliciesIn(served.Value) {
		server, ok := problems.ServerOf(a)
		if ok && (owner.Kind != record.KindRoute || len(a.Rules) > 0 && len(s.state.Bindings(owner)) > 0) {
			if s.asking[server] == nil {
				s.asking[server] = map[record.Key]record.Object{}
			}
			s.asking[server][owner], s.servers[owner] = a.Policy, append(s.servers[owner], server)
		}
	}
}

// emptyServer returns the trouble of a backend without a ready endpoint, nil = no policy asks it. The caller holds
// s.examining.
func (s *Survey) emptyServer(k record.Key) *trouble {
	if len(s.asking[k]) == 0 {
		return nil
	}
	owner := slices.MinFunc(slices.Collect(maps.Keys(s.asking[k])), record.Key.Compare)
	t := &trouble{key: k, Finding: *problems.OfEmptyServer(k, s.asking[k][owner])}
	if set, ok := s.state.ListenerSetStatus(owner); ok {
		owner = set.Gateway
	}
	t.Graph, t.gateways = new(refOf(owner)), []record.Key{owner}
	if route, ok := s.state.RouteStatus(owner); ok {
		t.gateways = gatewaysOf(owner, route)
	}
	return t
}

// guardsOf returns the policies of a route, after the AccessPolicies of its listeners. The caller holds s.examining.
func (s *Survey) guardsOf(route record.Key, bindings []assemble.Binding) (out []record.Attached) {
	for _, at := range bindings {
		out = append(out, problems.HostGuards(s.state, at)...)
	}
	served, _ := s.state.InEffect("", route)
	return append(out, record.PoliciesIn(served.Value)...)
}

// serverFailure returns the finding about the first authorization server of some policies that has no ready endpoint,
// or nil. The caller holds s.examining.
func (s *Survey) serverFailure(guards []record.Attached) *api.Finding {
	for _, a := range guards {
		if k, ok := problems.ServerOf(a); ok {
			s.refresh(k)
			if _, empty := s.empty[k]; empty {
				return problems.OfEmptyServer(k, a.Policy)
			}
		}
	}
	return nil
}

// routeFailure returns why requests fail that have got through the listeners of a route, if no condition of the route
// says so; otherwise nil. The caller holds s.examining.
func (s *Survey) routeFailure(route record.Key, bindings []assemble.Binding) *api.Finding {
	s.refresh(route)
	if t := s.failing[route]; t != nil {
		return &t.Finding
	}
	return cmp.Or(s.serverFailure(s.guardsOf(route, bindings)), s.backendFailure(route))
}

// backendFailure returns the finding about the first backend of a route that has no ready endpoint, or about its
// BackendTLSPolicy if that cannot be applied; otherwise nil. The caller holds s.examining.
func (s *Survey) backendFailure(route record.Key) *api.Finding {
	for _, k := range s.state.BackendsOf(route) {
		s.refresh(k)
		if _, empty := s.empty[k]; empty && s.needs(route, k) {
			return problems.OfEmptyBackend(k, refOf(route), 1)
		}
		for _, policy := range problems.RefusingPolicies(s.state, k) {
			if t := policyTrouble(s.state, policy); t != nil && t.Reason != "Conflicted" && s.needs(route, k) {
				return &t.Finding
			}
		}
	}
	return nil
}

// parentFailure returns why no controller serves a parent of a route, or nil. The caller holds s.examining.
func (s *Survey) parentFailure(route record.Key) *api.Finding {
	served, _ := s.state.InEffect("", route)
	r, ok := served.Value.(*record.Route)
	if !ok {
		return nil
	}
	for _, p := range r.Parents {
		if f := problems.OfParent(s.state, route.Cluster, p); f != nil {
			return f
		}
	}
	return nil
}
