// SPDX-License-Identifier: Apache-2.0

// Package peers installs other control planes next to Fleetgate on a local Kubernetes cluster, so that one run measures
// all of them with the same API server, the same Envoy and the same load on the machine.
//
// Each peer is built from its own module in a directory below, so that it uses the dependencies of its release, and
// Fleetgate uses none of them.
package peers

import (
	"context"
	_ "embed"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
	"github.com/fleetgate/fleetgate/loadtest/subject"
)

const (
	envoyGatewayModule    = "loadtest/peers/envoygateway"
	envoyGatewayPath      = "github.com/envoyproxy/gateway"
	envoyGatewayNamespace = "envoy-gateway-system"
)

//go:embed envoygateway.yaml
var envoyGatewayManifest string

// EnvoyGateway installs Envoy Gateway on a local Kubernetes cluster with the Helm chart of its release, and returns
// when its Gateway is programmed. It keeps an existing installation. The first build on a machine takes a quarter of an
// hour.
//
// All settings are the chart's defaults, except that the Envoys have the same version as Fleetgate's. One default
// matters to studies: Envoy Gateway sends at most 50 requests a second to the API server, which limits how fast it
// writes status.
func EnvoyGateway(ctx context.Context, r *rig.Rig, progress io.Writer) (subject.Options, error) {
	return envoyGateway(ctx, r, progress)
}

// tuned contains the settings with which Envoy Gateway does best with thousands of tenants: status writes are not
// throttled, it does not log each object that it reads, and the names of its Listeners do not depend on tenants.
var tuned = []string{
	"--set", "config.envoyGateway.provider.kubernetes.client.rateLimit.qps=1000",
	"--set", "config.envoyGateway.provider.kubernetes.client.rateLimit.burst=2000",
	"--set", "config.envoyGateway.logging.level.default=warn",
	"--set", "config.envoyGateway.runtimeFlags.enabled={XDSNameSchemeV2}",
}

// TunedEnvoyGateway is like EnvoyGateway, with the settings that suit thousands of tenants.
func TunedEnvoyGateway(ctx context.Context, r *rig.Rig, progress io.Writer) (subject.Options, error) {
	return envoyGateway(ctx, r, progress, tuned...)
}

func envoyGateway(ctx context.Context, r *rig.Rig, progress io.Writer, settings ...string) (subject.Options, error) {
	k := install.Kubectl{Rig: r, Cluster: r.Cluster(0), Progress: progress}
	_, _ = fmt.Fprintln(k.Progress, "build: Envoy Gateway and Helm (the first time, a quarter of an hour on two cores)")
	if _, err := build.Tool(ctx, envoyGatewayModule, "envoy-gateway", envoyGatewayPath+
		"/cmd/envoy-gateway"); err != nil {
		return subject.Options{}, err
	}
	source, err := build.Source(ctx, envoyGatewayModule, envoyGatewayPath)
	if err != nil {
		return subject.Options{}, err
	}
	chart := filepath.Join(source.Dir, "charts", "gateway-helm")
	if err := installChart(ctx, k, chart, source.Version, settings); err != nil {
		return subject.Options{}, err
	}
	if err := k.Apply(ctx, envoyGatewayManifest); err != nil {
		return subject.Options{}, err
	}
	programmed := []string{"wait", "--for=condition=Programmed", "gateway/envoy-gateway", "--timeout=3m"}
	return subject.Options{
		Version:      source.Version,
		Peer:         true,
		Local:        r,
		Gateway:      envoyGatewayNamespace + "/envoy-gateway",
		ControlPlane: envoyGatewayNamespace + "/envoy-gateway-*",
		Proxies:      envoyGatewayNamespace + "/envoy-" + envoyGatewayNamespace + "-*",
	}, k.Do(ctx, append(programmed, "-n", envoyGatewayNamespace)...)
}

// installChart installs the chart from the source of a release. The values file there is a template without the image.
func installChart(ctx context.Context, k install.Kubectl, chart, version string, settings []string) error {
	helm, err := build.Tool(ctx, envoyGatewayModule, "helm", "helm.sh/helm/v3/cmd/helm")
	if err != nil {
		return err
	}
	// Install the chart's CRDs without those of the Gateway API, which the cluster already has.
	crds := filepath.Join(chart, "charts", "crds", "crds", "generated")
	if err := k.Do(ctx, "apply", "--server-side", "-f", crds); err != nil {
		return err
	}
	_, _ = fmt.Fprintf(k.Progress, "%s: helm upgrade --install envoy-gateway (%s)\n", k.Cluster.Name, version)
	code, err := k.Rig.Run(ctx, rig.Command{
		Args: append([]string{
			helm, "upgrade", "--install", "envoy-gateway", chart, "--wait", "--timeout=3m", "--hide-notes",
			"--namespace", envoyGatewayNamespace, "--create-namespace",
			"--values", filepath.Join(chart, "values.tmpl.yaml"),
			"--set", "crds.enabled=false",
			"--set", "global.images.envoyGateway.image=docker.io/envoyproxy/gateway:" + version,
			"--set", "global.images.envoyGateway.pullPolicy=IfNotPresent",
		}, settings...),
		Env:    append(os.Environ(), "KUBECONFIG="+k.Cluster.NodeKubeconfig),
		Stdout: os.Stderr, Stderr: os.Stderr,
	})
	if err != nil {
		return err
	}
	if code != 0 {
		return fmt.Errorf("helm ended with exit code %d (see the pods of %s)", code, envoyGatewayNamespace)
	}
	// Studies wait until all pods are ready, and the pod of a completed job never is.
	return k.Do(ctx, "-n", envoyGatewayNamespace, "delete", "jobs", "--all")
}
