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

// beginRollout returns the initial state of the rollout of a new policy version, in which each fleet still runs its
// previous version. old is the previous rollout, which may be nil or unfinished.
//
// Clusters get the new version one at a time, each in its own stage. A cluster needs a stage if the new version changes
// the checks that it enforces, or if the previous rollout was still updating it. If atOnce is set, there are no stages,
// and all clusters get the new version immediately.
func beginRollout(old *record.GlobalRollout, from policySource, all []gateway, order []string,
	atOnce bool) *record.GlobalRollout {
	r := &record.GlobalRollout{Source: from.key, Newest: *from.validVersion, Before: map[string]string{"": ""}}
	if old != nil {
		copyRunningVersions(r, old, all)
	}
	for _, g := range all {
		unproven := old != nil && currentCluster(old) == g.Cluster
		if !atOnce && (changesChecks(r, g) || unproven) {
			r.Waiting = append(r.Waiting, g.Cluster)
		}
	}
	slices.SortFunc(r.Waiting, func(a, b string) int { return fleet.CompareTurns(order, a, b) })
	r.Waiting = slices.Compact(r.Waiting)
	return r
}

// copyRunningVersions records in the new rollout which policy version each fleet runs under the previous rollout.
func copyRunningVersions(r, old *record.GlobalRollout, all []gateway) {
	keep := func(cluster, fleet string, p *record.GlobalPolicy) {
		if idOf(r.VersionBefore(cluster, fleet)) == idOf(p) {
			return
		}
		r.Before[cmp.Or(fleet, cluster)] = idOf(p)
		if p != nil && r.VersionBefore(cluster, fleet) == nil {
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

// currentCluster returns the cluster whose stage is in progress, or "" if there is none.
func currentCluster(r *record.GlobalRollout) string {
	if len(r.Reached) == 0 {
		return ""
	}
	return r.Reached[len(r.Reached)-1]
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
	return !isFinished(r) && r.Failed[g.Fleet] == "" && !slices.Contains(r.Waiting, g.Cluster) && changesChecks(r, g)
}

// crashGracePeriod is added to the policy's soak time. For that long after the current rollout stage began, an Envoy
// crash in the cluster of an earlier stage is still blamed on the policy.
const crashGracePeriod = 2 * time.Minute

// failedFleets returns the fleets that must revert to their earlier policy version, with the reasons. An Envoy crash is
// blamed on the policy only in a cluster whose stage has begun. An emergency rollout has no stages, so it is never
// reverted because of a crash. The more likely cause of such a crash is the attack that the policy is meant to stop.
func failedFleets(r *record.GlobalRollout, all []gateway, now time.Time) map[string]string {
	out, halted := map[string]string{}, isStopped(r, all)
	recent := now.Before(time.Unix(r.Since, 0).Add(r.Newest.Soak + crashGracePeriod))
	for _, g := range all {
		why, trying := r.Failed[g.Fleet], isTryingNewVersion(r, g)
		if trying && !g.otherPolicyBlamed {
			why = g.describeRejection()
		}
		if trying && (recent && slices.Contains(r.Reached, g.Cluster) || !halted && currentCluster(r) == g.Cluster) {
			why = cmp.Or(why, g.describeCrash(r))
		}
		if why != "" {
			out[g.Fleet] = why
		}
	}
	return out
}

// isStopped reports whether the rollout has failed for a fleet whose cluster is neither paused nor completely drained.
func isStopped(r *record.GlobalRollout, all []gateway) bool {
	return slices.ContainsFunc(all, func(g gateway) bool { return r.Failed[g.Fleet] != "" && !g.clusterSkipped })
}

// isSettled reports whether all proxies in the current stage's cluster run the newest version. For a rollout without
// stages, it checks the proxies of all clusters.
func isSettled(r *record.GlobalRollout, all []gateway) bool {
	turn := currentCluster(r)
	if turn == "" && len(r.Waiting) > 0 {
		return true
	}
	return !isStopped(r, all) && !slices.ContainsFunc(all, func(g gateway) bool {
		concerned := turn == g.Cluster && g.isSubjectTo(&r.Newest) ||
			cmp.Or(turn, g.Cluster) == g.Cluster && changesChecks(r, g)
		return concerned && !g.clusterSkipped && !g.Outdated &&
			(g.acks.Early || g.countUpToDateProxies() < g.acks.Counted || g.hasDisconnectedProxy(r.Crashes))
	})
}

// advanceRollout returns the next state of an unfinished rollout, or r if the rollout cannot advance yet. soaked means
// that isSettled has been true for the policy's whole soak time.
func advanceRollout(r *record.GlobalRollout, all []gateway, now time.Time, soaked bool) *record.GlobalRollout {
	next := *r
	next.Failed = failedFleets(r, all, now)
	switch {
	case !maps.Equal(next.Failed, r.Failed):
	case !isSettled(r, all) || !soaked && currentCluster(r) != "":
		return r
	case len(r.Waiting) > 0:
		next.Reached, next.Waiting = append(slices.Clip(r.Reached), r.Waiting[0]), r.Waiting[1:]
		next.Since, next.Crashes = now.Unix(), countCrashes(&next, all)
	case len(r.Failed) == 0:
		next = record.GlobalRollout{Source: r.Source, Newest: r.Newest}
	case currentCluster(r) == "":
		return r
	default:
		// Only fleets in paused or drained clusters have failed, and they keep their earlier version. End the last
		// stage, so that later crashes are not blamed on the policy.
		next.Reached, next.Crashes = nil, nil
	}
	return &next
}

// countCrashes returns each proxy's crash count at the start of a stage, for record.GlobalRollout.Crashes. A higher
// count later reveals a new crash, without relying on the pods' clocks.
func countCrashes(r *record.GlobalRollout, all []gateway) map[string]int {
	out := map[string]int{}
	for _, g := range all {
		for _, p := range g.proxies {
			if g.Cluster == currentCluster(r) && p.Connected || p.Crashes != nil && slices.Contains(r.Reached, g.Cluster) {
				out[proxyKey(p)] = crashCount(p)
			}
		}
	}
	return out
}
