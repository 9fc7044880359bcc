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
// passed a wave there. An emergency has no waves, and all clusters get it immediately. Either way, a version that
// denies every request reaches no cluster.
//
// mayBeInForce means that the proxies may be enforcing the version already. All clusters then get it immediately,
// whatever it denies, because a stop would lift it.
func beginRollout(old *record.GlobalRollout, from policySource, all []gateway, how pacing, mayBeInForce bool,
	now time.Time) *record.GlobalRollout {
	r := &record.GlobalRollout{Source: from.key, Newest: *from.validVersion, Before: map[string]string{"": ""}}
	if old != nil {
		copyRunningVersions(r, old, all)
	}
	if old != nil && how.brakes {
		copyTrials(r, old, all, now)
	}
	switch {
	case how.brakes && !mayBeInForce && closesGateways(r, all):
		return stopRollout(r, "it denies every request")
	case mayBeInForce || r.Newest.Emergency:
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
		for _, name := range []string{g.Cluster, g.Fleet} {
			trial, onTrial := old.Trials[name]
			// An idle cluster has not proven the version either. A version without a limit needs no such proof.
			if slices.Contains(old.Idle, g.Cluster) && HasRefusalLimit(&old.Newest) {
				trial.Version, onTrial = old.Before[name]
			}
			if onTrial {
				r.Trials[name] = trial
				addEarlierVersion(r, earlierVersion(old, trial.Version))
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

// addEarlierVersion adds a version to r.Earlier, unless the version is nil or already there.
func addEarlierVersion(r *record.GlobalRollout, p *record.GlobalPolicy) {
	if p != nil && earlierVersion(r, p.ID) == nil {
		r.Earlier = append(slices.Clip(r.Earlier), *p)
	}
}

// provenVersion returns the version that a Gateway had before the rollout, and before any version that is on trial.
func provenVersion(r *record.GlobalRollout, g gateway) *record.GlobalPolicy {
	for _, name := range []string{g.Fleet, g.Cluster} {
		if trial, onTrial := r.Trials[name]; onTrial {
			return earlierVersion(r, trial.Version)
		}
	}
	return r.VersionBefore(g.Cluster, g.Fleet)
}

// clusterOf returns the cluster of a key in record.GlobalRollout.Before or Trials, which names a cluster or a fleet.
func clusterOf(name string) string {
	cluster, _, _ := record.SplitName(name)
	return cmp.Or(cluster, name)
}

// stopRollout returns a rollout in which every cluster has the last version that was proven there. That is the newest
// version in the clusters that have passed their wave with traffic, except for their failed fleets.
func stopRollout(r *record.GlobalRollout, why string) *record.GlobalRollout {
	out := &record.GlobalRollout{Source: r.Source, Newest: r.Newest, Before: maps.Clone(r.Before), Earlier: r.Earlier,
		Failed: r.Failed, Stopped: why}
	maps.DeleteFunc(out.Before, func(name, _ string) bool {
		_, onTrial := r.Trials[clusterOf(name)]
		return onTrial || hasProven(r, clusterOf(name))
	})
	for _, cluster := range r.Reached {
		if hasProven(r, cluster) {
			out.Before[cluster] = r.Newest.ID
			addEarlierVersion(out, &r.Newest)
		}
	}
	for fleet := range r.Failed {
		if cluster := clusterOf(fleet); !isInWave(r, cluster) {
			out.Before[fleet] = idOf(r.VersionBefore(cluster, fleet))
		}
	}
	for name, trial := range r.Trials {
		out.Before[name] = trial.Version
	}
	return out
}

// hasProven reports whether a cluster has passed its wave with enough requests to tell that the newest version works.
func hasProven(r *record.GlobalRollout, cluster string) bool {
	return slices.Contains(r.Reached, cluster) && !isInWave(r, cluster) && !slices.Contains(r.Idle, cluster)
}

// revertRefusingFleets returns a rollout in which some Gateways have gone back for the given reasons, by fleet name.
func revertRefusingFleets(r *record.GlobalRollout, all []gateway, reasons map[string]string) *record.GlobalRollout {
	if len(reasons) == 0 {
		return r
	}
	next := *r
	next.Before, next.Failed, next.Refusing = maps.Clone(r.Before), maps.Clone(reasons), slices.Clone(r.Refusing)
	maps.Copy(next.Failed, r.Failed)
	for _, g := range all {
		if reasons[g.Fleet] != "" {
			next.Before[g.Fleet], next.Refusing = idOf(provenVersion(r, g)), append(next.Refusing, g.Fleet)
		}
	}
	return &next
}

// dropExpiredVersions returns a rollout without the earlier versions that have expired, or r if there are none. The
// fleets that ran such a version then have no version.
func dropExpiredVersions(r *record.GlobalRollout, now time.Time) *record.GlobalRollout {
	isExpired := func(p record.GlobalPolicy) bool { return hasExpired(&p, now) }
	if !slices.ContainsFunc(r.Earlier, isExpired) {
		return r
	}
	next := *r
	next.Earlier, next.Before = slices.DeleteFunc(slices.Clone(r.Earlier), isExpired), map[string]string{}
	for name, id := range r.Before {
		next.Before[name] = idOf(earlierVersion(&next, id))
	}
	return &next
}

// copyRunningVersions records in the new rollout which policy version each fleet runs under the previous rollout.
func copyRunningVersions(r, old *record.GlobalRollout, all []gateway) {
	keep := func(cluster, fleet string, p *record.GlobalPolicy) {
		if idOf(r.VersionBefore(cluster, fleet)) == idOf(p) {
			return
		}
		r.Before[cmp.Or(fleet, cluster)] = idOf(p)
		addEarlierVersion(r, p)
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
	return slices.EqualFunc(a.Filters, b.Filters, bytes.Equal) && bytes.Equal(a.Firewall, b.Firewall)
}

// isTryingNewVersion reports whether a Gateway is trying out the newest version: the rollout is unfinished, has given
// the Gateway changed checks, and has not reverted them.
func isTryingNewVersion(r *record.GlobalRollout, g gateway) bool {
	wavesEnded := len(r.Refusing) > 0 && len(r.Reached)+len(r.Waiting) == 0
	return !isFinished(r) && !wavesEnded && r.VersionOf(g.Cluster, g.Fleet) == &r.Newest && changesChecks(r, g)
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
// A fleet that has gone back alone, for its refusals or crashes, does not count.
func isStopped(r *record.GlobalRollout, all []gateway) bool {
	return slices.ContainsFunc(all, func(g gateway) bool {
		return r.Failed[g.Fleet] != "" && !g.clusterSkipped && !slices.Contains(r.Refusing, g.Fleet)
	})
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
	counts  map[string]tally // by fleet name
}

// advanceRollout returns the next state of an unfinished rollout, or r if the rollout cannot advance yet.
func advanceRollout(r *record.GlobalRollout, all []gateway, how pacing, seen evidence,
	now time.Time) *record.GlobalRollout {
	for _, m := range measures {
		if reasons := excessiveRefusals(r, seen, m); len(reasons) > 0 {
			next := revertRefusingFleets(r, all, reasons)
			if why := describeFailedWave(next, all, seen.counts, m); why != "" {
				return stopRollout(next, why)
			}
			return next
		}
	}
	if failed := failedFleets(r, all, now); !maps.Equal(failed, r.Failed) {
		next := *r
		next.Failed = failed
		next.Refusing = slices.DeleteFunc(slices.Clone(r.Refusing),
			func(fleet string) bool { return failed[fleet] == "" })
		if how.brakes {
			return revertRefusingFleets(&next, all, isolatedCrashes(r, all, failed, seen.counts, now))
		}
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
	// The failed fleets have gone back alone, or are in paused or drained clusters. They keep their earlier version.
	// End the last wave, so that later crashes are not blamed on the policy.
	next.Reached, next.Idle, next.Crashes = nil, nil, nil
	return next
}

// endWave returns a rollout in which the clusters of the current wave have passed. A cluster with too few requests
// remembers its last proven versions, and returns to them if a later wave stops the rollout.
func endWave(r *record.GlobalRollout, seen evidence) *record.GlobalRollout {
	next := *r
	next.Trials = maps.Clone(r.Trials)
	maps.DeleteFunc(next.Trials, func(name string, _ record.GlobalTrial) bool { return isInWave(r, clusterOf(name)) })
	requests := map[string]int64{} // by cluster
	for _, g := range seen.counted {
		if t := seen.counts[g.Fleet]; isInWave(r, g.Cluster) {
			requests[g.Cluster] += t.Reached
			next.Requests, next.Refused = next.Requests+t.Reached, next.Refused+t.Refused()
			next.Uncounted += max(g.acks.Counted-t.envoys, 0)
		}
	}
	isIdle := func(name string) bool {
		_, onTrial := r.Trials[clusterOf(name)]
		return onTrial && isInWave(r, clusterOf(name)) && requests[clusterOf(name)] < minRefusals
	}
	next.Before = maps.Clone(r.Before)
	maps.DeleteFunc(next.Before, func(name, _ string) bool { return isIdle(name) })
	for name, trial := range r.Trials {
		if isIdle(name) {
			next.Before[name] = trial.Version
		}
	}
	next.Idle = slices.Concat(r.Idle, slices.DeleteFunc(currentWave(r), func(name string) bool { return !isIdle(name) }))
	return &next
}

// beginWave returns a rollout that gives the newest version to the next wave. The rollout also records a baseline:
// how the wave's clusters and Gateways behaved before they got that version.
func beginWave(r *record.GlobalRollout, all []gateway, how pacing, seen evidence, now time.Time) *record.GlobalRollout {
	next, wave := *r, nextWave(r, how)
	next.Reached, next.Waiting, next.Since = slices.Concat(r.Reached, wave), r.Waiting[len(wave):], now.Unix()
	if how.brakes {
		next.Trials = trialsOf(r, wave, all, seen.counts)
		next.CrashSeconds, next.Rejecting = troublesBefore(r, wave, all, now)
	}
	next.Crashes = countCrashes(&next, all)
	return &next
}

// trialsOf returns r.Trials, extended by the clusters and Gateways of a wave that is about to begin.
func trialsOf(r *record.GlobalRollout, wave []string, all []gateway,
	counts map[string]tally) map[string]record.GlobalTrial {
	out := map[string]record.GlobalTrial{}
	for _, cluster := range wave {
		out[cluster] = record.GlobalTrial{Version: idOf(r.VersionBefore(cluster, ""))}
	}
	for _, g := range all {
		if _, onTrial := r.Trials[g.Cluster]; onTrial || !slices.Contains(wave, g.Cluster) {
			continue
		}
		version, t := idOf(r.VersionBefore(g.Cluster, g.Fleet)), counts[g.Fleet]
		if version != out[g.Cluster].Version || t.Refused() > 0 {
			out[g.Fleet] = record.GlobalTrial{Version: version, Requests: t.Reached, Refused: t.Refused()}
		}
	}
	maps.Copy(out, r.Trials)
	return out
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
