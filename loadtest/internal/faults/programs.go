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
const previousRelease = "d03a56da"

// programs has the absolute paths of what a site runs.
type programs struct {
	fleetgate, previous, envoy string
	version                    string // of fleetgate
	kubernetes                 string // the directory of etcd and kube-apiserver
	crds                       []string
}

// first returns the fleetgate with which a rig starts for a trial.
func (p programs) first(trial plan) string {
	if trial.kinds[0].previous {
		return p.previous
	}
	return p.fleetgate
}

func findPrograms(ctx context.Context, fleetgate, previous string, plans []plan) (p programs, err error) {
	root, err := build.Root(ctx)
	if err != nil {
		return p, err
	}
	p.crds, _ = filepath.Glob(filepath.Join(root, "deploy", "crds", "*.yaml")) // the pattern is valid
	own, _ := os.Executable()                                                  // without it, PATH is left
	if p.fleetgate, err = find(fleetgate, filepath.Join(filepath.Dir(own), "fleetgate"), "fleetgate"); err != nil {
		return p, err
	}
	if p.envoy, err = find(os.Getenv("FLEETGATE_ENVOY"), filepath.Join(root, ".cache/envoy/envoy"), "envoy"); err != nil {
		return p, err
	}
	version, err := exec.CommandContext(ctx, p.fleetgate, "version").Output()
	if err != nil {
		return p, fmt.Errorf("%s version: %w", p.fleetgate, err)
	}
	p.version, _, _ = strings.Cut(string(version), "\n")
	if previous != "" {
		p.previous, err = find(previous)
	} else if slices.ContainsFunc(plans, func(p plan) bool { return p.kinds[0].previous }) {
		p.previous, err = build.EarlierProgram(ctx, previousRelease, os.Stderr)
	}
	if err == nil {
		p.kubernetes, err = build.Kubernetes(ctx, os.Stderr)
	}
	return p, err
}

// find returns the absolute path of the program that was chosen, or else of the first of the usual ones that exists.
func find(chosen string, usual ...string) (path string, err error) {
	for _, name := range append(usual, chosen) {
		if path, err = exec.LookPath(cmp.Or(chosen, name)); err == nil {
			return filepath.Abs(path)
		}
	}
	return "", fmt.Errorf("there is no program %s: run the study with make", cmp.Or(append([]string{chosen}, usual...)...))
}
