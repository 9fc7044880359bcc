// SPDX-License-Identifier: Apache-2.0

package uninstall

import (
	"sync"

	"github.com/fleetgate/fleetgate/shard"
)

// WithReports wraps each cluster so that HasListed and Holding also take into account what other replicas report about
// it. This is needed because the leader of a large group does not read every cluster itself. The reports function is
// called at most once, and never by Cluster.Release.
func WithReports(clusters map[string]Cluster, reports func() map[string]shard.Report) (out []Cluster) {
	readings := sync.OnceValue(func() map[string]readerState {
		all := map[string]readerState{}
		for _, r := range reports() {
			for _, c := range r.Clusters {
				if known := all[c.Name]; c.Synced && !c.Idle {
					all[c.Name] = readerState{known.hasListedClasses || !c.Disconnected, known.classHasFinalizer || c.Holding}
				}
			}
		}
		return all
	})
	for name, c := range clusters {
		out = append(out, clusterWithReports{c, func() readerState { return readings()[name] }})
	}
	return out
}

// readerState combines the reports of all replicas that read one cluster: whether any has listed its GatewayClasses,
// and whether any has seen Fleetgate's finalizer on one.
type readerState struct{ hasListedClasses, classHasFinalizer bool }

type clusterWithReports struct {
	Cluster
	reportedState func() readerState
}

func (r clusterWithReports) HasListed() bool {
	return r.Cluster.HasListed() || r.reportedState().hasListedClasses
}

func (r clusterWithReports) Holding(controllers []string) bool {
	return r.Cluster.Holding(controllers) || r.reportedState().classHasFinalizer
}
