// SPDX-License-Identifier: Apache-2.0

package globals

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The functions of this file decide whether a version of a policy refuses too much traffic. They are pure.

const (
	defaultMaxRefusedPercent = 10
	// minRefusals is how many additional refusals it takes to send a Gateway back, so that a stray scanner on an idle
	// Gateway changes nothing.
	minRefusals = 20
	// minSample is the number of requests that give a usable share for the earlier version.
	minSample = 100
	// standardErrors is how far a share must be beyond the limit before it is not taken for chance.
	standardErrors = 3
)

// ifItIsMeant ends a message about a version that refuses too much.
const ifItIsMeant = "If that is meant, set global.maxRefusedPercent to 100"

// adviseOnRefusals says what to do about a version that has gone back. A failing firewall looks like a strict policy in
// the counts, and a higher limit would make its outage last.
func adviseOnRefusals(r *record.GlobalRollout) string {
	if r.Newest.Firewall == nil || len(r.Failed) == 0 {
		return ifItIsMeant
	}
	return "A firewall that is missing or overloaded refuses requests too, with 503: check that " +
		firewallName(&r.Newest) + " has ready pods in that cluster, and that Envoy's pods can reach them. " +
		"Raise global.maxRefusedPercent only if the firewall works and the refusals are meant"
}

func maxRefusedPercent(p *record.GlobalPolicy) int {
	return cmp.Or(p.MaxRefusedPercent, defaultMaxRefusedPercent)
}

// HasRefusalLimit reports whether a version can refuse more requests than its author allows.
func HasRefusalLimit(p *record.GlobalPolicy) bool {
	return p.Attached.Enforces() && maxRefusedPercent(p) < 100
}

// deniesEverything reports whether it follows from a version's checks alone that it denies every HTTP request. Denying
// all IPv4 clients counts as that. The version may be nil.
func deniesEverything(p *record.GlobalPolicy) bool {
	if p == nil {
		return false
	}
	if a := p.Attached.Guard.Addresses; a != nil {
		allowed := a.Allow
		if len(allowed) == 0 {
			allowed = []netip.Prefix{allIPv4}
		}
		if !slices.ContainsFunc(allowed, func(r netip.Prefix) bool { return !covers(a.Deny, r) }) {
			return true
		}
	}
	for _, rule := range p.Attached.Guard.Rules {
		if rule.Allows || matchesEverything(rule) {
			return !rule.Allows
		}
	}
	return false
}

var allIPv4 = netip.PrefixFrom(netip.IPv4Unspecified(), 0)

func matchesEverything(rule record.AccessRule) bool {
	var ranges []netip.Prefix
	for _, text := range rule.Addresses {
		if r, err := netip.ParsePrefix(text); err == nil {
			ranges = append(ranges, r.Masked())
		}
	}
	return len(rule.Methods)+len(rule.Headers)+len(rule.Claims) == 0 &&
		(len(rule.Paths) == 0 || slices.Contains(rule.Paths, "/*")) &&
		(len(rule.Addresses) == 0 || covers(ranges, allIPv4))
}

// covers reports whether some ranges together contain every address of another range.
func covers(ranges []netip.Prefix, whole netip.Prefix) bool {
	parts := slices.DeleteFunc(slices.Clone(ranges), func(r netip.Prefix) bool { return !r.Overlaps(whole) })
	if len(parts) == 0 || slices.ContainsFunc(parts, func(r netip.Prefix) bool { return r.Bits() <= whole.Bits() }) {
		return len(parts) > 0
	}
	bytes := whole.Addr().AsSlice()
	bytes[whole.Bits()/8] |= 0x80 >> (whole.Bits() % 8)
	upper, _ := netip.AddrFromSlice(bytes)
	return covers(parts, netip.PrefixFrom(whole.Addr(), whole.Bits()+1)) &&
		covers(parts, netip.PrefixFrom(upper, whole.Bits()+1))
}

// closesGateways reports whether a rollout would make a Gateway deny every request, now or once the Gateway exists.
func closesGateways(r *record.GlobalRollout, all []gateway) bool {
	if !HasRefusalLimit(&r.Newest) || !deniesEverything(&r.Newest) {
		return false
	}
	return !deniesEverything(r.VersionBefore("", "")) || slices.ContainsFunc(all, func(g gateway) bool {
		before := r.VersionBefore(g.Cluster, g.Fleet)
		return g.isSubjectTo(&r.Newest) && !(g.isSubjectTo(before) && deniesEverything(before))
	})
}

// compareRefusals compares the requests that the newest version has seen at a Gateway with the Gateway's earlier ones.
// The limit applies to the requests that the earlier version would have allowed. So a flood that both versions block
// neither stops a rollout nor hides the refusal of all other requests.
//
// exceeds means that the share is above the limit, and certain means that chance does not explain that.
func compareRefusals(earlier record.GlobalTrial, now traffic.Passage, limitPercent int) (exceeds, certain bool) {
	if now.Reached == 0 {
		return false, false
	}
	n := float64(now.Reached)
	passes, passed := 1-float64(now.Refused())/n, 1.0
	pooled, weight := 1-float64(limitPercent)/100, 1/n
	if m := float64(earlier.Requests); earlier.Refused > 0 {
		passed = 1 - float64(earlier.Refused)/m
		pooled, weight = (passes*n+passed*m)/(n+m), 1/n+1/m
	}
	bound := passed * (1 - float64(limitPercent)/100)
	margin := standardErrors * math.Sqrt(pooled*(1-pooled)*weight)
	return passes < bound, passes+margin < bound && (passed-passes)*n >= minRefusals
}

// A measure is a kind of traffic. Each kind is judged separately, so that a high volume of one cannot hide refusals of
// the other.
type measure struct {
	unit string
	// of returns what a Gateway has counted before its wave, and during its wave.
	of func(record.GlobalTrial, tally) (record.GlobalTrial, traffic.Passage)
	// weight decides which Gateways still count after some have rolled back, and which Gateway is the busiest.
	weight func(tally) int64
}

var (
	ofRequests = measure{"requests",
		func(earlier record.GlobalTrial, t tally) (record.GlobalTrial, traffic.Passage) {
			return earlier, t.Passage
		},
		func(t tally) int64 { return t.Reached }}
	// Envoy does not count connections that the earlier version also refused, so no baseline is needed. Requests add to
	// the weight as well: otherwise the only TCP route of a cluster would decide for all its Gateways.
	ofConnections = measure{"connections",
		func(_ record.GlobalTrial, t tally) (record.GlobalTrial, traffic.Passage) {
			return record.GlobalTrial{}, t.connections
		},
		func(t tally) int64 { return t.Reached + t.connections.Reached }}
	measures = []measure{ofRequests, ofConnections}
)

// excessiveRefusals describes, by fleet name, the Gateways of the current wave at which the newest version refuses too
// many requests. A Gateway goes back only if its own share exceeds the limit. If it has too few requests to rule out
// chance, the quiet Gateways of its cluster can do that together.
func excessiveRefusals(r *record.GlobalRollout, seen evidence, m measure) map[string]string {
	out, limit := map[string]string{}, maxRefusedPercent(&r.Newest)
	quiet := poolQuietGateways(r, seen, m)
	for _, g := range seen.counted {
		earlier, now := m.of(r.Trials[g.Fleet], seen.counts[g.Fleet])
		exceeds, certain := compareRefusals(earlier, now, limit)
		if exceeds && !certain && now.Reached < minSample {
			certain = quiet[g.Cluster].refusesTooMuch(limit)
		}
		if !certain || !isInWave(r, g.Cluster) {
			continue
		}
		text := "it refused " + m.describeShare(now.Refused(), now.Reached)
		if earlier.Refused > 0 {
			text += ", after " + m.describeShare(earlier.Refused, earlier.Requests) + " with the earlier version"
		}
		out[g.Fleet] = fmt.Sprintf("%s, and the limit for new refusals is %d%%", text, limit)
	}
	return out
}

// A pool holds the summed counts of several Gateways.
type pool struct {
	traffic.Passage
	refusedEarlier float64 // how many of these requests the earlier versions would have refused
}

func (p pool) refusesTooMuch(limitPercent int) bool {
	earlier := record.GlobalTrial{Requests: p.Reached, Refused: int64(math.Ceil(p.refusedEarlier))}
	_, certain := compareRefusals(earlier, p.Passage, limitPercent)
	return certain
}

// poolQuietGateways sums, by cluster, the counts of the Gateways that have too few requests for a verdict of their own.
// A single Gateway therefore adds too little to decide for the others.
func poolQuietGateways(r *record.GlobalRollout, seen evidence, m measure) map[string]pool {
	out := map[string]pool{}
	for _, g := range seen.counted {
		earlier, now := m.of(r.Trials[g.Fleet], seen.counts[g.Fleet])
		if _, certain := compareRefusals(earlier, now, maxRefusedPercent(&r.Newest)); certain || now.Reached >= minSample {
			continue
		}
		p := out[g.Cluster]
		p.Passage = p.Plus(now)
		if earlier.Refused > 0 {
			p.refusedEarlier += float64(now.Reached) * float64(earlier.Refused) / float64(earlier.Requests)
		}
		out[g.Cluster] = p
	}
	return out
}

// describeFailedWave returns why the Gateways in r.Refusing stop the rollout, or "" if they do not. A wave fails if
// most of its clusters with traffic fail. A cluster fails if its busiest Gateway, or most of its Gateways with traffic,
// refuse too much. So whatever the Gateways of one cluster report, they decide only that cluster's vote.
//
// A Gateway has no vote if it only catches up with checks that have passed a wave in its cluster. Otherwise a Gateway
// that went back alone would stop the next attempt, in which no other Gateway of its cluster is counted.
func describeFailedWave(r *record.GlobalRollout, gateways []gateway, counts map[string]tally, m measure) string {
	fleets := map[string][]string{} // by cluster
	for _, g := range gateways {
		if m.weight(counts[g.Fleet]) > 0 && isInWave(r, g.Cluster) &&
			!sameChecks(earlierVersion(r, r.Trials[g.Cluster].Version), &r.Newest, g) {
			fleets[g.Cluster] = append(fleets[g.Cluster], g.Fleet)
		}
	}
	isWithinLimit := func(fleet string) bool { return !slices.Contains(r.Refusing, fleet) }
	var failed []string // the busiest refusing Gateway of each failed cluster
	for _, all := range fleets {
		refusing := slices.DeleteFunc(slices.Clone(all), isWithinLimit)
		if m.failsCluster(refusing, all, counts) {
			failed = append(failed, m.busiest(refusing, counts))
		}
	}
	if 2*len(failed) <= len(fleets) {
		return ""
	}
	fleet := slices.Min(failed)
	cluster, namespace, name := record.SplitName(fleet)
	return fmt.Sprintf("at Gateway %s/%s in cluster %s %s", namespace, name, cluster, r.Failed[fleet])
}

// failsCluster reports whether the failed fleets are most of a cluster's voting fleets, or include the busiest one.
func (m measure) failsCluster(failed, all []string, counts map[string]tally) bool {
	return 2*len(failed) > len(all) || slices.Contains(failed, m.busiest(all, counts))
}

func (m measure) busiest(fleets []string, counts map[string]tally) string {
	return slices.MaxFunc(fleets, func(a, b string) int { return cmp.Compare(m.weight(counts[a]), m.weight(counts[b])) })
}

// isConclusive reports whether more counting is unlikely to change the verdict on the current wave, or the sample of
// the earlier version in the next wave.
func isConclusive(r *record.GlobalRollout, counted []gateway, counts map[string]tally) bool {
	return !slices.ContainsFunc(counted, func(g gateway) bool {
		now := counts[g.Fleet]
		if !isInWave(r, g.Cluster) {
			return now.envoys == 0 || now.Refused() > 0 && now.Reached < minSample
		}
		return now.envoys == 0 || slices.ContainsFunc(measures, func(m measure) bool {
			earlier, during := m.of(r.Trials[g.Fleet], now)
			exceeds, _ := compareRefusals(earlier, during, maxRefusedPercent(&r.Newest))
			return exceeds
		})
	})
}

// gatewaysToCount returns the Gateways whose requests decide the next step of a rollout: in the current wave the
// Gateways that run changed checks, and in the next wave the Gateways whose checks are about to be replaced.
func gatewaysToCount(r *record.GlobalRollout, all []gateway, how pacing) (out []gateway) {
	if !how.brakes || !HasRefusalLimit(&r.Newest) {
		return nil
	}
	next := nextWave(r, how)
	for _, g := range all {
		earlier := provenVersion(r, g)
		_, onTrial := r.Trials[g.Cluster]
		tries := onTrial && isInWave(r, g.Cluster) && r.Failed[g.Fleet] == ""
		prepares := !onTrial && slices.Contains(next, g.Cluster) && g.isSubjectTo(earlier) && earlier.Attached.Enforces()
		if (tries && g.Streams || (tries || prepares) && g.HTTP) && g.acks.Acked > 0 && g.isSubjectTo(&r.Newest) &&
			!sameChecks(earlier, &r.Newest, g) {
			out = append(out, g)
		}
	}
	return out
}

func (m measure) describeShare(refused, all int64) string {
	return fmt.Sprintf("%.4g%% of %d %s", math.Round(1000*float64(refused)/float64(all))/10, all, m.unit)
}
