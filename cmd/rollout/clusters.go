package rollout

import (
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// Exists reports whether a view has the target in any of its clusters.
func (t Target) Exists(v api.View) bool { return len(t.objects(v)) > 0 }

// objects returns the target in each member cluster that has it.
func (t Target) objects(v api.View) []served {
	return slices.DeleteFunc(servedObjects(v), func(o served) bool {
		return o.kind != t.Kind || o.name != t.Name || t.Namespace != "" && t.Namespace != o.namespace ||
			t.Cluster != "" && t.Cluster != o.cluster
	})
}

// unread returns a message that says why Fleetgate is not reading the changes of a cluster that is relevant to the
// target. It returns "" if all relevant clusters are being read.
//
// If the target names a cluster, only that cluster is relevant. Otherwise a cluster is relevant if it has the target
// object, or has the object's namespace, since the object may have been created there.
func (t Target) unread(v api.View, objects []served) string {
	for _, c := range v.Clusters {
		matters := slices.Contains(c.Namespaces, t.Namespace) || slices.ContainsFunc(objects, func(o served) bool {
			return o.cluster == c.Name || slices.Contains(c.Namespaces, o.namespace)
		})
		if why := v.Unread(c); why != "" && (t.Cluster == c.Name || t.Cluster == "" && matters) {
			return why
		}
	}
	return ""
}
