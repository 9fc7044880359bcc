// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"hash/maphash"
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
// the hostname itself. Drained Gateways count while they run, because the hostname's record outlasts a drain.
func (t *table) wildcardOffers(h *host, all []candidate) (out []*hostnames.Offer) {
	if hasOwnRecord(all) {
		return nil
	}
	w := t.servingWildcard(h)
	if w == nil {
		return nil
	}
	for _, fleet := range slices.Sorted(maps.Keys(w.routeSummaries())) {
		g := t.gateway(fleet)
		hasClients := w.published[fleet] != nil || g.drainedPercent == 100 && !g.down && !g.silent
		if hasClients && t.mayPublish(fleet, h.name) &&
			!slices.ContainsFunc(all, func(c candidate) bool { return c.fleet == fleet && c.hasRoute }) {
			out = append(out, t.newOffer(h.name, fleet, nil))
		}
	}
	return out
}

// keepForNamesBelow marks the drained Gateways of a wildcard that a hostname without a record of its own still needs.
func (t *table) keepForNamesBelow(w *host, all []candidate) {
	for i := range all {
		c := &all[i]
		if !c.drained || !c.mayBeAlive || len(c.published) == 0 || c.neededFor != nil || c.down || c.failure != nil {
			continue
		}
		for below := range t.wildcardWatchers[w.name].All() {
			if len(below.published) > 0 || t.servingWildcard(below) != w || c.neededBy != "" && c.neededBy < below.name {
				continue
			}
			if lost := t.lostWithout(c.fleet, below, all); lost != nil {
				c.neededFor, c.neededBy = lost, below.name
			}
		}
	}
}

// lostWithout returns a match of a hostname that works at one Gateway of its wildcard, and at no undrained one.
func (t *table) lostWithout(fleet string, h *host, ofWildcard []candidate) *hostnames.Match {
	summaries := h.routeSummaries()
	if !slices.ContainsFunc(ofWildcard, func(c candidate) bool { return summaries[c.fleet].hasRoute }) {
		return nil // The hostname gets the wildcard's own offers, which have been compared.
	}
	offerAt := func(fleet string) *hostnames.Offer {
		if cached := h.offers[fleet]; cached != nil {
			return cached
		}
		return t.newOffer(h.name, fleet, summaries[fleet].uses)
	}
	return offerAt(fleet).FirstWorking(func(m hostnames.Match) bool {
		return !slices.ContainsFunc(ofWildcard, func(c candidate) bool {
			return c.canTakeOver() && offerAt(c.fleet).Works(m)
		})
	})
}

// wildcardNotes names the Gateways that are left out of a hostname's records, but get its clients by a wildcard.
func (t *table) wildcardNotes(h *host, c candidate) []note {
	if len(h.published) > 0 || c.obstacle == nil {
		return nil
	}
	w := t.servingWildcard(h)
	if w == nil || w.published[c.fleet] == nil {
		return nil
	}
	reason := "RoutesDiffer"
	if c.obstacle.Failure != nil {
		reason = "RequestsFail"
	}
	return []note{newNote(true, reason, c.fleet, "Gateway %s gets its clients by the record of %s, but %s", c.fleet,
		w.name, c.obstacle)}
}

// trackWildcards marks the hostnames above and below one that has just been evaluated, if they depend on it.
func (t *table) trackWildcards(h *host, all []candidate) {
	t.watchWildcards(h, !hasOwnRecord(all))
	h.isNeededBelow = slices.ContainsFunc(all, func(c candidate) bool { return c.neededBy != "" })
	var sum uint64
	if len(h.published) == 0 || hostnames.IsPattern(h.name) {
		sum = t.hashCandidates(all)
	}
	if sum == h.candidatesHash {
		return
	}
	h.candidatesHash = sum
	for below := range t.wildcardWatchers[h.name].All() {
		t.dirtyHosts[below] = true
	}
	for name := range hostnames.Wildcards(h.name) {
		if w := t.hosts[endpoint.Name(name)]; w != nil && w.isNeededBelow {
			t.dirtyHosts[w] = true
		}
	}
}

var candidatesSeed = maphash.MakeSeed()

// hashCandidates returns a hash of what other hostnames read about the Gateways of a hostname.
func (t *table) hashCandidates(all []candidate) uint64 {
	var hash maphash.Hash
	hash.SetSeed(candidatesSeed)
	for i := range all {
		c := &all[i]
		maphash.WriteComparable(&hash, c.fleet)
		maphash.WriteComparable(&hash, t.gateways[c.fleet].health)
		for _, address := range c.published {
			maphash.WriteComparable(&hash, address)
		}
		if c.offer != nil {
			maphash.WriteComparable(&hash, c.offer.Sum())
		}
	}
	return hash.Sum64()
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
