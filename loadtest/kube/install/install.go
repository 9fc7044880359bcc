// SPDX-License-Identifier: Apache-2.0

// Package install installs Fleetgate in the clusters of a rig as an operator does: with kubectl and the manifests in
// deploy.
package install

import (
	"context"
	"io"
	"path/filepath"

	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
)

// Namespace is the namespace in deploy/install.yaml.
const Namespace = "fleetgate-system"

// Fleetgate installs a manifest in the first cluster, makes the others its member clusters, and waits until the
// replicas are ready.
func Fleetgate(ctx context.Context, r *rig.Rig, manifest string, progress io.Writer) error {
	k := Kubectl{Rig: r, Cluster: r.Cluster(0), Progress: progress}
	if err := k.Do(ctx, "apply", "--server-side", "-f", manifest); err != nil {
		return err
	}
	if len(r.State().Clusters) > 1 {
		if err := k.join(ctx); err != nil {
			return err
		}
	}
	return k.Do(ctx, "-n", Namespace, "rollout", "status", "statefulset/fleetgate", "--timeout=4m")
}

// InferencePoolCRD installs the CRD of InferencePools in every cluster.
func InferencePoolCRD(ctx context.Context, r *rig.Rig, progress io.Writer) error {
	root, err := build.Root(ctx)
	if err != nil {
		return err
	}
	crd := filepath.Join(root, "deploy/experimental/inference.networking.k8s.io_inferencepools.yaml")
	for _, c := range r.State().Clusters {
		k := Kubectl{Rig: r, Cluster: c, Progress: progress}
		if err := k.Do(ctx, "apply", "--server-side", "-f", crd); err != nil {
			return err
		}
		// Unlike --for=condition, this form accepts a CRD that has no conditions yet.
		const accepted = "--for=jsonpath={.status.acceptedNames.kind}=InferencePool"
		if err := k.Do(ctx, "wait", accepted, "-f", crd, "--timeout=4m"); err != nil {
			return err
		}
	}
	return nil
}

// join makes all clusters but the first member clusters, by a Secret for each.
func (k Kubectl) join(ctx context.Context) error {
	root, err := build.Root(ctx)
	if err != nil {
		return err
	}
	if err := k.Do(ctx, "apply", "-f", filepath.Join(root, "deploy/examples/clusters/load-balancer.yaml")); err != nil {
		return err
	}
	const ingress = "{.status.loadBalancer.ingress[0].ip}"
	if err := k.Do(ctx, "-n", Namespace, "wait", "service/fleetgate-elsewhere", "--for=jsonpath="+ingress,
		"--timeout=4m"); err != nil {
		return err
	}
	address, err := k.Ask(ctx, "-n", Namespace, "get", "service/fleetgate-elsewhere", "-o", "jsonpath="+ingress)
	if err != nil {
		return err
	}
	crds := filepath.Join(root, "deploy", "crds")
	if k.Rig.State().Channel != "none" { // these clusters already have the Gateway API's CRDs
		crds = filepath.Join(crds, "fleetgate.io_*.yaml")
	}
	for _, c := range k.Rig.State().Clusters[1:] {
		of := k
		of.Cluster = c
		if err := of.Do(ctx, "apply", "--server-side", "-f", crds); err != nil {
			return err
		}
		for _, args := range [][]string{
			{"create", "secret", "generic", c.Name, "--from-file=kubeconfig=" + c.NodeKubeconfig},
			{"annotate", "secret", c.Name, "fleetgate.io/xds=" + address + ":18000"},
			{"label", "secret", c.Name, "fleetgate.io/cluster=" + c.Name},
		} {
			if err := k.Do(ctx, append([]string{"-n", Namespace}, args...)...); err != nil {
				return err
			}
		}
	}
	return nil
}
