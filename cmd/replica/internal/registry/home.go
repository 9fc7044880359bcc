// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"errors"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/store"
)

// HomeConnection returns the connection to the cluster in which Fleetgate was installed. A voter connects with that
// cluster's registered credentials.
func (r *Registry) HomeConnection() (to kubeclient.Cluster, err error) {
	if r.cfg.VoterIn == "" {
		to.Replica = r.cfg.Pod
		to.Connect, err = kubeclient.InCluster()
		return to, err
	}
	entries := r.Store.Clusters()
	i := slices.IndexFunc(entries, func(c store.Cluster) bool { return c.Home && c.Registered() })
	if i < 0 {
		return to, errors.New("the cluster in which Fleetgate was installed is no longer a member cluster")
	}
	to = r.connectionOf(entries[i])
	to.Name, to.Replica = entries[i].Name, r.cfg.Pod
	return to, nil
}
