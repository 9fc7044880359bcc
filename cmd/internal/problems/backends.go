// SPDX-License-Identifier: Apache-2.0

package problems

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// EmptyBackends returns the backends without a ready endpoint on which the responses of a route's content depend. The
// content need not be served.
func EmptyBackends(state *assemble.State, c record.Content) []record.Key {
	empty := slices.DeleteFunc(slices.Clone(c.Refs), func(k record.Key) bool {
		return k.Kind != record.KindBackend || !explain.LacksEndpoints(state, k)
	})
	var route record.Route
	if len(empty) == 0 || record.Unmarshal(c.Payload, &route) != nil {
		return empty
	}
	idle := NonessentialBackends(route, empty)
	return slices.DeleteFunc(empty, func(k record.Key) bool { return slices.Contains(idle, k) })
}

// backendRef is a reference to a backend in the spec of a route.
type backendRef struct {
	Kind, Namespace, Name string
	Port                  int
	Weight                *int
}

// NonessentialBackends returns the given backends of a route that no response depends on: backends with weight 0,
// mirrors, pickers that fail open, and firewalls that only report. It returns none if the route's record does not
// include its spec.
func NonessentialBackends(route record.Route, backends []record.Key) []record.Key {
	var spec struct {
		Rules []struct {
			BackendRefs []backendRef
			Filters     []struct {
				RequestMirror, ExternalAuth struct{ BackendRef *backendRef }
			}
		}
	}
	if json.Unmarshal(route.Spec, &spec) != nil {
		return nil
	}
	var idle, needed []backendRef
	for _, rule := range spec.Rules {
		for _, ref := range rule.BackendRefs {
			if ref.Weight == nil || *ref.Weight > 0 {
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
	return slices.DeleteFunc(slices.Clone(backends), func(k record.Key) bool {
		if k.Role().Processes() {
			return explain.NeedsServer(route, k)
		}
		if isOnlyReportedTo(route, k) {
			return false
		}
		b := explain.BackendOf(k)
		names := func(ref backendRef) bool {
			return cmp.Or(ref.Kind, "Service") == b.Kind && cmp.Or(ref.Namespace, route.Object.Namespace) == b.Namespace &&
				ref.Name == b.Name && cmp.Or(b.Port, ref.Port) == ref.Port
		}
		return !slices.ContainsFunc(idle, names) || slices.ContainsFunc(needed, names)
	})
}

// isOnlyReportedTo reports whether a route's policies call a server, and all that do so are in Report mode.
func isOnlyReportedTo(route record.Route, server record.Key) (only bool) {
	for _, a := range route.Policies {
		if a.Guard == nil || !slices.Contains(a.Guard.Refs, server) {
			continue
		}
		if !a.Guard.Reports {
			return false
		}
		only = true
	}
	return only
}
