// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/probe"
)

// A candidate is a Gateway that is allowed to publish a hostname. Either the Gateway has a route for the
// hostname, or its addresses are already in the hostname's DNS records.
type candidate struct {
	fleet             string
	addresses         []string // the Gateway's current usable addresses
	published         []string // the Gateway's addresses that are in the DNS records
	hasRoute          bool     // The Gateway has a route for the hostname, or its routes are not known yet.
	standsIn          bool     // That route is one for a wildcard above the hostname.
	ready             bool     // All of the Gateway's Envoys are connected, and run the route with a certificate.
	hasConnectedEnvoy bool     // One of the Gateway's Envoys is connected, and no address has stopped answering.
	down              bool     // The Gateway is known not to serve the hostname.
	drained           bool     // The Gateway's cluster is completely drained.
	forced            bool     // That drain was forced.
	standby           bool     // The Gateway is published only for requests that no other one serves.
	mayBeAlive        bool     // The Gateway answers probes, or has recently had a connected Envoy.
	withdrawn         bool     // The probes have set down or drained.
	waits             bool     // The addresses may not enter before a probe, or before another Gateway's offer is known.

	offer *hostnames.Offer // what the Gateway answers for the hostname; nil if that is unknown
	// formerOffer is the last known offer at the published addresses, if offer is nil. Its checks still count.
	formerOffer *hostnames.Offer
	policies    []string // the global policies that refuse clients by default
	region      string   // the region of its latency records; "" if it can have none
	probes      portProbes
	app         application
	comparison
}

// tier orders the Gateways by preference. A Gateway is published only for requests that no lower tier serves.
func (c *candidate) tier() int {
	switch {
	case c.withdrawn:
		return 3
	case c.drained:
		return 2
	case c.standby:
		return 1
	}
	return 0
}

// isServing reports whether a Gateway is published, and is not known to be dead.
func (c *candidate) isServing() bool {
	return c.hasRoute && len(c.published) > 0 && !c.down && !c.probes.any(c.published, probe.Dead)
}

func (c *candidate) mayEnter() bool {
	return c.ready && !c.waits && c.obstacle == nil && c.missingCheck == ""
}

// A rank orders the candidates for one DNS record type. Only the candidates with the lowest rank are published.
type rank int

const (
	rankActive           rank = iota // The Gateway is not known to fail. It is of the first tier, or is needed.
	rankStandby                      // The Gateway is a standby, and is not known to be needed.
	rankDrainedPublished             // The Gateway is drained, but still in the DNS records.
	rankDrainedReady                 // The Gateway is drained, but ready to be published again.
	rankDown                         // The Gateway is down, or fails requests that others serve.
	rankUnusable
)

// eligibleAddresses returns the candidate's addresses of one DNS record type that could be published, and the
// candidate's rank. An address that is already published stays eligible while the Gateway is not ready. A new address
// is eligible only once the Gateway is ready.
func (c *candidate) eligibleAddresses(kind string) ([]string, rank) {
	isPublished := func(a string) bool { return slices.Contains(c.published, a) }
	addresses := without(c.addresses, func(a string) bool {
		return recordType(a) != kind || !c.mayEnter() && !isPublished(a)
	})
	switch {
	case len(addresses) == 0 || !c.hasRoute:
		return nil, rankUnusable
	case c.down || c.failure != nil:
		return addresses, rankDown
	case c.tier() == 0 || c.neededFor != nil:
		return addresses, rankActive
	case !c.drained:
		return addresses, rankStandby
	case slices.ContainsFunc(addresses, isPublished):
		return addresses, rankDrainedPublished
	}
	return addresses, rankDrainedReady
}

// without returns the addresses for which drop returns false. If it drops none, the result shares their memory.
func without(addresses []string, drop func(string) bool) (out []string) {
	if !slices.ContainsFunc(addresses, drop) {
		return slices.Clip(addresses)
	}
	for _, a := range addresses {
		if !drop(a) {
			out = append(out, a)
		}
	}
	return out
}

// decide compares the candidates of a hostname, and returns the addresses that the hostname should have, by fleet.
// It also reports whether the hostname still borrows the Gateways of its wildcard.
func (t *table) decide(h *host, l lineup, all []candidate) (chosen map[string][]string, borrows bool) {
	if l.wildcard != nil || hasStandIn(all) {
		chosen = t.takeOver(h, l, all)
		if chosen != nil {
			return chosen, false
		}
	}
	compareCandidates(all, takeover{}, t.mayDiffer(h.name))
	return decideAddresses(all, t.weighted), l.wildcard != nil
}

// decideAddresses returns the addresses that a hostname should have, by fleet. The candidates must be sorted by fleet.
// It is idempotent: if its result is published and the Gateways do not change, the next call returns the same
// addresses. A change of leader therefore changes no DNS record.
func decideAddresses(all []candidate, weighted bool) map[string][]string {
	out, rank4 := bestAddresses(all, typeA)
	v6, rank6 := bestAddresses(all, typeAAAA)
	for i := range all {
		// Clients prefer IPv6, and do not fall back after a 503. So a last-resort IPv6 address must not attract them.
		c := &all[i]
		servesNobody := rank6 == rankStandby || c.down || c.withdrawn || c.failure != nil && hasFailingPort(c.offer)
		if v6[c.fleet] != nil && (rank4 != rankActive || rank6 == rankActive || !servesNobody) {
			out[c.fleet] = append(out[c.fleet], v6[c.fleet]...)
		}
	}
	// A CNAME cannot coexist with other records (RFC 1034, 3.6.2).
	if names, best := bestAddresses(all, typeCNAME); best < min(rank4, rank6) {
		out = limitCNAMEs(all, names, weighted)
	}
	if len(out) > 0 || !slices.ContainsFunc(all, func(c candidate) bool { return c.hasRoute }) {
		return out
	}
	// No address is eligible, but a route still uses the hostname, so keep the last published addresses.
	for _, c := range all {
		if len(c.published) > 0 {
			out[c.fleet] = c.published
		}
	}
	return out
}

// bestAddresses returns the addresses of one DNS record type that the best-ranked candidates have, by fleet, and their
// rank.
//
// If no active Gateway has a connected Envoy, the clusters of the active Gateways may no longer exist. The result then
// also includes each drained Gateway that is still published and has a connected Envoy.
func bestAddresses(all []candidate, kind string) (map[string][]string, rank) {
	best, canDrain := rankUnusable, false
	for i := range all {
		_, r := all[i].eligibleAddresses(kind)
		best, canDrain = min(best, r), canDrain || r == rankActive && all[i].hasConnectedEnvoy
	}
	if best == rankUnusable {
		return map[string][]string{}, best
	}
	out := make(map[string][]string, len(all))
	for i := range all {
		c := &all[i]
		if addresses, r := c.eligibleAddresses(kind); r == best ||
			r == rankDrainedPublished && c.hasConnectedEnvoy && !canDrain {
			out[c.fleet] = addresses
		}
	}
	return out, best
}

// limitCNAMEs reduces the load balancer hostnames to as many as CNAME records can hold: one for each region if all have
// a region, one for each fleet with weights, and otherwise one in total. It prefers a fleet that is already published.
func limitCNAMEs(all []candidate, names map[string][]string, weighted bool) map[string][]string {
	byFleet := weighted && slices.ContainsFunc(all, func(c candidate) bool {
		return names[c.fleet] != nil && c.region == ""
	})
	holders := map[string]*candidate{} // by record
	for i := range all {
		c, set := &all[i], all[i].region
		if byFleet {
			set = c.fleet
		}
		holder := holders[set]
		if names[c.fleet] != nil && (holder == nil || len(holder.published) == 0 && len(c.published) > 0) {
			holders[set] = c
		}
	}
	out := map[string][]string{}
	for _, c := range holders {
		out[c.fleet] = names[c.fleet][:1]
	}
	return out
}
