// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"fmt"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/probe"
	"github.com/fleetgate/fleetgate/translate/assemble"
)

// Predict says how the records of a hostname would change if the offers of its Gateways changed. The maps are keyed by
// fleet, and wildcard has the offers of the Gateways that would serve the hostname only by a wildcard. It works on any
// replica, and assumes that all Gateways are ready and answer.
func (p *Publisher) Predict(hostname string, before, after, wildcard map[string]*hostnames.Offer) (out []string) {
	for _, fleet := range slices.Sorted(maps.Keys(after)) {
		if v := p.settings.checkHostname(fleet, hostname); v != (verdict{}) && before[fleet] == nil {
			out = append(out, "it would not be published: "+v.message)
		}
	}
	conditions := takeover{mayLack: p.settings.mayDiffer(hostname)}
	for _, fleet := range slices.Sorted(maps.Keys(wildcard)) {
		if len(before) == 0 && p.settings.checkHostname(fleet, hostname) == (verdict{}) {
			conditions.offers = append(conditions.offers, wildcard[fleet])
		}
	}
	var known []candidate // Only the leader and the writers know the records.
	for fleet := range before {
		if v := p.verdictFor(assemble.DNSHost{Name: hostname, Fleet: fleet}); v == verdictPublished || v == verdictWritten {
			known = append(known, candidate{fleet: fleet, published: []string{}})
		}
	}
	for _, offer := range after {
		conditions.mayLack = conditions.mayLack || offer.MayDiffer
	}
	was := p.predictChoice(hostname, before, takeover{}, known)
	all := p.predictChoice(hostname, after, conditions, was)
	var published []*hostnames.Offer
	for _, c := range all {
		if c.published != nil {
			published = append(published, c.offer)
		}
	}
	for _, c := range all {
		wasIn, isIn := isPublishedIn(was, c.fleet), c.published != nil
		switch changed := before[c.fleet] == nil || !c.offer.IsLike(before[c.fleet]); {
		case c.drained && len(conditions.offers) > 0:
		case isIn && !wasIn:
			out = append(out, fmt.Sprintf("Gateway %s would enter its records", c.fleet))
		case isIn, c.drained, !changed && !wasIn:
		case conditions.gap(c.offer) != nil:
			out = append(out, fmt.Sprintf("Gateway %s would not take over from its wildcard, because it %s", c.fleet,
				conditions.gap(c.offer)))
		case c.whyLeftOut() != "":
			out = append(out, fmt.Sprintf("Gateway %s would be left out of its records, because it %s", c.fleet,
				c.whyLeftOut()))
		}
	}
	for _, c := range was {
		if c.published != nil && after[c.fleet] == nil {
			what := "leave its records"
			if len(after) == 0 && wildcard[c.fleet] != nil {
				what = "serve it by a wildcard"
			}
			out = append(out, fmt.Sprintf("Gateway %s would %s", c.fleet, what))
		}
	}
	for _, c := range all {
		gap := c.offer.FirstGap(published, func(hostnames.Gap) bool { return true })
		if c.published != nil && gap != nil && !conditions.mayLack {
			return append(out, fmt.Sprintf("its Gateways would differ: Gateway %s %s", c.fleet, gap))
		}
	}
	return out
}

func isPublishedIn(all []candidate, fleet string) bool {
	return slices.ContainsFunc(all, func(c candidate) bool { return c.fleet == fleet && c.published != nil })
}

// predictChoice decides which of the Gateways with the given offers are published, starting from an earlier result.
func (p *Publisher) predictChoice(hostname string, offers map[string]*hostnames.Offer, conditions takeover,
	earlier []candidate) []candidate {
	var all []candidate
	address := []string{"192.0.2.1"} // Any address will do.
	for _, fleet := range slices.Sorted(maps.Keys(offers)) {
		if p.settings.checkHostname(fleet, hostname) != (verdict{}) {
			continue
		}
		state := p.source.fleet(fleet)
		c := candidate{fleet: fleet, addresses: address, hasRoute: true, ready: true, hasConnectedEnvoy: true,
			mayBeAlive: true, drained: state.drainedPercent == 100, offer: offers[fleet], policies: state.policies,
			standby: state.standby, forced: state.forced}
		if c.hasProbe() && p.settings.probing != probesOff {
			c.app.states = map[string]probe.State{address[0]: probe.Alive}
		}
		if isPublishedIn(earlier, fleet) {
			c.published = address
		}
		all = append(all, c)
	}
	compareCandidates(all, conditions, p.settings.mayDiffer(hostname))
	chosen := decideAddresses(all, false)
	for i := range all {
		all[i].published = chosen[all[i].fleet]
	}
	return all
}
