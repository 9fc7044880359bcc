// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"hash/maphash"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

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
	out.isSettled = own > 0 && own == len(h.published)
	if out.isSettled {
		return out
	}
	w := t.publishedWildcard(h.name)
	if w == nil {
		return out
	}
	ofWildcard, needsWildcard := t.lineupOf(w).summaries, h.borrows || len(h.published) == 0
	for fleet := range h.published {
		needsWildcard = needsWildcard || ofWildcard[fleet].hasRoute || t.gateway(fleet).down
	}
	if own == 0 && needsWildcard {
		out.wildcard = w
	}
	for fleet, borrowed := range ofWildcard {
		s, isKnown := out.summaries[fleet], t.gateway(fleet).routesComplete
		if isKnown && !borrowed.hasRoute && !s.hasRoute || out.wildcard == nil && (s.published == nil || !isKnown) {
			continue
		}
		if !s.hasRoute {
			s = borrowed
			s.standsIn, s.uses, s.published = true, nil, h.published[fleet]
		}
		if len(h.published) == 0 {
			s.published = borrowed.published
		}
		out.summaries[fleet] = s
	}
	return out
}

// isLikeWildcard reports whether a hostname's clients get the given addresses without a record of its own.
func (t *table) isLikeWildcard(h, w *host, chosen map[string][]string) bool {
	return w.want != nil && maps.EqualFunc(chosen, w.want.Gateways, slices.Equal) &&
		t.hiderOf(h.name, w, func(other *host) bool { return other != h }) == nil
}

// hiderOf returns a hostname for which counts returns true, and whose record would keep a wildcard from answering for a
// name. It returns nil if there is none.
func (t *table) hiderOf(name string, w *host, counts func(*host) bool) *host {
	for ; strings.HasSuffix(name, w.name[1:]); _, name, _ = strings.Cut(name, ".") {
		if other := t.hosts[endpoint.Name(name)]; other != nil && counts(other) {
			return other
		}
		for other := range t.namesBelow["*."+name].All() {
			if counts(other) {
				return other
			}
		}
	}
	return nil
}

// waitsForNamesBelow reports whether a wildcard's write must wait, because a hostname that cannot follow it has yet to
// get a record. The last argument lists the hostnames that are about to be written.
func (t *table) waitsForNamesBelow(w *host, due []*host) bool {
	for h := range t.namesBelow[w.name].All() {
		if h.object == nil && h.want != nil && h.want.Borrows && t.failed[h] == nil && !slices.Contains(due, h) {
			return true
		}
	}
	return false
}

// hasStandIn reports whether some of a hostname's clients go to a stand-in.
func hasStandIn(all []candidate) bool {
	return slices.ContainsFunc(all, func(c candidate) bool { return c.standsIn && len(c.published) > 0 })
}

// rememberLineup stores what later evaluations need to know about a hostname's lineup.
func (t *table) rememberLineup(h *host, l lineup, all []candidate) {
	h.hasStandIn = hasStandIn(all)
	if !l.isSettled {
		t.unsettled[h] = true
		return
	}
	delete(t.unsettled, h)
	if i := slices.IndexFunc(all, func(c candidate) bool { return len(c.published) > 0 && c.offer != nil }); i >= 0 {
		h.formerOffer = all[i].offer
	}
}

// forgetStandIns marks the hostnames that may have stand-ins in clusters whose listeners or certificates have changed.
func (t *table) forgetStandIns(clusters map[string]bool) {
	if len(clusters) == 0 {
		return
	}
	for h := range t.unsettled {
		for _, g := range h.gateways {
			if clusters[g.cluster] && t.publishedWildcard(h.name) != nil {
				delete(h.offers, g.fleet)
				t.dirtyHosts[h] = true
			}
		}
	}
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

// delayWritesBelow postpones the takeovers from a wildcard that has lost a route.
func (t *table) delayWritesBelow(w *host, until time.Time) {
	for h := range t.namesBelow[w.name].All() {
		if h.hasStandIn {
			t.delayWrite(h, until)
		}
	}
}

// markNamesBelow marks the hostnames that depend on one that has just been evaluated.
func (t *table) markNamesBelow(h *host, all []candidate, chosen map[string][]string) {
	var sum uint64
	switch {
	case len(h.published) == 0:
	case hostnames.IsPattern(h.name):
		sum = hashCandidates(all, chosen)
	default:
		sum = 1
	}
	if sum == h.lastState {
		return
	}
	for below := range t.namesBelow["*."+strings.TrimPrefix(h.name, "*.")].All() {
		if t.unsettled[below] || sum == 0 || h.lastState == 0 {
			t.dirtyHosts[below] = true
		}
	}
	h.lastState = sum
}

var hashSeed = maphash.MakeSeed()

// hashCandidates returns a hash of what other hostnames read about the Gateways of a wildcard.
func hashCandidates(all []candidate, chosen map[string][]string) uint64 {
	var hash maphash.Hash
	hash.SetSeed(hashSeed)
	for i := range all {
		c := &all[i]
		maphash.WriteComparable(&hash, c.fleet)
		maphash.WriteComparable(&hash, [...]bool{c.hasRoute, c.ready, c.down, chosen[c.fleet] != nil})
		for _, address := range c.published {
			maphash.WriteComparable(&hash, address)
		}
	}
	return hash.Sum64()
}
