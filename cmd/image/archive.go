// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

// writeArchive writes a single-architecture image to a file, and returns the image reference for pods. The file has the
// format of `docker save`, because minikube's Docker may not read an OCI layout.
//
// The reference includes a registry host, because runtimes expand short names differently. Its tag is derived from the
// content, so a new build replaces the pods. With the tag latest, or no tag, the kubelet would try to pull the image.
func writeArchive(file, dir string, digest v1.Hash) (string, error) {
	image, err := firstImage(dir, digest)
	if err != nil {
		return "", fmt.Errorf("read the image in %s: %w", dir, err)
	}
	id, err := image.ConfigName()
	if err != nil {
		return "", fmt.Errorf("read the image in %s: %w", dir, err)
	}
	tag, err := name.NewTag("localhost/fleetgate:" + id.Hex[:12])
	if err != nil {
		return "", err
	}
	if err := tarball.WriteToFile(file, tag, image); err != nil {
		return "", fmt.Errorf("write the archive: %w", err)
	}
	return tag.String(), nil
}

// firstImage returns the first image of the index with a digest, in the layout in dir.
func firstImage(dir string, digest v1.Hash) (v1.Image, error) {
	top, err := layout.ImageIndexFromPath(dir)
	if err != nil {
		return nil, err
	}
	index, err := top.ImageIndex(digest)
	if err != nil {
		return nil, err
	}
	list, err := index.IndexManifest()
	if err != nil {
		return nil, err
	}
	return index.Image(list.Manifests[0].Digest)
}
