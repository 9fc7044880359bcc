package api

import (
	"fmt"
	"slices"
	"strings"
)

// Rollout is the state of a member cluster in which some fleets do not run the installation's release yet.
type Rollout struct {
	// State is one of:
	//   - Rolling
	//   - Stopped: a fleet does not become ready
	//   - Waiting: the rollout waits for the replicas, or for a cluster that cannot be read
	//   - Queued: another cluster is being updated first
	//   - Paused
	State   string `json:"state"`
	Image   string `json:"image"`             // the installation's image
	Fleets  int    `json:"fleets"`            // number of fleets that are not updated or not ready yet
	Gateway string `json:"gateway,omitempty"` // namespace/name of the fleet that is Rolling or Stopped
	Message string `json:"message"`           // ends with the remedy, if one is needed
}

// RolloutQueued is the state of a cluster that waits only for other clusters to be updated first.
const RolloutQueued = "Queued"

// String describes a rollout in one line.
func (r Rollout) String() string {
	return oneLine(fmt.Sprintf("rollout of %s: %s: %s", r.Image, r.State, r.Message))
}

// rollouts adds findings for unfinished Envoy rollouts to the summary. All queued clusters share one finding.
func (s *summary) rollouts(v View) {
	var queued []string
	for _, c := range v.Clusters {
		switch {
		case c.Rollout == nil:
		case c.Rollout.State == RolloutQueued:
			queued = append(queued, c.Name)
		default:
			s.find(c.Name, "%s", c.Rollout)
			s.mayEnd(c.Rollout.transient(slices.ContainsFunc(v.Replicas, Replica.mayBeRestarting)))
		}
	}
	if len(queued) > 0 {
		s.find("", "these clusters keep their Envoys until it is their turn in the rollout: %s", strings.Join(queued, ", "))
		s.mayEnd(&transient{progress: true})
	}
}

// transient describes a rollout that may continue without help, and returns nil for any other rollout. A rollout may
// wait while the replicas restart one after another, because each restart has its own time limit.
func (r Rollout) transient(replicaRestarts bool) *transient {
	switch {
	case r.State == "Rolling", r.State == "Waiting" && replicaRestarts:
		return &transient{progress: true}
	case r.State == "Waiting":
		return restart("rollout")
	}
	return nil
}
