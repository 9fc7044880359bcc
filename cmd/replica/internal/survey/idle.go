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

// idleBackends returns the backends of a route that no answer depends on: those with the weight 0, and mirrors. It
// returns none if the record lacks the spec.
func (s Source) idleBackends(route record.Key) []record.Key {
	var spec struct {
		Rules []struct {
			BackendRefs []backendRef
			Filters     []filterSpec
		}
	}
	if json.Unmarshal(s.servedRoute("", route).Spec, &spec) != nil {
		return nil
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
	})
}

// needs reports whether the answers of a route depend on one of its backends. It is asked only about backends without
// endpoints, and reads each version of a route once. The caller holds s.examining.
func (s *Survey) needs(route, backend record.Key) bool {
	served, _ := s.state.InEffect("", route)
	known := s.idle[route]
	if known.hash != served.Hash {
		known = idleOf{served.Hash, s.idleBackends(route)}
		s.idle[route] = known
	}
	return !slices.Contains(known.backends, backend) && !problems.IsOverruled(s.state, route)
}

// idleOf holds the idle backends of one version of a route.
type idleOf struct {
	hash     string
	backends []record.Key
}

// inNeed returns the routes that refer to a backend, from the first whose answers depend on it. Only those up to that
// one are read. It notes that the trouble of the backend depends on all of the routes. The caller holds s.examining.
func (s *Survey) inNeed(backend record.Key) []record.Key {
	if _, n := s.state.RoutesTo(backend); n == 0 { // no Gateway serves it
		return nil
	}
	all := s.state.AllRoutesTo(backend)
	ref := problems.BackendRef(backend)
	for _, route := range all {
		s.backends.ofRoute.Add(route, ref)
	}
	for i, route := range all {
		if s.needs(route, backend) {
			return all[i:]
		}
	}
	return nil
}
