// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"log/slog"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
)

// A source remembers what it has delivered, so only a cluster that has stayed a member may keep it.
func TestAClusterThatWasAddedAgainUnnoticedGetsANewSource(t *testing.T) {
	for created, keeps := range map[int64]bool{1: true, 2: false} {
		db := replicatest.NewCommitted(t)
		r := &Registry{Parts: Parts{Store: db.DB, Log: slog.New(slog.DiscardHandler)}, clusterSet: newClusterSet()}
		entry := store.Cluster{Name: "east", UID: "old", Access: []byte("sealed"), Created: 1}
		r.openRegisteredCluster(entry)
		before := r.Source("east")
		entry.UID, entry.Created = "new", created
		db.Apply(store.Command{Cluster: &store.ClusterCommand{Cluster: entry}})
		r.syncRegisteredClusters()
		if now := r.Source("east"); before == nil || now == nil || (now == before) != keeps {
			t.Errorf("created at %d: the source was %p, and is %p", created, before, now)
		}
	}
}
