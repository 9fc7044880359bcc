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

// begin returns the rollout of a new version, in which each fleet still has what it had. old may be nil, or unfinished.
// Only clusters in which the version changes something wait for a turn, and none does if atOnce is set.
func begin(old *record.GlobalRollout, from source, all []gateway, order []string, atOnce bool) *record.GlobalRollout {
	r := &record.GlobalRollout{Source: from.key, Newest: *from.valid, Before: map[string]string{"": ""}}
	if old != nil {
		keepVersions(r, old, all)
	}
	for _, g := range all {
		unproven := old != nil && turnOf(old) == g.Cluster
		if !atOnce && (changes(r, g) || unproven) {
			r.Waiting = append(r.Waiting, g.Cluster)
		}
	}
	slices.SortFunc(r.Waiting, func(a, b string) int { return fleet.CompareTurns(order, a, b) })
	r.Waiting = slices.Compact(r.Waiting)
	return r
}

// keepVersions fills in what each fleet runs under an earlier rollout.
func keepVersions(r, old *record.GlobalRollout, all []gateway) {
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

// turnOf returns the cluster that has its turn, "" = none.
func turnOf(r *record.GlobalRollout) string {
	if len(r.Reached) == 0 {
		return ""
	}
	return r.Reached[len(r.Reached)-1]
}

// changes reports whether a rollout gives a Gateway other checks than it had.
func changes(r *record.GlobalRollout, g gateway) bool {
	return !sameChecks(r.VersionBefore(g.Cluster, g.Fleet), &r.Newest, g)
}

// sameChecks reports whether two versions, which may be nil, have the same effect on a Gateway.
func sameChecks(a, b *record.GlobalPolicy, g gateway) bool {
	if !g.isGuardedBy(a) || !g.isGuardedBy(b) {
		return g.isGuardedBy(a) == g.isGuardedBy(b)
	}
	return slices.EqualFunc(a.Filters, b.Filters, bytes.Equal)
}

// isTrying reports whether a Gateway is served a version that is new to it, and from which it can go back.
func isTrying(r *record.GlobalRollout, g gateway) bool {
	return !isFinished(r) && r.Failed[g.Fleet] == "" && !slices.Contains(r.Waiting, g.Cluster) && changes(r, g)
}

// lateCrashes is how long a turn may overrun its soak before crashes elsewhere stop counting against the policy.
const lateCrashes = 2 * time.Minute

// failures returns the fleets that must run their earlier version, with the reasons. A crash counts only in a cluster
// that has had a turn: in an emergency, the attack is its more likely cause.
func failures(r *record.GlobalRollout, all []gateway, now time.Time) map[string]string {
	out, halted := map[string]string{}, isStopped(r, all)
	recent := now.Before(time.Unix(r.Since, 0).Add(r.Newest.Soak + lateCrashes))
	for _, g := range all {
		why, trying := r.Failed[g.Fleet], isTrying(r, g)
		if trying && !g.excused {
			why = g.rejection()
		}
		if trying && (recent && slices.Contains(r.Reached, g.Cluster) || !halted && turnOf(r) == g.Cluster) {
			why = cmp.Or(why, g.crashDuring(r))
		}
		if why != "" {
			out[g.Fleet] = why
		}
	}
	return out
}

// isStopped reports whether a fleet has failed in a cluster that is not skipped.
func isStopped(r *record.GlobalRollout, all []gateway) bool {
	return slices.ContainsFunc(all, func(g gateway) bool { return r.Failed[g.Fleet] != "" && !g.skipped })
}

// isSettled reports whether all proxies that have their turn run the newest version. Without turns, that is all.
func isSettled(r *record.GlobalRollout, all []gateway) bool {
	turn := turnOf(r)
	if turn == "" && len(r.Waiting) > 0 {
		return true
	}
	return !isStopped(r, all) && !slices.ContainsFunc(all, func(g gateway) bool {
		concerned := turn == g.Cluster && g.isGuardedBy(&r.Newest) || cmp.Or(turn, g.Cluster) == g.Cluster && changes(r, g)
		return concerned && !g.skipped && !g.Outdated &&
			(g.acks.Early || g.current() < g.acks.Counted || g.hasLost(r.Crashes))
	})
}

// advance returns the next state of an unfinished rollout, or r if there is none yet. soaked means that it has been
// settled for long enough.
func advance(r *record.GlobalRollout, all []gateway, now time.Time, soaked bool) *record.GlobalRollout {
	next := *r
	next.Failed = failures(r, all, now)
	switch {
	case !maps.Equal(next.Failed, r.Failed):
	case !isSettled(r, all) || !soaked && turnOf(r) != "":
		return r
	case len(r.Waiting) > 0:
		next.Reached, next.Waiting = append(slices.Clip(r.Reached), r.Waiting[0]), r.Waiting[1:]
		next.Since, next.Crashes = now.Unix(), countCrashes(&next, all)
	case len(r.Failed) == 0:
		next = record.GlobalRollout{Source: r.Source, Newest: r.Newest}
	case turnOf(r) == "":
		return r
	default: // Fleets of skipped clusters keep their earlier version, but further crashes are not the policy's.
		next.Reached, next.Crashes = nil, nil
	}
	return &next
}

// countCrashes returns record.GlobalRollout.Crashes for a turn that begins. Counting needs no clock of any pod.
func countCrashes(r *record.GlobalRollout, all []gateway) map[string]int {
	out := map[string]int{}
	for _, g := range all {
		for _, p := range g.proxies {
			if g.Cluster == turnOf(r) && p.Connected || p.Crashes != nil && slices.Contains(r.Reached, g.Cluster) {
				out[proxyKey(p)] = crashesOf(p)
			}
		}
	}
	return out
}
