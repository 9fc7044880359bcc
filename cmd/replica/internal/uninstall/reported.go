// SPDX-License-Identifier: Apache-2.0

package uninstall

import (
	"sync"

	"github.com/fleetgate/fleetgate/shard"
)

// WithReports wraps each cluster so that its HasListed and Holding methods also use what other replicas report about
// the cluster. This is needed because the leader of a large Raft group does not read every cluster itself. The function
// that fetches the reports is called at most once, and never by Cluster.Release.
func WithReports(clusters map[string]Cluster, reports func() map[string]shard.Report) (out []Cluster) {
	readings := sync.OnceValue(func() map[string]reportedClassState {
		all := map[string]reportedClassState{}
		for _, r := range reports() {
			for _, c := range r.Clusters {
				if known := all[c.Name]; c.Synced && !c.Idle {
					all[c.Name] = reportedClassState{known.hasListedClasses || !c.Disconnected, known.classHasFinalizer ||
						c.Holding}
				}
			}
		}
		return all
	})
	for name, c := range clusters {
		out = append(out, clusterWithReports{c, func() reportedClassState { return readings()[name] }})
	}
	return out
}

// reportedClassState combines the reports of all replicas that read one cluster. It says whether any replica has listed
// the cluster's GatewayClasses, and whether any has seen Fleetgate's finalizer on a GatewayClass.
type reportedClassState struct{ hasListedClasses, classHasFinalizer bool }

type clusterWithReports struct {
	Cluster
	reportedState func() reportedClassState
}

func (r clusterWithReports) HasListed() bool {
	return r.Cluster.HasListed() || r.reportedState().hasListedClasses
}

func (r clusterWithReports) Holding(controllers []string) bool {
	return r.Cluster.Holding(controllers) || r.reportedState().classHasFinalizer
}
