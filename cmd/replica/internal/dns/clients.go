// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"math"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// This file tells the leader what the records and the probes mean for the clients of a Gateway.

// reconnectPeriod is how long a Gateway that has left DNS asks its clients to reconnect. The period is limited, because
// a client that keeps using the address would reconnect for each request.
const reconnectPeriod = 5 * time.Minute

// Departed returns the fleets that recently left the records of their last hostname, once resolvers' caches have
// expired.
func (p *Publisher) Departed() (out []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.table == nil {
		return nil
	}
	for fleet, g := range p.table.gateways {
		uncached := p.table.now.Sub(g.leftZone.Add(p.settings.ttl))
		departed := uncached >= 0 && uncached < reconnectPeriod
		for h := range g.hosts {
			if !departed {
				break
			}
			departed = h.published[fleet] == nil && !slices.Contains(h.recentFleets, fleet)
		}
		if departed && !p.table.servesUnpublished(g) {
			out = append(out, fleet)
		}
	}
	return out
}

// servesUnpublished reports whether a Gateway forwards requests for a hostname that no DNS record points elsewhere.
func (t *table) servesUnpublished(g *gateway) bool {
	state, key := t.reader.State, hostnames.GatewayOf(g.fleet)
	isUnpublished := func(at assemble.Binding) bool {
		h := t.hosts[endpoint.Name(at.Hostname)]
		return at.Gateway == key && (!g.hosts[h] || len(h.published) == 0 && t.publishedWildcard(h.name) == nil)
	}
	return slices.ContainsFunc(state.RoutesOf(key), func(route record.Key) bool {
		return len(t.reader.Uses(route, isUnpublished)) > 0 && len(state.AllBackendsOf(route)) > 0
	})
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
		passes, errors := p.table.probeRates(p.table.gateways[fleet], reports)
		for i, r := range reports {
			less := func(n uint64, rate float64) uint64 { return uint64(max(0, float64(n)-math.Round(rate*r.Seconds))) }
			failed := less(r.Count.Errors, errors[r.Backend])
			reports[i].Count = traffic.Count{Errors: failed,
				Requests: failed + less(r.Count.Requests-min(r.Count.Requests, r.Count.Errors), passes[r.Backend])}
		}
	}
	return byFleet
}

// probeRates returns, for each reported backend, the passing and failing probes per second at one Envoy of a Gateway.
func (t *table) probeRates(g *gateway, reports []traffic.ProviderFailure) (passes, errors map[traffic.Key]float64) {
	passes, errors = map[traffic.Key]float64{}, map[traffic.Key]float64{}
	isReported := map[traffic.Key]bool{}
	for _, r := range reports {
		isReported[r.Backend] = r.Backend != ""
	}
	for h := range g.hosts {
		c := &candidate{fleet: g.fleet, offer: h.offers[g.fleet]}
		for i := 0; c.hasProbe() && isReported[c.offer.ProbedBackend()] && i < len(g.addresses); i++ {
			passed, failed := t.applications.Rates(h.name, t.requestFor(h, c, g.addresses[i]))
			passes[c.offer.ProbedBackend()] += passed / float64(max(1, g.envoys))
			errors[c.offer.ProbedBackend()] += failed / float64(max(1, g.envoys))
		}
	}
	return passes, errors
}
