// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/study"
)

// addEarly adds single tenants soon after a burst, whether or not the subject has settled: four rounds after the last
// tenant of the burst has answered, and then each half a round after the one before has answered. Their figures include
// whatever work is left of the burst, and the statuses that are written meanwhile show how much that is.
func (p *platform) addEarly(ctx context.Context) error {
	if p.plan.Early > 0 {
		p.doing("one more tenant, soon after")
		sleep(ctx, 4*p.plan.Round)
	}
	return p.addSingly(ctx, "early")
}

// addRested adds as many tenants in the same way once the subject has settled, for comparison.
func (p *platform) addRested(ctx context.Context) error {
	p.doing("one more tenant, at rest")
	first := len(p.tenants)
	if err := p.addSingly(ctx, "rested"); err != nil {
		return err
	}
	return p.settle(ctx, p.tenants[first:]...)
}

// addSingly adds tenants that bring their certificates, one by one. when is a part of the names of the metrics.
func (p *platform) addSingly(ctx context.Context, when string) error {
	for range p.plan.Early {
		t, err := p.newTenant(len(p.tenants))
		if err != nil {
			return err
		}
		m, err := newMeter(ctx, p.bench)
		if err != nil {
			return err
		}
		writes := p.statuses.writes.Load()
		if err := p.create(ctx, &t, &t.certificate); err != nil {
			return err
		}
		written := time.Now()
		p.tenants = append(p.tenants, t)
		if err := p.untilServed(ctx, t, outcome{}, anew(p.https, t), p.plan.Patience); err != nil {
			return err
		}
		p.record(when+"-tenant-ready", time.Since(written).Seconds())
		sleep(ctx, p.plan.Round/2)
		used, _, err := m.read(ctx)
		if err != nil {
			return err
		}
		p.record("cpu-per-"+when+"-tenant", used[study.ControlPlane].CPU.Seconds())
		p.record("writes-per-"+when+"-tenant", float64(p.statuses.writes.Load()-writes))
	}
	return nil
}
