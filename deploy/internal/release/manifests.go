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

// imagePlaceholder matches the placeholder image name in the manifests, both for the replicas and for the Envoys that
// they run.
var imagePlaceholder = regexp.MustCompile(`(?m)(^ *image: |FLEETGATE_FLEET_IMAGE, value: )fleetgate(\}?)$`)

// setImage copies a file, and puts an image in place of the placeholder, which must occur a given number of times.
func setImage(from, to, reference string, times int) error {
	content, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	if found := len(imagePlaceholder.FindAll(content, -1)); found != times {
		return fmt.Errorf("%s names the image fleetgate %d times, and %d were expected", from, found, times)
	}
	return os.WriteFile(to, imagePlaceholder.ReplaceAll(content, []byte(`${1}"`+reference+`"${2}`)), 0o644)
}

// writeManifests writes the files for kubectl apply.
func (r *release) writeManifests(reference string) error {
	files, err := filepath.Glob(filepath.Join("deploy", "install*.yaml"))
	for _, file := range files {
		err = errors.Join(err, setImage(file, filepath.Join(r.outDir, filepath.Base(file)), reference, 2))
	}
	return err
}

// packageChart packages the chart, with the image as its default.
func (r *release) packageChart(ctx context.Context, reference string) error {
	dir := filepath.Join(r.workDir, "chart")
	if err := execute(exec.CommandContext(ctx, "cp", "-RL", filepath.Join("deploy", "chart"), dir)); err != nil {
		return err
	}
	values := filepath.Join(dir, "values.yaml")
	if err := setImage(values, values, reference, 1); err != nil {
		return err
	}
	return execute(exec.CommandContext(ctx, r.helm, "package", dir, "--destination", r.outDir,
		"--version", strings.TrimPrefix(r.Version(), "v"), "--app-version", r.Version()))
}
