// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"cmp"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/probe"
)

// This file implements the five rules of deploy/docs/dns.md. A client may pick any address of a hostname. So an address
// is not added if it would fail a request that works at all other addresses, and it is not removed if it is the last
// one at which some request works. A request works wherever the match that handles it works, even a broader match.

// A comparison is what follows for one candidate from the offers of the others.
type comparison struct {
	// obstacle is a request that the published Gateways serve, and missingCheck is a check that they have. If this
	// Gateway lacks either, its addresses are not published.
	obstacle     *hostnames.Gap
	missingCheck string
	// failure is a request that fails here and works elsewhere. It is set only if the others can take over.
	failure *hostnames.Gap
	// neededFor is a match that works at this Gateway, but at no lower-tier Gateway that has the same checks.
	neededFor *hostnames.Match
}

// comparer compares the candidates of one hostname.
type comparer struct {
	all       []candidate
	mayDiffer bool         // The Gateways may have different matches.
	anyChecks bool         // They may have different checks too, which only the operator can allow.
	waives    bool         // Ignore the checks of Gateways that are drained by force.
	members   []*candidate // the candidates with a known offer that are in the DNS records, or may enter
	takeover  takeover     // zero unless the candidates would replace stand-ins
}

// ownerLetsDiffer reports whether a route of the hostname says that its Gateways may have different matches.
func ownerLetsDiffer(all []candidate) bool {
	return slices.ContainsFunc(all, func(c candidate) bool { return c.offer != nil && c.offer.MayDiffer })
}

// compareCandidates sets the comparison of each candidate. mayDiffer is the operator's setting.
func compareCandidates(all []candidate, k takeover, mayDiffer bool) {
	p := comparer{all: all, takeover: k, mayDiffer: mayDiffer || ownerLetsDiffer(all), anyChecks: mayDiffer}
	var newcomers []*candidate
	for i := range all {
		switch c := &all[i]; {
		case c.offer == nil || !c.hasRoute || c.down:
		case len(c.published) > 0 && (!c.drained || c.mayBeAlive):
			p.members = append(p.members, c)
		case len(c.published) == 0 && c.ready && len(c.addresses) > 0:
			newcomers = append(newcomers, c)
		}
	}
	sortBestFirst(newcomers)
	unknown := len(newcomers) > 0 && slices.ContainsFunc(all, func(c candidate) bool {
		return c.offer == nil && c.hasRoute && len(c.published) > 0 && c.mayBeAlive && !c.down && !c.drained
	})
	for _, c := range newcomers {
		if unknown && len(c.offer.Answers()) > 0 {
			c.waits = true
		} else {
			p.admit(c)
		}
	}
	p.waives = !slices.ContainsFunc(p.members, func(c *candidate) bool { return !c.drained && !c.waitsInVain() })
	for _, c := range newcomers {
		if p.waives && c.missingCheck != "" {
			p.admit(c)
		}
	}
	p.findFailures()
	p.findNeeded()
}

// sortBestFirst orders the candidates that want to enter. That matters if none is published yet, because the first one
// then sets the standard: a protected offer goes before an unprotected one, and a common offer before a rare one.
func sortBestFirst(newcomers []*candidate) {
	if len(newcomers) < 2 {
		return
	}
	shared := map[uint64]int{}
	for _, c := range newcomers {
		shared[c.offer.Sum()]++
	}
	unchecked := map[*candidate]int{}
	for _, c := range newcomers {
		if slices.ContainsFunc(newcomers, func(other *candidate) bool { return c.lacksCheckOf(other) != "" }) {
			unchecked[c] = 1
		}
	}
	order := func(c *candidate) []int {
		return []int{c.tier(), unchecked[c], c.offer.Failures(), -shared[c.offer.Sum()], -len(c.offer.Answers())}
	}
	slices.SortStableFunc(newcomers, func(a, b *candidate) int { return slices.Compare(order(a), order(b)) })
}

// offers returns the distinct offers of the members for which keep returns true.
func (p *comparer) offers(keep func(*candidate) bool) (out []*hostnames.Offer) {
	for _, c := range p.members {
		if keep(c) && !slices.ContainsFunc(out, c.offer.IsLike) {
			out = append(out, c.offer)
		}
	}
	return out
}

// admit adds a newcomer to the members, unless it has an obstacle, or Gateways of lower tiers serve in its place.
func (p *comparer) admit(c *candidate) {
	present := p.offers(func(*candidate) bool { return true })
	worksAtAll := func(m hostnames.Match) bool {
		return !slices.ContainsFunc(present, func(o *hostnames.Offer) bool { return !o.Forwards(m) })
	}
	c.obstacle = c.offer.FirstGap(present, func(g hostnames.Gap) bool { return p.counts(g) && worksAtAll(g.Match) })
	c.obstacle = cmp.Or(c.obstacle, c.offer.FirstFailure(func(m hostnames.Match) bool {
		// A first address may replace a wildcard's record, or one from before Fleetgate. So each of its ports must serve
		// something, but one broken path does not keep the others out of DNS.
		if len(present) == 0 {
			return !slices.ContainsFunc(p.all, func(c candidate) bool { return len(c.published) > 0 }) &&
				!c.offer.WorksOnPort(m.Port)
		}
		return worksAtAll(m)
	}))
	if !p.mayDiffer {
		c.obstacle = cmp.Or(c.obstacle, p.unfitToReplace(c.offer, len(present) == 0))
	}
	c.obstacle = cmp.Or(c.obstacle, p.takeover.gap(c.offer))
	c.missingCheck = p.missingCheck(c)
	if c.obstacle == nil && c.missingCheck == "" && (c.tier() == 0 || p.failsInLowerTiers(c)) {
		p.members = append(p.members, c)
	}
}

// counts reports whether the requests of a gap fail unintentionally.
func (p *comparer) counts(g hostnames.Gap) bool {
	return g.Failure != nil || !g.Covered && !p.mayDiffer
}

// missingCheck returns a check that a newcomer lacks and all published Gateways have, even if they are down. If none of
// them has a route for the hostname, it uses the checks of their wildcard routes or their deleted routes.
func (p *comparer) missingCheck(newcomer *candidate) string {
	var others, former []*candidate
	for i := range p.all {
		switch c := &p.all[i]; {
		case len(c.published) == 0:
		case c.offer != nil:
			others = append(others, c)
		case c.formerOffer != nil:
			former = append(former, &candidate{offer: c.formerOffer, policies: c.policies, forced: c.forced})
		}
	}
	if others == nil {
		others = former
	}
	if others == nil {
		others = p.members
	}
	if p.anyChecks {
		return ""
	}
	isWaived := func(c *candidate) bool { return p.waives && c.forced }
	return newcomer.lacksCheckOf(slices.DeleteFunc(slices.Clone(others), isWaived)...)
}

// lacksCheckOf returns the first check that c lacks and all the others have, or "" if there is none.
func (c *candidate) lacksCheckOf(others ...*candidate) string {
	if len(others) == 0 {
		return ""
	}
	offers := make([]*hostnames.Offer, len(others))
	for i, other := range others {
		offers[i] = other.offer
	}
	if lacks := c.offer.FirstUnchecked(offers...); lacks != "" {
		return lacks
	}
	for _, name := range others[0].policies {
		lacks := func(c *candidate) bool { return !slices.Contains(c.policies, name) }
		if lacks(c) && !slices.ContainsFunc(others, lacks) {
			return "the global policy " + name
		}
	}
	return ""
}

// unfitToReplace returns a gap if a published Gateway is down or fails completely, and an offer has no route for any of
// that Gateway's requests. The offer must not be published during the outage, because it would stay after the recovery.
func (p *comparer) unfitToReplace(offer *hostnames.Offer, allDown bool) *hostnames.Gap {
	for _, c := range p.all {
		if len(c.published) == 0 || c.offer == nil {
			continue
		}
		answers := c.offer.ApplicationAnswers()
		if len(answers) > 0 && !slices.ContainsFunc(answers, func(a hostnames.Answer) bool {
			_, routed := offer.Lookup(a.Match)
			return routed || !allDown && a.Failure == nil
		}) {
			return &hostnames.Gap{Match: answers[0].Match}
		}
	}
	return nil
}

// failsInLowerTiers reports whether some request that works at a candidate is known to fail at each member of a lower
// tier. A match that those members merely lack does not count, so that a route can be tried in a drained cluster.
func (p *comparer) failsInLowerTiers(c *candidate) bool {
	if slices.ContainsFunc(p.members, func(m *candidate) bool { return m.tier() < c.tier() && m.isLeftToProbe() }) {
		return false
	}
	lower := p.offers(func(other *candidate) bool { return other.tier() < c.tier() })
	return firstServed(c.offer, lower, func(m hostnames.Match) bool {
		return !slices.ContainsFunc(lower, func(o *hostnames.Offer) bool {
			a, _ := o.Lookup(m)
			return a.Failure == nil || hostnames.IsDenial(a.Failure)
		})
	}) != nil
}

// findFailures marks the members that fail a request which works at another member, if the members without such a
// failure can take all their requests.
func (p *comparer) findFailures() {
	working := p.offers(func(c *candidate) bool { return c.hasConnectedEnvoy })
	for _, c := range p.members {
		isLeftToProbe := c.isLeftToProbe()
		moves := func(m hostnames.Match) bool { return !isLeftToProbe || c.offer.IsMajor(m) }
		c.failure = cmp.Or(c.offer.FirstFailure(func(m hostnames.Match) bool {
			return moves(m) && slices.ContainsFunc(working, func(o *hostnames.Offer) bool { return o.Forwards(m) })
		}), c.offer.FirstGap(working, func(g hostnames.Gap) bool {
			return p.counts(g) && moves(g.Match) && !hostnames.IsDenial(g.Failure) &&
				(g.Failure != nil || p.mostHave(g.Match))
		}))
	}
	sound := p.offers(func(c *candidate) bool { return c.hasConnectedEnvoy && c.failure == nil })
	overloads := p.wouldOverload()
	for _, c := range p.members {
		if c.failure != nil && (p.firstLost(c.offer, sound) != nil || overloads && !hasFailingPort(c.offer)) {
			c.failure = nil
		}
	}
}

// maxLoadFactor is how many times its usual load a Gateway may get because single matches fail at the others.
const maxLoadFactor = 3

// wouldOverload reports whether too few members would remain without those that have a failure. The pods of a new route
// become ready in one cluster first, and that cluster must not get the clients of all others. The others may fail one
// after another, so the Gateways that a failure has already taken out count too.
func (p *comparer) wouldOverload() bool {
	usual, remaining := len(p.members), len(p.members)
	for i := range p.all {
		switch c := &p.all[i]; {
		case c.failure != nil:
			remaining--
		case !c.drained && c.obstacle != nil && c.obstacle.Failure != nil:
			usual++
		}
	}
	return usual > maxLoadFactor*remaining
}

// hasFailingPort reports whether an offer has a port on which all requests fail.
func hasFailingPort(offer *hostnames.Offer) bool {
	return offer.FirstFailure(func(m hostnames.Match) bool { return !offer.WorksOnPort(m.Port) }) != nil
}

// mostHave reports whether a match works at more than half of the undrained candidates. Only then is its absence a
// failure. Otherwise a new route would send all clients to the first cluster that gets it.
func (p *comparer) mostHave(m hostnames.Match) bool {
	lead := 0
	for _, c := range p.all {
		switch {
		case c.drained || c.offer == nil || !c.hasRoute:
		case c.offer.Forwards(m):
			lead++
		default:
			lead--
		}
	}
	return lead > 0
}

// findNeeded marks the members that serve some request that no member of a lower tier can serve.
func (p *comparer) findNeeded() {
	for _, c := range p.members {
		if c.tier() > 0 && c.failure == nil {
			c.neededFor = p.firstLost(c.offer, p.offers(func(other *candidate) bool {
				return other.hasConnectedEnvoy && other.tier() < c.tier() && other.failure == nil &&
					(p.anyChecks || c.forced || other.lacksCheckOf(c) == "")
			}))
			// Until a probe is conclusive, this Gateway keeps its addresses but gets no new ones, which would flap.
			c.waits = c.waits || len(c.published) > 0 && slices.ContainsFunc(p.members, func(other *candidate) bool {
				return other.tier() < c.tier() && other.app.has(probe.Failing) && other.failure == nil
			})
		}
	}
}

// firstLost returns the first match that works with an offer and with none of the others, or nil if there is none.
func (p *comparer) firstLost(offer *hostnames.Offer, others []*hostnames.Offer) *hostnames.Match {
	if slices.ContainsFunc(others, offer.IsLike) {
		return nil
	}
	return firstServed(offer, others, func(m hostnames.Match) bool {
		return !slices.ContainsFunc(others, func(o *hostnames.Offer) bool {
			gap := o.GapFor(m)
			return gap == nil || (!p.counts(*gap) || hostnames.IsDenial(gap.Failure)) && o.Failures() < len(o.Answers())
		})
	})
}

// firstServed returns the first match whose requests an offer serves, and for which counts returns true. It also tries
// the failing matches of other offers, which may be narrower.
func firstServed(offer *hostnames.Offer, others []*hostnames.Offer,
	counts func(hostnames.Match) bool) *hostnames.Match {
	first := offer.FirstWorking(counts)
	for i := 0; first == nil && i < len(others); i++ {
		if gap := others[i].FirstFailure(func(m hostnames.Match) bool { return offer.Forwards(m) && counts(m) }); gap != nil {
			first = &gap.Match
		}
	}
	return first
}
