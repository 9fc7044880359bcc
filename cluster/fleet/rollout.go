package fleet

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
)

// A rollout gives the fleets the release of the installation, one fleet at a time, and one cluster after the other. It
// has no state of its own: PlanRollout derives each step from what the workloads show.

// Rollout is the provisioner's interface to the rollout over all clusters.
type Rollout interface {
	// Replan surveys all clusters and grants them their turns before it returns.
	Replan()
	// Wake reports that a fleet is not through the rollout. It does not block.
	Wake()
}

// Turn is what a rollout allows in one cluster.
type Turn struct {
	Fleets map[[2]string]bool // the Gateways whose fleets may get the release of the installation
	Start  Release            // release for new fleets; zero = the installation's
}

// Phase is the state of a rollout in one cluster.
type Phase string

// Phases. A cluster without one has nothing left to do.
const (
	Rolling Phase = "Rolling" // a fleet is being updated
	Stopped Phase = "Stopped" // the updated fleet does not become ready, or an Envoy with the new image has crashed
	Waiting Phase = "Waiting" // the cluster is next, but waits for the replicas or for an unknown cluster
	Queued  Phase = "Queued"  // another cluster has its turn
	Paused  Phase = "Paused"
)

// Step is the next step of a rollout in one cluster.
type Step struct {
	Turn
	Phase   Phase
	Pending int     // the number of fleets that are not through the rollout
	Fleet   Pending // the fleet that is Rolling or Stopped
	For     string  // the cluster for which this one is Waiting or Queued; "" = the replicas
}

// CheckOrder returns an error if an entry of an order is neither the name of a cluster nor a glob.
func CheckOrder(order []string) error {
	for _, entry := range order {
		if _, err := path.Match(entry, ""); err != nil || !validEntry.MatchString(entry) {
			return fmt.Errorf("%q is neither the name of a member cluster nor a pattern such as prod-*", entry)
		}
	}
	return nil
}

var validEntry = regexp.MustCompile(`^[^\s,]+$`)

// rank returns the place of a cluster in an order: that of its name, else that of the first glob that matches it, else
// the end.
func rank(order []string, cluster string) int {
	if i := slices.Index(order, cluster); i >= 0 {
		return i
	}
	for i, glob := range order {
		if ok, _ := path.Match(glob, cluster); ok { // CheckOrder has found the errors
			return i
		}
	}
	return len(order)
}

// CompareTurns orders two clusters by their turns in a rollout.
func CompareTurns(order []string, a, b string) int {
	return cmp.Or(cmp.Compare(rank(order, a), rank(order, b)), cmp.Compare(a, b))
}

// PlanRollout returns the next step for each cluster, by name. While the replicas differ, fleets only go back.
func PlanRollout(clusters []Survey, order []string, replicasDiffer bool) map[string]Step {
	clusters = slices.SortedFunc(slices.Values(clusters), func(a, b Survey) int {
		return CompareTurns(order, a.Cluster, b.Cluster)
	})
	addCrashed(clusters)
	head, fleet, unknown := headOf(clusters)
	steps := map[string]Step{}
	for _, c := range clusters {
		s := Step{Turn: Turn{Fleets: map[[2]string]bool{}, Start: startIn(c, clusters)}, Pending: len(c.Pending)}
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

// addCrashed makes the fleets whose Envoys have crashed pending again, if their image would reach further fleets. Envoy
// is restarted inside its container, so such a fleet may have been ready long ago.
func addCrashed(clusters []Survey) {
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

// headOf returns the fleet whose turn it is, and its cluster. A fleet that is awaited keeps the turn, wherever it is in
// the order, unless another has crashed. unknown is a cluster that cannot be read, and may have to come first; "" =
// there is none.
func headOf(ordered []Survey) (cluster string, head Pending, unknown string) {
	for _, c := range ordered {
		if !c.Paused && slices.ContainsFunc(c.Pending, func(f Pending) bool { return f.Crashed }) {
			return c.Cluster, slices.MinFunc(c.Pending, byUrgency), ""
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
		first := slices.MinFunc(c.Pending, byUrgency)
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

// byUrgency orders the fleets of a cluster. Healthy ones come before the others, because only they can show whether a
// release works.
func byUrgency(a, b Pending) int {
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

// startIn returns the release of new fleets in a cluster. Until the cluster is through the rollout, it is one that has
// worked before: that of its own fleets or, if it has none, that of another cluster.
func startIn(c Survey, all []Survey) Release {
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
