// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"context"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
)

const (
	// edgeCheckInterval is how often the leader checks a cluster's edge replicas while none of them is connected.
	edgeCheckInterval = 5 * time.Second
	// edgeRestartTime is how long the leader waits for new edge replica pods, because falling back replaces all Envoys.
	edgeRestartTime = 30 * time.Second
)

// fallBackFromEdge moves the Envoys of a cluster to the group once its edge replicas are gone. It runs on the leader.
// Edge replicas that return get the Envoys back when they register their address again.
func (r *Registry) fallBackFromEdge(ctx context.Context, c *Cluster) {
	lastSeen := time.Now()
	loop.Every(ctx, edgeCheckInterval, func() {
		entry, _ := r.Store.Cluster(c.Name)
		if !UsesEdgeReplicas(entry) || r.ConnectedEdges(c.Name) > 0 || !c.lacksServiceAt(ctx, entry.Edge.XDS) {
			lastSeen = time.Now()
		}
		if time.Since(lastSeen) < edgeRestartTime {
			return
		}
		r.Log.Warn("no edge replica of a member cluster is ready, so its Envoys move to the group", "cluster", c.Name)
		entry.Edge = nil
		if err := r.commitRegistration(ctx, entry); err != nil && ctx.Err() == nil {
			r.Log.Warn("moving the Envoys of a member cluster to the group failed, retrying", "cluster", c.Name, "err", err)
		}
	})
}

// lacksServiceAt reports whether the cluster's API server says that no ready pod is behind the address of a Service.
// Edge replicas that merely cannot reach the group stay ready, and still follow the cluster's pods.
func (c *Cluster) lacksServiceAt(ctx context.Context, address string) bool {
	if c.Infrastructure == nil || !IsClusterLocal(address) {
		return false
	}
	host, _, _ := net.SplitHostPort(address)
	labels := strings.Split(host, ".")
	at := slices.Index(labels, "svc")
	ready, err := c.Infrastructure.HasReadyEndpoint(ctx, labels[at-1], labels[at-2])
	return err == nil && !ready
}

// ConnectedEdges returns how many edge replicas of a cluster the live replicas feed.
func (r *Registry) ConnectedEdges(cluster string) (n int) {
	for _, report := range r.Reports() {
		for _, c := range report.Clusters {
			if c.Name == cluster {
				n += c.Edges
			}
		}
	}
	return n
}
