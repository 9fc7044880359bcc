// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cluster/store"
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
	entries := r.Store.Clusters()
	for _, m := range r.group.Members() {
		i := slices.IndexFunc(entries, func(c store.Cluster) bool { return isVoterOf(m, c.Name) })
		switch {
		case !m.Voter:
		case i >= 0:
			out = append(out, entries[i].Name)
		default:
			out = append(out, r.HomeCluster())
		}
	}
	return out
}

// isVoterOf reports whether a replica is the one that `cluster voter` has made for a member cluster.
func isVoterOf(m group.Member, cluster string) bool {
	return strings.HasPrefix(m.ID, registration.VoterPod(cluster)+"-")
}
