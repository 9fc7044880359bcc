// SPDX-License-Identifier: Apache-2.0

package judge

import (
	"maps"
	"slices"
	"time"
)

// Churn counts the work that a group of replicas has done to reorganize itself.
type Churn struct {
	LeaderChanges int            // how often the leader has changed
	Moves         map[string]int // the number of shards that changed owner, by member cluster
	Lists         map[string]int // the number of full list requests, by member cluster
}

// CheckContained checks the churn during a fault in one member cluster. The fault must not change the leader, or cause
// shard moves or full lists in other clusters.
func (j *Judge) CheckContained(now time.Time, c Churn, cluster string) {
	if c.LeaderChanges > 0 {
		j.AddViolation(now, FaultSpread, "the leader", "it has changed %d times", c.LeaderChanges)
	}
	for _, other := range slices.Concat(slices.Sorted(maps.Keys(c.Moves)), slices.Sorted(maps.Keys(c.Lists))) {
		if other != cluster && c.Moves[other]+c.Lists[other] > 0 {
			j.AddViolation(now, FaultSpread, "cluster "+other, "%d shards have moved, and there were %d full lists",
				c.Moves[other], c.Lists[other])
		}
	}
}

// CheckLoad checks the number of lists and watches that a member cluster received while it was failing, given how many
// watches are open at rest. Each watch may be restarted six times, plus once every 5 s.
func (j *Judge) CheckLoad(now time.Time, cluster string, reads, watches int, lasted time.Duration) {
	if limit := watches * (6 + int(lasted/(5*time.Second))); reads > limit {
		j.AddViolation(now, APIFlooded, "cluster "+cluster, "%d lists and watches in %.0f s are more than %d", reads,
			lasted.Seconds(), limit)
	}
}

// CheckNoMoves checks that no shard of a member cluster has moved. It is meant for faults that affect all readers of
// the cluster equally, where a move cannot help.
func (j *Judge) CheckNoMoves(now time.Time, c Churn, cluster string) {
	if c.Moves[cluster] > 0 {
		j.AddViolation(now, NeedlessMove, "cluster "+cluster, "%d shards have moved", c.Moves[cluster])
	}
}
