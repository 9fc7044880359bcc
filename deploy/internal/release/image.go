package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"

	"github.com/fleetgate/fleetgate/deploy/image"
)

// validate rejects settings that would otherwise fail only after minutes of building.
func (r *release) validate() error {
	if _, err := name.NewRepository(r.repository); err != nil {
		return fmt.Errorf("image %q: want a name without tag or digest, such as registry.example/fleetgate",
			r.repository)
	}
	if r.push && !strings.Contains(r.repository, "/") {
		return errors.New("name the image with its registry to push it, as in IMAGE=registry.example/fleetgate")
	}
	chart, err := name.NewRepository(r.chartsPath() + "/fleetgate")
	if image, _ := name.NewRepository(r.repository); err != nil || chart.Name() == image.Name() {
		return fmt.Errorf("charts %q: want a path that does not hold the image, such as registry.example/charts", r.charts)
	}
	return nil
}

func (r *release) imageLayoutDir() string { return filepath.Join(r.workDir, "image") }

// buildImage builds the image with its SBOMs, and the manifests and the chart that install it.
func (r *release) buildImage(ctx context.Context) error {
	fmt.Fprintln(os.Stderr, "build: the image (the first time takes some minutes)")
	source, err := os.Getwd()
	if err != nil {
		return err
	}
	digest, err := image.Build(ctx, image.Options{Source: source, Cache: filepath.Join(source, ".cache", "image"),
		Layout: r.imageLayoutDir(), Architectures: architectures, Release: r.Release, Progress: os.Stderr})
	if err != nil {
		return err
	}
	if err := r.writeTar(r.imageLayoutDir(), r.outputPath("image.tar")); err != nil {
		return err
	}
	for _, architecture := range architectures {
		root := filepath.Join(r.workDir, "image_"+architecture)
		if _, err := image.Unpack(r.imageLayoutDir(), architecture, root); err != nil {
			return err
		}
		if err := r.writeImageSBOM(ctx, root, "image_"+architecture); err != nil {
			return err
		}
	}
	reference := r.repository + "@" + digest.String()
	return errors.Join(r.writeManifests(reference), r.packageChart(ctx, reference))
}

// pushImageIfRequested pushes the image if -push is set.
func (r *release) pushImageIfRequested(ctx context.Context) error {
	if !r.push {
		return nil
	}
	pushed, err := image.Push(ctx, r.imageLayoutDir(), r.repository+":"+r.Version())
	if err == nil {
		fmt.Fprintln(os.Stderr, "pushed:", pushed)
	}
	return err
}
