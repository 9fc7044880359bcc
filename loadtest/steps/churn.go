// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/fleetgate/fleetgate/loadtest/load"
	"github.com/fleetgate/fleetgate/loadtest/probe"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

// sampling is the interval between readings of the control plane's usage. It is long because a metrics endpoint counts
// CPU time in steps of 10 ms.
const sampling = 10 * time.Second

// rest makes no changes, and measures what the idle control plane costs.
type rest struct{ For time.Duration }

// settling is how long status updates that an earlier step caused may continue.
const settling = 10 * time.Second

func (s *rest) Estimate() time.Duration { return settling + s.For }

func (s *rest) Run(ctx context.Context, b *study.Bench) error {
	sleep(ctx, settling)
	size := sizeOf(b)
	writes, err := countWrites(ctx, b)
	if err != nil {
		return err
	}
	err = sample(ctx, b, s.For, size)
	b.Record("idle-writes", size, float64(writes()))
	return err
}

// countWrites counts changes to the run's routes until the returned function is called. If nothing else writes routes,
// these are status updates.
func countWrites(ctx context.Context, b *study.Bench) (func() int64, error) {
	author := b.Subject.Load
	only := metav1.ListOptions{LabelSelector: load.RunLabel + "=" + author.Mark.Run}
	routes := author.API.GatewayV1().HTTPRoutes(author.Target.Namespace)
	now, err := routes.List(ctx, only)
	if err != nil {
		return nil, err
	}
	only.ResourceVersion = now.ResourceVersion
	changes, err := routes.Watch(ctx, only)
	if err != nil {
		return nil, err
	}
	var count atomic.Int64
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for event := range changes.ResultChan() {
			switch event.Type {
			case watch.Modified:
				count.Add(1)
			case watch.Error:
				b.Note("Idle writes were counted only until the watch failed: %v", apierrors.FromObject(event.Object))
			}
		}
	}()
	return func() int64 { changes.Stop(); <-ended; return count.Load() }, nil
}

// sample records the control plane's usage for the given time.
func sample(ctx context.Context, b *study.Bench, length time.Duration, size map[string]int) error {
	m, err := newMeter(ctx, b)
	if err != nil {
		return err
	}
	for began := time.Now(); time.Since(began) < length; {
		if !sleep(ctx, min(sampling, length)) {
			return nil
		}
		b.Progress(float64(time.Since(began)) / float64(length))
		if err := m.load(ctx, size); err != nil {
			return err
		}
	}
	return nil
}

// churn changes random routes at a steady rate while it samples the control plane. It also measures how long changes
// take, but probes only one changed route at a time. Otherwise, slower changes would cause more concurrent requests.
type churn struct {
	Rate float64 // changes per second
	For  time.Duration
}

func (s *churn) Estimate() time.Duration { return s.For }

func (s *churn) Run(ctx context.Context, b *study.Bench) error {
	all, size := b.Subject.Load.Routes(), sizeOf(b)
	if len(all) == 0 {
		return errors.New("there are no routes to change: add a `routes` step before this one")
	}
	client := probe.New(b.Subject.Address, b.Subject.Dial)
	defer client.Close()
	// Change the routes in turn, so that each change takes effect before the next change of the same route.
	order := rand.New(rand.NewPCG(b.Seed, 1)).Perm(len(all))
	changing, stop := context.WithCancel(ctx)
	var answers tally
	var asking sync.Mutex
	var work errgroup.Group
	work.Go(func() error {
		defer stop()
		return sample(ctx, b, s.For, size)
	})
	pace := time.NewTicker(time.Duration(float64(time.Second) / s.Rate))
	defer pace.Stop()
	for version := 1; tick(changing, pace); version++ {
		route := all[order[version%len(all)]]
		route.Version = strconv.Itoa(version)
		work.Go(func() error {
			if !asking.TryLock() {
				return b.Subject.Load.Change(ctx, route)
			}
			defer asking.Unlock()
			took, err := measureWrite(ctx, client, route, 5*time.Millisecond, &answers, b.Subject.Load.Change)
			if err == nil && ctx.Err() == nil {
				b.Record("change-visible", size, took.Seconds())
			}
			return err
		})
	}
	err := work.Wait()
	answers.record(b, size)
	return err
}

// tick waits for the next tick. It returns false if ctx is cancelled first.
func tick(ctx context.Context, pace *time.Ticker) bool {
	select {
	case <-ctx.Done():
		return false
	case <-pace.C:
		return true
	}
}
