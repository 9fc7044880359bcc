// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// withLingering marks, among a fleet's changed resources, the removals of clusters that its routes have left: see
// resource.Resource.Lingers. Without policies and servers no request waits in a filter, so nothing lingers.
//
// A route whose backend must not be used still names the backend's cluster, and fails only if Envoy lacks it. So such a
// cluster is removed at once, and once more if it may be lingering.
func (f *fleet) withLingering(changed []resource.Resource, d *changeSet) []resource.Resource {
	g := f.gateway
	// This is never reset, because a request outlives the policy for which it waits.
	f.filtered = f.filtered || g.filtered || len(f.servers) > 0 || len(g.globals.clusters) > 0
	if !f.filtered || !f.announced {
		return changed
	}
	removals := map[string]int{}
	for i, r := range changed {
		if r.Type == resource.Cluster && len(r.Bytes) == 0 {
			removals[r.Name] = i
		}
	}
	for k := range d.backends {
		name := record.ClusterName(k)
		_, served := f.resources[resourceKey{resource.Cluster, name}]
		if i, removed := removals[name]; removed {
			changed[i].Lingers = !g.routesTo(k)
		} else if !served && g.routesTo(k) {
			changed = append(changed, resource.Resource{Type: resource.Cluster, Name: name})
		}
	}
	return changed
}
