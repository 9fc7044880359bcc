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

// maxRoutesInspectedPerBackend limits how many routes of a backend are inspected to find the Gateways that its finding
// affects.
const maxRoutesInspectedPerBackend = 200

// emptyBackendFindings holds the findings about backends without a ready endpoint. A Service has a separate record for
// each port and each way in which it is used, but all of them share one finding. A change to a record only marks the
// finding as stale, and recomputeStaleBackendFindings recomputes it when it is next needed.
type emptyBackendFindings struct {
	records         smallset.Index[api.Ref, record.Key] // the keys of Survey.emptyBackendRecords, by backend
	findings        map[api.Ref]*finding                // omits the backends that nothing depends on
	staleBackends   map[api.Ref]struct{}                // backends in records whose findings are outdated
	backendsByRoute smallset.Index[record.Key, api.Ref] // for each route, the backends whose findings depend on it
	// eventFindings holds the findings that are sent as Kubernetes events: one for each record of a backend, addressed
	// to the first route that needs that record.
	eventFindings map[api.Ref][]*finding
}

func newEmptyBackends() emptyBackendFindings {
	return emptyBackendFindings{records: smallset.Index[api.Ref, record.Key]{}, findings: map[api.Ref]*finding{},
		staleBackends: map[api.Ref]struct{}{}, backendsByRoute: smallset.Index[record.Key, api.Ref]{},
		eventFindings: map[api.Ref][]*finding{}}
}

// setEmpty records whether the backend record with key k has no ready endpoint, and marks the finding about that
// backend as stale.
func (b *emptyBackendFindings) setEmpty(k record.Key, empty bool) {
	backend := problems.BackendRef(k)
	if empty {
		b.records.Add(backend, k)
	} else {
		b.records.Remove(backend, k)
	}
	delete(b.staleBackends, backend)
	b.invalidate(backend)
	if b.records[backend].Len() == 0 {
		delete(b.findings, backend)
		delete(b.eventFindings, backend)
	}
}

// forgetBackend frees the data that was cached for a backend record while it had no ready endpoint. It is called once
// the record has ready endpoints again or was deleted. The caller holds s.examineMu.
func (s *Survey) forgetBackend(k record.Key) {
	if len(s.emptyBackendRecords) == 0 { // Maps never shrink, so replace them.
		s.backends = newEmptyBackends()
		s.emptyBackendRecords = map[record.Key]struct{}{}
		return
	}
	backend := problems.BackendRef(k)
	for _, route := range s.state.AllRoutesTo(k) {
		// Remove the route's entry even if other records of this backend still have no ready endpoint. The backend's
		// finding is stale in that case, and recomputing it adds the entry again.
		s.backends.backendsByRoute.Remove(route, backend)
	}
}

// examineTracingCollector notes which tracing collector a Gateway uses, and marks the findings about its previous and
// current collector as stale: a collector without endpoints has a finding only while it is in use. The caller holds
// s.examineMu.
func (s *Survey) examineTracingCollector(k record.Key) {
	if k.Kind != record.KindGateway {
		return
	}
	if before, traced := s.tracingCollectors[k]; traced {
		s.backends.invalidate(before)
		delete(s.tracingCollectors, k)
	}
	served, _ := s.state.InEffect(fleetNameOf(k), k)
	if tracing := record.AsGateway(served.Value).Tracing; tracing != nil {
		s.tracingCollectors[k] = problems.BackendRef(tracing.Collector)
		s.backends.invalidate(s.tracingCollectors[k])
	}
}

// invalidate marks the finding about a backend as stale, if the backend has no ready endpoint.
func (b *emptyBackendFindings) invalidate(backend api.Ref) {
	if b.records[backend].Len() > 0 {
		b.staleBackends[backend] = struct{}{}
	}
}

// invalidateBackendsOf marks the findings about a route's current and previous backends as stale. The caller holds
// s.examineMu.
func (s *Survey) invalidateBackendsOf(route record.Key) {
	if route.Kind != record.KindRoute {
		return
	}
	b := &s.backends
	for backend := range b.backendsByRoute[route].All() {
		b.invalidate(backend)
	}
	delete(b.backendsByRoute, route)
	if len(b.staleBackends) == len(b.records) { // All findings are already stale.
		return
	}
	for _, k := range s.state.AllBackendsOf(route) {
		if _, empty := s.emptyBackendRecords[k]; empty {
			b.invalidate(problems.BackendRef(k))
		}
	}
}

// recomputeStaleBackendFindings recomputes the stale findings about backends. The caller holds s.examineMu.
func (s *Survey) recomputeStaleBackendFindings() {
	b := &s.backends
	if len(b.staleBackends) == 0 {
		return
	}
	for backend := range b.staleBackends {
		keys := slices.SortedFunc(b.records[backend].All(), record.Key.Compare)
		t := s.computeFindingRecovering(keys[0], func() *finding { return s.emptyBackendFinding(keys...) })
		events := s.findingsPerRecord(keys, t)
		if reflect.DeepEqual(t, b.findings[backend]) && reflect.DeepEqual(events, b.eventFindings[backend]) {
			continue
		}
		s.revision++
		b.findings[backend], b.eventFindings[backend] = t, events
		if t == nil {
			delete(b.findings, backend)
			delete(b.eventFindings, backend)
		}
	}
	b.staleBackends = map[api.Ref]struct{}{} // Maps never shrink, so replace this one.
}

// findingsPerRecord returns a separate finding for each record of a backend. The second argument is the combined
// finding for all of those records. The caller holds s.examineMu.
func (s *Survey) findingsPerRecord(keys []record.Key, whole *finding) (out []*finding) {
	for _, k := range keys {
		t := whole
		if whole != nil && len(keys) > 1 {
			t = s.computeFindingRecovering(k, func() *finding { return s.emptyBackendFinding(k) })
		}
		if t != nil && t.Graph != nil { // A finding about a panic names no route that could get the event.
			out = append(out, t)
		}
	}
	return out
}

// emptyBackendFinding returns the finding for the given records of a backend without a ready endpoint, or nil if
// nothing depends on those records. If the backend both serves routes and is an authorization server, the finding
// describes it as an authorization server, because that failure can make a whole Gateway deny all requests. The caller
// holds s.examineMu.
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
			if i == 0 || i < maxRoutesInspectedPerBackend && s.needsBackend(route, k) {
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
		return s.emptyPickerFinding(keys)
	}
	t.gateways = s.gatewaysServing(affected)
	return t
}

func (s *Survey) emptyPickerFinding(keys []record.Key) *finding {
	for _, k := range keys {
		if f := problems.EmptyPickerFinding(s.state, k); f != nil {
			return &finding{key: k, Finding: *f}
		}
	}
	return nil
}
