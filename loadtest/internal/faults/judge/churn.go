// SPDX-License-Identifier: Apache-2.0

package judge

import (
	"maps"
	"slices"
	"time"
)

// Churn is the work that a group has done to reorganize itself.
type Churn struct {
	Leaders int            // changes of leader
	Moves   map[string]int // shards that got another owner, by member cluster
	Lists   map[string]int // full lists of a kind, by member cluster
}

// Contained judges the churn during a fault of one member cluster, which must not concern the leader or other clusters.
func (j *Judge) Contained(now time.Time, c Churn, cluster string) {
	if c.Leaders > 0 {
		j.Violate(now, Spread, "the leader", "it has changed %d times", c.Leaders)
	}
	for _, other := range slices.Concat(slices.Sorted(maps.Keys(c.Moves)), slices.Sorted(maps.Keys(c.Lists))) {
		if other != cluster && c.Moves[other]+c.Lists[other] > 0 {
			j.Violate(now, Spread, "cluster "+other, "%d shards have moved, and there were %d full lists", c.Moves[other],
				c.Lists[other])
		}
	}
}

// Unmoved judges the churn during a fault that hits all readers of a member cluster alike, so that no move can help.
func (j *Judge) Unmoved(now time.Time, c Churn, cluster string) {
	if c.Moves[cluster] > 0 {
		j.Violate(now, NeedlessMove, "cluster "+cluster, "%d shards have moved", c.Moves[cluster])
	}
}
