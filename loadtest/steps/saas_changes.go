// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"fmt"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/study"
)

// change is a kind of change, with its metrics.
type change struct {
	title                  string
	visible, cpu, proxyCPU string
	// do makes one change. It returns the tenant, and the time from the last write until the change was served.
	do func(context.Context) (tenant, time.Duration, error)
}

func (p *platform) addition() change {
	return change{"one more tenant", "tenant-ready", "cpu-per-tenant", "proxy-cpu-per-tenant", p.add}
}

// add adds a tenant whose certificate is issued late: when the subject has done all it can without it.
func (p *platform) add(ctx context.Context) (tenant, time.Duration, error) {
	t, err := p.newTenant(len(p.tenants))
	if err != nil {
		return t, 0, err
	}
	if err := p.create(ctx, &t, nil); err != nil {
		return t, 0, err
	}
	p.tenants = append(p.tenants, t)
	noticed := p.settleOn(ctx, func() string { return p.statuses.unnoticed(t) })
	if err := p.excuse(ctx, noticed); err != nil {
		return t, 0, err
	}
	if err := p.bench.Subject.Load.CreateCertificate(ctx, t.route.Namespace, t.certificate); err != nil {
		return t, 0, err
	}
	written := time.Now()
	err = p.untilServed(ctx, t, outcome{}, anew(p.https, t), p.plan.Patience)
	return t, time.Since(written), err
}

func (p *platform) renewal() change {
	return change{"renewing certificates", "renewal-visible", "cpu-per-renewal", "proxy-cpu-per-renewal",
		p.update(false, func(ctx context.Context, t *tenant) (err error) {
			if t.certificate, err = p.issuer.Issue(t.route.Host); err != nil {
				return err
			}
			return p.bench.Subject.Load.RenewCertificate(ctx, t.route.Namespace, t.certificate)
		})}
}

func (p *platform) routeChange() change {
	return change{"changing routes", "change-visible", "cpu-per-change", "proxy-cpu-per-change",
		p.update(true, func(ctx context.Context, t *tenant) error {
			t.generation++
			t.route.Version = t.version()
			return p.bench.Subject.Load.Change(ctx, t.route)
		})}
}

func (p *platform) endpointChange() change {
	return change{"changing endpoints", "endpoint-visible", "cpu-per-endpoint", "proxy-cpu-per-endpoint",
		p.update(true, func(ctx context.Context, t *tenant) error {
			t.pod = (t.pod + 1) % len(p.pods)
			return p.bench.Subject.Load.SetEndpoints(ctx, t.route.Namespace, t.route.Backend, p.endpoints(*t))
		})}
}

// update returns a function that changes the next tenant with write. If the change applies to open connections, one
// connection is used for all requests, which costs Envoy less.
func (p *platform) update(open bool, write func(context.Context, *tenant) error,
) func(context.Context) (tenant, time.Duration, error) {
	return func(ctx context.Context) (tenant, time.Duration, error) {
		t := &p.tenants[p.changed%(len(p.tenants)/2)*2+1]
		p.changed++
		before, get := p.expected(*t), anew(p.https, *t)
		if open {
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
		err := p.untilServed(ctx, *t, before, get, p.plan.Patience)
		return *t, time.Since(written), err
	}
}

// rounds measures a kind of change. A round has up to most changes, fewer if they are slow, and the subject settles
// after each. Its CPU time is divided among them, so that it includes their share of garbage collection.
func (p *platform) rounds(ctx context.Context, c change, rounds, most int) error {
	p.doing(c.title)
	for range rounds {
		n := 0
		used, elapsed, err := p.round(ctx, func() error {
			for began := time.Now(); n == 0 || n < most && fits(time.Since(began), n, p.plan.Round); n++ {
				t, took, err := c.do(ctx)
				if err != nil {
					return err
				}
				p.record(c.visible, took.Seconds())
				if err := p.settle(ctx, t); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("%s: %w", c.title, err)
		}
		for role, metric := range map[study.Role]string{study.ControlPlane: c.cpu, study.Proxy: c.proxyCPU} {
			p.record(metric, max(0, used[role].CPU.Seconds()-p.rest[role]*elapsed.Seconds())/float64(n))
		}
	}
	return nil
}

// fits reports whether another change is likely to end within a round, after n changes took elapsed.
func fits(elapsed time.Duration, n int, round time.Duration) bool {
	return elapsed+elapsed/time.Duration(n) < round
}

// round calls do, waits until the next multiple of the length of a round, and returns what each role has used.
func (p *platform) round(ctx context.Context, do func() error) (map[study.Role]study.Usage, time.Duration, error) {
	m, err := newMeter(ctx, p.bench)
	if err != nil {
		return nil, 0, err
	}
	if err := do(); err != nil {
		return nil, 0, err
	}
	if !sleep(ctx, p.plan.Round-time.Since(m.at)%p.plan.Round) {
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

// measureRest measures the CPU at rest. Later rounds subtract the quietest of at least two rounds, so that leftovers of
// the burst cannot make changes seem cheap.
func (p *platform) measureRest(ctx context.Context) error {
	p.doing("at rest")
	p.rest = map[study.Role]float64{}
	for i := range max(2, p.plan.Rounds) {
		used, elapsed, err := p.round(ctx, func() error { return nil })
		if err != nil {
			return err
		}
		for role, metric := range map[study.Role]string{study.ControlPlane: "cpu", study.Proxy: "proxy-cpu"} {
			cores := used[role].CPU.Seconds() / elapsed.Seconds()
			p.record(metric, cores)
			if i == 0 || cores < p.rest[role] {
				p.rest[role] = cores
			}
		}
	}
	return nil
}
