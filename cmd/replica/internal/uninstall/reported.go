// SPDX-License-Identifier: Apache-2.0

package uninstall

import (
	"sync"

	"github.com/fleetgate/fleetgate/shard"
)

// WithReports returns the clusters, extended by what their readers report, because the leader of a large group
// does not read them all. It calls reports at most once, and not for Cluster.Release.
func WithReports(clusters map[string]Cluster, reports func() map[string]shard.Report) (out []Cluster) {
	readings := sync.OnceValue(func() map[string]reading {
		all := map[string]reading{}
		for _, r := range reports() {
			for _, c := range r.Clusters {
				if known := all[c.Name]; c.Synced && !c.Idle {
					all[c.Name] = reading{known.listed || !c.Disconnected, known.holding || c.Holding}
				}
			}
		}
		return all
	})
	for name, c := range clusters {
		out = append(out, reported{c, func() reading { return readings()[name] }})
	}
	return out
}

// reading is what the readers of one cluster report.
type reading struct{ listed, holding bool }

type reported struct {
	Cluster
	others func() reading
}

func (r reported) HasListed() bool { return r.Cluster.HasListed() || r.others().listed }

func (r reported) Holding(controllers []string) bool {
	return r.Cluster.Holding(controllers) || r.others().holding
}
