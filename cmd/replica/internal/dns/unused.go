// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"errors"
	"slices"
	"time"
)

// deletionDelay is how long a hostname keeps its records after it has lost its last Gateway. Resolvers cache the
// absence of a name, so a Gateway that is deleted and created again would otherwise be down for much longer.
const deletionDelay = 10 * time.Minute

// minHeldDeletions is the smallest number of deletions that is held back.
const minHeldDeletions = 3

// keepsUnused notes that no Gateway uses a hostname, and reports whether its records must stay for now.
func (t *table) keepsUnused(h *host) bool {
	if h.mayBeDeleted || h.object == nil {
		delete(t.unused, h)
		return false
	}
	if _, known := t.unused[h]; !known {
		t.unused[h] = t.now
	}
	return true
}

// releaseUnused lets the records be deleted whose delay has passed, unless more than a quarter of all hostnames are
// unused. So many deletions are more likely a mistake, and wait for Prune.
func (t *table) releaseUnused() {
	held := len(t.unused) >= minHeldDeletions && 4*len(t.unused) > len(t.hosts)
	for h, since := range t.unused {
		if held != t.deletionsHeld {
			t.dirtyHosts[h] = true
		}
		if !held && t.now.Sub(since) >= deletionDelay && !t.isStillRouted(h) {
			h.mayBeDeleted, t.dirtyHosts[h] = true, true
		}
	}
	t.deletionsHeld = held
}

// isStillRouted reports whether a published Gateway has a route for a hostname that it may no longer publish.
func (t *table) isStillRouted(h *host) bool {
	for route := range t.refusedRoutes[h.name].All() {
		if slices.ContainsFunc(t.refusals[route], func(r refusal) bool { return h.published[r.fleet] != nil }) {
			return true
		}
	}
	return false
}

// Prune returns the sorted hostnames that no Gateway uses any more. It deletes the records of those that are in the
// given sorted list, without waiting.
func (p *Publisher) Prune(confirmed []string) (names []string, _ error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.table
	switch {
	case !p.settings.Enabled():
		return nil, errors.New("Fleetgate publishes no hostnames: the leader has no --dns-domains")
	case t == nil || !t.endpointsListed:
		return nil, errors.New("the leader has not read the DNSEndpoints yet: try again, or see fleetgate status")
	}
	for h := range t.unused {
		names = append(names, h.name)
		if _, found := slices.BinarySearch(confirmed, h.name); found {
			h.mayBeDeleted, t.dirtyHosts[h] = true, true
		}
	}
	slices.Sort(names)
	return names, nil
}
