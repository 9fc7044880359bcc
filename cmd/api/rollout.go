package api

import (
	"fmt"
	"strings"
)

// Rollout is the state of a member cluster whose fleets do not all run the release of the installation yet.
type Rollout struct {
	// Rolling, Stopped (a fleet does not become ready), Waiting (for the replicas, or for a cluster that cannot be read),
	// Queued (another cluster has its turn), Paused
	State   string `json:"state"`
	Image   string `json:"image"`             // of the installation
	Fleets  int    `json:"fleets"`            // that are still to be updated, or to become ready
	Gateway string `json:"gateway,omitempty"` // namespace/name of the fleet that is Rolling or Stopped
	Message string `json:"message"`           // ends with the remedy, if one is needed
}

// RolloutQueued is the state of a cluster that only waits for its turn.
const RolloutQueued = "Queued"

// String describes a rollout in one line.
func (r Rollout) String() string {
	return oneLine(fmt.Sprintf("rollout of %s: %s: %s", r.Image, r.State, r.Message))
}

// rollouts reports unfinished rollouts of Envoys. The clusters that only wait for their turn share one finding.
func (s *summary) rollouts(v View) {
	var queued []string
	for _, c := range v.Clusters {
		switch {
		case c.Rollout == nil:
		case c.Rollout.State == RolloutQueued:
			queued = append(queued, c.Name)
		default:
			s.find(c.Name, "%s", c.Rollout)
		}
	}
	if len(queued) > 0 {
		s.find("", "these clusters keep their Envoys until it is their turn in the rollout: %s", strings.Join(queued, ", "))
	}
}
