// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/fleetgate/fleetgate/loadtest/load"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

// changeRoute switches a route between two backends and changes its header filter, under continuous requests. No
// request may fail.
type changeRoute struct {
	Count int
	Every time.Duration // between changes; longer if a change takes longer
}

func (s *changeRoute) Estimate() time.Duration {
	return time.Duration(s.Count)*max(s.Every, 50*time.Millisecond) + trafficTime + 2*time.Second
}

func (s *changeRoute) Run(ctx context.Context, b *study.Bench) error {
	author := b.Subject.Load
	backends := []load.Backend{author.Target.Backend, author.Target.Backend}
	twin, err := author.Twin(ctx)
	switch {
	case err == nil:
		backends[0] = twin // the route starts with the twin, so that the twin has endpoints before there is traffic
	case apierrors.IsForbidden(err):
		b.Note("The changed route keeps its backend, because this user may not create Services.")
	default:
		return err
	}
	if b.Subject.Local != nil { // a subject may still be busy with the routes of an earlier step
		if err := untilQuiet(ctx, b, stepTimeout, func() int64 { return 0 }); err != nil {
			b.Note("%s was still busy when the changes began: %v", b.Subject.Name, err)
		}
	}
	size := sizeOf(b)
	return underTraffic(ctx, b, backends[0], time.Millisecond, func(t *traffic) error {
		defer t.tally.record(b, size)
		return s.change(ctx, b, t, backends, size)
	})
}

func (s *changeRoute) change(ctx context.Context, b *study.Bench, t *traffic, backends []load.Backend,
	size map[string]int) error {
	m, err := newMeter(ctx, b)
	if err != nil {
		return err
	}
	if err := m.excludeTraffic(ctx); err != nil {
		return err
	}
	pace := time.NewTicker(s.Every)
	defer pace.Stop()
	for i := range s.Count {
		written, seen, err := t.change(ctx, backends[(i+1)%2])
		if err != nil {
			return err
		}
		b.Record("change-visible", size, max(0, seen.Sub(written)).Seconds())
		b.Progress(float64(i+1) / float64(s.Count))
		select {
		case <-pace.C:
		case <-ctx.Done():
			return nil
		}
	}
	return m.changes(ctx, s.Count, size)
}
