// SPDX-License-Identifier: Apache-2.0

package view

import (
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/shard"
)

// addWriters sets the Writer field of each cluster in a view to the replica that writes to that cluster.
//
// Clients use the leader's entry in the cluster's Replicas to tell whether the cluster is being read, and clients of
// earlier releases look at nothing else. If the leader and the writer disagree on whether the cluster is being read,
// addWriters therefore changes the leader's entry to match the writer's state.
func addWriters(v *api.View, writers map[string]string, live map[string]shard.Report) {
	reads := func(r api.ClusterReplica) bool { return r.Synced && !r.Disconnected }
	for i := range v.Clusters {
		c := &v.Clusters[i]
		c.Writer = writers[c.Name]
		if !v.Knowledge.IsLeader || c.Writer == v.Leader {
			continue
		}
		readers := c.Readers()
		// If the cluster has no writer, use the state of any reader.
		writer := slices.IndexFunc(readers, func(r api.ClusterReplica) bool {
			return c.Writer == "" || r.Replica == c.Writer
		})
		leader := slices.IndexFunc(readers, func(r api.ClusterReplica) bool { return r.Replica == v.Leader })
		switch {
		case writer < 0 && c.Writer != "" && live[c.Writer].Clusters != nil:
			setLeaderEntry(c, v.Leader, api.ClusterReplica{Synced: c.Synced, Disconnected: true, Since: v.Knowledge.Time,
				Reason: "replica " + c.Writer + " has stopped reading it, or has yet to begin"})
		case writer < 0:
		case !reads(readers[writer]):
			setLeaderEntry(c, v.Leader, readers[writer])
		case leader >= 0 && !reads(readers[leader]):
			addLeaderProblem(v, c.Name, readers[leader])
			setLeaderEntry(c, v.Leader, api.ClusterReplica{Idle: true, Synced: true, Since: readers[leader].Since})
		}
	}
}

// setLeaderEntry replaces the leader's entry in c.Replicas with state.
func setLeaderEntry(c *api.MemberCluster, leader string, state api.ClusterReplica) {
	state.Replica = leader
	if i := slices.IndexFunc(c.Replicas, func(r api.ClusterReplica) bool { return r.Replica == leader }); i >= 0 {
		c.Replicas[i] = state
		c.Synced = !slices.ContainsFunc(c.Readers(), func(r api.ClusterReplica) bool { return !r.Synced })
	}
}

// addLeaderProblem adds a problem to the view that says why the leader does not read a cluster. The reason comes from
// the leader's entry in the cluster's Replicas, and would otherwise be lost when the caller overwrites that entry.
func addLeaderProblem(v *api.View, cluster string, leader api.ClusterReplica) {
	if leader.Reason == "" { // The leader is still listing the cluster.
		return
	}
	v.Problems = slices.DeleteFunc(v.Problems, func(p api.Problem) bool {
		return p.Cluster == cluster && p.Message == leader.Reason && slices.Equal(p.Replicas, []string{v.Leader})
	})
	v.Problems = append(v.Problems, api.Problem{Cluster: cluster, File: "cluster " + cluster, Since: leader.Since,
		Message: "replica " + v.Leader + " does not read it: " + leader.Reason, Replicas: []string{v.Leader}})
}
