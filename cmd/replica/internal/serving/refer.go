package serving

import (
	"context"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/standing"
	"github.com/fleetgate/fleetgate/xds"
)

// referWith returns xds.Config.Refer. Proxies that start at the same time share one check.
func (p *Pipeline) referWith(m *standing.Monitor) func(context.Context) xds.Referral {
	checks := newRounds(0, func(ctx context.Context) *standing.Standing {
		if s := m.Check(ctx); ctx.Err() == nil {
			return &s
		}
		return nil // the proxy that began this round has left
	})
	return func(ctx context.Context) xds.Referral {
		for ctx.Err() == nil {
			s, _ := checks.next(ctx)
			// A replica that is not current may still be loading, and has nothing newer than what it loads.
			if s != nil && (s.Trouble != nil || p.AwaitCluster(ctx, "", p.db.Applied()) == nil) {
				return s.Referral
			}
		}
		return xds.Referral{Reason: "the stream has ended"}
	}
}
