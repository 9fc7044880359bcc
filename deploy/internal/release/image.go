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

// check refuses settings that would fail only after minutes of building.
func (r *release) check() error {
	if _, err := name.NewRepository(r.repository); err != nil {
		return fmt.Errorf("image %q: want a name without tag or digest, such as registry.example/fleetgate",
			r.repository)
	}
	if r.push && !strings.Contains(r.repository, "/") {
		return errors.New("name the image with its registry to push it, as in IMAGE=registry.example/fleetgate")
	}
	return nil
}

func (r *release) layout() string { return filepath.Join(r.work, "image") }

// image builds the image with its SBOMs, and the manifests and the chart that install it.
func (r *release) image(ctx context.Context) error {
	fmt.Fprintln(os.Stderr, "build: the image (the first time takes some minutes)")
	source, err := os.Getwd()
	if err != nil {
		return err
	}
	digest, err := image.Build(ctx, image.Options{Source: source, Cache: filepath.Join(source, ".cache", "image"),
		Layout: r.layout(), Architectures: architectures, Release: r.Release, Progress: os.Stderr})
	if err != nil {
		return err
	}
	if err := r.pack(r.layout(), r.file("image.tar")); err != nil {
		return err
	}
	for _, architecture := range architectures {
		root := filepath.Join(r.work, "image_"+architecture)
		if _, err := image.Unpack(r.layout(), architecture, root); err != nil {
			return err
		}
		if err := r.imageSBOM(ctx, root, "image_"+architecture); err != nil {
			return err
		}
	}
	reference := r.repository + "@" + digest.String()
	return errors.Join(r.manifests(reference), r.chart(ctx, reference))
}

// publish pushes the image, if the user has asked for that.
func (r *release) publish(ctx context.Context) error {
	if !r.push {
		return nil
	}
	pushed, err := image.Push(ctx, r.layout(), r.repository+":"+r.Version())
	if err == nil {
		fmt.Fprintln(os.Stderr, "pushed:", pushed)
	}
	return err
}
