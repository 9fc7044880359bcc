// SPDX-License-Identifier: Apache-2.0

package survey

import (
	"reflect"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/translate/smallset"
)

// maxBlamed is the number of the routes of a backend whose Gateways count its trouble.
const maxBlamed = 200

// emptyBackends keeps the troubles of the backends without a ready endpoint. A Service has a record for each of its
// ports and uses, but only one trouble. A change only marks a trouble as stale, and the next reader computes it.
type emptyBackends struct {
	records  smallset.Index[api.Ref, record.Key] // Survey.empty, by backend
	troubles map[api.Ref]*trouble                // lacks the backends that nothing needs
	stale    map[api.Ref]struct{}                // has only backends that are in records
	ofRoute  smallset.Index[record.Key, api.Ref] // the backends whose troubles were computed from a route
}

func newEmptyBackends() emptyBackends {
	return emptyBackends{records: smallset.Index[api.Ref, record.Key]{}, troubles: map[api.Ref]*trouble{},
		stale: map[api.Ref]struct{}{}, ofRoute: smallset.Index[record.Key, api.Ref]{}}
}

// set notes whether a record of a backend is empty.
func (b *emptyBackends) set(k record.Key, empty bool) {
	backend := problems.BackendRef(k)
	if empty {
		b.records.Add(backend, k)
	} else {
		b.records.Remove(backend, k)
	}
	delete(b.stale, backend)
	b.invalidate(backend)
	if b.records[backend].Len() == 0 {
		delete(b.troubles, backend)
	}
}

// invalidate marks the trouble of a backend as stale, if the backend is empty.
func (b *emptyBackends) invalidate(backend api.Ref) {
	if b.records[backend].Len() > 0 {
		b.stale[backend] = struct{}{}
	}
}

// invalidateBackendsOf marks the troubles of the backends that a route refers to, or referred to, as stale. The caller
// holds s.examining.
func (s *Survey) invalidateBackendsOf(route record.Key) {
	if route.Kind != record.KindRoute {
		return
	}
	b := &s.backends
	for backend := range b.ofRoute[route].All() {
		b.invalidate(backend)
	}
	delete(b.ofRoute, route)
	if len(b.stale) == len(b.records) { // There is no trouble left to mark.
		return
	}
	for _, k := range s.refsOf(route) {
		if _, empty := s.empty[k]; empty {
			b.invalidate(problems.BackendRef(k))
		}
	}
}

// refsOf returns the records that any version of a route refers to, since State.AllRoutesTo counts all versions. The
// state tells only the backends of the served version.
func (s *Survey) refsOf(route record.Key) []record.Key {
	refs := s.state.BackendsOf(route)
	stored, err := s.Record(route)
	if err != nil || stored == nil {
		return refs
	}
	refs = slices.Concat(refs, stored.Cur.Refs)
	if stored.Prev != nil {
		refs = append(refs, stored.Prev.Refs...)
	}
	if stored.Rollback != nil {
		refs = append(refs, stored.Rollback.Content.Refs...)
	}
	return refs
}

// updateBackends computes the stale troubles of backends. The caller holds s.examining.
func (s *Survey) updateBackends() {
	b := &s.backends
	if len(b.stale) == 0 {
		return
	}
	for backend := range b.stale {
		keys := slices.SortedFunc(b.records[backend].All(), record.Key.Compare)
		t := s.guarded(keys[0], func() *trouble { return s.emptyBackend(keys...) })
		if reflect.DeepEqual(t, b.troubles[backend]) {
			continue
		}
		s.revision++
		b.troubles[backend] = t
		if t == nil {
			delete(b.troubles, backend)
		}
	}
	b.stale = map[api.Ref]struct{}{} // A map keeps its size.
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
