package survey

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// filterSpec has the backends that a filter of a rule names.
type filterSpec struct {
	RequestMirror, ExternalAuth struct{ BackendRef *backendRef }
}

// nonessentialBackends returns the backends of a route that no response depends on: backends with weight 0, and
// mirrors. It returns nil if the record lacks the spec.
func (s Source) nonessentialBackends(route record.Key) ([]record.Key, error) {
	var spec struct {
		Rules []struct {
			BackendRefs []backendRef
			Filters     []filterSpec
		}
	}
	served, err := s.servedRoute("", route)
	if known := json.Unmarshal(served.Spec, &spec) == nil; !known {
		return nil, err
	}
	var idle, needed []backendRef
	for _, rule := range spec.Rules {
		for _, ref := range rule.BackendRefs {
			if ref.weight() > 0 {
				needed = append(needed, ref)
			} else {
				idle = append(idle, ref)
			}
		}
		for _, f := range rule.Filters {
			if ref := f.RequestMirror.BackendRef; ref != nil {
				idle = append(idle, *ref)
			}
			if ref := f.ExternalAuth.BackendRef; ref != nil {
				needed = append(needed, *ref)
			}
		}
	}
	return slices.DeleteFunc(s.State().BackendsOf(route), func(k record.Key) bool {
		b := explain.BackendOf(k)
		names := func(ref backendRef) bool {
			return cmp.Or(ref.Kind, "Service") == b.Kind && cmp.Or(ref.Namespace, route.Namespace) == b.Namespace &&
				ref.Name == b.Name && cmp.Or(b.Port, ref.Port) == ref.Port
		}
		return !slices.ContainsFunc(idle, names) || slices.ContainsFunc(needed, names)
	}), nil
}

// needsBackend reports whether the responses of a route depend on the given backend. It is called only for backends
// without endpoints, and reads each version of a route once. The caller holds s.examineMu.
func (s *Survey) needsBackend(route, backend record.Key) bool {
	served, _ := s.state.InEffect("", route)
	known := s.nonessential[route]
	if known.hash != served.Hash {
		idle, err := s.nonessentialBackends(route)
		if err != nil { // Treat all backends as needed until the route is examined again.
			s.markChanged([]record.Key{route})
		}
		known = nonessentialEntry{served.Hash, idle}
		s.nonessential[route] = known
	}
	return !slices.Contains(known.backends, backend) && !problems.IsOverruled(s.state, route)
}

// nonessentialEntry caches the result of nonessentialBackends for one version of a route.
type nonessentialEntry struct {
	hash     string
	backends []record.Key
}

// dependentRoutes returns the routes that refer to a backend, starting at the first route whose responses depend on it.
// The later routes are not read, so they may not depend on the backend. dependentRoutes also records that the backend's
// finding depends on every route that refers to it. The caller holds s.examineMu.
func (s *Survey) dependentRoutes(backend record.Key) []record.Key {
	all := s.state.AllRoutesTo(backend)
	ref := problems.BackendRef(backend)
	for _, route := range all {
		s.backends.byRoute.Add(route, ref)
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
