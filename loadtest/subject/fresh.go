// SPDX-License-Identifier: Apache-2.0

package subject

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"

	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
	"github.com/fleetgate/fleetgate/loadtest/load"
	"github.com/fleetgate/fleetgate/loadtest/result"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

//go:embed fresh.yaml
var freshManifest string

// lessGarbageCollection lets Kubernetes use more memory and less CPU, which it shares with the subject.
var lessGarbageCollection = []string{"GOGC=400", "GOMEMLIMIT=5GiB"}

// Clusters starts subjects on new local clusters, one at a time.
type Clusters struct {
	// Beside is the directory of the shared local Kubernetes cluster, or "" for the default. New clusters use a
	// directory next to it.
	Beside   string
	Progress io.Writer

	cachedOptions *rig.Options // nil until the first start
}

// Installer installs a control plane and a Gateway on a local cluster, and returns the options for finding them.
type Installer func(ctx context.Context, r *rig.Rig, progress io.Writer) (Options, error)

// Fleetgate returns a starter for Fleetgate with one Envoy.
func (c *Clusters) Fleetgate() study.Starter {
	return c.starter(result.Fleetgate, func(ctx context.Context, r *rig.Rig, progress io.Writer) (Options, error) {
		return Options{Local: r}, prepare(ctx, r, progress, freshManifest)
	})
}

// Peer returns a starter for another control plane, which Fleetgate is compared with.
func (c *Clusters) Peer(name string, in Installer) study.Starter {
	s := c.starter(name, in)
	s.Peer = true
	return s
}

// Release returns a starter for Fleetgate at an earlier commit, installed from that commit's manifests. The subject
// counts as a peer, and is named after the commit.
func (c *Clusters) Release(commit string) study.Starter {
	return c.releaseStarter(commit, freshManifest)
}

// ReleaseBesideLocal is like Release, but creates the same Gateway as StartLocal.
func (c *Clusters) ReleaseBesideLocal(commit string) study.Starter {
	return c.releaseStarter(commit, gatewayManifest)
}

func (c *Clusters) releaseStarter(commit, gateway string) study.Starter {
	start := func(ctx context.Context) (*study.Subject, func() error, error) {
		o, err := c.options(ctx)
		if err != nil {
			return nil, nil, err
		}
		release, err := build.Earlier(ctx, commit, o.Images["fleetgate"], c.Progress)
		if err != nil {
			return nil, nil, err
		}
		o.Images = maps.Clone(o.Images)
		o.Images["fleetgate"] = release.Image
		earlier := &Clusters{Progress: c.Progress, cachedOptions: &o}
		s, stop, err := earlier.starter(commit, func(ctx context.Context, r *rig.Rig, w io.Writer) (Options, error) {
			manifest := filepath.Join(release.Source, "deploy", "install.yaml")
			if err := install.Fleetgate(ctx, r, manifest, w); err != nil {
				return Options{}, err
			}
			return Options{Local: r, Peer: true, Version: commit}, prepare(ctx, r, w, gateway)
		}).Start(ctx)
		if err == nil {
			s.Name = commit
		}
		return s, stop, err
	}
	return study.Starter{Name: commit, Peer: true, Start: start}
}

func (c *Clusters) starter(name string, in Installer) study.Starter {
	return study.Starter{Name: name, Start: func(ctx context.Context) (*study.Subject, func() error, error) {
		_, _ = fmt.Fprintf(c.Progress, "\nstarting a new local Kubernetes for %s\n", name)
		r, err := c.startCluster(ctx)
		if err != nil {
			return nil, nil, err
		}
		s, err := c.install(ctx, r, in)
		if err != nil {
			return nil, nil, errors.Join(err, r.Down())
		}
		return s, r.Down, nil
	}}
}

func (c *Clusters) startCluster(ctx context.Context) (*rig.Rig, error) {
	o, err := c.options(ctx)
	if err != nil {
		return nil, err
	}
	return rig.Up(ctx, o)
}

// options returns the options for new clusters. The first call builds the binaries and images that the clusters run.
func (c *Clusters) options(ctx context.Context) (o rig.Options, err error) {
	if c.cachedOptions != nil {
		return *c.cachedOptions, nil
	}
	dir, err := directory(ctx, c.Beside)
	if err == nil {
		dir, err = filepath.Abs(dir)
	}
	if err != nil {
		return o, err
	}
	o = rig.Options{Dir: dir + "-fresh", Clusters: 1, Channel: "standard", Env: lessGarbageCollection}
	if o, err = build.Options(ctx, o, c.Progress); err == nil {
		c.cachedOptions = &o
	}
	return o, err
}

func (c *Clusters) install(ctx context.Context, r *rig.Rig, in Installer) (*study.Subject, error) {
	k := install.Kubectl{Rig: r, Cluster: r.Cluster(0), Progress: io.Discard}
	if err := k.Apply(ctx, backendManifest); err != nil {
		return nil, err
	}
	where, err := in(ctx, r, c.Progress)
	if err != nil {
		return nil, err
	}
	return Find(ctx, where, load.Mark{Run: "fresh"})
}
