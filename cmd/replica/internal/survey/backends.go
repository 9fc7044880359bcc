// SPDX-License-Identifier: Apache-2.0

package survey

import (
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate/record"
)

// maxBlamed is the number of the routes of a backend whose Gateways count its trouble.
const maxBlamed = 200

// emptyBackends returns the troubles of the backends without a ready endpoint. A Service has a record for each of its
// ports and uses, but only one trouble. The caller holds s.examining.
func (s *Survey) emptyBackends() (out []*trouble) {
	records := map[api.Ref][]record.Key{}
	for k := range s.empty {
		backend := problems.BackendRef(k)
		records[backend] = append(records[backend], k)
	}
	for _, keys := range records {
		slices.SortFunc(keys, record.Key.Compare)
		if t := s.guarded(keys[0], func() *trouble { return s.emptyBackend(keys...) }); t != nil {
			out = append(out, t)
		}
	}
	return out
}

// emptyBackend returns the trouble of some records of a backend without a ready endpoint, nil = nothing needs them. Its
// use as an authorization server comes first, since that may close a whole Gateway. The caller holds s.examining.
func (s *Survey) emptyBackend(keys ...record.Key) (t *trouble) {
	var needed, blamed []record.Key // records of the backend, and objects that need them
	routes := map[record.Key]bool{}
	for _, k := range keys {
		if len(s.asking[k]) > 0 {
			continue
		}
		for i, route := range s.inNeed(k) {
			routes[route] = true
			if i == 0 {
				needed = append(needed, k)
			}
			if i == 0 || i < maxBlamed && s.needs(route, k) {
				blamed = append(blamed, route)
			}
		}
	}
	switch uses, owners := s.usesOf(keys...); {
	case uses != nil:
		t = &trouble{key: uses[0].Backend, Finding: *uses[0].Empty(len(uses) - 1 + len(routes))}
		t.Graph, blamed = new(refOf(owners[0])), append(blamed, owners...)
		if owners[0].Kind == record.KindListenerSet {
			gateway, _, _ := s.state.ParentOf(owners[0])
			t.Graph = new(refOf(gateway))
		}
	case needed != nil:
		t = &trouble{key: needed[0], Finding: *problems.OfEmptyBackend(needed[0], refOf(blamed[0]), len(routes))}
		first, _ := s.state.RouteStatus(blamed[0])
		t.Hostnames, _ = head(first.Hostnames, 3)
	default:
		return nil
	}
	t.gateways = s.gatewaysOfAll(blamed)
	return t
}
