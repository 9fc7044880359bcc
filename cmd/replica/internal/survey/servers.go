// SPDX-License-Identifier: Apache-2.0

package survey

import (
	"cmp"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate/record"
)

// examineAuthServers records which authorization servers an object's policies and filters call, in s.authServers and in
// the reverse index s.authServerUsers. The caller holds s.examineMu.
func (s *Survey) examineAuthServers(owner record.Key) {
	before := s.authServers[owner]
	for _, server := range before {
		s.backends.invalidate(problems.BackendRef(server.Backend))
		delete(s.authServerUsers[server.Backend], owner)
		if len(s.authServerUsers[server.Backend]) == 0 {
			delete(s.authServerUsers, server.Backend)
		}
	}
	delete(s.authServers, owner)
	for _, server := range problems.AuthServersOf(s.state, owner) {
		if s.authServerUsers[server.Backend] == nil {
			s.authServerUsers[server.Backend] = map[record.Key]struct{}{}
		}
		s.authServerUsers[server.Backend][owner], s.authServers[owner] = struct{}{}, append(s.authServers[owner], server)
		s.backends.invalidate(problems.BackendRef(server.Backend))
	}
	if !slices.Equal(before, s.authServers[owner]) {
		s.revision++
	}
}

// authServerUses returns the distinct policies and filters that call the given authorization servers, and the objects
// that those policies and filters protect. Both lists are ordered by protected object: Gateways, then ListenerSets,
// then routes. The caller holds s.examineMu.
func (s *Survey) authServerUses(backends ...record.Key) (uses []problems.AuthServer, owners []record.Key) {
	for _, k := range backends {
		owners = slices.AppendSeq(owners, maps.Keys(s.authServerUsers[k]))
	}
	width := map[record.Kind]int{record.KindGateway: 2, record.KindListenerSet: 1}
	slices.SortFunc(owners, func(a, b record.Key) int { return cmp.Or(width[b.Kind]-width[a.Kind], a.Compare(b)) })
	known := map[api.Ref]bool{}
	for _, owner := range owners {
		for _, server := range s.authServers[owner] {
			if slices.Contains(backends, server.Backend) && !known[server.UsedBy] {
				uses, known[server.UsedBy] = append(uses, server), true
			}
		}
	}
	return uses, owners
}

// gatewaysServing returns the Gateways that serve the given routes, ListenerSets and Gateways. The caller holds
// s.examineMu.
func (s *Survey) gatewaysServing(objects []record.Key) []record.Key {
	found := map[record.Key]bool{}
	for _, k := range objects {
		if k.Kind == record.KindGateway {
			found[k] = true
		} else if gateway, exists, _ := s.state.ParentOf(k); exists {
			found[gateway] = true
		}
		for _, b := range s.state.Bindings(k) {
			found[b.Gateway] = true
		}
	}
	return slices.SortedFunc(maps.Keys(found), record.Key.Compare)
}

// authServerFailure returns the finding about the first of the given authorization servers that has no ready endpoint,
// or nil. The caller holds s.examineMu.
func (s *Survey) authServerFailure(servers []problems.AuthServer) *api.Finding {
	for _, server := range servers {
		s.examineIfChanged(server.Backend)
		if _, empty := s.emptyBackendRecords[server.Backend]; empty {
			return server.NoEndpointsFinding(0)
		}
	}
	return nil
}

// policyFailures returns a finding for each AccessPolicy that denies all requests although its conditions look healthy.
// The caller holds s.examineMu.
func (s *Survey) policyFailures() map[api.Ref]*api.Finding {
	out := map[api.Ref]*api.Finding{}
	for k := range s.authServerUsers {
		if _, empty := s.emptyBackendRecords[k]; !empty {
			continue
		}
		uses, _ := s.authServerUses(k)
		for _, server := range uses {
			out[server.UsedBy] = server.NoEndpointsFinding(0)
		}
	}
	for _, t := range s.ruleFindingsPerSubject() {
		out[t.Subject] = &t.Finding
	}
	return out
}
