// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"context"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/podranges"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// joinsWithOwnNetwork reports whether an entry is for a new cluster whose pods may be reached directly only once a
// label allows it. An installation from an earlier release may rely on direct connections, so its new clusters get them
// too, until all its clusters have the label.
func (r *Registry) joinsWithOwnNetwork(next store.Cluster) bool {
	known, _ := r.Store.Cluster(next.Name)
	return !HasAPIServer(known) && HasAPIServer(next) && r.Store.Level() >= format.PodNetworks &&
		!slices.ContainsFunc(r.Store.Clusters(), func(c store.Cluster) bool {
			return HasAPIServer(c) && !c.OwnNetwork && c.Labels[record.LabelNetwork] == ""
		})
}

// HasAPIServer reports whether an entry is for a Kubernetes cluster that has been read, rather than for a directory.
func HasAPIServer(c store.Cluster) bool {
	return c.UID != "" && !strings.HasPrefix(c.UID, directoryUIDPrefix)
}

// describeNetworkChange names the clusters of other networks, if a cluster's labels change its network.
func (r *Registry) describeNetworkChange(cluster string, before, after labels.Set) []string {
	var others []string
	for _, c := range r.Store.Clusters() {
		if name := c.Labels[record.LabelNetwork]; c.Name != cluster && name != "" && name != after[record.LabelNetwork] {
			others = append(others, c.Name+" ("+name+")")
		}
	}
	if others == nil || before[record.LabelNetwork] == after[record.LabelNetwork] {
		return nil
	}
	return []string{"with these labels, " + cluster + " is not in the pod network of " + strings.Join(others, ", ")}
}

// recordPodRanges keeps the pod ranges in a cluster's entry current, until ctx is done. It runs on the cluster's
// writer, and reads nodes only once there is a sign that clusters will use each other's pods.
func (r *Registry) recordPodRanges(ctx context.Context, c *Cluster) {
	if len(c.Dirs) > 0 {
		return
	}
	entry, _ := r.Store.Cluster(c.Name)
	for entry.UID == "" || r.Store.Level() < format.PodNetworks ||
		entry.Labels[record.LabelNetwork] == "" && len(r.pipe.Assembled().Exports()) == 0 {
		if !loop.Pause(ctx, podranges.Interval) {
			return
		}
		entry, _ = r.Store.Cluster(c.Name)
	}
	of := r.connectionOf(entry)
	if c.registration.Load() == nil {
		of = c.connection(entry.UID)
	}
	of.Name, of.Replica, of.Logger = c.Name, r.cfg.Pod, r.Log
	of.MaxObjects, of.MaxBytes = r.cfg.MaxObjects, r.cfg.MaxMegabytes<<20
	err := podranges.Follow(ctx, of, func(ranges []string) error {
		if now, known := r.Store.Cluster(c.Name); !known || slices.Equal(now.PodRanges, ranges) {
			return nil
		}
		next := store.Cluster{Name: c.Name, PodRanges: ranges}
		return r.commit(ctx, &store.ClusterCommand{Cluster: next, PodRanges: true})
	})
	if err != nil {
		r.Log.Warn("cannot read the pod ranges of a member cluster", "cluster", c.Name, "err", err)
	}
}

// checkPodNetwork checks whether a cluster can reach the pods of the Services that it imports, and whether other
// clusters can reach the pods that it exports.
func (r *Registry) checkPodNetwork(cluster string) (out []api.CheckPoint) {
	unreached, assumed := NetworkFindings(r.Store, r.pipe.Assembled(), func(export record.Key, importer string) bool {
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
// and an importing cluster. It returns one text for each pair of clusters, in a stable order. Pods also count as
// unreached while none of their east-west Gateways has a ready Envoy, provided that Fleetgate runs those Gateways and
// can read their cluster.
func NetworkFindings(db *store.Store, state *assemble.State,
	wanted func(export record.Key, importer string) bool) (unreached, assumed []string) {
	mayServe := func(gateway record.Key) bool {
		fleet, _ := db.Fleet(record.FleetName(gateway.Cluster, gateway.Namespace, gateway.Name))
		return !fleet.Provisioned || len(fleet.Proxies) > 0
	}
	var found [2]map[string]string // by the pair of clusters
	found[0], found[1] = map[string]string{}, map[string]string{}
	for _, k := range state.Exports() {
		status, _ := state.ExportStatus(k)
		for importer, gateways := range status.Through {
			if !slices.ContainsFunc(gateways, mayServe) {
				status.Unreached[importer] = importer + " does not reach the pods of " + k.Cluster + ", because no Envoy " +
					"of its east-west Gateway " + gateways[0].Name + " is ready: see fleetgate status"
			}
		}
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
