// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"maps"
	"reflect"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
)

// claim sums up the routes that one Gateway has for a hostname.
type claim struct {
	routed, served, works bool // Each is true if it holds for any route.
	since                 uint64
	obstacle              verdict
}

// claims returns an entry for each fleet that has a route for the hostname, or is in its records.
func (h *host) claims() map[string]claim {
	out := map[string]claim{}
	for fleet := range h.published {
		out[fleet] = claim{}
	}
	for _, u := range h.routes {
		for _, l := range u.listeners {
			c := out[l.Fleet]
			c.routed, c.served, c.works = true, c.served || l.Served, c.works || !l.Broken
			c.since = max(c.since, u.since)
			if l.Message > c.obstacle.message { // The choice must not depend on the order of the map.
				c.obstacle = verdict{l.Reason, l.Message}
			}
			out[l.Fleet] = c
		}
	}
	return out
}

// candidate returns what decide needs of a Gateway. Whatever is unknown is taken to be as it was published.
func (h *host) candidate(fleet string, g *gateway, c claim) candidate {
	out := candidate{fleet: fleet, published: h.published[fleet], routed: c.routed || !g.complete, heard: g.heard,
		down: g.down || g.complete && !c.served, drained: g.drained == 100}
	if g.unassigned || !g.complete {
		out.addresses = out.published
		return out
	}
	out.addresses = slices.DeleteFunc(slices.Clone(g.addresses), func(a string) bool { return a == h.name })
	out.ready = !out.down && c.works && c.obstacle == verdict{} && g.running >= c.since
	return out
}

// candidates returns the Gateways that may publish a hostname, sorted.
func (t *table) candidates(h *host, claims map[string]claim) (all []candidate) {
	for _, fleet := range slices.Sorted(maps.Keys(claims)) {
		if t.allows(clusterOf(fleet), h.name) {
			all = append(all, h.candidate(fleet, t.gateways[fleet], claims[fleet]))
		}
	}
	return all
}

// evaluate decides what a hostname should have, and queues it if its object differs.
func (t *table) evaluate(h *host) {
	t.decisions++
	claims := h.claims()
	t.index(h, claims)
	all := t.candidates(h, claims)
	chosen := decide(all, t.weighted)
	switch {
	case len(chosen) > 0:
		h.want = t.render(h.name, chosen, func(fleet string) int { return t.gateways[fleet].drained })
	case len(h.published) == 0 && len(h.routes) > 0:
		h.want = h.object // An object whose annotation was lost stays until there is something better.
	default:
		h.want = nil
	}
	h.noteRecent(chosen)
	differs := !same(h.want, h.object)
	if !differs {
		h.published = chosen
	}
	t.setPending(h, differs)
	t.judge(h, all, claims, chosen)
	if len(h.routes) == 0 && h.object == nil && !differs {
		t.index(h, nil)
		t.judge(h, nil, nil, nil)
		delete(t.hosts, endpoint.Name(h.name))
	}
}

// noteRecent updates host.recent with the fleets that the object and the next write have.
func (h *host) noteRecent(chosen map[string][]string) {
	switch {
	case h.object != nil && h.object.Read:
		h.recent = slices.AppendSeq([]string{}, maps.Keys(h.object.Gateways))
	case h.recent != nil:
	case h.object == nil && len(h.published) == 0:
		h.recent = []string{}
	default:
		return
	}
	h.recent = slices.AppendSeq(h.recent, maps.Keys(chosen))
	if h.object != nil { // A write whose answer was lost may have arrived after external-dns read the version before.
		h.recent = slices.AppendSeq(h.recent, maps.Keys(h.object.Gateways))
	}
	slices.Sort(h.recent)
	h.recent = slices.Compact(h.recent)
}

// index links a hostname to the Gateways that it depends on.
func (t *table) index(h *host, claims map[string]claim) {
	for _, g := range h.gateways {
		delete(g.hosts, h)
		delete(g.waiting, h)
	}
	h.gateways = h.gateways[:0]
	for fleet, c := range claims {
		g := t.gateway(fleet)
		g.hosts[h], h.gateways = true, append(h.gateways, g)
		if c.since > g.running {
			g.waiting[h] = c.since
		}
	}
}

// judge updates the verdicts of a hostname, and notes the routes for which they have changed.
func (t *table) judge(h *host, all []candidate, claims map[string]claim, chosen map[string][]string) {
	before := h.verdicts
	h.verdicts = make(map[string]verdict, len(all))
	changed := map[string]bool{}
	for _, c := range all {
		c.published = h.published[c.fleet]
		h.verdicts[c.fleet] = verdictOf(c, claims[c.fleet], chosen[c.fleet] != nil)
		if v := h.verdicts[c.fleet]; v != before[c.fleet] {
			changed[clusterOf(c.fleet)] = true
			t.rejudged = append(t.rejudged, Verdict{endpoint.Name(h.name), c.fleet, v.reason, v.message})
		}
	}
	for fleet := range before {
		if _, stays := h.verdicts[fleet]; !stays {
			t.rejudged = append(t.rejudged, Verdict{Name: endpoint.Name(h.name), Fleet: fleet})
		}
	}
	for k := range h.routes {
		if changed[k.Cluster] {
			t.restated = append(t.restated, k)
		}
	}
}

func same(a, b *endpoint.Object) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Hostname == b.Hostname && maps.EqualFunc(a.Gateways, b.Gateways, slices.Equal) &&
		reflect.DeepEqual(a.Records, b.Records)
}
