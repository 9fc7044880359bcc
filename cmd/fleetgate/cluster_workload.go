package main

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/pflag"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// workloadHelp is appended to the help text of the commands that call addWorkloadFlags.
const workloadHelp = "The group remembers the flags that adapt the manifests to the cluster, and applies them again\n" +
	"next time. A flag replaces its earlier values, and an empty value removes them."

// addWorkloadFlags adds the flags that adapt the manifests of edge replicas and voting replicas to a member cluster.
// After parsing, the returned function yields the settings of the flags that the user set, or nil if the user set none.
func addWorkloadFlags(fs *pflag.FlagSet) func() *api.Workload {
	secrets := fs.StringSlice("image-pull-secret", nil, "name of a Secret in its namespace with which the image is pulled")
	class := fs.String("storage-class", "", "StorageClass of its volumes (default: the cluster's)")
	nodes := fs.StringSlice("node-selector", nil, "KEY=VALUE, a label that its nodes must have")
	taints := fs.StringSlice("toleration", nil, "KEY[=VALUE][:EFFECT], a taint that its pods tolerate")
	annotations := fs.StringArray("service-annotation", nil, "KEY=VALUE, an annotation of its Service; may be repeated")
	fixed := fs.Bool("fixed-ids", true, "run as user and group 65532; false lets the cluster assign them (OpenShift)")
	return func() *api.Workload {
		var w api.Workload
		given := false
		changed := func(name string) bool { given = given || fs.Changed(name); return fs.Changed(name) }
		list := func(name string, values []string) []string {
			if !changed(name) {
				return nil
			}
			return slices.DeleteFunc(append([]string{}, values...), func(s string) bool { return s == "" })
		}
		w.PullSecrets, w.NodeSelector = list("image-pull-secret", *secrets), list("node-selector", *nodes)
		w.Tolerations, w.ServiceAnnotations = list("toleration", *taints), list("service-annotation", *annotations)
		if changed("storage-class") {
			w.StorageClass = class
		}
		if changed("fixed-ids") {
			w.FixedIDs = fixed
		}
		if !given {
			return nil
		}
		return &w
	}
}

// printManifests prints the manifests in a response. It fails if workload settings were requested but the replicas
// ignored them, as earlier releases do.
func (a *replicaClient) printManifests(answer api.ClusterAnswer, requested *api.Workload) error {
	if requested != nil && answer.Workload == nil {
		return errors.New("the replicas run an earlier release, which cannot adapt the manifests: upgrade them first")
	}
	_, err := fmt.Fprint(a.out, answer.Manifests)
	return err
}
