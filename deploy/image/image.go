// SPDX-License-Identifier: Apache-2.0

// Package image builds Fleetgate's container image without a container engine. The image contains fleetgate, the Envoy
// that it is tested with, and what the two need: a C library, CA certificates and a user. Builds are reproducible: the
// same commit and Go version produce the same digest.
package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/sys/unix"

	"github.com/fleetgate/fleetgate/deploy/internal/program"
)

// Options are the settings of Build.
type Options struct {
	Source        string   // directory of the repository
	Cache         string   // directory for what is downloaded and built, kept between builds
	Layout        string   // directory of the OCI image layout, which is created or replaced
	Architectures []string // as in GOARCH: amd64, arm64
	Release       string   // such as v1.2.3; "" = the tag of the commit, if it has one
	Progress      io.Writer
}

// Nonroot is the user and the group that the image runs as.
const Nonroot = 65532

// Build builds an image for each architecture, writes them to the layout, and returns the digest of their index.
func Build(ctx context.Context, o Options) (v1.Hash, error) {
	stamp, err := program.StampOf(ctx, o.Source, o.Release)
	if err != nil {
		return v1.Hash{}, err
	}
	unlock, err := lock(o.Cache)
	if err != nil {
		return v1.Hash{}, err
	}
	defer unlock()
	target, err := openStore(o.Layout)
	if err != nil {
		return v1.Hash{}, err
	}
	index := mutate.IndexMediaType(empty.Index, types.OCIImageIndex)
	labels := provenance(stamp)
	for _, architecture := range o.Architectures {
		parts, err := o.parts(ctx, architecture)
		if err != nil {
			return v1.Hash{}, err
		}
		program, err := o.program(ctx, stamp, architecture)
		if err != nil {
			return v1.Hash{}, err
		}
		image, err := target.image(architecture, stamp.Time, labels, parts, program)
		if err != nil {
			return v1.Hash{}, fmt.Errorf("build the image for %s: %w", architecture, err)
		}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: image,
			Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: architecture}}})
	}
	index = mutate.Annotations(index, labels).(v1.ImageIndex)
	if err := target.replace(index); err != nil {
		return v1.Hash{}, fmt.Errorf("write the image to %s: %w", o.Layout, err)
	}
	return index.Digest()
}

// lock keeps two builds from using the same cache at the same time. It creates the directory if necessary.
func lock(dir string) (func(), error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("create the cache of the image: %w", err)
	}
	f, err := os.Open(dir)
	if err != nil {
		return nil, fmt.Errorf("lock the cache of the image: %w", err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX); err != nil {
		return nil, errors.Join(fmt.Errorf("lock the cache of the image: %w", err), f.Close())
	}
	return func() { _ = f.Close() }, nil
}

// image returns the image whose layers contain the given directories, the first one lowest.
func (s *store) image(architecture string, created time.Time, labels map[string]string, dirs ...string) (v1.Image,
	error) {
	image := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	image, err := mutate.ConfigFile(image, &v1.ConfigFile{
		OS: "linux", Architecture: architecture, Created: v1.Time{Time: created}, RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{
			User: fmt.Sprintf("%d:%d", Nonroot, Nonroot), Entrypoint: []string{"/" + programPath}, Labels: labels,
			Env: []string{"PATH=/usr/local/bin"},
		},
	})
	if err != nil {
		return nil, err
	}
	for _, dir := range dirs {
		layer, err := s.layer(dir)
		if err != nil {
			return nil, err
		}
		image, err = mutate.Append(image, mutate.Addendum{Layer: layer,
			History: v1.History{Created: v1.Time{Time: created}, CreatedBy: "deploy/image"}})
		if err != nil {
			return nil, err
		}
	}
	return image, nil
}

// provenance returns the image's labels (https://specs.opencontainers.org/image-spec/annotations). The licences include
// those of the C library and the certificates.
func provenance(stamp program.Stamp) map[string]string {
	labels := map[string]string{
		"org.opencontainers.image.title":       "Fleetgate",
		"org.opencontainers.image.description": "One control plane for the Envoy gateways of many Kubernetes clusters",
		"org.opencontainers.image.source":      "https://github.com/fleetgate/fleetgate",
		"org.opencontainers.image.licenses":    "Apache-2.0 AND LGPL-2.1-or-later AND MPL-2.0",
		"org.opencontainers.image.version":     stamp.Version(),
	}
	if stamp.Commit != "" {
		labels["org.opencontainers.image.revision"] = stamp.Commit
		labels["org.opencontainers.image.created"] = stamp.Time.Format(time.RFC3339)
	}
	return labels
}
