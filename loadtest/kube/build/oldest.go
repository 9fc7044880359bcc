// SPDX-License-Identifier: Apache-2.0

package build

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
)

// The oldest versions that deploy/docs/install.md names as supported.
const (
	OldestKubernetes = "v1.30.3" // deploy/fetch.py pins its package
	OldestGatewayAPI = "v1.4.0"

	oldestGatewayAPISum = "h1:ZwlNM6zOHq0h3WUX2gfByPs2yAEsy/EenYJB78jpQfQ="
)

// Oldest changes the result of Options, so that clusters run the oldest supported Kubernetes, with the standard channel
// of the oldest supported Gateway API. etcd and kubectl stay the same.
func Oldest(ctx context.Context, o rig.Options, progress io.Writer) (rig.Options, error) {
	var err error
	if o.Binaries, err = oldestKubernetes(ctx, o.Binaries, progress); err != nil {
		return o, err
	}
	o.Channel = "standard"
	o.CRDs, err = oldestCRDs(ctx)
	return o, err
}

// oldestKubernetes returns a directory with the binaries of the oldest supported Kubernetes. etcd and kubectl are links
// into newest, the directory that the Kubernetes function returns.
func oldestKubernetes(ctx context.Context, newest string, progress io.Writer) (string, error) {
	dir, unlock, err := lockedCache(ctx, OldestKubernetes)
	if err != nil {
		return "", err
	}
	defer unlock()
	if present(dir, "kubectl") { // kubectl is linked last, so the directory is complete.
		return dir, nil
	}
	root, err := Root(ctx)
	if err != nil {
		return "", err
	}
	_, _ = fmt.Fprintf(progress, "fetch: Kubernetes %s (once)\n", OldestKubernetes)
	python := cmp.Or(os.Getenv("PYTHON"), "python3")
	if _, err := output(ctx, root, python, "deploy/fetch.py", "kubernetes", dir); err != nil {
		return "", err
	}
	for _, name := range []string{"etcd", "kubectl"} {
		link := filepath.Join(dir, name)
		if err := os.Remove(link); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", fmt.Errorf("link %s: %w", name, err)
		}
		if err := os.Symlink(filepath.Join(newest, name), link); err != nil {
			return "", fmt.Errorf("link %s: %w", name, err)
		}
	}
	return dir, nil
}

// oldestCRDs returns the CRD files of the oldest supported Gateway API. It downloads the module outside of the
// repository, so that go.sum does not change.
func oldestCRDs(ctx context.Context) ([]string, error) {
	const module = "sigs.k8s.io/gateway-api@" + OldestGatewayAPI
	text, err := output(ctx, os.TempDir(), "go", "mod", "download", "-json", module)
	if err != nil {
		return nil, err
	}
	var m struct{ Dir, Sum string }
	if err := json.Unmarshal([]byte(text), &m); err != nil {
		return nil, fmt.Errorf("read where the source of %s is: %w", module, err)
	}
	if m.Sum != oldestGatewayAPISum {
		return nil, fmt.Errorf("%s has the checksum %s, not %s: do not use it", module, m.Sum, oldestGatewayAPISum)
	}
	return filepath.Glob(filepath.Join(m.Dir, "config", "crd", "standard", "gateway.*.yaml"))
}
