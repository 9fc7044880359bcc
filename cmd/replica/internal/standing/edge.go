package standing

import (
	"context"
	"time"

	"github.com/fleetgate/fleetgate/cluster/edge"
	"github.com/fleetgate/fleetgate/cluster/group"
)

// Edge is the Source of an edge replica. The others are the edge replicas of the same cluster.
type Edge struct {
	Follower *edge.Follower
	Siblings edge.Siblings
}

// Confirmed implements Source.
func (e Edge) Confirmed() (index uint64, at time.Time) {
	at = e.Follower.Current() // This comes first, since the store only gains.
	return e.Applied(), at
}

// Report implements Source. The others ask for the age themselves; see edge.Follower.Age.
func (e Edge) Report(context.Context, time.Duration) error {
	if e.Follower.Connected() {
		return nil
	}
	return e.Follower.Stale()
}

// CatchUp implements Source.
func (e Edge) CatchUp(ctx context.Context) error { return e.Follower.CatchUp(ctx) }

// Others implements Source. A sibling that is current is better only if this replica is not: the group of both may
// just have lost its leader.
func (e Edge) Others(ctx context.Context) (out group.Outlook) {
	copies, silent := e.Siblings.Poll(ctx)
	for _, c := range copies {
		out.Led = out.Led || c.Fed && e.Follower.Stale() != nil
		if c.Group == e.Follower.Store.ClusterID() {
			out.Applied = max(out.Applied, c.Index)
		}
	}
	out.Hidden = silent && e.Follower.Stale() != nil
	return out
}

// Applied implements Source.
func (e Edge) Applied() uint64 { return e.Follower.Store.Applied() }
