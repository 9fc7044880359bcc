// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/loadtest/kube/build"
)

// previousRelease is the commit from which upgrades begin.
const previousRelease = "942debe7"

// programPaths holds the absolute paths of the programs and CRDs that a testbed uses.
type programPaths struct {
	fleetgate, previous, envoy string
	version                    string // the version of the fleetgate binary
	kubernetesDir              string // the directory of etcd and kube-apiserver
	crds                       []string
}

// initialBinary returns the fleetgate binary that a rig must start with for a trial.
func (p programPaths) initialBinary(trial trialPlan) string {
	if trial.kinds[0].needsPrevious {
		return p.previous
	}
	return p.fleetgate
}

func findPrograms(ctx context.Context, fleetgate, previous string, plans []trialPlan) (p programPaths, err error) {
	root, err := build.Root(ctx)
	if err != nil {
		return p, err
	}
	p.crds, _ = filepath.Glob(filepath.Join(root, "deploy", "crds", "*.yaml")) // the pattern is valid
	// On error, findProgram falls back to PATH.
	own, _ := os.Executable()
	if p.fleetgate, err = findProgram(fleetgate, filepath.Join(filepath.Dir(own), "fleetgate"), "fleetgate"); err != nil {
		return p, err
	}
	p.envoy, err = findProgram(os.Getenv("FLEETGATE_ENVOY"), filepath.Join(root, ".cache/envoy/envoy"), "envoy")
	if err != nil {
		return p, err
	}
	version, err := exec.CommandContext(ctx, p.fleetgate, "version").Output()
	if err != nil {
		return p, fmt.Errorf("%s version: %w", p.fleetgate, err)
	}
	p.version, _, _ = strings.Cut(string(version), "\n")
	if previous != "" {
		p.previous, err = findProgram(previous)
	} else if slices.ContainsFunc(plans, func(p trialPlan) bool { return p.kinds[0].needsPrevious }) {
		p.previous, err = build.EarlierProgram(ctx, previousRelease, os.Stderr)
	}
	if err == nil {
		p.kubernetesDir, err = build.Kubernetes(ctx, os.Stderr)
	}
	return p, err
}

// findProgram returns the absolute path of the chosen program. If chosen is empty, it returns the first path in usual
// that exists.
func findProgram(chosen string, usual ...string) (path string, err error) {
	for _, name := range append(usual, chosen) {
		if path, err = exec.LookPath(cmp.Or(chosen, name)); err == nil {
			return filepath.Abs(path)
		}
	}
	return "", fmt.Errorf("there is no program %s: run the study with make", cmp.Or(append([]string{chosen}, usual...)...))
}
