// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"maps"
	"reflect"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/probe"
)

// routeSummary summarizes the routes that one Gateway has for a hostname.
type routeSummary struct {
	hasRoute, served, healthy bool // Each flag is true if it holds for at least one of the routes.
	requiredLogIndex          uint64
	blockingVerdict           verdict
	uses                      []*hostnames.Use // collected only if the host lacks the Gateway's offer
	published                 []string         // the Gateway's addresses that clients get for the hostname
	standsIn                  bool             // The routes are those of a wildcard above the hostname.
}

// routeSummaries returns a summary for each fleet that has a route for the hostname or is in its DNS records.
func (h *host) routeSummaries() map[string]routeSummary {
	out := make(map[string]routeSummary, len(h.gateways))
	for fleet, addresses := range h.published {
		out[fleet] = routeSummary{published: addresses}
	}
	for _, u := range h.routes {
		for _, l := range u.listeners {
			c := out[l.Fleet]
			c.hasRoute, c.served, c.healthy = true, c.served || l.Served, c.healthy || !l.Broken
			c.requiredLogIndex = max(c.requiredLogIndex, u.requiredIndex)
			if l.Message > c.blockingVerdict.message { // Keep the greatest message, so that map order does not matter.
				c.blockingVerdict = verdict{l.Reason, l.Message}
			}
			out[l.Fleet] = c
		}
		for _, use := range u.uses {
			if c, allowed := out[use.Fleet]; allowed && h.offers[use.Fleet] == nil {
				c.uses = append(c.uses, use)
				out[use.Fleet] = c
			}
		}
	}
	return out
}

// candidate converts a Gateway to the input of decideAddresses. If the Gateway's routes or addresses are unknown, the
// candidate keeps the addresses that are already published.
func (t *table) candidate(h *host, fleet string, c routeSummary) candidate {
	g := t.gateway(fleet)
	out := candidate{fleet: fleet, published: c.published, hasRoute: c.hasRoute || !g.routesComplete,
		standsIn: c.standsIn, standby: g.standby, forced: g.forced,
		down: g.down || g.routesComplete && !c.served, drained: g.drainedPercent == 100, policies: g.policies,
		formerOffer: h.formerOffer, region: t.regionOf(fleet)}
	if g.routesComplete && c.hasRoute {
		out.offer = t.offerOf(h, fleet, c.uses)
	}
	out.probes = portProbes{&g.probes, probePort(out.offer)}
	out.hasConnectedEnvoy = g.hasEnvoy && !t.doubtsAnswer(out.probes, out.published)
	out.mayBeAlive = out.probes.any(out.published, probe.Alive) || !g.silent && !out.probes.hasStopped(out.published)
	if g.addressesUnknown || !g.routesComplete {
		out.addresses = out.published
		return out
	}
	out.addresses = g.addresses
	if slices.Contains(g.addresses, h.name) {
		out.addresses = slices.DeleteFunc(slices.Clone(g.addresses), func(a string) bool { return a == h.name })
	}
	out.ready = !out.down && c.healthy && c.blockingVerdict == verdict{} && g.runningIndex >= c.requiredLogIndex
	return out
}

// candidates returns the Gateways that are allowed to publish a hostname, sorted by fleet.
func (t *table) candidates(h *host, summaries map[string]routeSummary) []candidate {
	all := make([]candidate, 0, len(summaries))
	for _, fleet := range slices.Sorted(maps.Keys(summaries)) {
		// Only routes of such Gateways are stored, but the settings may have changed since an address was published.
		if summaries[fleet].hasRoute || t.mayPublish(fleet, h.name) {
			c := t.candidate(h, fleet, summaries[fleet])
			c.app = t.readApplication(h, &c)
			all = append(all, c)
		}
	}
	return all
}

// withProbes adjusts the candidates by the results of probes. Unless somebody has opted in to withdrawals, probes
// only keep a Gateway out: if it is drained, has stopped answering, or would join one that serves. A Gateway that a
// firewall hides from the replicas therefore still gets the clients that no other one can take.
func (t *table) withProbes(all []candidate) []candidate {
	withApplications(all)
	isServed := t.probing != probesOff && slices.ContainsFunc(all, func(c candidate) bool {
		return c.isServing() && (c.offer == nil || c.offer.WorksOnPort(c.probes.port))
	})
	withdraws := t.probing == probesWithdraw ||
		t.probing == probesReport && slices.ContainsFunc(all, func(c candidate) bool { return c.wantsFailover() })
	for i := range all {
		switch c := &all[i]; {
		case withdraws:
			c.applyProbes(isServed)
		case t.probing == probesOff || len(c.published) > 0:
		case isServed || c.drained || c.probes.hasDied(c.addresses):
			c.applyProbes(isServed)
		case t.doubtsAnswer(c.probes, c.addresses):
			c.hasConnectedEnvoy = false // It may join the others, but replaces none.
		}
	}
	return all
}

// evaluateHost computes the desired DNSEndpoint of a hostname, and queues a write if the actual DNSEndpoint differs.
func (t *table) evaluateHost(h *host) {
	t.decisions++
	l := t.lineupOf(h)
	t.linkGateways(h, l.summaries)
	all := t.candidates(h, l.summaries)
	t.requestProbes(h, l, all)
	chosen, borrows := t.decide(h, l, t.withProbes(all))
	reached := chosen // the addresses that clients should get, by any record
	if borrows && len(h.published) == 0 &&
		(len(chosen) == 0 || h.object == nil && t.isLikeWildcard(h, l.wildcard, chosen)) {
		chosen, borrows = nil, false
	}
	t.rememberLineup(h, l, all)
	mayUseIt := func(c candidate) bool { return c.hasRoute && (!c.standsIn || c.offer == nil && h.object != nil) }
	switch {
	case len(chosen) > 0 && slices.ContainsFunc(all, mayUseIt):
		h.want, h.mayBeDeleted = t.render(h, all, chosen, borrows), false
		delete(t.unused, h)
	case len(h.published) == 0 && len(h.routes) > 0:
		// The existing DNSEndpoint, if any, names no known Gateway. Keep it until there is an address to publish.
		h.want = h.object
		delete(t.unused, h)
	case !t.keepsUnused(h):
		h.want, chosen, borrows = nil, nil, false
	case len(chosen) > 0:
		h.want = t.render(h, all, chosen, borrows)
	default:
		h.want, chosen, borrows = h.object, h.published, h.borrows
	}
	t.expectInZone(h)
	t.updateRecentFleets(h, chosen)
	differs := !sameDNSEndpoint(h.want, h.object)
	if !differs && (h.borrows != borrows || !maps.EqualFunc(h.published, chosen, slices.Equal)) {
		h.published, h.borrows = chosen, borrows
		t.dirtyHosts[h] = true // The probes and the notes depend on what is published.
	}
	t.setPending(h, differs)
	t.markNamesBelow(h, all, chosen)
	t.updateVerdicts(h, l, all, reached)
	t.updateNotes(h, all, reached)
	if len(h.routes) == 0 && h.object == nil && !differs {
		t.forgetHost(h)
	}
}

// forgetHost removes a hostname from the table and its indexes.
func (t *table) forgetHost(h *host) {
	t.linkGateways(h, nil)
	t.requestProbes(h, lineup{}, nil)
	t.updateVerdicts(h, lineup{}, nil, nil)
	t.updateNotes(h, nil, nil)
	for wildcard := range enclosingWildcards(h.name) {
		t.namesBelow.Remove(wildcard, h)
	}
	delete(t.unsettled, h)
	delete(t.dirtyHosts, h)
	delete(t.hosts, endpoint.Name(h.name))
}

// render returns the DNSEndpoint of a hostname with the given addresses. Most changes of a route change no address, and
// then only weights and checks can change the DNSEndpoint.
func (t *table) render(h *host, all []candidate, chosen map[string][]string, borrows bool) *endpoint.Object {
	offer := h.formerOffer
	for i := 0; offer == nil && !borrows && i < len(all); i++ { // The first write has the checks too.
		if chosen[all[i].fleet] != nil {
			offer = all[i].offer
		}
	}
	checks := offer.EncodeChecks()
	if t.weighted || h.rendered == nil || h.rendered.Borrows != borrows || h.rendered.Checks != checks ||
		!maps.EqualFunc(h.rendered.Gateways, chosen, slices.Equal) {
		h.rendered = t.renderDNSEndpoint(h.name, chosen)
		h.rendered.Borrows, h.rendered.Checks = borrows, checks
	}
	return h.rendered
}

// updateRecentFleets adds to h.recentFleets the fleets in the current DNSEndpoint and the fleets chosen for the next
// write. If the current DNSEndpoint has taken effect, it first drops the fleets of earlier versions.
func (t *table) updateRecentFleets(h *host, chosen map[string][]string) {
	switch {
	case h.object != nil && h.object.ReadByExternalDNS && (!t.asksZone() || h.zone.agrees()):
		for _, fleet := range h.recentFleets {
			if h.object.Gateways[fleet] == nil {
				t.leftZone[clusterOf(fleet)], t.gateway(fleet).leftZone = t.now, t.now
			}
		}
		h.recentFleets = slices.AppendSeq([]string{}, maps.Keys(h.object.Gateways))
	case h.recentFleets != nil:
	case h.object == nil && len(h.published) == 0:
		h.recentFleets = []string{}
	default:
		return
	}
	h.recentFleets = slices.AppendSeq(h.recentFleets, maps.Keys(chosen))
	// Always add the fleets of the current DNSEndpoint. That version may come from a write whose response was lost, and
	// which took effect after external-dns read the previous version.
	if h.object != nil {
		h.recentFleets = slices.AppendSeq(h.recentFleets, maps.Keys(h.object.Gateways))
	}
	slices.Sort(h.recentFleets)
	h.recentFleets = slices.Compact(h.recentFleets)
}

// linkGateways sets h.gateways to the Gateways in summaries. It registers the hostname with those Gateways and no
// others, so that a change of one of them causes the hostname to be evaluated again.
func (t *table) linkGateways(h *host, summaries map[string]routeSummary) {
	for _, g := range h.gateways {
		if _, stays := summaries[g.fleet]; !stays {
			delete(g.hosts, h)
		}
		delete(g.awaitedIndexes, h)
	}
	h.gateways = h.gateways[:0]
	maps.DeleteFunc(h.offers, func(fleet string, _ *hostnames.Offer) bool { return !summaries[fleet].hasRoute })
	for fleet, c := range summaries {
		g := t.gateway(fleet)
		g.hosts[h], h.gateways = true, append(h.gateways, g)
		if c.requiredLogIndex > g.runningIndex {
			g.awaitedIndexes[h] = c.requiredLogIndex
		}
	}
}

// updateVerdicts recomputes the verdicts of a hostname, and records the routes whose verdicts have changed.
func (t *table) updateVerdicts(h *host, l lineup, all []candidate, chosen map[string][]string) {
	changed := map[string]bool{}
	for i := range all {
		c := &all[i]
		var v verdict
		switch {
		case c.standsIn && h.published[c.fleet] == nil: // No route of this Gateway reports on the hostname.
		case len(c.published) == 0:
			v = verdictOf(*c, l.summaries[c.fleet], chosen[c.fleet] != nil)
		case l.wildcard != nil && !c.standsIn && (h.hasStandIn || len(h.published) == 0):
			v = borrowingVerdict(*c, l.summaries[c.fleet], t.takeoverOf(h, l, all))
		default:
			v = t.zoneVerdict(h, c.published)
		}
		if v != h.verdicts[c.fleet] {
			h.verdicts[c.fleet], changed[t.gateways[c.fleet].cluster] = v, true
			t.changedVerdicts = append(t.changedVerdicts, Verdict{endpoint.Name(h.name), c.fleet, v.reason, v.message})
		}
		if v == (verdict{}) {
			delete(h.verdicts, c.fleet)
		}
	}
	if len(changed) == 0 && len(h.verdicts) == len(all) {
		return
	}
	for fleet := range h.verdicts {
		if !slices.ContainsFunc(all, func(c candidate) bool { return c.fleet == fleet }) {
			delete(h.verdicts, fleet)
			t.changedVerdicts = append(t.changedVerdicts, Verdict{Name: endpoint.Name(h.name), Fleet: fleet})
		}
	}
	for k := range h.routes {
		if changed[k.Cluster] {
			t.changedRoutes = append(t.changedRoutes, k)
		}
	}
}

func sameDNSEndpoint(a, b *endpoint.Object) bool {
	return sameRecords(a, b) && (a == nil || a.Checks == b.Checks)
}

// sameRecords reports whether two DNSEndpoints differ at most in their checks.
func sameRecords(a, b *endpoint.Object) bool {
	if a == nil || b == nil || a == b {
		return a == b
	}
	return a.Hostname == b.Hostname && a.Borrows == b.Borrows && maps.EqualFunc(a.Gateways, b.Gateways, slices.Equal) &&
		reflect.DeepEqual(a.Records, b.Records)
}
