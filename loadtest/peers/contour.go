// SPDX-License-Identifier: Apache-2.0

package peers

import (
	"context"
	_ "embed"
	"fmt"
	"io"
	"path/filepath"

	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
	"github.com/fleetgate/fleetgate/loadtest/subject"
)

const (
	contourModule    = "loadtest/peers/contour"
	contourPath      = "github.com/projectcontour/contour"
	contourNamespace = "projectcontour"
)

//go:embed contour.yaml
var contourManifest string

// Contour installs Contour on a local Kubernetes cluster from the manifests of its release, with one replica and one
// Envoy, and returns when its Gateway has an address. Its status writes are not throttled.
func Contour(ctx context.Context, r *rig.Rig, progress io.Writer) (subject.Options, error) {
	_, _ = fmt.Fprintln(progress, "build: Contour (the first time, some minutes)")
	if _, err := build.Tool(ctx, contourModule, "contour", contourPath+"/cmd/contour"); err != nil {
		return subject.Options{}, err
	}
	source, err := build.Source(ctx, contourModule, contourPath)
	if err != nil {
		return subject.Options{}, err
	}
	k := install.Kubectl{Rig: r, Cluster: r.Cluster(0), Progress: progress}
	return subject.Options{
		Version:      source.Version,
		Peer:         true,
		HTTPProxies:  true,
		Local:        r,
		Gateway:      contourNamespace + "/contour",
		ControlPlane: contourNamespace + "/contour-*",
		Proxies:      contourNamespace + "/envoy-*",
	}, installContour(ctx, k, filepath.Join(source.Dir, "examples"))
}

func installContour(ctx context.Context, k install.Kubectl, examples string) error {
	apply := func(names ...string) []string {
		args := []string{"apply", "--server-side"}
		for _, name := range names {
			args = append(args, "-f", filepath.Join(examples, name+".yaml"))
		}
		return args
	}
	if err := k.Do(ctx, apply("contour/00-common", "contour/01-crds", "contour/02-rbac", "contour/02-role-contour",
		"contour/02-job-certgen", "contour/02-service-contour", "contour/02-service-envoy")...); err != nil {
		return err
	}
	if err := k.Apply(ctx, contourManifest); err != nil {
		return err
	}
	// The cluster no longer serves these kinds in the API versions that Contour requests.
	const withoutAlphaKinds = `[
		{"op": "add", "path": "/spec/template/spec/containers/0/args/-", "value": "--disable-feature=tlsroutes"},
		{"op": "add", "path": "/spec/template/spec/containers/0/args/-", "value": "--disable-feature=tcproutes"},
		{"op": "add", "path": "/spec/template/spec/containers/0/args/-",
		 "value": "--disable-feature=backendtlspolicies"}]`
	// Containers in the local cluster cannot have their own binary in /bin, so look it up on PATH.
	const fromPath = `{"spec": {"template": {"spec": {"containers": [
		{"name": "shutdown-manager", "command": ["contour"]}]}}}}`
	for _, args := range [][]string{
		{"wait", "--for=condition=Complete", "--timeout=3m", "jobs", "--all"},
		{"delete", "jobs", "--all"}, // The job's pod would count as part of the control plane.
		apply("contour/03-contour", "deployment/03-envoy-deployment"),
		{"scale", "deployments", "--all", "--replicas=0"},
		{"patch", "deployment/contour", "--type=json", "--patch", withoutAlphaKinds},
		{"patch", "deployment/envoy", "--patch", fromPath},
		{"delete", "pods", "--all", "--grace-period=1"}, // Envoy's pod would otherwise drain for five minutes.
		{"scale", "deployments", "--all", "--replicas=1"},
		{"rollout", "status", "--timeout=3m", "deployment/contour", "deployment/envoy"},
		{"wait", "--for=jsonpath={.status.addresses[0].value}", "--timeout=3m", "gateway/contour"},
	} {
		if err := k.Do(ctx, append([]string{"-n", contourNamespace}, args...)...); err != nil {
			return err
		}
	}
	return nil
}
