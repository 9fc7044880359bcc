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

// maxAffectedRoutes limits how many routes of a backend are inspected to find the Gateways that its finding affects.
const maxAffectedRoutes = 200

// emptyBackends holds the findings about backends without a ready endpoint. A Service has one record for each port and
// use, but only one finding. A change only marks the finding as stale, and the next reader recomputes it.
type emptyBackends struct {
	records  smallset.Index[api.Ref, record.Key] // the keys of Survey.emptyRecords, by backend
	findings map[api.Ref]*finding                // omits the backends that nothing depends on
	stale    map[api.Ref]struct{}                // backends in records whose findings are outdated
	byRoute  smallset.Index[record.Key, api.Ref] // the backends whose findings were computed from a route
	// events holds a separate finding for each record of a backend, because the first route of each record gets an
	// event.
	events map[api.Ref][]*finding
}

func newEmptyBackends() emptyBackends {
	return emptyBackends{records: smallset.Index[api.Ref, record.Key]{}, findings: map[api.Ref]*finding{},
		stale: map[api.Ref]struct{}{}, byRoute: smallset.Index[record.Key, api.Ref]{}, events: map[api.Ref][]*finding{}}
}

// setEmpty records whether a record of a backend has no ready endpoint.
func (b *emptyBackends) setEmpty(k record.Key, empty bool) {
	backend := problems.BackendRef(k)
	if empty {
		b.records.Add(backend, k)
	} else {
		b.records.Remove(backend, k)
	}
	delete(b.stale, backend)
	b.invalidate(backend)
	if b.records[backend].Len() == 0 {
		delete(b.findings, backend)
		delete(b.events, backend)
	}
}

// forgetBackend frees the cached data of a record that has ready endpoints again. The caller holds s.examineMu.
func (s *Survey) forgetBackend(k record.Key) {
	if len(s.emptyRecords) == 0 { // Maps never shrink, so replace them.
		s.backends = newEmptyBackends()
		s.emptyRecords, s.nonessential = map[record.Key]struct{}{}, map[record.Key]nonessentialEntry{}
		return
	}
	backend := problems.BackendRef(k)
	for _, route := range s.state.AllRoutesTo(k) {
		// If the backend has other empty records, its finding is stale, and recomputing it restores these entries.
		s.backends.byRoute.Remove(route, backend)
		if s.backends.byRoute[route].Len() == 0 {
			delete(s.nonessential, route)
		}
	}
}

// examineCollector marks the findings about the old and the new tracing collector of a Gateway as stale, because a
// backend has a finding only while a Gateway uses it. The caller holds s.examineMu.
func (s *Survey) examineCollector(k record.Key) {
	if k.Kind != record.KindGateway {
		return
	}
	if before, traced := s.collectors[k]; traced {
		s.backends.invalidate(before)
		delete(s.collectors, k)
	}
	served, _ := s.state.InEffect(fleetOf(k), k)
	if tracing := record.AsGateway(served.Value).Tracing; tracing != nil {
		s.collectors[k] = problems.BackendRef(tracing.Collector)
		s.backends.invalidate(s.collectors[k])
	}
}

// invalidate marks the finding about a backend as stale, if the backend has no ready endpoint.
func (b *emptyBackends) invalidate(backend api.Ref) {
	if b.records[backend].Len() > 0 {
		b.stale[backend] = struct{}{}
	}
}

// invalidateBackendsOf marks the findings about a route's current and previous backends as stale. The caller holds
// s.examineMu.
func (s *Survey) invalidateBackendsOf(route record.Key) {
	if route.Kind != record.KindRoute {
		return
	}
	b := &s.backends
	for backend := range b.byRoute[route].All() {
		b.invalidate(backend)
	}
	delete(b.byRoute, route)
	if len(b.stale) == len(b.records) { // All findings are already stale.
		return
	}
	for _, k := range s.state.AllBackendsOf(route) {
		if _, empty := s.emptyRecords[k]; empty {
			b.invalidate(problems.BackendRef(k))
		}
	}
}

// updateBackends recomputes the stale findings about backends. The caller holds s.examineMu.
func (s *Survey) updateBackends() {
	b := &s.backends
	if len(b.stale) == 0 {
		return
	}
	for backend := range b.stale {
		keys := slices.SortedFunc(b.records[backend].All(), record.Key.Compare)
		t := s.findSafely(keys[0], func() *finding { return s.emptyBackendFinding(keys...) })
		events := s.findingsPerRecord(keys, t)
		if reflect.DeepEqual(t, b.findings[backend]) && reflect.DeepEqual(events, b.events[backend]) {
			continue
		}
		s.revision++
		b.findings[backend], b.events[backend] = t, events
		if t == nil {
			delete(b.findings, backend)
			delete(b.events, backend)
		}
	}
	b.stale = map[api.Ref]struct{}{} // Maps never shrink, so replace this one.
}

// findingsPerRecord returns a separate finding for each record of a backend. whole is the combined finding for all of
// the records. The caller holds s.examineMu.
func (s *Survey) findingsPerRecord(keys []record.Key, whole *finding) (out []*finding) {
	for _, k := range keys {
		t := whole
		if whole != nil && len(keys) > 1 {
			t = s.findSafely(k, func() *finding { return s.emptyBackendFinding(k) })
		}
		if t != nil && t.Graph != nil { // An internal error has no route.
			out = append(out, t)
		}
	}
	return out
}

// emptyBackendFinding returns the finding for the given records of a backend without a ready endpoint, or nil if
// nothing depends on them. The backend's use as an authorization server takes precedence, since it can make a whole
// Gateway fail closed. The caller holds s.examineMu.
func (s *Survey) emptyBackendFinding(keys ...record.Key) (t *finding) {
	var needed, affected []record.Key // records of the backend, and objects that need them
	routes := map[record.Key]bool{}
	for _, k := range keys {
		if len(s.authServerUsers[k]) > 0 {
			continue
		}
		for i, route := range s.dependentRoutes(k) {
			routes[route] = true
			if i == 0 {
				needed = append(needed, k)
			}
			if i == 0 || i < maxAffectedRoutes && s.needsBackend(route, k) {
				affected = append(affected, route)
			}
		}
	}
	switch uses, owners := s.authServerUses(keys...); {
	case uses != nil:
		t = &finding{key: uses[0].Backend, Finding: *uses[0].NoEndpointsFinding(len(uses) - 1 + len(routes))}
		t.Graph, affected = new(refOf(owners[0])), append(affected, owners...)
		if owners[0].Kind == record.KindListenerSet {
			gateway, _, _ := s.state.ParentOf(owners[0])
			t.Graph = new(refOf(gateway))
		}
	case needed != nil:
		t = &finding{key: needed[0], Finding: *problems.EmptyBackendFinding(needed[0], refOf(affected[0]), len(routes))}
		first, _ := s.state.RouteStatus(affected[0])
		t.Hostnames, _ = truncateList(first.Hostnames, 3)
	default:
		return nil
	}
	t.gateways = s.gatewaysServing(affected)
	return t
}
