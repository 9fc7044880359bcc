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

// examineServers brings s.servers and s.asking up to date for an object. The caller holds s.examining.
func (s *Survey) examineServers(owner record.Key) {
	before := s.servers[owner]
	for _, server := range before {
		s.backends.invalidate(problems.BackendRef(server.Backend))
		delete(s.asking[server.Backend], owner)
		if len(s.asking[server.Backend]) == 0 {
			delete(s.asking, server.Backend)
		}
	}
	delete(s.servers, owner)
	for _, server := range problems.ServersOf(s.state, owner) {
		if s.asking[server.Backend] == nil {
			s.asking[server.Backend] = map[record.Key]struct{}{}
		}
		s.asking[server.Backend][owner], s.servers[owner] = struct{}{}, append(s.servers[owner], server)
		s.backends.invalidate(problems.BackendRef(server.Backend))
	}
	if !slices.Equal(before, s.servers[owner]) {
		s.revision++
	}
}

// usesOf returns who asks some servers, each once, and the objects that these guard. Gateways come first, and routes
// last. The caller holds s.examining.
func (s *Survey) usesOf(backends ...record.Key) (uses []problems.Server, owners []record.Key) {
	for _, k := range backends {
		owners = slices.AppendSeq(owners, maps.Keys(s.asking[k]))
	}
	width := map[record.Kind]int{record.KindGateway: 2, record.KindListenerSet: 1}
	slices.SortFunc(owners, func(a, b record.Key) int { return cmp.Or(width[b.Kind]-width[a.Kind], a.Compare(b)) })
	known := map[api.Ref]bool{}
	for _, owner := range owners {
		for _, server := range s.servers[owner] {
			if slices.Contains(backends, server.Backend) && !known[server.Asker] {
				uses, known[server.Asker] = append(uses, server), true
			}
		}
	}
	return uses, owners
}

// gatewaysOfAll returns the Gateways that serve some routes, ListenerSets and Gateways. The caller holds s.examining.
func (s *Survey) gatewaysOfAll(objects []record.Key) []record.Key {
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

// serverFailure returns the finding about the first of some servers that has no ready endpoint, or nil. The caller
// holds s.examining.
func (s *Survey) serverFailure(servers []problems.Server) *api.Finding {
	for _, server := range servers {
		s.refresh(server.Backend)
		if _, empty := s.empty[server.Backend]; empty {
			return server.Empty(0)
		}
	}
	return nil
}

// policyFailures returns why AccessPolicies admit nobody, although their conditions are fine. The caller holds
// s.examining.
func (s *Survey) policyFailures() map[api.Ref]*api.Finding {
	out := map[api.Ref]*api.Finding{}
	for k := range s.asking {
		if _, empty := s.empty[k]; !empty {
			continue
		}
		uses, _ := s.usesOf(k)
		for _, server := range uses {
			out[server.Asker] = server.Empty(0)
		}
	}
	for _, t := range s.failingRules() {
		out[t.Subject] = &t.Finding
	}
	return out
}
