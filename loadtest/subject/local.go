// SPDX-License-Identifier: Apache-2.0

package subject

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
)

// What studies need in a local Kubernetes cluster: a backend, and a Gateway for routes of all namespaces.
var (
	//go:embed backend.yaml
	backendManifest string
	//go:embed local.yaml
	gatewayManifest string
)

// LocalNamespace and LocalGateway are the names in the manifests.
const (
	LocalNamespace = "loadtest"
	LocalGateway   = "fleetgate"
)

// StartLocal returns the local Kubernetes cluster of a directory ("" = the default of loadtest/kube) with Fleetgate
// installed. If none is running, it starts one, which runs until stop is called or this process ends.
func StartLocal(ctx context.Context, dir string, progress io.Writer) (r *rig.Rig, stop func() error, err error) {
	if dir, err = directory(ctx, dir); err != nil {
		return nil, nil, err
	}
	stop = func() error { return nil }
	r, err = rig.Attach(dir)
	if errors.Is(err, rig.ErrNotRunning) {
		if r, err = start(ctx, dir, progress); err == nil {
			stop = r.Down
		}
	}
	if err != nil {
		return nil, nil, err
	}
	if err := prepare(ctx, r, progress, backendManifest, gatewayManifest); err != nil {
		return nil, nil, errors.Join(err, stop())
	}
	return r, stop, nil
}

func directory(ctx context.Context, dir string) (string, error) {
	if dir != "" {
		return dir, nil
	}
	dir, err := build.Directory(ctx)
	if err != nil {
		return "", fmt.Errorf("a local Kubernetes is built from source: %w (run this in the repository)", err)
	}
	return dir, nil
}

func start(ctx context.Context, dir string, progress io.Writer) (*rig.Rig, error) {
	_, _ = fmt.Fprintln(progress, "starting a local Kubernetes, which stops with this command "+
		"(to keep one running: make kube && bin/kube up --detach)")
	o, err := build.Options(ctx, rig.Options{Dir: dir, Clusters: 1, Channel: "standard"}, progress)
	if err != nil {
		return nil, err
	}
	return rig.Up(ctx, o)
}

// prepare installs Fleetgate if it is missing, and returns when the Gateway is programmed.
func prepare(ctx context.Context, r *rig.Rig, progress io.Writer, manifests ...string) error {
	k := install.Kubectl{Rig: r, Cluster: r.Cluster(0), Progress: io.Discard}
	installed, err := k.Ask(ctx, "get", "statefulsets", "-n", install.Namespace, "-o", "name")
	if err != nil {
		return err
	}
	if installed == "" {
		_, _ = fmt.Fprintln(progress, "installing Fleetgate in it")
		root, err := build.Root(ctx)
		if err != nil {
			return err
		}
		if err := install.Fleetgate(ctx, r, filepath.Join(root, "deploy", "install.yaml"), progress); err != nil {
			return err
		}
	}
	if err := k.Apply(ctx, strings.Join(manifests, "---\n")); err != nil {
		return err
	}
	for _, wait := range [][]string{
		{"--for=condition=Available", "deployment/backend"},
		{"--for=condition=Programmed", "gateway/" + LocalGateway},
	} {
		if _, err := k.Ask(ctx, append([]string{"-n", LocalNamespace, "wait", "--timeout=3m"},
			wait...)...); err != nil {
			return err
		}
	}
	return nil
}
