// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
)

// A hostname can have clients before it has a record and after it has lost its routes, because a wildcard serves it.
// So its first record must serve what the wildcard's record did, and its unused record follows the wildcard's.

// servingWildcard returns the published wildcard whose Gateways get the clients of a hostname, or nil if there is none.
func (t *table) servingWildcard(h *host) *host {
	for name := range hostnames.Wildcards(h.name) {
		w := t.hosts[endpoint.Name(name)]
		if w == nil || len(w.published) == 0 {
			continue
		}
		sharesGateway := slices.ContainsFunc(w.gateways, func(g *gateway) bool { return h.published[g.fleet] != nil })
		if len(w.routes) > 0 && (len(h.published) == 0 || sharesGateway) {
			return w
		}
		break
	}
	return nil
}

// wildcardAddresses returns, by fleet, the addresses of a hostname's wildcard that the hostname may have too.
func (t *table) wildcardAddresses(h *host) map[string][]string {
	w := t.servingWildcard(h)
	if w == nil {
		return nil
	}
	out := maps.Clone(w.published)
	maps.DeleteFunc(out, func(fleet string, _ []string) bool { return !t.mayPublish(fleet, h.name) })
	return out
}

// hasOwnRecord reports whether a hostname's records have a Gateway with a route for that very hostname.
func hasOwnRecord(all []candidate) bool {
	return slices.ContainsFunc(all, func(c candidate) bool { return c.hasRoute && len(c.published) > 0 })
}

// wildcardOffers returns what the clients of a hostname get from those Gateways of its wildcard that have no route for
// the hostname itself.
func (t *table) wildcardOffers(h *host, all []candidate) (out []*hostnames.Offer) {
	if hasOwnRecord(all) {
		return nil
	}
	for _, fleet := range slices.Sorted(maps.Keys(t.wildcardAddresses(h))) {
		if !slices.ContainsFunc(all, func(c candidate) bool { return c.fleet == fleet && c.hasRoute }) {
			out = append(out, t.newOffer(h.name, fleet, nil))
		}
	}
	return out
}

// watchWildcards sets whether a hostname is evaluated again after each wildcard above it.
func (t *table) watchWildcards(h *host, watches bool) {
	for name := range hostnames.Wildcards(h.name) {
		if watches {
			t.wildcardWatchers.Add(name, h)
		} else {
			t.wildcardWatchers.Remove(name, h)
		}
	}
}
