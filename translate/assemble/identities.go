// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
	"github.com/fleetgate/fleetgate/translate/record"
)

// identityHeaders are the headers that authentication sets on a Gateway. A global policy runs before authentication, so
// it would read the values that the client sent.
type identityHeaders struct {
	ofRoute map[record.Key][]string // set by the route's checks or by those of its listeners
	routes  map[string]int          // the number of routes, by header
}

// place updates the headers of a route. s is nil if the route is not served.
func (h identityHeaders) place(k record.Key, s *served, bindings []binding) {
	for _, name := range h.ofRoute[k] {
		tally(h.routes, name, -1)
	}
	delete(h.ofRoute, k)
	if s == nil || len(bindings) == 0 {
		return
	}
	names := slices.Clip(s.identities)
	for _, b := range bindings {
		if b.listener.guard != nil {
			names = appendIdentityHeaders(names, b.listener.guard.checks...)
		}
	}
	for i := range s.route.Policies {
		if a := &s.route.Policies[i]; a.Guard != nil {
			names = appendIdentityHeaders(names, headerUsageOf(a))
		}
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		h.ofRoute[k] = append(h.ofRoute[k], name)
		tally(h.routes, name, 1)
	}
}

func appendIdentityHeaders(names []string, checks ...headerplan.Check) []string {
	for _, c := range checks {
		names = append(names, c.IdentityHeaders()...)
	}
	return names
}
