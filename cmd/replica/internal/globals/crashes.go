// SPDX-License-Identifier: Apache-2.0

package globals

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// The functions of this file decide which crashes of Envoy are blamed on a policy. They are pure.

const (
	// crashGracePeriod is added to the policy's soak time. For that long after the current wave began, an Envoy crash
	// in the cluster of an earlier wave is still blamed on the policy.
	crashGracePeriod = 2 * time.Minute
	// crashHistory is the time before a Gateway's wave from which its usual rate of crashes is taken.
	crashHistory = time.Hour
	// An Envoy that has crashed twice within crashLoopPeriod is not waited for.
	crashLoopPeriod = 10 * time.Minute
)

// blamedCrashes returns a description of a crash for each fleet that crashes more often than it did before its wave.
// It returns nothing while there are no more such crashes than Gateways usually begin to crash in that time, which in
// a healthy installation is none.
//
// An emergency rollout has no waves, so no crash is blamed on it. The more likely cause of such a crash is the attack
// that the policy is meant to stop.
func blamedCrashes(r *record.GlobalRollout, all []gateway, now time.Time) map[string]string {
	elapsed := max(now.Sub(time.Unix(r.Since, 0)), 0)
	recent, halted := elapsed < r.Newest.Soak+crashGracePeriod, isStopped(r, all)
	out, excess, usuallyCrashing := map[string]string{}, 0, 0.0
	for _, g := range all {
		watched := recent && slices.Contains(r.Reached, g.Cluster) || !halted && isInWave(r, g.Cluster)
		if !watched || !isTryingNewVersion(r, g) {
			continue
		}
		n, description := g.newCrashes(r)
		if seconds := r.CrashSeconds[g.Fleet]; seconds > 0 {
			n -= 1 + mostByChance(elapsed.Seconds()/float64(seconds))
			usuallyCrashing++
		}
		if n > 0 {
			out[g.Fleet], excess = description, excess+n
		}
	}
	if excess <= mostByChance(usuallyCrashing*elapsed.Seconds()/crashHistory.Seconds()) {
		return nil
	}
	return out
}

// mostByChance returns the highest plausible number of independent events, given their expected number.
func mostByChance(expected float64) int { return int(expected + standardErrors*math.Sqrt(expected)) }

// newCrashes counts the Gateway's crashes since the current wave began, and describes one. It compares each proxy's
// crash count with the count that the rollout recorded when the wave began. If the rollout has no count for a proxy,
// the crash times that the proxy's pod reports decide.
func (g gateway) newCrashes(r *record.GlobalRollout) (total int, description string) {
	for _, p := range g.proxies {
		before, counted := r.Crashes[proxyKey(p)]
		n := crashCount(p) - before
		if !counted {
			n = p.Crashes.Since(time.Unix(r.Since, 0).Add(-crashGracePeriod))
		}
		if n > 0 {
			total, description = total+n, fmt.Sprintf("Envoy %s crashed (%s)", p.Name(), p.Crashes.Newest().Cause)
		}
	}
	return total, description
}

// secondsBetweenCrashes returns the mean time between the Gateway's recent crashes, or 0 if there were none.
func (g gateway) secondsBetweenCrashes(now time.Time) int64 {
	perSecond := 0.0
	for _, p := range g.proxies {
		if n := p.Crashes.Since(now.Add(-crashHistory)); n > 0 {
			oldest := p.Crashes.Last[len(p.Crashes.Last)-n]
			perSecond += float64(n) / max(now.Sub(oldest.Time).Seconds(), 1)
		}
	}
	if perSecond == 0 {
		return 0
	}
	return int64(math.Ceil(1 / perSecond))
}

// hasCrashes reports whether one of the Gateway's Envoys has crashed at least n times since the given time.
func (g gateway) hasCrashes(n int, since time.Time) bool {
	return slices.ContainsFunc(g.proxies, func(p xds.Report) bool { return p.Crashes.Since(since) >= n })
}

func (g gateway) keepsCrashing(now time.Time) bool { return g.hasCrashes(2, now.Add(-crashLoopPeriod)) }

// countCrashes returns each proxy's crash count at the start of a wave, for record.GlobalRollout.Crashes. A higher
// count later reveals a new crash, without relying on the pods' clocks.
func countCrashes(r *record.GlobalRollout, all []gateway) map[string]int {
	out := map[string]int{}
	for _, g := range all {
		for _, p := range g.proxies {
			if isInWave(r, g.Cluster) && p.Connected || p.Crashes != nil && slices.Contains(r.Reached, g.Cluster) {
				out[proxyKey(p)] = crashCount(p)
			}
		}
	}
	return out
}

func proxyKey(p xds.Report) string { return record.Hash([]byte(record.Join(p.Fleet, p.Proxy))) }

func crashCount(p xds.Report) int {
	if p.Crashes == nil {
		return 0
	}
	return p.Crashes.Total
}

// isolatedCrashes returns the fleets that have just crashed and go back alone, without halting the rollout. It returns
// none if the crashes point to the policy. The result is a part of failed, which comes from failedFleets.
func isolatedCrashes(r *record.GlobalRollout, all []gateway, failed map[string]string, counts map[string]tally,
	now time.Time) map[string]string {
	out, crashed := map[string]string{}, map[string]bool{}
	wave, earlier := map[string][]string{}, map[string][]string{} // the fleets that have a vote, by cluster
	for _, g := range all {
		if g.clusterSkipped || !slices.Contains(r.Reached, g.Cluster) {
			continue
		}
		isNew := failed[g.Fleet] != "" && r.Failed[g.Fleet] == "" && g.describeRejection() == ""
		if isNew {
			out[g.Fleet] = failed[g.Fleet]
		}
		crashed[g.Fleet] = isNew || failed[g.Fleet] != "" && g.hasCrashes(1, now.Add(-crashHistory))
		isIdle := g.acks.Counted == 0 || g.HTTP && counts[g.Fleet].envoys > 0 && counts[g.Fleet].Reached == 0
		switch {
		case !crashed[g.Fleet] && (isIdle || !isTryingNewVersion(r, g)):
		case isInWave(r, g.Cluster):
			wave[g.Cluster] = append(wave[g.Cluster], g.Fleet)
		default:
			earlier[g.Cluster] = append(earlier[g.Cluster], g.Fleet)
		}
	}
	// The earlier clusters have passed their wave, so a single Gateway there proves nothing against the policy.
	inWave, waveGateways := countCrashVotes(wave, crashed, counts)
	late, lateGateways := countCrashVotes(earlier, crashed, counts)
	if 2*inWave > len(wave) || 2*late > len(earlier) && lateGateways > 1 ||
		2*(inWave+late) > len(wave)+len(earlier) && waveGateways+lateGateways > 1 {
		return nil
	}
	return out
}

// countCrashVotes returns how many of the given clusters fail, and how many of their Gateways have crashed. A crash
// loses Envoy's counters, so a crashed Gateway without counted requests is taken for the busiest of its cluster.
func countCrashVotes(fleets map[string][]string, crashed map[string]bool,
	counts map[string]tally) (clusters, gateways int) {
	isUncounted := func(fleet string) bool { return counts[fleet].Reached == 0 }
	for _, all := range fleets {
		failed := slices.DeleteFunc(slices.Clone(all), func(fleet string) bool { return !crashed[fleet] })
		gateways += len(failed)
		if slices.ContainsFunc(failed, isUncounted) || ofRequests.failsCluster(failed, all, counts) {
			clusters++
		}
	}
	return clusters, gateways
}
