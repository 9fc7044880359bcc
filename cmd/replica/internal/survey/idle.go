package survey

import (
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate/record"
)

// needsBackend reports whether the responses of a route depend on the given backend. The caller holds s.examineMu.
func (s *Survey) needsBackend(route, backend record.Key) bool {
	_, verdicts := (&hostnames.Reader{State: s.state}).Served(route, "")
	return slices.Contains(hostnames.Needs(verdicts), backend) && !problems.IsOverruled(s.state, route)
}

// dependentRoutes returns the routes that refer to a backend, starting at the first route whose responses depend on the
// backend. The routes after that one are not checked, and may not depend on the backend.
//
// It also adds all referring routes to s.backends.backendsByRoute, so that a change to any of them marks the backend's
// finding as stale. The caller holds s.examineMu.
func (s *Survey) dependentRoutes(backend record.Key) []record.Key {
	all := s.state.AllRoutesTo(backend)
	ref := problems.BackendRef(backend)
	for _, route := range all {
		s.backends.backendsByRoute.Add(route, ref)
	}
	if _, n := s.state.RoutesTo(backend); n == 0 { // No Gateway uses the backend.
		return nil
	}
	for i, route := range all {
		if s.needsBackend(route, backend) {
			return all[i:]
		}
	}
	return nil
}
