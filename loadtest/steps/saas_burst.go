// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fleetgate/fleetgate/loadtest/load"
	"github.com/fleetgate/fleetgate/loadtest/probe"
)

// measureBurst creates tenants concurrently until there are total tenants, and measures the time until all are served.
// Each tenant's certificate is created with the tenant, as in a migration.
func (p *platform) measureBurst(ctx context.Context, total int) error {
	updates, err := p.listenerUpdates(ctx)
	if err != nil {
		return err
	}
	first := len(p.tenants)
	added := make([]tenant, total-first)
	for i := range added {
		if added[i], err = p.newTenant(first + i); err != nil {
			return err
		}
	}
	began, writes := time.Now(), p.statuses.writes.Load()
	if err := p.createAll(ctx, added); err != nil {
		return err
	}
	p.record("burst-writes", time.Since(began).Seconds())
	p.tenants = append(p.tenants, added...)
	p.reportActivity("waiting for all to answer")
	if err := p.awaitAllServed(ctx, added); err != nil {
		return err
	}
	p.record("burst", time.Since(began).Seconds())
	p.record("burst-statuses-left", float64(p.statuses.countOutdated(added)))
	if err := errors.Join(p.includeBystanders(ctx), p.checkRedirect(ctx, added[0])); err != nil {
		return err
	}
	after, err := p.listenerUpdates(ctx)
	if err != nil {
		return err
	}
	if !p.bench.Subject.Peer {
		p.record("listener-updates", float64(after-updates))
	}
	if err := p.toleratePeerTimeout(ctx, p.addTenantsAfterBurst(ctx)); err != nil {
		return err
	}
	p.reportActivity("waiting for statuses")
	if err := p.settle(ctx, p.tenants[first:]...); err != nil {
		return p.toleratePeerTimeout(ctx, err)
	}
	p.record("writes-per-burst-tenant", float64(p.statuses.writes.Load()-writes)/float64(len(p.tenants)-first))
	return nil
}

// tenantWriters is the number of tenants that are created concurrently. It is high because the API server delays the
// first write to a namespace that its cache does not have yet.
const tenantWriters = 24

func (p *platform) createAll(ctx context.Context, all []tenant) error {
	work, ctx := errgroup.WithContext(ctx)
	work.SetLimit(tenantWriters)
	for i := 0; i < len(all) && ctx.Err() == nil; i++ {
		if i%500 == 0 {
			p.reportActivity(fmt.Sprintf("created %d of %d", i, len(all)))
		}
		work.Go(func() error { return p.createTenant(ctx, &all[i], &all[i].certificate) })
	}
	return errors.Join(ctx.Err(), work.Wait())
}

// awaitAllServed waits until all added tenants are served. It starts with the newest tenant, because the older tenants
// are then likely to succeed on the first attempt.
func (p *platform) awaitAllServed(ctx context.Context, added []tenant) error {
	deadline := time.Now().Add(p.config.Patience)
	if p.bystanders == nil {
		address, err := p.address(ctx, p.proxy, load.HTTPSPort)
		if err != nil {
			return err
		}
		p.https = probe.TLS{Address: address, Dial: p.bench.Subject.Dial, Roots: p.issuer.Roots}
	}
	newest := slices.Clone(added)
	slices.Reverse(newest)
	var late atomic.Int64
	err := forEachTenant(newest, func(t tenant) error {
		err := p.awaitServed(ctx, t, outcome{}, newConnGetter(p.https, t), time.Until(deadline))
		if errors.Is(err, errTimeout) {
			late.Add(1)
		}
		return err
	})
	if late.Load() > 0 {
		return fmt.Errorf("%d of %d new tenants were not served: %w", late.Load(), len(added), err)
	}
	return err
}

// forEachTenant calls ask for every tenant, a few at a time, and returns the first error.
func forEachTenant(all []tenant, ask func(tenant) error) error {
	var work errgroup.Group
	work.SetLimit(4)
	for _, t := range all {
		work.Go(func() error { return ask(t) })
	}
	return work.Wait()
}

// checkRedirect counts a wrong response unless plain HTTP is redirected to the tenant's HTTPS address.
func (p *platform) checkRedirect(ctx context.Context, t tenant) error {
	address, err := p.address(ctx, p.proxy, p.bench.Subject.Load.Target.Port)
	if err != nil {
		return err
	}
	client := probe.New(address, p.bench.Subject.Dial)
	defer client.Close()
	client.Probe(ctx, 20*time.Millisecond, func() string { return t.route.Host }, func(a probe.Answer) bool {
		to := a.Headers.Get("Location")
		if a.Code == http.StatusMovedPermanently && to == "https://"+t.route.Host+"/" {
			p.answers.add(1, 0, "")
		} else {
			p.answers.add(1, 1, fmt.Sprintf("http://%s: %d %s to %q instead of a redirect", t.route.Host, a.Code,
				a.Error, to))
		}
		return false
	})
	return nil
}
