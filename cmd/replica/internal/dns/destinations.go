// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
)

// ifDrained returns the candidates of a hostname, and the addresses that it would have without a cluster.
func (t *table) ifDrained(h *host, l lineup, cluster string, force bool) ([]candidate, map[string][]string) {
	all := t.withProbes(t.candidates(h, l.summaries))
	for i, c := range all {
		if clusterOf(c.fleet) == cluster {
			all[i].drained, all[i].forced = true, force
		}
	}
	chosen, _ := t.decide(h, l, all)
	return all, chosen
}

// A Destination says where a drain would send the clients of a hostname.
type Destination struct {
	Fleets []string // the fleets in other clusters; none if the cluster has no clients of the hostname
	Worse  string   // what one of the fleets does worse, as far as objects and probes show; or ""
}

// Destinations returns the destination of each hostname of a cluster that Fleetgate publishes, or nil if the
// records are unknown.
func (p *Publisher) Destinations(cluster string) map[string]Destination {
	p.mu.Lock()
	defer p.mu.Unlock()
	t, out := p.table, map[string]Destination{}
	if t == nil || !t.endpointsListed {
		return nil
	}
	for _, h := range t.hosts {
		if slices.ContainsFunc(h.gateways, func(g *gateway) bool { return g.cluster == cluster }) {
			out[h.name] = t.destinationOf(h, cluster)
		}
	}
	return out
}

func (t *table) destinationOf(h *host, cluster string) (out Destination) {
	all, chosen := t.ifDrained(h, t.lineupOf(h), cluster, false)
	i := slices.IndexFunc(all, func(c candidate) bool {
		return clusterOf(c.fleet) == cluster && c.offer != nil && c.isServing() && c.hasConnectedEnvoy
	})
	if i < 0 {
		return out
	}
	own, anyChecks := &all[i], t.mayDiffer(h.name)
	for j := range all {
		other := &all[j]
		// If the cluster must stay in DNS, the Gateways that were meant to take over supply the reason.
		if other.offer == nil || clusterOf(other.fleet) == cluster ||
			chosen[other.fleet] == nil && (chosen[own.fleet] == nil || other.drained) {
			continue
		}
		out.Fleets = append(out.Fleets, other.fleet)
		gap := other.offer.FirstGap([]*hostnames.Offer{own.offer}, func(g hostnames.Gap) bool {
			return g.Failure != nil || g.Conditions == 0 && !anyChecks && !ownerLetsDiffer(all)
		})
		if lacks := other.lacksCheckOf(own); lacks != "" && !anyChecks {
			out.Worse = fmt.Sprintf("Gateway %s lacks %s", other.fleet, lacks)
		} else if gap != nil {
			out.Worse = cmp.Or(out.Worse, fmt.Sprintf("Gateway %s %s", other.fleet, gap))
		}
	}
	return out
}
