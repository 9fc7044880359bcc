// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"hash/maphash"
	"iter"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
)

// A hostname can have clients before it has a record and after it has lost its routes, because a wildcard serves it.
// It then borrows the wildcard's Gateways: they are its candidates, under the same rules as its own Gateways, until
// those can replace them. A borrowed Gateway without a route for the hostname itself is a stand-in.

// publishedWildcard returns the closest wildcard above a hostname that has a record, or nil if there is none.
func (t *table) publishedWildcard(hostname string) *host {
	for name := range hostnames.Wildcards(hostname) {
		if w := t.hosts[endpoint.Name(name)]; w != nil && len(w.published) > 0 {
			return w
		}
	}
	return nil
}

// A lineup holds the Gateways that a hostname's clients may be sent to.
type lineup struct {
	summaries map[string]routeSummary // by fleet
	wildcard  *host                   // the wildcard whose Gateways the hostname borrows, if any
	// isSettled means that the hostname has a record, and only Gateways with its own routes are in it.
	isSettled bool
}

// lineupOf returns a hostname's own Gateways, and its stand-ins.
func (t *table) lineupOf(h *host) lineup {
	out, own := lineup{summaries: h.routeSummaries()}, 0
	for fleet := range h.published {
		if !h.borrows && (out.summaries[fleet].hasRoute || !t.gateway(fleet).routesComplete) {
			own++
		}
	}
	if out.isSettled = own > 0 && own == len(h.published); out.isSettled {
		return out
	}
	w := t.publishedWildcard(h.name)
	if w == nil {
		return out
	}
	ofWildcard, hasClients := t.lineupOf(w).summaries, h.borrows || len(h.published) == 0
	for fleet := range h.published {
		hasClients = hasClients || ofWildcard[fleet].hasRoute
	}
	if own == 0 && hasClients {
		out.wildcard = w
	}
	for fleet, borrowed := range ofWildcard {
		s := out.summaries[fleet]
		hasLostRoute := s.published != nil && t.gateway(fleet).routesComplete
		if !borrowed.hasRoute && !s.hasRoute || out.wildcard == nil && !hasLostRoute {
			continue
		}
		if !s.hasRoute {
			s = borrowed
			s.standsIn, s.uses, s.published = true, nil, h.published[fleet]
		}
		if len(h.published) == 0 {
			s.published = borrowed.published
		}
		s.hasWildcard = true
		out.summaries[fleet] = s
	}
	return out
}

// differsFromWildcard reports whether a hostname needs a record of its own while it borrows Gateways.
func (l lineup) differsFromWildcard(chosen map[string][]string) bool {
	for fleet, s := range l.summaries {
		if !s.standsIn && (s.hasWildcard || chosen[fleet] != nil) {
			return true
		}
	}
	return false
}

// withoutStandIns returns a copy of the candidates in which the stand-ins have no routes, and what the stand-ins offer
// to clients. A drained one counts while it runs, because the hostname's record outlasts a drain.
func withoutStandIns(all []candidate) (own []candidate, hidden []*hostnames.Offer) {
	own = slices.Clone(all)
	for i, c := range all {
		if !c.standsIn || c.offer == nil {
			continue
		}
		if len(c.published) > 0 || c.drained && c.mayBeAlive && !c.down {
			hidden = append(hidden, c.offer)
		}
		own[i].hasRoute, own[i].offer = false, nil
	}
	return own, hidden
}

// gapToWildcard returns a request that works by a wildcard, and would not with a hostname's own offer. A hostname may
// have another application than its wildcard, so a broader match is enough.
func gapToWildcard(offer *hostnames.Offer, hidden []*hostnames.Offer, mayDiffer bool) *hostnames.Gap {
	return offer.FirstGap(hidden, func(g hostnames.Gap) bool { return g.Failure != nil || !g.Covered && !mayDiffer })
}

// canReplace reports whether the chosen Gateways can take all clients of the stand-ins.
func canReplace(own []candidate, chosen map[string][]string, hidden []*hostnames.Offer, mayDiffer bool) (can bool) {
	for _, c := range own {
		if chosen[c.fleet] == nil {
			continue
		}
		if c.offer == nil || gapToWildcard(c.offer, hidden, mayDiffer) != nil {
			return false
		}
		can = can || c.ready && c.hasConnectedEnvoy && !c.withdrawn
	}
	return can
}

// hidingNotes says if a hostname's record keeps a wildcard from answering for another name.
func (t *table) hidingNotes(h *host) []note {
	if len(h.published) == 0 {
		return nil
	}
	hiding := hostnames.FindHiding(h.name, func(name string) bool {
		other := t.hosts[endpoint.Name(name)]
		return other != nil && len(other.published) > 0
	})
	if hiding == nil {
		return nil
	}
	return []note{newNote(false, "HidesWildcard", "", "%s", hiding)}
}

// enclosingWildcards yields the keys of table.namesBelow for a hostname. A wildcard is among its own keys.
func enclosingWildcards(hostname string) iter.Seq[string] {
	return hostnames.Wildcards(strings.Replace(hostname, "*", "_", 1))
}

// markNamesBelow marks the hostnames that depend on one that has just been evaluated.
func (t *table) markNamesBelow(h *host, all []candidate) {
	var sum uint64
	switch {
	case len(h.published) == 0:
	case hostnames.IsPattern(h.name):
		sum = hashCandidates(all)
	default:
		sum = 1
	}
	if sum == h.lastState {
		return
	}
	for below := range t.namesBelow["*."+strings.TrimPrefix(h.name, "*.")].All() {
		if !below.isSettled || sum == 0 || h.lastState == 0 {
			t.dirtyHosts[below] = true
		}
	}
	h.lastState = sum
}

var candidatesSeed = maphash.MakeSeed()

// hashCandidates returns a hash of what other hostnames read about the Gateways of a wildcard.
func hashCandidates(all []candidate) uint64 {
	var hash maphash.Hash
	hash.SetSeed(candidatesSeed)
	for i := range all {
		c := &all[i]
		maphash.WriteComparable(&hash, c.fleet)
		maphash.WriteComparable(&hash, [...]bool{c.hasRoute, c.ready, c.down})
		for _, address := range c.published {
			maphash.WriteComparable(&hash, address)
		}
	}
	return hash.Sum64()
}
