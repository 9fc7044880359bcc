// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"fmt"
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Envoy chooses a route, and one of its weighted backends, before it checks and removes credentials. If that choice
// depended on the credentials, a tenant could reconstruct its visitors' credentials from where their requests arrive.

// hiding returns the checks of a listener that hide credentials from the routes of a namespace. g may be nil.
func (g *listenerFilters) hiding(namespace string) []headerplan.Check {
	if g == nil {
		return nil
	}
	return filter(g.checks, func(c headerplan.Check) bool { return len(c.Hides) > 0 && c.Policy.Namespace != namespace })
}

func hides(header string) func(headerplan.Check) bool {
	return func(c headerplan.Check) bool { return slices.Contains(c.Hides, strings.ToLower(header)) }
}

// exposure returns why a match is not served behind these checks, or "" if it is served. An exact match is allowed,
// because it reveals no more than an attempt to authenticate with a guess.
func exposure(hiding []headerplan.Check, sort record.SortKey, m *compiled.Match) string {
	if len(hiding) == 0 || sort.Headers == 0 {
		return ""
	}
	for _, h := range m.Route().GetMatch().GetHeaders() {
		if at := slices.IndexFunc(hiding, hides(h.Name)); at >= 0 && h.GetStringMatch().GetSafeRegex() != nil {
			return fmt.Sprintf("header %q never matches a regular expression, because %s of namespace %s hides "+
				"credentials in it: use an exact match, or have that policy forward them", h.Name, hiding[at].Name,
				hiding[at].Policy.Namespace)
		}
	}
	return ""
}

func (d draft) mayHashCredentials() bool { return d.Weighted && len(d.hiding) > 0 }

// splitBlindly makes a route choose among its backends at random if it would hash hidden credentials.
func (d draft) splitBlindly(r *routev3.Route) (bool, error) {
	action := r.GetRoute()
	hashes := slices.ContainsFunc(action.GetHashPolicy(), func(key *routev3.RouteAction_HashPolicy) bool {
		return slices.ContainsFunc(d.hiding, hides(key.GetHeader().GetHeaderName()))
	})
	if hashes {
		action.GetWeightedClusters().RandomValueSpecifier = nil
		envoy.Split(action, nil)
	}
	return hashes, nil
}
