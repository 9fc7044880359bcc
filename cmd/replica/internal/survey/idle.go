package survey

import (
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate/record"
)

// nonessentialBackends returns the backends of a served route that no response depends on.
func (s Source) nonessentialBackends(route record.Key) ([]record.Key, error) {
	served, err := s.servedRoute("", route)
	return problems.NonessentialBackends(served, s.State().BackendsOf(route)), err
}

// needsBackend reports whether the responses of a route depend on the given backend. It has to read the route from the
// store, which is slow. It therefore caches what it has read for each version of the route, and should be called only
// for failing backends. The caller holds s.examineMu.
func (s *Survey) needsBackend(route, backend record.Key) bool {
	served, _ := s.state.InEffect("", route)
	known := s.nonessentialByRoute[route]
	if known.routeHash != served.Hash {
		idle, err := s.nonessentialBackends(route)
		if err != nil { // Treat all backends as needed until the route is examined again.
			s.markUnexamined([]record.Key{route})
		}
		known = cachedNonessentialBackends{served.Hash, idle}
		s.nonessentialByRoute[route] = known
	}
	return !slices.Contains(known.backends, backend) && !problems.IsOverruled(s.state, route)
}

// cachedNonessentialBackends caches the result of nonessentialBackends for one version of a route.
type cachedNonessentialBackends struct {
	routeHash string
	backends  []record.Key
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
