package globals

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The functions of this file decide the steps of a rollout. They are pure, and leave their arguments unchanged.

// pacing holds the settings of the installation that shape a rollout.
type pacing struct {
	order  []string // see --rollout-order
	brakes bool     // The group has reached format.RolloutBrakes. Otherwise a wave is one cluster, and is not counted.
}

// beginRollout returns the initial state of the rollout of a new policy version, in which each fleet still runs its
// previous version. old is the previous rollout, which may be nil or unfinished.
//
// A cluster waits for a wave if the new version changes the checks that it enforces, or if its previous version has not
// passed a wave there. If atOnce is set, there are no waves, and all clusters get the new version immediately. Either
// way, a version that denies every request reaches no cluster.
func beginRollout(old *record.GlobalRollout, from policySource, all []gateway, how pacing, atOnce bool,
	now time.Time) *record.GlobalRollout {
	r := &record.GlobalRollout{Source: from.key, Newest: *from.validVersion, Before: map[string]string{"": ""}}
	if old != nil {
		copyRunningVersions(r, old, all)
	}
	if old != nil && how.brakes {
		copyTrials(r, old, all, now)
	}
	switch {
	case how.brakes && closesGateways(r, all):
		return stopRollout(r, "it denies every request")
	case atOnce:
		r.Trials = nil
		return r
	}
	for _, g := range all {
		if _, onTrial := r.Trials[g.Cluster]; onTrial || changesChecks(r, g) || old != nil && isInWave(old, g.Cluster) {
			r.Waiting = append(r.Waiting, g.Cluster)
		}
	}
	slices.SortFunc(r.Waiting, func(a, b string) int { return fleet.CompareTurns(how.order, a, b) })
	r.Waiting = slices.Compact(r.Waiting)
	return r
}

// copyTrials carries over what the previous rollout knows about the time before its unproven version.
func copyTrials(r, old *record.GlobalRollout, all []gateway, now time.Time) {
	r.Trials, r.CrashSeconds = map[string]record.GlobalTrial{}, map[string]int64{}
	for _, g := range all {
		if trial, onTrial := old.Trials[g.Cluster]; onTrial {
			r.Trials[g.Cluster] = trial
			if p := earlierVersion(old, trial.Version); p != nil && earlierVersion(r, p.ID) == nil {
				r.Earlier = append(r.Earlier, *p)
			}
		}
		// Crashes that ended when the fleet went back were caused by the policy, so they excuse no further crashes.
		if old.Failed[g.Fleet] != "" && !g.hasCrashes(1, now.Add(-time.Minute)) {
			r.CrashSeconds[g.Fleet] = old.CrashSeconds[g.Fleet]
		}
	}
}

// earlierVersion returns the version in r.Earlier that has an ID, or nil.
func earlierVersion(r *record.GlobalRollout, id string) *record.GlobalPolicy {
	if at := slices.IndexFunc(r.Earlier, func(p record.GlobalPolicy) bool { return p.ID == id }); at >= 0 {
		return &r.Earlier[at]
	}
	return nil
}

// stopRollout returns a rollout in which every cluster has the last version that was proven there.
func stopRollout(r *record.GlobalRollout, why string) *record.GlobalRollout {
	out := &record.GlobalRollout{Source: r.Source, Newest: r.Newest, Before: maps.Clone(r.Before), Earlier: r.Earlier,
		Stopped: why}
	for cluster, trial := range r.Trials {
		out.Before[cluster] = trial.Version
	}
	return out
}

// copyRunningVersions records in the new rollout which policy version each fleet runs under the previous rollout.
func copyRunningVersions(r, old *record.GlobalRollout, all []gateway) {
	keep := func(cluster, fleet string, p *record.GlobalPolicy) {
		if idOf(r.VersionBefore(cluster, fleet)) == idOf(p) {
			return
		}
		r.Before[cmp.Or(fleet, cluster)] = idOf(p)
		if p != nil && earlierVersion(r, p.ID) == nil {
			r.Earlier = append(r.Earlier, *p)
		}
	}
	if isFinished(old) {
		keep("", "", &old.Newest)
		return
	}
	keep("", "", old.VersionBefore("", ""))
	for _, g := range all {
		keep(g.Cluster, "", old.VersionOf(g.Cluster, ""))
		keep(g.Cluster, g.Fleet, old.VersionOf(g.Cluster, g.Fleet))
	}
}

func idOf(p *record.GlobalPolicy) string {
	if p == nil {
		return ""
	}
	return p.ID
}

func isFinished(r *record.GlobalRollout) bool { return len(r.Before) == 0 }

// isInWave reports whether a cluster belongs to the wave that is in progress.
func isInWave(r *record.GlobalRollout, cluster string) bool {
	if len(r.Trials) == 0 {
		return len(r.Reached) > 0 && r.Reached[len(r.Reached)-1] == cluster
	}
	_, onTrial := r.Trials[cluster]
	return onTrial && !slices.Contains(r.Waiting, cluster)
}

// currentWave returns the clusters of the wave that is in progress, in the order of rollouts.
func currentWave(r *record.GlobalRollout) []string {
	return slices.DeleteFunc(slices.Clone(r.Reached), func(cluster string) bool { return !isInWave(r, cluster) })
}

// nextWave returns the clusters of the next wave. Waves have 1, 2, 4 and more clusters. They begin at 1 again for each
// entry of the rollout order, so staging ends before production begins, and one production cluster goes first.
func nextWave(r *record.GlobalRollout, how pacing) []string {
	if len(r.Waiting) == 0 || !how.brakes {
		return r.Waiting[:min(len(r.Waiting), 1)]
	}
	hasOtherRank := func(cluster string) bool { return !fleet.SameRank(how.order, cluster, r.Waiting[0]) }
	wave := r.Waiting[:min(len(r.Waiting), 1+len(slices.DeleteFunc(slices.Clone(r.Reached), hasOtherRank)))]
	return slices.DeleteFunc(slices.Clone(wave), hasOtherRank)
}

// changesChecks reports whether a rollout changes the checks that a Gateway enforces.
func changesChecks(r *record.GlobalRollout, g gateway) bool {
	return !sameChecks(r.VersionBefore(g.Cluster, g.Fleet), &r.Newest, g)
}

// sameChecks reports whether two versions, which may be nil, have the same effect on a Gateway.
func sameChecks(a, b *record.GlobalPolicy, g gateway) bool {
	if !g.isSubjectTo(a) || !g.isSubjectTo(b) {
		return g.isSubjectTo(a) == g.isSubjectTo(b)
	}
	return slices.EqualFunc(a.Filters, b.Filters, bytes.Equal)
}

// isTryingNewVersion reports whether a Gateway is trying out the newest version: the rollout is unfinished, has given
// the Gateway changed checks, and has not reverted them.
func isTryingNewVersion(r *record.GlobalRollout, g gateway) bool {
	return !isFinished(r) && r.VersionOf(g.Cluster, g.Fleet) == &r.Newest && changesChecks(r, g)
}

// failedFleets returns the fleets that must revert to their earlier policy version, with the reasons.
func failedFleets(r *record.GlobalRollout, all []gateway, now time.Time) map[string]string {
	out, crashes := map[string]string{}, blamedCrashes(r, all, now)
	for _, g := range all {
		why := r.Failed[g.Fleet]
		if isTryingNewVersion(r, g) && !g.otherPolicyBlamed && !slices.Contains(r.Rejecting, g.Fleet) {
			why = g.describeRejection()
		}
		if why := cmp.Or(why, crashes[g.Fleet]); why != "" {
			out[g.Fleet] = why
		}
	}
	return out
}

// isStopped reports whether the rollout has failed for a fleet whose cluster is neither paused nor completely drained.
func isStopped(r *record.GlobalRollout, all []gateway) bool {
	return slices.ContainsFunc(all, func(g gateway) bool { return r.Failed[g.Fleet] != "" && !g.clusterSkipped })
}

// isSettled reports whether the proxies of the current wave run the newest version, except for Gateways with troubles
// of their own. For a rollout without waves, it checks the proxies of all clusters.
func isSettled(r *record.GlobalRollout, all []gateway, now time.Time) bool {
	if len(r.Reached) == 0 && len(r.Waiting) > 0 {
		return true
	}
	return !isStopped(r, all) && !slices.ContainsFunc(all, func(g gateway) bool {
		inWave := isInWave(r, g.Cluster)
		concerned := inWave && g.isSubjectTo(&r.Newest) || (inWave || len(r.Reached) == 0) && changesChecks(r, g)
		if !concerned || g.clusterSkipped || g.Outdated || slices.Contains(r.Rejecting, g.Fleet) {
			return false
		}
		return g.acks.Early || g.hasDisconnectedProxy(r.Crashes) && !g.keepsCrashing(now) ||
			g.countUpToDateProxies() < g.acks.Counted && g.describeOwnTrouble(now) == ""
	})
}

// evidence is what the leader has seen of the current wave.
type evidence struct {
	soaked  bool             // The wave has been settled, and its requests have been counted, for long enough.
	counted []gateway        // see gatewaysToCount
	counts  map[string]tally // by cluster
}

// advanceRollout returns the next state of an unfinished rollout, or r if the rollout cannot advance yet.
func advanceRollout(r *record.GlobalRollout, all []gateway, how pacing, seen evidence,
	now time.Time) *record.GlobalRollout {
	if why := describeExcess(r, seen.counts); why != "" {
		return stopRollout(r, why)
	}
	if failed := failedFleets(r, all, now); !maps.Equal(failed, r.Failed) {
		next := *r
		next.Failed = failed
		return &next
	}
	if !seen.soaked || len(r.Failed) > 0 && len(r.Reached)+len(r.Waiting) == 0 {
		return r
	}
	next := endWave(r, seen)
	switch {
	case len(r.Waiting) > 0:
		return beginWave(next, all, how, seen, now)
	case len(r.Failed) == 0:
		return &record.GlobalRollout{Source: r.Source, Newest: r.Newest, Requests: next.Requests, Refused: next.Refused,
			Uncounted: next.Uncounted}
	}
	// Only fleets in paused or drained clusters have failed, and they keep their earlier version. End the last wave, so
	// that later crashes are not blamed on the policy.
	next.Reached, next.Crashes = nil, nil
	return next
}

// endWave returns a rollout in which the newest version is proven in the clusters of the current wave.
func endWave(r *record.GlobalRollout, seen evidence) *record.GlobalRollout {
	next := *r
	next.Trials = maps.Clone(r.Trials)
	envoys := map[string]int{}
	for _, g := range seen.counted {
		envoys[g.Cluster] += g.acks.Counted
	}
	for _, cluster := range currentWave(r) {
		delete(next.Trials, cluster)
		t := seen.counts[cluster]
		next.Requests, next.Refused = next.Requests+t.Reached, next.Refused+t.Refused()
		next.Uncounted += max(envoys[cluster]-t.envoys, 0)
	}
	return &next
}

// beginWave returns a rollout that gives the newest version to the next wave, and that notes how the wave's clusters
// and Gateways have fared without that version.
func beginWave(r *record.GlobalRollout, all []gateway, how pacing, seen evidence, now time.Time) *record.GlobalRollout {
	next, wave := *r, nextWave(r, how)
	next.Reached, next.Waiting, next.Since = slices.Concat(r.Reached, wave), r.Waiting[len(wave):], now.Unix()
	if how.brakes {
		next.Trials = map[string]record.GlobalTrial{}
		for _, cluster := range wave {
			t := seen.counts[cluster]
			next.Trials[cluster] = record.GlobalTrial{Version: idOf(r.VersionBefore(cluster, "")), Requests: t.Reached,
				Refused: t.Refused()}
		}
		maps.Copy(next.Trials, r.Trials)
		next.CrashSeconds, next.Rejecting = troublesBefore(r, wave, all, now)
	}
	next.Crashes = countCrashes(&next, all)
	return &next
}

// troublesBefore returns r.CrashSeconds and r.Rejecting, extended by the Gateways of a wave that is about to begin.
func troublesBefore(r *record.GlobalRollout, wave []string, all []gateway, now time.Time) (map[string]int64, []string) {
	crashSeconds, rejecting := map[string]int64{}, slices.Clone(r.Rejecting)
	for _, g := range all {
		if !slices.Contains(wave, g.Cluster) {
			continue
		}
		if seconds := g.secondsBetweenCrashes(now); seconds > 0 {
			crashSeconds[g.Fleet] = seconds
		}
		// In a cluster that is on trial, the rejected version may be the unproven one.
		if _, onTrial := r.Trials[g.Cluster]; !onTrial && g.describeRejection() != "" {
			rejecting = append(rejecting, g.Fleet)
		}
	}
	maps.Copy(crashSeconds, r.CrashSeconds)
	return crashSeconds, rejecting
}
