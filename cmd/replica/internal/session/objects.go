// SPDX-License-Identifier: Apache-2.0

package session

import (
	"slices"

	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Objects are the objects that a replica has read from member clusters.
type Objects struct{ *shard.Manager }

// HasListed reports whether a kind has been listed, so that an object missing from the cache does not exist. Even a
// synced cluster may lack a whole kind.
func (o Objects) HasListed(cluster, kind, namespace string) bool {
	b := o.Heartbeat() // A heartbeat has no marks for a lost cluster.
	return slices.Contains(b.Reads, cluster) && !isUnlisted(b.Marks[cluster], kind, namespace)
}

func isUnlisted(marks record.Marks, kind, namespace string) bool {
	m, ok := marks[record.PlaceOf(kind, namespace)]
	if !ok {
		m, ok = marks[record.PlaceOf(kind, "")]
	}
	return ok && m == record.Mark{}
}
