// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/registration"
)

// HomeConnection returns the connection to the cluster in which Fleetgate was installed. A voter connects with that
// cluster's registered credentials.
func (r *Registry) HomeConnection() (to kubeclient.Cluster, err error) {
	return r.ConnectionTo(r.HomeCluster())
}

// ConnectionTo returns the connection to the cluster in which this replica runs, or to a registered one.
func (r *Registry) ConnectionTo(cluster string) (to kubeclient.Cluster, err error) {
	if cluster == r.OwnCluster() {
		to.Replica = r.cfg.Pod
		to.Connect, err = kubeclient.InCluster()
		return to, err
	}
	entry, _ := r.Store.Cluster(cluster)
	if !entry.Registered() {
		return to, fmt.Errorf("%s is no longer a member cluster",
			cmp.Or(cluster, "the cluster in which Fleetgate was installed"))
	}
	to = r.connectionOf(entry)
	to.Name, to.Replica = entry.Name, r.cfg.Pod
	return to, nil
}

// OwnCluster returns the member cluster in which this replica runs.
func (r *Registry) OwnCluster() string { return cmp.Or(r.cfg.VoterIn, r.HomeCluster()) }

// ClustersOfVoters returns the member cluster of each replica that has a vote.
func (r *Registry) ClustersOfVoters() (out []string) {
	for _, m := range r.group.Members() {
		if m.Voter {
			out = append(out, r.ClusterOf(m))
		}
	}
	return out
}

// ClusterOf returns the member cluster in which a replica runs.
func (r *Registry) ClusterOf(m group.Member) string {
	for _, entry := range r.Store.Clusters() {
		if isVoterOf(m, entry.Name) {
			return entry.Name
		}
	}
	return r.HomeCluster()
}

// isVoterOf reports whether a replica is the one that `cluster voter` has made for a member cluster.
func isVoterOf(m group.Member, cluster string) bool {
	return strings.HasPrefix(m.ID, registration.VoterPod(cluster)+"-")
}
