// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/probe"
	"github.com/fleetgate/fleetgate/translate/record"
)

// This file adjusts the candidates of a hostname by the results of application probes.

const reasonProbeFailing = "ProbeFailing"

// application holds what the probes say about the application at one Gateway.
type application struct {
	states map[string]probe.State // by address; nil without a probe
	// failure is set if the probe fails at some address and cannot pass at any other. doubt is set if the probe has no
	// result anywhere, or fails at only some addresses.
	failure *api.Finding
	doubt   string
}

func (a application) has(state probe.State) bool {
	for _, s := range a.states {
		if s == state {
			return true
		}
	}
	return false
}

// passesWith reports whether the probe passes at an address of a record type.
func (a application) passesWith(kind string) bool {
	for address, s := range a.states {
		if s == probe.Alive && recordType(address) == kind {
			return true
		}
	}
	return false
}

func (c *candidate) hasProbe() bool { return c.offer != nil && c.offer.Probe.Path != "" }

// isLeftToProbe reports whether a published Gateway keeps its clients even if minor matches fail or are missing.
func (c *candidate) isLeftToProbe() bool {
	return c.hasProbe() && c.app.states != nil && (c.app.doubt == "" || c.app.has(probe.Alive)) &&
		c.offer.FailsOnlyMinorPaths()
}

// wantsFailover reports whether the owner of a Gateway or a route has asked that dead addresses be withdrawn.
func (c *candidate) wantsFailover() bool { return c.standby || c.hasProbe() }

// requestFor returns the probe of a Gateway's own route. It is for the hostname itself, at an address of that Gateway.
func (t *table) requestFor(h *host, c *candidate, address string) probe.Request {
	p, g := c.offer.Probe, t.gateways[c.fleet]
	return probe.Request{Address: g.target(address, p.Port), Path: p.Path, TLS: p.TLS, ProxyProtocol: g.proxyProtocol,
		Host: strings.Replace(h.name, "*", "fleetgate-probe", 1)}
}

func (t *table) readApplication(h *host, c *candidate) (out application) {
	if c.standsIn && c.offer != nil { // The wildcard's probe applies.
		h = t.publishedWildcard(h.name)
		c = &candidate{fleet: c.fleet, addresses: c.addresses, offer: h.offers[c.fleet]}
	}
	if !c.hasProbe() || t.probing == probesOff {
		return out
	}
	out.states = make(map[string]probe.State, len(c.addresses))
	for _, address := range c.addresses {
		r := t.requestFor(h, c, address)
		state, result := t.applications.Health(h.name, r)
		out.states[address] = state
		if state == probe.Dead || state == probe.Unreachable && out.doubt == "" {
			out.doubt = fmt.Sprintf("GET %s gets %s at %s", r.Path, result, r.Address)
		}
	}
	switch cluster, namespace, name := record.SplitName(c.fleet); {
	case out.has(probe.Alive) && out.has(probe.Dead):
	case out.has(probe.Alive) || out.has(probe.Recovering) || out.has(probe.Failing):
		out.doubt = ""
	case out.has(probe.Dead):
		out.failure = &api.Finding{Severity: api.SeverityError, Reason: reasonProbeFailing, Message: out.doubt,
			Subject: api.Ref{Cluster: cluster, Kind: "Gateway", Namespace: namespace, Name: name}}
	}
	return out
}

// requestApplications schedules the probes of a hostname. A drained Gateway is probed only if the result may change a
// record, because `cluster drain --wait` would count the probes as clients.
func (t *table) requestApplications(h *host, all []candidate) {
	isNeeded := func(drained *candidate) bool {
		return !slices.ContainsFunc(all, func(c candidate) bool {
			return !c.drained && c.isServing() && c.hasConnectedEnvoy && c.offer != nil && c.app.failure == nil &&
				!c.app.has(probe.Failing) && c.offer.FirstFailure(drained.offer.Forwards) == nil
		})
	}
	isShared := slices.ContainsFunc(all, func(c candidate) bool { return clusterOf(c.fleet) != clusterOf(all[0].fleet) })
	requests, tenant := map[probe.Request]bool{}, ""
	for i := range all {
		c := &all[i]
		for address, state := range c.app.states {
			published := slices.Contains(c.published, address)
			if published && c.drained && !isShared {
				continue
			}
			if !c.standsIn && (published || (c.ready || state != probe.Unprobed) && (!c.drained || isNeeded(c))) {
				requests[t.requestFor(h, c, address)] = !published
			}
		}
	}
	for k := range h.routes {
		tenant = max(tenant, k.Namespace)
	}
	t.applications.Set(h.name, tenant, requests)
}

// withApplications treats a Gateway that fails its probe as failing all requests, provided that another Gateway passes.
// An address joins published addresses only after it has passed.
func withApplications(all []candidate) {
	isPublished := slices.ContainsFunc(all, func(c candidate) bool { return c.isServing() })
	publishedPass := slices.ContainsFunc(all, func(c candidate) bool { return c.isServing() && c.app.has(probe.Alive) })
	somePass := slices.ContainsFunc(all, func(c candidate) bool {
		return !c.down && c.hasConnectedEnvoy && c.offer != nil &&
			(c.app.states == nil || c.app.has(probe.Alive) || c.app.has(probe.Recovering))
	})
	for i := range all {
		switch c := &all[i]; {
		case c.app.has(probe.Alive):
			c.addresses = without(c.addresses, func(a string) bool {
				state := c.app.states[a]
				return state == probe.Dead || state == probe.Recovering && c.app.passesWith(recordType(a)) ||
					!slices.Contains(c.published, a) && (state == probe.Unprobed || state == probe.Failing)
			})
		case c.app.has(probe.Recovering): // Like a drained Gateway, it serves only if the others cannot.
			c.drained, c.withdrawn = true, true
		case c.app.failure != nil:
			c.ready = c.ready && !isPublished
			if somePass {
				c.offer = c.offer.FailingAll(c.app.failure)
			}
		case c.app.has(probe.Failing):
			c.ready, c.hasConnectedEnvoy = false, false
		case c.app.has(probe.Unprobed), c.app.has(probe.Unreachable) && publishedPass:
			c.ready = false
		}
	}
}

// applicationNotes returns notes if a Gateway's probe fails or is inconclusive.
func (t *table) applicationNotes(c candidate, isChosen bool) []note {
	switch {
	case c.hasProbe() && t.probing == probesOff:
		return []note{newNote(false, "ProbeUnused", "", "its probe is not sent, because --dns-probes is off")}
	case c.hasProbe() && c.app.has(probe.Alive) && c.offer.AnswersProbeItself():
		return []note{newNote(false, "ProbeUnused", c.fleet, "the probe of Gateway %s does not reach the application, "+
			"because Envoy answers %s itself: name a path that has a backend in fleetgate.io/dns-probe", c.fleet,
			c.offer.Probe.Path)}
	case c.app.failure != nil && isChosen:
		return []note{newNote(true, reasonProbeFailing, c.fleet, "Gateway %s stays in DNS, because no other can take "+
			"over, but %s: mend the application, or the path in fleetgate.io/dns-probe", c.fleet, c.app.failure.Message)}
	case c.app.has(probe.Alive) && c.app.has(probe.Dead):
		return []note{newNote(false, "LeftOut", c.fleet, "an address of Gateway %s is left out of DNS, because %s",
			c.fleet, c.app.doubt)}
	case c.app.failure == nil && c.app.doubt != "" && !c.withdrawn:
		return []note{newNote(false, "ProbeUnused", c.fleet, "the probe of Gateway %s says nothing, because %s: let the "+
			"replicas reach that path without credentials", c.fleet, c.app.doubt)}
	}
	return nil
}

// Suspect schedules early probes for the applications of some hostnames, because their clients' requests fail.
func (p *Publisher) Suspect(names []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := 0; p.table != nil && i < len(names); i++ {
		p.table.applications.Suspect(names[i])
	}
}
