// SPDX-License-Identifier: Apache-2.0

package view

import (
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/shard"
)

// addWriters names the writer of each cluster. Clients tell from the leader's entry whether a cluster is being read,
// and the released ones know no other way. So where that entry would mislead them, it gets the writer's state.
func addWriters(v *api.View, writers map[string]string, live map[string]shard.Report) {
	reads := func(r api.ClusterReplica) bool { return r.Synced && !r.Disconnected }
	for i := range v.Clusters {
		c := &v.Clusters[i]
		c.Writer = writers[c.Name]
		if !v.Knowledge.IsLeader || c.Writer == v.Leader {
			continue
		}
		readers := c.Readers()
		writer := slices.IndexFunc(readers, func(r api.ClusterReplica) bool { // Without a writer, any reader tells.
			return c.Writer == "" || r.Replica == c.Writer
		})
		leader := slices.IndexFunc(readers, func(r api.ClusterReplica) bool { return r.Replica == v.Leader })
		switch {
		case writer < 0 && c.Writer != "" && live[c.Writer].Clusters != nil:
			showAsLeaders(c, v.Leader, api.ClusterReplica{Synced: c.Synced, Disconnected: true, Since: v.Knowledge.Time,
				Reason: "replica " + c.Writer + " has stopped reading it, or has yet to begin"})
		case writer < 0:
		case !reads(readers[writer]):
			showAsLeaders(c, v.Leader, readers[writer])
		case leader >= 0 && !reads(readers[leader]):
			addLeadersProblem(v, c.Name, readers[leader])
			showAsLeaders(c, v.Leader, api.ClusterReplica{Idle: true, Synced: true, Since: readers[leader].Since})
		}
	}
}

// showAsLeaders replaces the leader's entry in a cluster.
func showAsLeaders(c *api.MemberCluster, leader string, state api.ClusterReplica) {
	state.Replica = leader
	if i := slices.IndexFunc(c.Replicas, func(r api.ClusterReplica) bool { return r.Replica == leader }); i >= 0 {
		c.Replicas[i] = state
		c.Synced = !slices.ContainsFunc(c.Readers(), func(r api.ClusterReplica) bool { return !r.Synced })
	}
}

// addLeadersProblem says why the leader does not read a cluster, in place of the leader's entry in that cluster.
func addLeadersProblem(v *api.View, cluster string, leader api.ClusterReplica) {
	if leader.Reason == "" { // It is still listing.
		return
	}
	v.Problems = slices.DeleteFunc(v.Problems, func(p api.Problem) bool {
		return p.Cluster == cluster && p.Message == leader.Reason && slices.Equal(p.Replicas, []string{v.Leader})
	})
	v.Problems = append(v.Problems, api.Problem{Cluster: cluster, File: "cluster " + cluster, Since: leader.Since,
		Message: "replica " + v.Leader + " does not read it: " + leader.Reason, Replicas: []string{v.Leader}})
}
