// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// joinsWithOwnNetwork reports whether an entry is that of a new cluster, whose pods are reached directly only once a
// label allows it. An installation of an earlier release may rely on direct connections. So its new clusters get them
// too, until all its clusters have the label.
func (r *Registry) joinsWithOwnNetwork(next store.Cluster) bool {
	if known, _ := r.Store.Cluster(next.Name); known.UID != "" || next.UID == "" || r.Store.Level() < format.PodNetworks {
		return false
	}
	return !slices.ContainsFunc(r.Store.Clusters(), func(c store.Cluster) bool {
		return c.UID != "" && !c.OwnNetwork && c.Labels[record.LabelNetwork] == ""
	})
}

// checkPodNetwork checks whether a cluster can use the pods of the Services that it imports, and others its own.
func (r *Registry) checkPodNetwork(cluster string) (out []api.CheckPoint) {
	unreached, assumed := NetworkFindings(r.pipe.Assembled(), func(export record.Key, importer string) bool {
		return export.Cluster == cluster || importer == cluster
	})
	for _, text := range slices.Concat(unreached, assumed) {
		works := len(out) >= len(unreached)
		out = append(out, api.CheckPoint{What: "pod network", OK: works, Warning: works, Detail: text,
			Remedy: `see "Connect the pod networks" in multi-cluster-services.md`})
	}
	return out
}

// NetworkFindings returns the texts of assemble.ExportStatus.Unreached and Assumed for the wanted pairs of an export
// and an importing cluster. It returns one for each pair of clusters, in a stable order.
func NetworkFindings(state *assemble.State,
	wanted func(export record.Key, importer string) bool) (unreached, assumed []string) {
	var found [2]map[string]string // by the pair of clusters
	found[0], found[1] = map[string]string{}, map[string]string{}
	for _, k := range state.Exports() {
		status, _ := state.ExportStatus(k)
		for at, texts := range []map[string]string{status.Unreached, status.Assumed} {
			for importer, text := range texts {
				if wanted(k, importer) {
					found[at][importer+"/"+k.Cluster] = text
				}
			}
		}
	}
	return slices.Sorted(maps.Values(found[0])), slices.Sorted(maps.Values(found[1]))
}
