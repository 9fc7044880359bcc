package fleet

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
)

// A rollout updates the fleets to the installation's release, one fleet at a time and one cluster after another. It
// stores no state of its own: PlanRollout derives each step from the workloads.

// Rollout is the provisioner's interface to the rollout across all clusters.
type Rollout interface {
	// Replan reads the rollout state of all clusters. Before returning, it tells each cluster's provisioner which
	// fleets may be updated; see Provisioner.Grant.
	Replan()
	// Wake reports that a fleet has not finished the rollout. It does not block.
	Wake()
}

// Turn lists the updates that a rollout currently allows in one cluster.
type Turn struct {
	Fleets map[[2]string]bool // the Gateways whose fleets may be updated to the installation's release
	Start  Release            // the release for new fleets; zero means the installation's release
}

// Phase is the state of a rollout in one cluster.
type Phase string

// Phases of a rollout. A cluster that has finished the rollout has the empty Phase.
const (
	Rolling Phase = "Rolling" // a fleet is being updated
	Stopped Phase = "Stopped" // the updated fleet does not become ready, or an Envoy with the new image has crashed
	// Waiting means that the cluster is next, but its update must wait. Either the control plane's replicas run
	// different releases or have not reported on their proxies, or the fleets of some cluster cannot be read.
	Waiting Phase = "Waiting"
	Queued  Phase = "Queued" // another cluster is being updated first
	Paused  Phase = "Paused"
)

// Step is the next step of a rollout in one cluster.
type Step struct {
	Turn
	Phase   Phase
	Pending int     // the number of fleets that have not finished the rollout
	Fleet   Pending // the fleet that is Rolling or Stopped
	For     string  // the cluster that a Waiting or Queued cluster waits for; empty if it waits for the control plane
}

// CheckOrder returns an error if an entry of a rollout order is neither a cluster name nor a glob.
func CheckOrder(order []string) error {
	for _, entry := range order {
		if _, err := path.Match(entry, ""); err != nil || !rolloutOrderEntryPattern.MatchString(entry) {
			return fmt.Errorf("%q is neither the name of a member cluster nor a pattern such as prod-*", entry)
		}
	}
	return nil
}

var rolloutOrderEntryPattern = regexp.MustCompile(`^[^\s,]+$`)

// clusterRank returns the position of a cluster in a rollout order. An entry with the cluster's name takes precedence
// over the first matching glob. A cluster that matches no entry comes last.
func clusterRank(order []string, cluster string) int {
	if i := slices.Index(order, cluster); i >= 0 {
		return i
	}
	for i, glob := range order {
		if ok, _ := path.Match(glob, cluster); ok { // CheckOrder has rejected invalid globs.
			return i
		}
	}
	return len(order)
}

// SameRank reports whether the rollout order gives two clusters the same position.
func SameRank(order []string, a, b string) bool {
	return clusterRank(order, a) == clusterRank(order, b)
}

// CompareTurns compares two clusters by their position in the rollout order, and then by name.
func CompareTurns(order []string, a, b string) int {
	return cmp.Or(cmp.Compare(clusterRank(order, a), clusterRank(order, b)), cmp.Compare(a, b))
}

// PlanRollout returns the next step for each cluster, keyed by cluster name. replicasDiffer means that the control
// plane's replicas do not all run the same release, or have not reported on their proxies yet. Fleets may then roll
// back, but no fleet is updated.
func PlanRollout(clusters []Survey, order []string, replicasDiffer bool) map[string]Step {
	clusters = slices.SortedFunc(slices.Values(clusters), func(a, b Survey) int {
		return CompareTurns(order, a.Cluster, b.Cluster)
	})
	requeueCrashed(clusters)
	head, fleet, unknown := nextFleet(clusters)
	steps := map[string]Step{}
	for _, c := range clusters {
		s := Step{Turn: Turn{Fleets: map[[2]string]bool{}, Start: releaseForNewFleets(c, clusters)},
			Pending: len(c.Pending)}
		for _, f := range c.Pending {
			if f.Back && !c.Paused {
				s.Fleets[f.Gateway] = true
			}
		}
		switch {
		case len(c.Pending) == 0:
		case c.Paused:
			s.Phase = Paused
		case c.Cluster != head:
			s.Phase, s.For = Queued, head
		case unknown != "" && !fleet.Back:
			s.Phase, s.For = Waiting, unknown
		case replicasDiffer && fleet.Outdated && !fleet.Back:
			s.Phase = Waiting
		default:
			s.Phase, s.Fleet = Rolling, fleet
			if fleet.Failure != "" {
				s.Phase = Stopped
			}
			if fleet.Outdated {
				s.Fleets[fleet.Gateway] = true
			}
		}
		steps[c.Cluster] = s
	}
	return steps
}

// requeueCrashed adds the fleets whose Envoy has crashed to the pending fleets, if the rollout would otherwise spread
// their image to more fleets. Envoy restarts inside its container, so a crashed fleet may have become ready long ago.
func requeueCrashed(clusters []Survey) {
	if !slices.ContainsFunc(clusters, func(c Survey) bool {
		return !c.Paused && slices.ContainsFunc(c.Pending, func(f Pending) bool { return f.Outdated && !f.Back })
	}) {
		return
	}
	for i, c := range clusters {
		others := slices.DeleteFunc(slices.Clone(c.Pending), func(f Pending) bool {
			return slices.ContainsFunc(c.Crashed, func(crashed Pending) bool { return crashed.Gateway == f.Gateway })
		})
		clusters[i].Pending = append(others, c.Crashed...)
	}
}

// nextFleet returns the fleet that the rollout works on next, and its cluster. A crashed fleet comes first, then a
// fleet that was updated and is not healthy again yet (Awaited), both regardless of the cluster order.
//
// The last result names a cluster whose fleets cannot be read and may have to be updated first. It is empty if there is
// no such cluster.
func nextFleet(ordered []Survey) (cluster string, head Pending, unknown string) {
	for _, c := range ordered {
		if !c.Paused && slices.ContainsFunc(c.Pending, func(f Pending) bool { return f.Crashed }) {
			return c.Cluster, slices.MinFunc(c.Pending, compareUrgency), ""
		}
	}
	for _, c := range ordered {
		if c.Paused {
			continue
		}
		if c.Unknown && cluster == "" {
			unknown = cmp.Or(unknown, c.Cluster)
		}
		if len(c.Pending) == 0 {
			continue
		}
		first := slices.MinFunc(c.Pending, compareUrgency)
		if first.Awaited {
			if c.Unknown {
				return c.Cluster, first, c.Cluster
			}
			return c.Cluster, first, ""
		}
		if cluster == "" {
			cluster, head = c.Cluster, first
		}
	}
	return cluster, head, unknown
}

// compareUrgency orders the pending fleets of a cluster: first crashed fleets, then updated fleets that are not healthy
// again yet (Awaited), then healthy fleets, then the rest. Healthy fleets precede unhealthy fleets, because only a
// healthy fleet can show whether a release works.
func compareUrgency(a, b Pending) int {
	urgency := func(f Pending) int {
		switch {
		case f.Crashed:
			return -1
		case f.Awaited:
			return 0
		case f.Healthy:
			return 1
		}
		return 2
	}
	return cmp.Or(cmp.Compare(urgency(a), urgency(b)), slices.Compare(a.Gateway[:], b.Gateway[:]))
}

// releaseForNewFleets returns the release with which new fleets start in a cluster. Until the cluster has finished the
// rollout, new fleets get a release with which some fleet was ready: one of the cluster's own or, if the cluster has
// none, one in another cluster. The zero Release stands for the installation's release.
func releaseForNewFleets(c Survey, all []Survey) Release {
	pending := c.Pending
	if len(pending) == 0 && !c.Proven {
		for _, other := range all {
			if !other.Paused {
				pending = append(slices.Clip(pending), other.Pending...)
			}
		}
	}
	for _, f := range pending {
		if f.Proven.Image != "" && !f.Back {
			return f.Proven
		}
	}
	return Release{}
}
