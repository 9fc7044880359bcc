package serving

import (
	"context"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/standing"
	"github.com/fleetgate/fleetgate/xds"
)

// catchUp implements xds.Config.WaitCaughtUp: it waits until everything that was committed before the call is served.
func (p *Pipeline) catchUp(ctx context.Context, _ string) error {
	if err := p.healthMonitor.Source.CatchUp(ctx); err != nil {
		return err
	}
	return p.AwaitCluster(ctx, "", p.db.Applied())
}

// orNewestCopy wraps an xds.Config.WaitCaughtUp function. Without the group, it lets the edge replica with the newest
// copy update a proxy that comes from an older copy.
func (p *Pipeline) orNewestCopy(e standing.Edge,
	catchUp func(context.Context, string) error) func(context.Context, string) error {
	return shareCatchUp(func(ctx context.Context, fleet string) error {
		err := catchUp(ctx, fleet)
		if err != nil && e.HasNewestCopy(ctx) {
			return p.AwaitCluster(ctx, "", p.db.Applied())
		}
		return err
	})
}

// referralFunc returns the function for xds.Config.Refer, which decides whether to redirect a starting proxy to another
// replica. Proxies that start at the same time share one health check.
func (p *Pipeline) referralFunc(m *standing.Monitor) func(context.Context) xds.Referral {
	checks := newSharedCall(0, func(ctx context.Context) *standing.Health {
		if s := m.Check(ctx); ctx.Err() == nil {
			return &s
		}
		return nil // The proxy that started this check has disconnected.
	})
	return func(ctx context.Context) xds.Referral {
		for ctx.Err() == nil {
			s, _ := checks.do(ctx)
			// A healthy replica first serves everything that its store has applied. An unhealthy replica answers at
			// once, even if it is still loading: waiting would give it nothing newer than the state on its disk.
			if s != nil && (s.Problem != nil || p.AwaitCluster(ctx, "", p.db.Applied()) == nil) {
				return s.Referral
			}
		}
		return xds.Referral{Reason: "the stream has ended"}
	}
}
