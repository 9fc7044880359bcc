// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"fmt"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/study"
)

// changeKind is a kind of configuration change, with the names of its metrics.
type changeKind struct {
	title                                    string
	latencyMetric, cpuMetric, proxyCPUMetric string
	// apply makes one change. It returns the changed tenant, and the time from the last write until the change was
	// served.
	apply func(context.Context) (tenant, time.Duration, error)
}

func (p *platform) tenantAddition() changeKind {
	return changeKind{"one more tenant", "tenant-ready", "cpu-per-tenant", "proxy-cpu-per-tenant", p.addTenant}
}

// addTenant adds a tenant whose certificate arrives late. It creates the Secret only after the subject has finished
// processing the tenant's other objects.
func (p *platform) addTenant(ctx context.Context) (tenant, time.Duration, error) {
	t, err := p.newTenant(len(p.tenants))
	if err != nil {
		return t, 0, err
	}
	if err := p.createTenant(ctx, &t, nil); err != nil {
		return t, 0, err
	}
	p.tenants = append(p.tenants, t)
	noticed := p.settleAfter(ctx, func() string { return p.statuses.describeMissing(t) })
	if err := p.toleratePeerTimeout(ctx, noticed); err != nil {
		return t, 0, err
	}
	if err := p.bench.Subject.Load.CreateCertificate(ctx, t.route.Namespace, t.certificate); err != nil {
		return t, 0, err
	}
	written := time.Now()
	err = p.awaitServed(ctx, t, outcome{}, newConnGetter(p.https, t), p.config.Patience)
	return t, time.Since(written), err
}

func (p *platform) certificateRenewal() changeKind {
	return changeKind{"renewing certificates", "renewal-visible", "cpu-per-renewal", "proxy-cpu-per-renewal",
		p.tenantUpdater(false, func(ctx context.Context, t *tenant) (err error) {
			if t.certificate, err = p.issuer.Issue(t.route.Host); err != nil {
				return err
			}
			return p.bench.Subject.Load.RenewCertificate(ctx, t.route.Namespace, t.certificate)
		})}
}

func (p *platform) routeChange() changeKind {
	return changeKind{"changing routes", "change-visible", "cpu-per-change", "proxy-cpu-per-change",
		p.tenantUpdater(true, func(ctx context.Context, t *tenant) error {
			t.generation++
			t.route.Version = t.version()
			return p.bench.Subject.Load.Change(ctx, t.route)
		})}
}

func (p *platform) endpointChange() changeKind {
	return changeKind{"changing endpoints", "endpoint-visible", "cpu-per-endpoint", "proxy-cpu-per-endpoint",
		p.tenantUpdater(true, func(ctx context.Context, t *tenant) error {
			t.pod = (t.pod + 1) % len(p.pods)
			return p.bench.Subject.Load.SetEndpoints(ctx, t.route.Namespace, t.route.Backend, p.endpoints(*t))
		})}
}

// tenantUpdater returns a function that changes the next tenant by calling write. Set reuseConn if the change takes
// effect on open connections. All requests then use one connection, which costs Envoy less.
func (p *platform) tenantUpdater(reuseConn bool, write func(context.Context, *tenant) error,
) func(context.Context) (tenant, time.Duration, error) {
	return func(ctx context.Context) (tenant, time.Duration, error) {
		t := &p.tenants[p.changeCount%(len(p.tenants)/2)*2+1]
		p.changeCount++
		before, get := p.expectedOutcome(*t), newConnGetter(p.https, *t)
		if reuseConn {
			c, err := p.https.Open(ctx, t.route.Host)
			if err != nil {
				return *t, 0, fmt.Errorf("connecting to %s: %w", t.route.Host, err)
			}
			defer c.Close()
			get = c.Get
		}
		if err := write(ctx, t); err != nil {
			return *t, 0, err
		}
		written := time.Now()
		err := p.awaitServed(ctx, *t, before, get, p.config.Patience)
		return *t, time.Since(written), err
	}
}

// measureRounds measures one kind of change for the given number of rounds. The parameter most limits the changes in a
// round, and a round of slow changes has fewer. The subject settles after each change. A round's CPU time is divided
// among its changes, so that each change includes its share of garbage collection.
func (p *platform) measureRounds(ctx context.Context, c changeKind, rounds, most int) error {
	p.reportActivity(c.title)
	for range rounds {
		n := 0
		used, elapsed, err := p.measureRound(ctx, func() error {
			for began := time.Now(); n == 0 || n < most && nextChangeFits(time.Since(began), n, p.config.Round); n++ {
				t, took, err := c.apply(ctx)
				if err != nil {
					return err
				}
				p.record(c.latencyMetric, took.Seconds())
				if err := p.settle(ctx, t); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("%s: %w", c.title, err)
		}
		for role, metric := range map[study.Role]string{study.ControlPlane: c.cpuMetric, study.Proxy: c.proxyCPUMetric} {
			p.record(metric, max(0, used[role].CPU.Seconds()-p.idleCores[role]*elapsed.Seconds())/float64(n))
		}
	}
	return nil
}

// nextChangeFits reports whether one more change is likely to finish within the round, given that n changes took the
// time elapsed.
func nextChangeFits(elapsed time.Duration, n int, round time.Duration) bool {
	return elapsed+elapsed/time.Duration(n) < round
}

// measureRound calls do, and then waits until the elapsed time is a multiple of the round length. It returns the
// resource usage of each role, and the elapsed time.
func (p *platform) measureRound(ctx context.Context,
	do func() error) (map[study.Role]study.Usage, time.Duration, error) {
	m, err := newMeter(ctx, p.bench)
	if err != nil {
		return nil, 0, err
	}
	if err := do(); err != nil {
		return nil, 0, err
	}
	if !sleep(ctx, p.config.Round-time.Since(m.at)%p.config.Round) {
		return nil, 0, ctx.Err()
	}
	used, elapsed, err := m.read(ctx)
	for _, role := range []study.Role{study.ControlPlane, study.Proxy} {
		if _, measured := used[role]; err == nil && !measured {
			err = fmt.Errorf("a process of the %s ended", role)
		}
	}
	return used, elapsed, err
}

// measureIdleCPU measures the CPU usage while nothing changes. It keeps the lowest value of at least two rounds as the
// baseline that later rounds subtract, so that leftover work from the burst cannot make changes seem cheap.
func (p *platform) measureIdleCPU(ctx context.Context) error {
	p.reportActivity("at rest")
	p.idleCores = map[study.Role]float64{}
	for i := range max(2, p.config.Rounds) {
		used, elapsed, err := p.measureRound(ctx, func() error { return nil })
		if err != nil {
			return err
		}
		for role, metric := range map[study.Role]string{study.ControlPlane: "cpu", study.Proxy: "proxy-cpu"} {
			cores := used[role].CPU.Seconds() / elapsed.Seconds()
			p.record(metric, cores)
			if i == 0 || cores < p.idleCores[role] {
				p.idleCores[role] = cores
			}
		}
	}
	return nil
}
