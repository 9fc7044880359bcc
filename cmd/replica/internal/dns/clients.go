// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"math"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
)

// This file tells the leader what the records and the probes mean for the clients of a Gateway.

// reconnectPeriod is how long after the TTL a Gateway that has left DNS asks its clients to reconnect. It ends, because
// the Gateway may have hostnames that Fleetgate does not publish, whose clients would reconnect for each request.
const reconnectPeriod = 5 * time.Minute

// Departed returns the fleets that have lately left the records of their last hostname.
func (p *Publisher) Departed() (out []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.table == nil {
		return nil
	}
	for fleet, g := range p.table.gateways {
		departed := p.table.now.Sub(g.leftZone) < p.settings.ttl+reconnectPeriod
		for h := range g.hosts {
			if !departed {
				break
			}
			departed = h.published[fleet] == nil && !slices.Contains(h.recentFleets, fleet)
		}
		if departed {
			out = append(out, fleet)
		}
	}
	return out
}

// WithoutProbes takes the probes out of the counts of backends, in place. Envoy could count them apart only at a cost
// to every request, so their number is estimated from their rate.
func (p *Publisher) WithoutProbes(byFleet map[string][]traffic.ProviderFailure) map[string][]traffic.ProviderFailure {
	p.mu.Lock()
	defer p.mu.Unlock()
	for fleet, reports := range byFleet {
		if p.table == nil || p.table.gateways[fleet] == nil || len(reports) == 0 {
			continue
		}
		passes, errors := p.table.probeRates(p.table.gateways[fleet])
		for i, r := range reports {
			less := func(n uint64, rate float64) uint64 { return uint64(max(0, float64(n)-math.Round(rate*r.Seconds))) }
			failed := less(r.Count.Errors, errors[r.Backend])
			reports[i].Count = traffic.Count{Errors: failed,
				Requests: failed + less(r.Count.Requests-min(r.Count.Requests, r.Count.Errors), passes[r.Backend])}
		}
	}
	return byFleet
}

// probeRates returns how many probes a second each backend passes and fails at one Envoy of a Gateway.
func (t *table) probeRates(g *gateway) (passes, errors map[traffic.Key]float64) {
	passes, errors = map[traffic.Key]float64{}, map[traffic.Key]float64{}
	for h := range g.hosts {
		c := &candidate{fleet: g.fleet, offer: h.offers[g.fleet]}
		for i := 0; c.hasProbe() && i < len(g.addresses); i++ {
			passed, failed := t.applications.Rates(h.name, t.requestFor(h, c, g.addresses[i]))
			passes[c.offer.ProbedBackend()] += passed / float64(max(1, g.envoys))
			errors[c.offer.ProbedBackend()] += failed / float64(max(1, g.envoys))
		}
	}
	return passes, errors
}
