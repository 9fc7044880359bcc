// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"cmp"
	"encoding/json"
	"maps"
	"net"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	fleetv1 "github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/probe"
)

// A probeTarget is a port of an address. Each hostname is judged by a port that it uses, so a blocked port of one
// tenant takes no other hostname out of DNS.
type probeTarget struct {
	address string
	port    int32
}

// gatewayProbes holds which addresses of a Gateway are probed, and the results.
type gatewayProbes struct {
	wanted  map[probeTarget]int // for each target, the number of hostnames that have it or are about to
	results map[probeTarget]probe.Health
}

// portProbes gives access to the probes of one port of a Gateway. The port 0 is never probed.
type portProbes struct {
	*gatewayProbes
	port int32
}

// probeRequest is a hostname's share in the counts of a gatewayProbes.
type probeRequest struct {
	portProbes
	addresses []string
}

func (r probeRequest) equal(o probeRequest) bool {
	return r.portProbes == o.portProbes && slices.Equal(r.addresses, o.addresses)
}

func (r probeRequest) count(n int) {
	if r.wanted == nil {
		r.wanted, r.results = map[probeTarget]int{}, map[probeTarget]probe.Health{}
	}
	for _, a := range r.addresses {
		r.wanted[probeTarget{a, r.port}] += n
	}
}

// syncProbes tells the monitor what to probe, and marks the hostnames of the Gateways for which it has new results.
func (t *table) syncProbes() {
	for _, hostname := range t.applications.TakeChanged() {
		if h := t.hosts[endpoint.Name(hostname)]; h != nil {
			t.dirtyHosts[h] = true
		}
	}
	rounds := t.monitor.Rounds()
	if !t.probeRequestsChanged && rounds == t.probeRounds {
		return
	}
	t.probeRequestsChanged, t.probeRounds = false, rounds
	targets := map[string]string{}
	for _, g := range t.gateways {
		if t.readProbes(g, targets) {
			maps.Copy(t.dirtyHosts, g.hosts)
		}
	}
	t.monitor.SetTargets(targets)
}

// readProbes adds a Gateway's addresses to the targets, and reports whether the results for them have changed.
func (t *table) readProbes(of *gateway, targets map[string]string) (changed bool) {
	g := &of.probes
	maps.DeleteFunc(g.wanted, func(_ probeTarget, n int) bool { return n == 0 })
	maps.DeleteFunc(g.results, func(at probeTarget, _ probe.Health) bool { return g.wanted[at] == 0 })
	for at := range g.wanted {
		target := of.target(at.address, at.port)
		targets[target] = of.fleet
		if health := t.monitor.Health(target); health != g.results[at] {
			g.results[at], changed = health, true
		}
	}
	return changed
}

// health returns the probe result for an address. An address that has never answered does not count as Missed while
// another address of its Gateway is alive, because voters without an IPv6 route still reach their own cluster's
// address.
func (p portProbes) health(address string) probe.Health {
	h := p.results[probeTarget{address, p.port}]
	if h.Missed && !h.HasAnswered {
		for at, other := range p.results {
			h.Missed = h.Missed && (at.port != p.port || other.State != probe.Alive)
		}
	}
	return h
}

// hasStopped reports whether one of the given addresses is dead or missed, or has answered before and does not now.
func (p portProbes) hasStopped(addresses []string) bool {
	return slices.ContainsFunc(addresses, func(a string) bool {
		h := p.health(a)
		return h.State == probe.Dead || h.Missed || h.HasAnswered && h.State != probe.Alive && h.State != probe.Recovering
	})
}

// doubtsAnswer reports whether one of the given addresses has stopped answering, or has yet to be judged. A new leader
// has no results at first, and must not let a dead address take over meanwhile.
func (t *table) doubtsAnswer(p portProbes, addresses []string) bool {
	return t.probing != probesOff && p.port != 0 &&
		(p.hasStopped(addresses) || p.any(addresses, probe.Unprobed, probe.Failing))
}

// hasDied reports whether one of the given addresses is dead, although the replicas have reached it before.
func (p portProbes) hasDied(addresses []string) bool {
	return slices.ContainsFunc(addresses, func(a string) bool {
		return p.health(a) == probe.Health{State: probe.Dead, HasAnswered: true}
	})
}

// any reports whether one of the given addresses is in one of the given states.
func (p portProbes) any(addresses []string, states ...probe.State) bool {
	return slices.ContainsFunc(addresses, func(a string) bool { return slices.Contains(states, p.health(a).State) })
}

// requestProbes probes the addresses that a hostname has, or would get if all addresses answered. While one of
// those fails, it also probes the addresses that could replace it. The candidates must not reflect the probes yet.
func (t *table) requestProbes(h *host, l lineup, all []candidate) {
	if t.probing == probesOff {
		return
	}
	t.requestApplications(h, all)
	var chosen map[string][]string
	failing := false
	if slices.ContainsFunc(all, func(c candidate) bool {
		return c.ready && !slices.Equal(c.addresses, c.published)
	}) {
		chosen, _ = t.decide(h, l, slices.Clone(all))
		failing = slices.ContainsFunc(all, func(c candidate) bool {
			return c.app.failure != nil || c.app.has(probe.Failing) ||
				c.probes.any(c.published, probe.Failing, probe.Dead, probe.Recovering, probe.Unreachable) ||
				c.probes.any(c.addresses, probe.Failing, probe.Dead, probe.Recovering)
		})
	}
	requests := make([]probeRequest, 0, len(all))
	for i := range all {
		c := &all[i]
		r := probeRequest{c.probes, c.published}
		// A withdrawn address is probed further, so that it does not lose its history.
		withdrawn := r.any(c.addresses, probe.Dead, probe.Recovering)
		if chosen[c.fleet] != nil || c.ready && failing || withdrawn || len(c.published) > 0 ||
			c.wantsFailover() && !c.drained {
			r.addresses = slices.Concat(c.published, c.addresses)
		}
		if r.port != 0 && len(r.addresses) > 0 {
			requests = append(requests, r)
		}
	}
	if slices.EqualFunc(requests, h.probeRequests, probeRequest.equal) {
		return
	}
	for _, r := range h.probeRequests {
		r.count(-1)
	}
	for _, r := range requests {
		r.count(1)
	}
	h.probeRequests, t.probeRequestsChanged = requests, true
}

// probePort returns the port on which a hostname is probed: the lowest one with TLS, or else the lowest one. It prefers
// ports on which some request works, and returns 0 if the offer is unknown or has no port.
func probePort(offer *hostnames.Offer) (port int32) {
	if offer == nil {
		return 0
	}
	best := -1
	for _, a := range offer.Answers() {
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
// been probed first, so that a new leader does not publish what its predecessor has withdrawn. The argument says
// whether the hostname already has a Gateway that serves it.
func (c *candidate) applyProbes(isServed bool) {
	if c.probes.port == 0 {
		return
	}
	// An address that the voters cannot probe, for example without IPv6, follows the Gateway's other addresses.
	seemsDead := c.probes.any(c.addresses, probe.Dead) && !c.probes.any(c.addresses, probe.Alive, probe.Recovering)
	notIn := func(states ...probe.State) []string {
		return without(c.addresses, func(a string) bool {
			state := c.probes.health(a).State
			if state == probe.Unreachable && seemsDead {
				state = probe.Dead
			}
			// An address that has stopped answering enters only as a last resort. A drained one would leave again at once.
			return slices.Contains(states, state) || !slices.Contains(c.published, a) && (state == probe.Unprobed ||
				state == probe.Failing || (isServed || c.drained) && c.probes.hasStopped([]string{a}))
		})
	}
	answering, recovering := notIn(probe.Dead, probe.Recovering), notIn(probe.Dead)
	// A Gateway whose IPv4 address is recovering does not take over with IPv6 alone.
	if len(answering) > 0 && hasType(answering, typeA) == hasType(recovering, typeA) {
		c.addresses = answering
		return
	}
	switch {
	case len(recovering) > 0: // Like a drained Gateway, it serves only if the others cannot.
		c.addresses, c.drained, c.withdrawn = recovering, true, true
	case c.probes.any(c.addresses, probe.Dead):
		c.down, c.ready, c.withdrawn = true, false, true
	default:
		c.waits, c.hasConnectedEnvoy = len(c.addresses) > 0, false
	}
}

// waitsInVain reports whether a candidate waits for an address that has stopped answering, and not for a first probe.
func (c *candidate) waitsInVain() bool { return c.waits && c.probes.hasStopped(c.addresses) }

// target returns the HOST:PORT at which clients reach a listener's port.
func (g *gateway) target(address string, port int32) string {
	return net.JoinHostPort(address, strconv.Itoa(int(g.clientPort(port))))
}

func (g *gateway) clientPort(port int32) int32 { return cmp.Or(g.clientPorts[port], port) }

// clientPortsOf maps listener ports to the ports on the nodes, given the parameters of a fleet that is published with
// its nodes' addresses.
func clientPortsOf(parameters string) map[int32]int32 {
	var spec struct {
		Service fleetv1.Service
		Pod     fleetv1.Pod
	}
	if json.Unmarshal([]byte(parameters), &spec) != nil ||
		ptr.Deref(spec.Service.Type, corev1.ServiceTypeLoadBalancer) == corev1.ServiceTypeLoadBalancer {
		return nil
	}
	out := map[int32]int32{}
	for _, p := range spec.Service.NodePorts {
		if p.Protocol != corev1.ProtocolUDP {
			out[p.Port] = p.NodePort
		}
	}
	for _, p := range spec.Pod.HostPorts {
		if p.Protocol != corev1.ProtocolUDP {
			out[p.Port] = p.HostPort
		}
	}
	return out
}
