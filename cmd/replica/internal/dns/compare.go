// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"cmp"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
)

// A client may pick any address of a hostname. So this file enforces two rules: no address enters that would fail a
// request which works at all others, and no address leaves that is the last one at which some request works.

// A comparison is what follows for one candidate from the offers of the others.
type comparison struct {
	// obstacle is a match, and missingPolicy a global policy, that the published Gateways have and this one lacks.
	// Either keeps its addresses from entering.
	obstacle      *hostnames.Gap
	missingPolicy string
	// failure is a request that fails here and works elsewhere. It is set only if the others can take over.
	failure *hostnames.Gap
	// neededFor is a match that works at this drained Gateway, and at no undrained one.
	neededFor *hostnames.Match
}

// comparer compares the candidates of one hostname.
type comparer struct {
	all       []candidate
	mayDiffer bool         // The operator has said that the Gateways may have different matches and global policies.
	members   []*candidate // the candidates with a known offer that are in the DNS records, or may enter
	takeover  takeover     // zero unless the candidates would replace stand-ins
}

// compareCandidates sets the comparison of each candidate.
func compareCandidates(all []candidate, k takeover, mayDiffer bool) {
	p := comparer{all: all, takeover: k, mayDiffer: mayDiffer}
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
	p.findFailures()
	p.findNeeded()
}

// sortBestFirst orders the candidates that want to enter. That matters if none is published yet, because the first one
// then sets the standard: an offer that many Gateways share goes before an odd one.
func sortBestFirst(newcomers []*candidate) {
	if len(newcomers) < 2 {
		return
	}
	shared := map[uint64]int{}
	for _, c := range newcomers {
		shared[c.offer.Sum()]++
	}
	order := func(c *candidate) []int {
		drained := 0
		if c.drained {
			drained = 1
		}
		return []int{drained, c.offer.Failures(), -shared[c.offer.Sum()], -len(c.offer.Answers())}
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

// admit adds a newcomer to the members, unless it has an obstacle, or is drained and no request needs it.
func (p *comparer) admit(c *candidate) {
	present := p.offers(func(*candidate) bool { return true })
	c.obstacle = c.offer.FirstGap(present, func(g hostnames.Gap) bool {
		return (g.Failure != nil || !p.mayDiffer) &&
			!slices.ContainsFunc(present, func(o *hostnames.Offer) bool { return !o.Works(g.Match) })
	})
	c.obstacle = cmp.Or(c.obstacle, c.offer.FirstFailure(func(m hostnames.Match) bool {
		// A first address may replace a wildcard's record, or one from before Fleetgate. So each of its ports must serve
		// something, but one broken path does not keep the others out of DNS.
		if len(present) == 0 {
			return !slices.ContainsFunc(p.all, func(c candidate) bool { return len(c.published) > 0 }) &&
				!c.offer.WorksOnPort(m.Port)
		}
		// Its failing match may take requests that the others serve with a broader one.
		return !slices.ContainsFunc(present, func(o *hostnames.Offer) bool { return !o.Forwards(m) })
	}))
	if len(present) == 0 && !p.mayDiffer {
		c.obstacle = cmp.Or(c.obstacle, p.unfitToReplace(c.offer))
	}
	c.obstacle = cmp.Or(c.obstacle, p.takeover.gap(c.offer))
	c.missingPolicy = p.missingPolicy(c)
	if c.obstacle == nil && c.missingPolicy == "" && (!c.drained || p.failsAtAllUndrained(c.offer)) {
		p.members = append(p.members, c)
	}
}

// missingPolicy returns the first global policy that all members have and a newcomer lacks, or "" if there is none.
func (p *comparer) missingPolicy(newcomer *candidate) string {
	if p.mayDiffer || len(p.members) == 0 {
		return ""
	}
	for _, name := range p.members[0].policies {
		lacks := func(c *candidate) bool { return !slices.Contains(c.policies, name) }
		if lacks(newcomer) && !slices.ContainsFunc(p.members, lacks) {
			return name
		}
	}
	return ""
}

// unfitToReplace returns a gap if an offer has no route for anything that a published Gateway serves when it is up.
// Such an offer must not take the hostname during an outage, because the Gateway could not return beside it.
func (p *comparer) unfitToReplace(offer *hostnames.Offer) *hostnames.Gap {
	for _, c := range p.all {
		if len(c.published) == 0 || c.offer == nil || c.offer.FirstWorking(func(m hostnames.Match) bool {
			_, routed := offer.Lookup(m)
			return routed
		}) != nil {
			continue
		}
		if gap := offer.FirstGap([]*hostnames.Offer{c.offer}, func(hostnames.Gap) bool { return true }); gap != nil {
			return gap
		}
	}
	return nil
}

// failsAtAllUndrained reports whether some request that works with an offer is known to fail at each undrained member.
// A match that they merely lack does not count, so that a route can be tried in a drained cluster.
func (p *comparer) failsAtAllUndrained(offer *hostnames.Offer) bool {
	undrained := p.offers(func(c *candidate) bool { return !c.drained })
	if slices.ContainsFunc(undrained, func(o *hostnames.Offer) bool { return o.Failures() == 0 }) {
		return false
	}
	return offer.FirstWorking(func(m hostnames.Match) bool {
		return !slices.ContainsFunc(undrained, func(o *hostnames.Offer) bool {
			a, _ := o.Lookup(m)
			return a.Failure == nil
		})
	}) != nil
}

// findFailures marks the members that fail a request which works at another member, if the members without such a
// failure can take all their requests.
func (p *comparer) findFailures() {
	working := p.offers(func(c *candidate) bool { return c.hasConnectedEnvoy })
	for _, c := range p.members {
		c.failure = cmp.Or(c.offer.FirstFailure(func(m hostnames.Match) bool {
			return slices.ContainsFunc(working, func(o *hostnames.Offer) bool { return o.Works(m) })
		}), c.offer.FirstGap(working, func(g hostnames.Gap) bool {
			return g.Failure != nil || !g.Covered && !p.mayDiffer && p.mostHave(g.Match)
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
		case c.offer.Works(m):
			lead++
		default:
			lead--
		}
	}
	return lead > 0
}

// findNeeded marks the drained members whose requests the undrained ones cannot all take.
func (p *comparer) findNeeded() {
	undrained := p.offers(func(c *candidate) bool { return c.hasConnectedEnvoy && !c.drained && c.failure == nil })
	for _, c := range p.members {
		if c.drained && c.failure == nil {
			c.neededFor = p.firstLost(c.offer, undrained)
		}
	}
}

// firstLost returns the first match that works with an offer and with none of the others, or nil if there is none.
func (p *comparer) firstLost(offer *hostnames.Offer, others []*hostnames.Offer) *hostnames.Match {
	if slices.ContainsFunc(others, offer.IsLike) {
		return nil
	}
	return offer.FirstWorking(func(m hostnames.Match) bool {
		return !slices.ContainsFunc(others, func(o *hostnames.Offer) bool {
			gap := o.GapFor(m)
			return gap == nil || p.mayDiffer && gap.Failure == nil && o.Failures() < len(o.Answers())
		})
	})
}
