package standing

import (
	"context"
	"time"

	"github.com/fleetgate/fleetgate/cluster/edge"
	"github.com/fleetgate/fleetgate/cluster/group"
)

// Edge is the Source of an edge replica. Its peers are the other edge replicas of the same cluster.
type Edge struct {
	Follower *edge.Follower
	Siblings edge.Siblings
}

// Confirmed implements Source.
func (e Edge) Confirmed() (index uint64, at time.Time) {
	at = e.Follower.Current() // Read the time before the index, which is safe because the store only advances.
	return e.Applied(), at
}

// Report implements Source. It sends nothing, because the other edge replicas poll for the age. See edge.Follower.Age.
func (e Edge) Report(context.Context, time.Duration) error {
	if e.Follower.Connected() {
		return nil
	}
	return e.Follower.Stale()
}

// CatchUp implements Source.
func (e Edge) CatchUp(ctx context.Context) error { return e.Follower.CatchUp(ctx) }

// Others implements Source. A peer that is connected to the group counts as a better choice for proxies only if this
// replica's copy of the store is stale. Until then, both may be equally behind, because the group that feeds them may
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
