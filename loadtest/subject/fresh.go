// SPDX-License-Identifier: Apache-2.0

package subject

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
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
	// Beside is the directory of the shared local Kubernetes ("" = the default). New clusters get one next to it.
	Beside   string
	Progress io.Writer

	built *rig.Options // nil until the first start
}

// Installer installs a control plane with a Gateway on a local cluster, and returns where to find it.
type Installer func(ctx context.Context, r *rig.Rig, progress io.Writer) (Options, error)

// Fleetgate returns a starter of Fleetgate with one Envoy.
func (c *Clusters) Fleetgate() study.Starter {
	return c.starter(result.Fleetgate, func(ctx context.Context, r *rig.Rig, progress io.Writer) (Options, error) {
		return Options{Local: r}, prepare(ctx, r, progress, freshManifest)
	})
}

// Peer returns a starter of another control plane.
func (c *Clusters) Peer(name string, in Installer) study.Starter {
	s := c.starter(name, in)
	s.Peer = true
	return s
}

func (c *Clusters) starter(name string, in Installer) study.Starter {
	return study.Starter{Name: name, Start: func(ctx context.Context) (*study.Subject, func() error, error) {
		_, _ = fmt.Fprintf(c.Progress, "\nstarting a new local Kubernetes for %s\n", name)
		r, err := c.up(ctx)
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

func (c *Clusters) up(ctx context.Context) (*rig.Rig, error) {
	if c.built == nil {
		dir, err := directory(ctx, c.Beside)
		if err == nil {
			dir, err = filepath.Abs(dir)
		}
		if err != nil {
			return nil, err
		}
		o := rig.Options{Dir: dir + "-fresh", Clusters: 1, Channel: "standard", Env: lessGarbageCollection}
		if o, err = build.Options(ctx, o, c.Progress); err != nil {
			return nil, err
		}
		c.built = &o
	}
	return rig.Up(ctx, *c.built)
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
