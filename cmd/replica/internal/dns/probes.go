// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"maps"
	"net"
	"slices"
	"strconv"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/probe"
)

// gatewayProbes holds which addresses of a Gateway are probed, and the results.
type gatewayProbes struct {
	wanted  map[string]int // for each address, the number of hostnames that have it or are about to
	ports   map[int32]int  // for each port, the number of such hostnames that prefer it
	port    int32          // the port that is probed
	results map[string]probe.Health
}

// probeRequest is a hostname's share in the counts of a gatewayProbes.
type probeRequest struct {
	of        *gatewayProbes
	addresses []string
	port      int32
}

func (r probeRequest) count(n int) {
	if r.of.wanted == nil {
		r.of.wanted, r.of.ports = map[string]int{}, map[int32]int{}
	}
	for _, a := range r.addresses {
		r.of.wanted[a] += n
	}
	r.of.ports[r.port] += n
}

// readProbes adds a Gateway's addresses to the targets, and reports whether the results for them have changed.
func (t *table) readProbes(g *gatewayProbes, targets map[string]bool) (changed bool) {
	maps.DeleteFunc(g.wanted, func(_ string, n int) bool { return n == 0 })
	maps.DeleteFunc(g.ports, func(_ int32, n int) bool { return n == 0 })
	// Keep the port as long as possible: a load balancer may take minutes to open a new one.
	if g.ports[g.port] == 0 && len(g.ports) > 0 {
		g.port = slices.Min(slices.Collect(maps.Keys(g.ports)))
	}
	results := make(map[string]probe.Health, len(g.wanted))
	for a := range g.wanted {
		target := net.JoinHostPort(a, strconv.Itoa(int(g.port)))
		targets[target] = true
		if health := t.monitor.Health(target); health.State != probe.Unprobed {
			results[a] = health
		}
	}
	changed, g.results = !maps.Equal(results, g.results), results
	return changed
}

// hasStopped reports whether one of the given addresses is known to have stopped answering.
func (g *gatewayProbes) hasStopped(addresses []string) bool {
	return slices.ContainsFunc(addresses, func(a string) bool {
		h := g.results[a]
		return h.HasAnswered && h.State != probe.Alive && h.State != probe.Recovering
	})
}

// any reports whether one of the given addresses is in one of the given states.
func (g *gatewayProbes) any(addresses []string, states ...probe.State) bool {
	return slices.ContainsFunc(addresses, func(a string) bool { return slices.Contains(states, g.results[a].State) })
}

// requestProbes probes the addresses that a hostname has, or would get if all addresses answered. While a published
// address fails, it also probes the addresses that could replace it. The candidates must not reflect the probes yet.
func (t *table) requestProbes(h *host, all []candidate) {
	for _, r := range h.probeRequests {
		r.count(-1)
	}
	h.probeRequests = h.probeRequests[:0]
	if t.probing == probesOff {
		return
	}
	var chosen map[string][]string
	failing := false
	if t.probing == probesWithdraw && slices.ContainsFunc(all, func(c candidate) bool {
		return c.ready && !slices.Equal(c.addresses, c.published)
	}) {
		chosen = t.decide(h, slices.Clone(all))
		failing = slices.ContainsFunc(all, func(c candidate) bool {
			return t.gateways[c.fleet].probes.any(c.published, probe.Failing, probe.Dead, probe.Recovering,
				probe.Unreachable)
		})
	}
	for _, c := range all {
		r := probeRequest{&t.gateways[c.fleet].probes, c.published, c.probePort()}
		switch {
		case r.port == 0:
			continue
		case chosen[c.fleet] != nil || c.ready && failing:
			r.addresses = slices.Concat(c.published, c.addresses)
		case t.probing == probesWithdraw && r.of.any(c.addresses, probe.Dead, probe.Recovering):
			r.addresses = slices.Concat(c.published, c.addresses) // A withdrawn address must not lose its history.
		case len(c.published) == 0:
			continue
		}
		r.count(1)
		h.probeRequests = append(h.probeRequests, r)
	}
}

// probePort returns the port on which a candidate is probed: the lowest one with TLS, or else the lowest one. It
// prefers ports on which some request works, and returns 0 if the candidate has none.
func (c candidate) probePort() (port int32) {
	if c.offer == nil {
		return 0
	}
	best := -1
	for _, a := range c.offer.Answers() {
		score := 0
		if a.Failure == nil {
			score += 2
		}
		if a.TLS {
			score++
		}
		if score > best {
			best, port = score, a.Port
		}
	}
	return port
}

// applyProbes takes the addresses that do not answer out of a candidate. An address that is not published yet must have
// been probed first, so that a new leader does not publish what its predecessor has withdrawn.
func (c *candidate) applyProbes(g *gatewayProbes) {
	if c.probePort() == 0 && len(g.results) == 0 {
		return
	}
	without := func(states ...probe.State) []string {
		return slices.DeleteFunc(slices.Clone(c.addresses), func(a string) bool {
			state := g.results[a].State
			return slices.Contains(states, state) ||
				!slices.Contains(c.published, a) && (state == probe.Unprobed || state == probe.Failing)
		})
	}
	answering, recovering := without(probe.Dead, probe.Recovering), without(probe.Dead)
	switch {
	case len(answering) > 0:
		c.addresses = answering
	case len(recovering) > 0: // Like a drained Gateway, it serves only if the others cannot.
		c.addresses, c.drained, c.withdrawn = recovering, true, true
	case g.any(c.addresses, probe.Dead):
		c.down, c.ready, c.withdrawn = true, false, true
	default:
		c.ready = c.ready && len(c.addresses) == 0
	}
}
