package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// imagePlaceholderPattern matches the placeholder image name "fleetgate" in the manifests, both as the image of the
// replicas and as the image of the Envoy pods that the replicas create.
var imagePlaceholderPattern = regexp.MustCompile(`(?m)(^ *image: |FLEETGATE_FLEET_IMAGE, value: )fleetgate(\}?)$`)

// copyWithImageReference copies a file, and replaces the placeholder image name in it with the given image reference.
// It fails unless the placeholder occurs exactly the given number of times.
func copyWithImageReference(from, to, reference string, times int) error {
	content, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	if found := len(imagePlaceholderPattern.FindAll(content, -1)); found != times {
		return fmt.Errorf("%s names the image fleetgate %d times, and %d were expected", from, found, times)
	}
	return os.WriteFile(to, imagePlaceholderPattern.ReplaceAll(content, []byte(`${1}"`+reference+`"${2}`)), 0o644)
}

// writeManifests writes the files for kubectl apply.
func (r *release) writeManifests(reference string) error {
	files, err := filepath.Glob(filepath.Join("deploy", "install*.yaml"))
	for _, file := range files {
		err = errors.Join(err, copyWithImageReference(file, filepath.Join(r.outDir, filepath.Base(file)), reference, 2))
	}
	return err
}

// packageChart packages the Helm chart, with the given image reference as the chart's default image.
func (r *release) packageChart(ctx context.Context, reference string) error {
	dir := filepath.Join(r.workDir, "chart")
	if err := runQuietly(exec.CommandContext(ctx, "cp", "-RL", filepath.Join("deploy", "chart"), dir)); err != nil {
		return err
	}
	values := filepath.Join(dir, "values.yaml")
	if err := copyWithImageReference(values, values, reference, 1); err != nil {
		return err
	}
	return runQuietly(exec.CommandContext(ctx, r.helmPath, "package", dir, "--destination", r.outDir,
		"--version", strings.TrimPrefix(r.Version(), "v"), "--app-version", r.Version()))
}
