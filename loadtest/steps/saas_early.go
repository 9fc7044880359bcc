// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/study"
)

// addTenantsAfterBurst adds single tenants soon after a burst, whether or not the subject has settled. It adds the
// first tenant four rounds after the burst is fully served, and each further tenant half a round after the previous
// tenant is served. The measurements include any work left over from the burst. The number of status writes shows how
// much work that is.
func (p *platform) addTenantsAfterBurst(ctx context.Context) error {
	if p.config.Early > 0 {
		p.reportActivity("one more tenant, soon after")
		sleep(ctx, 4*p.config.Round)
	}
	return p.addTenantsOneByOne(ctx, "early")
}

// addTenantsWhenIdle is like addTenantsAfterBurst, but runs after the subject has settled, for comparison.
func (p *platform) addTenantsWhenIdle(ctx context.Context) error {
	p.reportActivity("one more tenant, at rest")
	first := len(p.tenants)
	if err := p.addTenantsOneByOne(ctx, "rested"); err != nil {
		return err
	}
	return p.settle(ctx, p.tenants[first:]...)
}

// addTenantsOneByOne adds tenants one at a time, each together with its certificate. The parameter when becomes part of
// the metric names.
func (p *platform) addTenantsOneByOne(ctx context.Context, when string) error {
	for range p.config.Early {
		t, err := p.newTenant(len(p.tenants))
		if err != nil {
			return err
		}
		m, err := newMeter(ctx, p.bench)
		if err != nil {
			return err
		}
		writes := p.statuses.writes.Load()
		if err := p.createTenant(ctx, &t, &t.certificate); err != nil {
			return err
		}
		written := time.Now()
		p.tenants = append(p.tenants, t)
		if err := p.awaitServed(ctx, t, outcome{}, newConnGetter(p.https, t), p.config.Patience); err != nil {
			return err
		}
		p.record(when+"-tenant-ready", time.Since(written).Seconds())
		sleep(ctx, p.config.Round/2)
		used, _, err := m.read(ctx)
		if err != nil {
			return err
		}
		p.record("cpu-per-"+when+"-tenant", used[study.ControlPlane].CPU.Seconds())
		p.record("writes-per-"+when+"-tenant", float64(p.statuses.writes.Load()-writes))
	}
	return nil
}
