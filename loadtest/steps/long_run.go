// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
	"github.com/fleetgate/fleetgate/loadtest/result"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

// longRun is a step that keeps one installation busy for hours, and checks that its use of resources levels off. See
// studies/long-run.yaml.
type longRun struct {
	Clusters int
	Tenants  int // in all clusters together
	For      time.Duration
	Rate     float64       // changes per second, in all clusters together
	Restart  time.Duration // the pause between two restarts
	Growth   float64       // the share by which a resource may still grow in the second half; 0 = it is only recorded
}

// longPatience is how long the long run waits for a change, or for something that it has restarted.
const longPatience = 5 * time.Minute

func (s *longRun) Estimate() time.Duration {
	return time.Duration(s.Clusters)*clusterStartTime + 2*time.Duration(s.Tenants)*tenantLoadTime + s.For
}

func (s *longRun) Run(ctx context.Context, b *study.Bench) (err error) {
	if s.Clusters < 1 || s.Tenants < 4*s.Clusters || s.For <= 0 || s.Rate <= 0 || s.Restart <= 0 || s.Growth < 0 {
		return errors.New("want at least one cluster, four tenants for each, and positive for, rate and restart")
	}
	b = b.For(result.Fleetgate)
	r, err := s.install(ctx, b)
	if r != nil {
		defer func() { err = errors.Join(err, r.Down()) }()
	}
	if err != nil {
		return err
	}
	sites := make([]*site, s.Clusters)
	for i := range sites {
		if sites[i], err = newSite(ctx, b, r, i, s.Tenants/s.Clusters); err != nil {
			return fmt.Errorf("preparing the cluster %s: %w", r.Cluster(i).Name, err)
		}
	}
	gauges, err := newGauges(ctx, sites)
	if err != nil {
		return err
	}
	b.Doing("changing and restarting")
	// Work in progress at the end of the run is completed, so only a failure cancels ctx.
	work, ctx := errgroup.WithContext(ctx)
	end := time.Now().Add(s.For)
	for _, one := range sites {
		pause := time.Duration(float64(s.Clusters) / s.Rate * float64(time.Second))
		work.Go(func() error { return untilEnd(ctx, end, pause, one.changeTenant) })
		work.Go(func() error { return untilEnd(ctx, end, s.Restart/4, one.replaceSomething) })
		work.Go(func() error { return untilEnd(ctx, end, requestPause, one.request) })
	}
	random := rand.New(rand.NewPCG(b.Seed, 4))
	work.Go(func() error {
		return untilEnd(ctx, end, s.Restart, func(ctx context.Context) error { return restartOne(ctx, sites, random) })
	})
	work.Go(func() error { return untilEnd(ctx, end, max(s.For/120, 5*time.Second), gauges.read) })
	err = work.Wait()
	for _, one := range sites {
		err = errors.Join(err, one.finish())
	}
	if err != nil || s.Growth == 0 {
		return err
	}
	return gauges.judge(s.Growth)
}

// install starts the clusters, installs Fleetgate in the first, and registers the others. The caller stops a rig that
// is not nil.
func (s *longRun) install(ctx context.Context, b *study.Bench) (*rig.Rig, error) {
	dir, errDir := build.Directory(ctx)
	root, errRoot := build.Root(ctx)
	commit, errCommit := build.Describe(ctx)
	if err := errors.Join(errDir, errRoot, errCommit); err != nil {
		return nil, fmt.Errorf("a local Kubernetes is built from source: %w (run this in the repository)", err)
	}
	b.Note("The control plane is fleetgate\ncommit %s.", commit)
	o, err := build.Options(ctx, rig.Options{Dir: fmt.Sprint(dir, "-long-", os.Getpid()), Clusters: s.Clusters,
		Channel: "standard", Env: []string{"GOGC=300"}}, os.Stderr)
	if err != nil {
		return nil, err
	}
	r, err := rig.Up(ctx, o)
	if err != nil {
		return nil, err
	}
	return r, install.Fleetgate(ctx, r, root+"/deploy/install.yaml", io.Discard)
}

// untilEnd calls do at a steady pace until the end, or until it fails. A slow call delays the next one.
func untilEnd(ctx context.Context, end time.Time, every time.Duration, do func(context.Context) error) error {
	pace := time.NewTicker(every)
	defer pace.Stop()
	running, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	for tick(running, pace) && running.Err() == nil {
		if err := do(ctx); err != nil {
			return err
		}
	}
	return ctx.Err()
}
