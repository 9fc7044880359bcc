// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"fmt"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/study"
)

// settle waits until the statuses of tenants are up to date, and the subject is quiet.
func (p *platform) settle(ctx context.Context, tenants ...tenant) error {
	return p.settleAfter(ctx, func() string {
		for ; len(tenants) > 0; tenants = tenants[1:] {
			if missing := p.statuses.describeOutdated(tenants[0]); missing != "" {
				return missing
			}
		}
		return ""
	})
}

// settleAfter waits until missing returns "", and then until the subject is quiet.
func (p *platform) settleAfter(ctx context.Context, missing func() string) error {
	if err := poll(ctx, p.config.Patience, fastInterval, func() (string, error) { return missing(), nil }); err != nil {
		return err
	}
	return untilQuiet(ctx, p.bench, p.config.Patience, p.statuses.writes.Load)
}

// A subject is quiet if its control plane and proxies together use at most quietCores of CPU over a period of
// quietTime.
const (
	quietCores = 0.15
	quietTime  = 200 * time.Millisecond
)

// untilQuiet waits until a local subject is quiet, and the counter that writes returns does not change in the same
// period.
func untilQuiet(ctx context.Context, b *study.Bench, limit time.Duration, writes func() int64) error {
	m, err := newMeter(ctx, b)
	if err != nil {
		return err
	}
	return poll(ctx, limit, func(time.Duration) time.Duration { return 0 }, func() (string, error) {
		before := writes()
		sleep(ctx, quietTime)
		used, elapsed, err := m.read(ctx)
		cores := (used[study.ControlPlane].CPU + used[study.Proxy].CPU).Seconds() / elapsed.Seconds()
		if written := writes() - before; cores > quietCores || written > 0 {
			return fmt.Sprintf("it still uses %.2f cores and wrote %d statuses in %v", cores, written, quietTime), err
		}
		return "", err
	})
}
