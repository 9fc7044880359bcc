// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"cmp"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/hostview"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/probe"
	"github.com/fleetgate/fleetgate/translate/record"
)

// This file copies parts of the leader's table for `fleetgate host` and the console.

// Hostnames returns, in no particular order, the hostnames that the leader publishes or tries to publish. Each has the
// value true if it has a finding.
func (p *Publisher) Hostnames() map[string]bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.table == nil {
		return nil
	}
	out := make(map[string]bool, len(p.table.hosts))
	for _, h := range p.table.hosts {
		out[h.name] = len(p.table.notes[h]) > 0
	}
	for name := range p.table.refusedRoutes {
		out[name] = true
	}
	return out
}

// Describe returns the state of a hostname's records.
func (p *Publisher) Describe(hostname string) hostview.DNS {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.table
	switch {
	case p.settings.domainOf(hostname) == "":
		return hostview.DNS{State: hostview.Unmanaged}
	case t == nil || !t.endpointsListed:
		return hostview.DNS{State: hostview.Unknown}
	}
	h := t.hosts[endpoint.Name(hostname)]
	if h == nil {
		return hostview.DNS{State: hostview.Unmanaged, Findings: t.refusalFindings(hostname)}
	}
	out := hostview.DNS{State: t.stateInDNS(h), Findings: t.refusalFindings(hostname)}
	if h.object != nil {
		out.Targets = h.object.Targets()
	}
	if a := h.zone.answer; a != nil {
		out.Answer = &hostview.ZoneAnswer{Targets: slices.Clone(a.Targets), Time: h.zone.answered}
		if a.Err != nil {
			out.Answer.Error = a.Err.Error()
		}
	}
	for _, n := range t.notes[h] {
		if t.isInGrace(h, n) {
			n.severity = api.SeverityWarning
		}
		out.Findings = append(out.Findings, api.Finding{Severity: n.severity, Reason: n.reason, Message: n.text,
			Subject: api.Ref{Cluster: clusterOf(n.fleet), Kind: api.KindHostname, Name: h.name}})
	}
	out.Findings = mostUrgent(out.Findings)
	return out
}

// HiddenBy returns a hostname whose record keeps a wildcard from answering for a name, or "" if there is none.
func (p *Publisher) HiddenBy(name string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.table == nil {
		return ""
	}
	if w := p.table.publishedWildcard(name); w != nil {
		if h := p.table.hiderOf(name, w, func(h *host) bool { return h.object != nil }); h != nil {
			return h.name
		}
	}
	return ""
}

func (t *table) stateInDNS(h *host) string {
	switch _, unused := t.unused[h]; {
	case h.object == nil:
		return hostview.NotPublished
	case unused:
		return hostview.Unused
	case h.hasStandIn:
		return hostview.NotPublished
	case !t.asksZone():
		return hostview.Written
	case h.zone.agrees():
		return hostview.Published
	case h.zone.isOverdue(t.now):
		return hostview.NotInZone
	}
	return hostview.Pending
}

// Placements returns, by fleet, the Gateways that the leader has considered for a hostname's records.
func (p *Publisher) Placements(hostname string) map[string]hostview.Placement {
	p.mu.Lock()
	defer p.mu.Unlock()
	t, out := p.table, map[string]hostview.Placement{}
	if t == nil || t.hosts[endpoint.Name(hostname)] == nil {
		return out
	}
	h := t.hosts[endpoint.Name(hostname)]
	written := cmp.Or(h.object, &endpoint.Object{}).Gateways
	var borrowed []string
	if l := t.lineupOf(h); l.wildcard != nil && h.object == nil {
		written, borrowed = l.wildcard.published, slices.Collect(maps.Keys(l.wildcard.published))
	}
	apps := map[string]application{}
	for _, c := range t.candidates(h, t.lineupOf(h).summaries) {
		apps[c.fleet] = c.app
	}
	place := func(fleet string, v verdict) {
		g := cmp.Or(t.gateways[fleet], &gateway{})
		probes := portProbes{gatewayProbes: &g.probes}
		for _, r := range h.probeRequests {
			if r.gatewayProbes == &g.probes {
				probes = r.portProbes
			}
		}
		next := hostview.Placement{InDNS: len(written[fleet]) > 0, Reason: v.reason, Message: v.message,
			Addresses: []hostview.Address{}, ProbeFailure: apps[fleet].failure}
		for _, a := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(g.addresses, written[fleet])))) {
			inDNS := slices.Contains(written[fleet], a)
			if z := h.zone.answer; z != nil && z.Err == nil && !z.Agrees && !t.weighted && recordType(a) != typeCNAME {
				inDNS = slices.Contains(z.Targets, a) // The name servers have not followed the DNSEndpoint.
			}
			health := probes.health(a)
			if health.State == probe.Alive {
				health.State = cmp.Or(apps[fleet].states[a], probe.Alive)
			}
			next.Addresses = append(next.Addresses, hostview.Address{Address: a, InDNS: inDNS, Probe: health.State.String(),
				Unchecked: health.Unchecked})
		}
		out[fleet] = next
	}
	for fleet := range written {
		place(fleet, cmp.Or(p.settings.checkHostname(fleet, hostname), verdictUndecided))
	}
	for _, fleet := range borrowed {
		place(fleet, verdict{verdictPublished.reason, "clients get the address of this Gateway by a wildcard"})
	}
	for fleet, v := range h.verdicts {
		if _, unused := t.unused[h]; unused {
			v = verdict{hostview.Unused, "this Gateway has no route for the hostname any more"}
		}
		place(fleet, v)
	}
	return out
}

// WhyNotConsidered returns the reason and the message of the DNS condition for a Gateway that asks to publish a
// hostname, but is not among its Placements.
func (p *Publisher) WhyNotConsidered(fleet, hostname string) (reason, message string) {
	v := cmp.Or(p.settings.checkHostname(fleet, hostname), verdictUndecided)
	return v.reason, v.message
}

// Refusal returns the reason and the message of a route's DNS condition, if one of the route's hostnames can never be
// published with this replica's settings. Findings never names such hostnames.
// Refusal does not wait for the leader's work.
func (p *Publisher) Refusal(route record.Key) (reason, message string) {
	names := map[verdict][]string{}
	for _, h := range p.source.routeHosts(route) {
		if v := cmp.Or(p.invalidAnnotation(route), p.settings.checkHostname(h.Fleet, h.Name)); v != (verdict{}) {
			names[v] = append(names[v], h.Name)
		}
	}
	if len(names) == 0 {
		return "", ""
	}
	c := dnsCondition(names, 0)
	return c.Reason, c.Message
}

// refusalFindings returns a warning about the first route whose Gateway can never publish a hostname, if there is one.
func (t *table) refusalFindings(hostname string) []api.Finding {
	if t.refusedRoutes[hostname].Len() == 0 {
		return nil
	}
	all := t.refusals[slices.MinFunc(slices.Collect(t.refusedRoutes[hostname].All()), record.Key.Compare)]
	r := all[slices.IndexFunc(all, func(r refusal) bool { return r.hostname == hostname })]
	return []api.Finding{{Severity: api.SeverityWarning, Reason: r.reason, Message: r.message,
		Subject: api.Ref{Cluster: clusterOf(r.fleet), Kind: api.KindHostname, Name: hostname}}}
}
