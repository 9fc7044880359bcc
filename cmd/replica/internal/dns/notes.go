// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/probe"
)

// A note says what is wrong with one hostname. It is an error if clients suffer, and a warning otherwise.
// Equal notes of several hostnames become one finding, so a note does not name its hostname.
type note struct {
	severity, reason, text string
	fleet                  string // "" if the note is about the hostname as a whole
	// grace is how long the hostname's notes must stay the same before an error counts as one. Until then it is a
	// warning, because it also appears in the course of an ordinary change.
	grace time.Duration
}

// publishingGrace is the grace period of a hostname that has no records yet. rolloutGrace is the grace period of a
// hostname whose Gateways get a change in different waves.
const publishingGrace, rolloutGrace = 30 * time.Second, 3 * time.Minute

func (n note) withGrace(d time.Duration) note {
	n.grace = d
	return n
}

func (t *table) isInGrace(h *host, n note) bool { return t.now.Sub(h.notedSince) < n.grace }

// The reasons of notes that other code counts.
const (
	reasonAddressDead = "AddressDead"
	reasonNotInZone   = "NotInZone"
)

func newNote(isError bool, reason, fleet, format string, args ...any) note {
	out := note{severity: api.SeverityWarning, reason: reason, fleet: fleet, text: fmt.Sprintf(format, args...)}
	if isError {
		out.severity = api.SeverityError
	}
	return out
}

// updateNotes recomputes the notes of a hostname. chosen holds the addresses that the hostname should have.
func (t *table) updateNotes(h *host, all []candidate, chosen map[string][]string) {
	var notes []note
	if _, unused := t.unused[h]; unused {
		notes = append(t.hidingNotes(h), t.unusedNote(h))
	} else {
		var published, inService, drained []*hostnames.Offer
		for _, c := range all {
			list := &inService
			if chosen[c.fleet] != nil {
				list = &published
			} else if c.tier() > 0 {
				list = &drained
			}
			if c.offer != nil && !slices.ContainsFunc(*list, c.offer.IsLike) {
				*list = append(*list, c.offer)
			}
		}
		shortfalls := map[uint64]*shortfall{} // by the sum of an offer, because most Gateways have the same offer
		for _, c := range all {
			notes = append(notes, t.addressNotes(c, chosen[c.fleet])...)
			notes = append(notes, t.applicationNotes(c, chosen[c.fleet] != nil)...)
			switch {
			case chosen[c.fleet] == nil:
				notes = append(notes, leftOutNotes(c, h.verdicts[c.fleet])...)
			case !c.hasRoute:
				notes = append(notes, newNote(true, "RoutesDiffer", c.fleet, "Gateway %s has no route for it, but stays "+
					"in DNS until another Gateway can enter", c.fleet))
			case c.offer != nil:
				lack, known := shortfalls[c.offer.Sum()]
				if !known || c.offer.Failures() > 0 { // Offers that are alike may fail for different reasons.
					lack = shortfallOf(t.mayDiffer(h.name) || ownerLetsDiffer(all), c.offer, published, inService, drained)
					shortfalls[c.offer.Sum()] = lack
				}
				notes = appendPublishedNotes(notes, c, lack)
			}
		}
		notes = append(notes, slices.Concat(unpublishedNotes(h, all), t.policyNotes(h, all, chosen),
			t.namespaceNotes(h, all), t.regionNotes(all), t.zoneNotes(h), t.hidingNotes(h))...)
	}
	if !slices.Equal(notes, t.notes[h]) {
		t.notes[h], h.notedSince, t.notesChanged = notes, t.now, true
	}
	if len(notes) == 0 {
		delete(t.notes, h)
	}
}

// unpublishedNotes says why a hostname's own Gateways do not get its clients.
func unpublishedNotes(h *host, all []candidate) []note {
	i := slices.IndexFunc(all, func(c candidate) bool { return !c.standsIn })
	if i < 0 || h.object != nil && !h.hasStandIn {
		return nil
	}
	what := "it has no DNSEndpoint"
	if h.hasStandIn {
		what = "its clients still go to the Gateways of a wildcard"
	}
	isError := !h.hasStandIn || slices.ContainsFunc(all, func(c candidate) bool { return !c.standsIn && !c.drained })
	return []note{newNote(isError, "NotPublished", "", "%s. Gateway %s says: %s", what, all[i].fleet,
		h.verdicts[all[i].fleet].message).withGrace(h.publishingGrace)}
}

func (t *table) unusedNote(h *host) note {
	if t.isStillRouted(h) {
		return newNote(true, "DeletionsHeld", "", "only Gateways that may not publish it have a route for it, so its "+
			"records stay as they are: correct --dns-domains, or run fleetgate host prune")
	}
	if t.deletionsHeld {
		return newNote(true, "DeletionsHeld", "", "no Gateway that may publish it has a route for it. That is true of "+
			"so many hostnames that their records stay: restore the routes, or run fleetgate host prune")
	}
	return newNote(false, "Unused", "", "no Gateway that may publish it has a route for it, so its records are "+
		"deleted after %.0f minutes", deletionDelay.Minutes())
}

// addressNotes says if a candidate's addresses do not answer. chosen lists those that the hostname should have.
func (t *table) addressNotes(c candidate, chosen []string) []note {
	g := t.gateways[c.fleet]
	port := g.clientPort(c.probes.port)
	dead := func(what string) []note {
		return []note{newNote(true, reasonAddressDead, c.fleet, "DNS sends clients to Gateway %s, but %s: if the "+
			"cluster is lost, run fleetgate cluster drain %s", c.fleet, what, clusterOf(c.fleet))}
	}
	for _, a := range chosen {
		switch health := c.probes.health(a); {
		case health.Missed && g.hasEnvoy:
			return []note{newNote(true, reasonAddressDead, c.fleet, "the replicas do not reach port %d of %s, nor any "+
				"other cluster, but the Envoys of Gateway %s are connected, so it stays in DNS: check whether the replicas "+
				"can connect out, and then its load balancer", port, a, c.fleet)}
		case health.State == probe.Dead, health.Missed:
			return dead(fmt.Sprintf("port %d of %s does not answer the replicas", port, a))
		case health.State == probe.Unreachable && !g.silent:
			return []note{newNote(false, "AddressUnreachable", c.fleet, "the replicas have never reached port %d of %s, "+
				"so they would not notice if Gateway %s failed: let them connect, or set --dns-probes=off", port,
				a, c.fleet)}
		}
	}
	isMute := slices.ContainsFunc(g.addresses, func(a string) bool {
		return c.probes.health(a).State == probe.Dead || c.probes.health(a).Missed
	})
	switch {
	case chosen == nil && (c.withdrawn || c.waits) && g.drainedPercent < 100 && isMute:
		return []note{newNote(true, reasonAddressDead, c.fleet, "Gateway %s is withdrawn from DNS, because port %d of "+
			"its address does not answer the replicas: repair it or the way to it, or run fleetgate cluster drain %s",
			c.fleet, port, clusterOf(c.fleet))}
	case chosen == nil && c.withdrawn && g.drainedPercent < 100:
		return []note{newNote(false, "LeftOut", c.fleet, "Gateway %s is left out of DNS until its address has answered "+
			"the replicas for a while", c.fleet)}
	case chosen == nil || !g.isMember:
	case g.down:
		return dead("it has no ready Envoy")
	case g.silent && !c.probes.any(chosen, probe.Alive):
		return dead("none of its Envoys is connected")
	case isMute:
		return []note{newNote(false, "LeftOut", c.fleet, "an address of Gateway %s is left out of DNS, because its port "+
			"%d does not answer the replicas", c.fleet, port)}
	}
	return nil
}

// leftOutNotes says why an undrained Gateway is not in DNS. For a standby the note is an error: a healthy standby is
// not in DNS either, so nothing else would show the fault.
func leftOutNotes(c candidate, v verdict) []note {
	why := c.whyLeftOut()
	switch {
	case c.drained, why == "" && !c.standby:
		return nil
	case !c.standby:
		return []note{newNote(false, "LeftOut", c.fleet, "Gateway %s is left out of DNS, because it %s", c.fleet, why)}
	case why == "" && !slices.Contains(harmlessVerdicts, v) && v != verdict{}:
		why = "is not fit: " + v.message
	case why == "" && (c.down || !c.mayBeAlive):
		why = "has no ready and connected Envoy"
	case why == "":
		return nil
	}
	return []note{newNote(true, "StandbyUnfit", c.fleet, "Gateway %s is a standby that could not take over, because "+
		"it %s", c.fleet, why).withGrace(rolloutGrace)}
}

// A shortfall is the most serious way in which a published offer fails its clients, or differs from another offer.
type shortfall struct {
	isError     bool
	reason, gap string
}

// shortfallOf returns nil if all requests of an offer work, and the other offers have no more matches.
func shortfallOf(mayDiffer bool, offer *hostnames.Offer, published, inService,
	drained []*hostnames.Offer) *shortfall {
	if gap := offer.FirstFailure(func(hostnames.Match) bool { return true }); gap != nil {
		return &shortfall{true, "RequestsFail", gap.String()}
	}
	if f := offer.Denial(); f != nil {
		return &shortfall{true, f.Reason, "the global policy " + f.Subject.Name + " denies all requests for it"}
	}
	if mayDiffer {
		return nil
	}
	undrained := slices.Concat(published, inService)
	if gap := offer.FirstGap(undrained, func(g hostnames.Gap) bool { return !g.Covered && g.Failure == nil }); gap != nil {
		return &shortfall{true, "RoutesDiffer", gap.String()}
	}
	if gap := offer.FirstGap(append(undrained, drained...), func(hostnames.Gap) bool { return true }); gap != nil {
		return &shortfall{false, "RoutesDiffer", gap.String()}
	}
	return nil
}

// appendPublishedNotes says which requests fail at a published Gateway, and why it is published although it is drained.
func appendPublishedNotes(notes []note, c candidate, lack *shortfall) []note {
	if c.neededFor != nil && !c.drained {
		notes = append(notes, newNote(false, "Standby", c.fleet, "Gateway %s is a standby, and is in DNS, because no "+
			"other Gateway is known to serve %s", c.fleet, c.neededFor))
	} else if c.neededFor != nil && !c.withdrawn {
		notes = append(notes, newNote(false, "KeptInDrain", c.fleet, "Gateway %s is drained, but is in DNS, because no "+
			"undrained Gateway is known to serve %s", c.fleet, c.neededFor))
	}
	if lack != nil {
		notes = append(notes, newNote(lack.isError, lack.reason, c.fleet, "Gateway %s is in DNS, but %s", c.fleet,
			lack.gap))
	}
	return notes
}

// policyNotes names the published Gateways that lack a check which another published Gateway has.
func (t *table) policyNotes(h *host, all []candidate, chosen map[string][]string) (out []note) {
	var published, distinct []*candidate
	for i := range all {
		if c := &all[i]; chosen[c.fleet] != nil && c.offer != nil && !t.mayDiffer(h.name) {
			published = append(published, c)
			if !slices.ContainsFunc(distinct, func(d *candidate) bool {
				return d.offer.IsLike(c.offer) && slices.Equal(d.policies, c.policies)
			}) {
				distinct = append(distinct, c)
			}
		}
	}
	const text = "Gateway %s is in DNS, but lacks %s, which others have: see fleetgate host show"
	for _, c := range published {
		isUnfiltered := func(d *candidate) bool { return !c.offer.IsLike(d.offer) && c.offer.FirstUnfiltered(d.offer) != "" }
		if i := slices.IndexFunc(distinct, func(d *candidate) bool { return c.lacksCheckOf(d) != "" }); i >= 0 {
			n := newNote(true, "PoliciesDiffer", c.fleet, text, c.fleet, c.lacksCheckOf(distinct[i]))
			if c.offer.FirstUnchecked(distinct[i].offer) == "" {
				n.grace = rolloutGrace
			}
			out = append(out, n)
		} else if i := slices.IndexFunc(distinct, isUnfiltered); i >= 0 {
			out = append(out, newNote(false, "PoliciesDiffer", c.fleet, text, c.fleet,
				c.offer.FirstUnfiltered(distinct[i].offer)))
		}
	}
	return out
}

// namespaceNotes says if several namespaces publish a hostname, and no setting says which ones may.
func (t *table) namespaceNotes(h *host, all []candidate) []note {
	var ofGateways, ofRoutes []string
	add := func(list *[]string, namespace string) {
		const maxListed = 5
		if i, found := slices.BinarySearch(*list, namespace); !found {
			*list = slices.Insert(*list, i, namespace)[:min(len(*list)+1, maxListed)]
		}
	}
	for _, c := range all {
		if c.hasRoute && !c.standsIn {
			add(&ofGateways, t.gateways[c.fleet].namespace)
		}
	}
	if len(ofGateways) > 1 && !t.namesGateways(h.name) {
		return []note{newNote(false, "SeveralNamespaces", "", "Gateways of several namespaces publish it (%s): name "+
			"those that may in --dns-domains", strings.Join(ofGateways, ", "))}
	}
	for k, r := range h.routes {
		if g := t.gateways[r.listeners[0].Fleet]; !g.limitsHostnames {
			add(&ofRoutes, k.Namespace)
		}
	}
	if len(ofRoutes) > 1 {
		return []note{newNote(false, "SharedHostname", "", "routes of several namespaces use it (%s): say which "+
			"namespaces may, with allowedHostnames in the Gateway's EnvoyFleet", strings.Join(ofRoutes, ", "))}
	}
	return nil
}

func (t *table) zoneNotes(h *host) []note {
	z := &h.zone
	if z.answer == nil || z.answer.Agrees {
		return nil
	}
	overdue := z.isOverdue(t.now)
	if z.answer.Err != nil {
		return []note{newNote(overdue, "NameServersSilent", "", "its records cannot be checked, because %v: check "+
			"that server and the way to it, or name another in --dns-name-servers", z.answer.Err)}
	}
	got, advice := "nothing", "external-dns has not changed them yet"
	if len(z.answer.Targets) > 0 {
		got = hostnames.ListSome(z.answer.Targets)
	}
	if overdue {
		advice = "read the log of external-dns, which does not change a record that it does not own"
	}
	return []note{newNote(overdue, reasonNotInZone, "", "the name servers answer %s instead of %s: %s", got,
		hostnames.ListSome(z.expected), advice)}
}
