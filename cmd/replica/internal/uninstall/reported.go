// SPDX-License-Identifier: Apache-2.0

package uninstall

import (
	"sync"

	"github.com/fleetgate/fleetgate/shard"
)

// WithReports wraps each cluster so that it also reflects the reports of the replicas that read it. The leader of a
// large group does not read every cluster itself. The reports function is called at most once, and never by
// Cluster.Release.
func WithReports(clusters map[string]Cluster, reports func() map[string]shard.Report) (out []Cluster) {
	readings := sync.OnceValue(func() map[string]readerState {
		all := map[string]readerState{}
		for _, r := range reports() {
			for _, c := range r.Clusters {
				if known := all[c.Name]; c.Synced && !c.Idle {
					all[c.Name] = readerState{known.listed || !c.Disconnected, known.holding || c.Holding}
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

// readerState combines the reports of all readers of one cluster.
type readerState struct{ listed, holding bool }

type clusterWithReports struct {
	Cluster
	readers func() readerState
}

func (r clusterWithReports) HasListed() bool { return r.Cluster.HasListed() || r.readers().listed }

func (r clusterWithReports) Holding(controllers []string) bool {
	return r.Cluster.Holding(controllers) || r.readers().holding
}
