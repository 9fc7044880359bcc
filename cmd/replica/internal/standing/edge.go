package standing

import (
	"context"
	"slices"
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
	// Read the time before the index. The store only advances, so the index then includes everything that was committed
	// until that time.
	at = e.Follower.Current()
	return e.Applied(), at
}

// Report implements Source. It returns an error if this edge replica is disconnected from the Raft group and its copy
// of the store is stale. It need not send its lag anywhere, because the other edge replicas poll for it. See
// edge.Follower.Age.
func (e Edge) Report(context.Context, time.Duration) error {
	if e.Follower.Connected() {
		return nil
	}
	return e.Follower.Stale()
}

// IsUnfit implements Source.
func (Edge) IsUnfit() bool { return false }

// CatchUp implements Source.
func (e Edge) CatchUp(ctx context.Context) error { return e.Follower.CatchUp(ctx) }

// Others implements Source: it polls the other edge replicas. One that is connected to the Raft group counts as a
// better choice for proxies only once this replica's copy of the store is stale. Before that, the two replicas may be
// equally behind, because the group may just have lost its leader.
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

// hasNewerSibling reports whether another edge replica has a newer copy, and watches the cluster's endpoints.
func (e Edge) hasNewerSibling(ctx context.Context) bool {
	copies, _ := e.pollCopies(ctx)
	return slices.ContainsFunc(copies, func(c edge.Copy) bool { return c.Index > e.Applied() && !c.NoEndpoints })
}

// HasNewestCopy reports whether no proxy can have newer routes than this replica, although the group cannot confirm
// that. At least one sibling must answer with an older copy, because a stopped sibling may have served a newer one.
func (e Edge) HasNewestCopy(ctx context.Context) bool {
	copies, silent := e.pollCopies(ctx)
	return !silent && slices.ContainsFunc(copies, func(c edge.Copy) bool { return c.Index < e.Applied() }) &&
		!slices.ContainsFunc(copies, func(c edge.Copy) bool { return c.Index > e.Applied() || c.Fed })
}

// pollCopies returns the copies whose indexes are comparable with this replica's.
func (e Edge) pollCopies(ctx context.Context) (copies []edge.Copy, silent bool) {
	ctx, cancel := context.WithTimeout(ctx, peerPollTimeout)
	defer cancel()
	copies, silent = e.Siblings.Poll(ctx)
	return slices.DeleteFunc(copies, func(c edge.Copy) bool {
		return c.Group != e.Follower.Store.ClusterID() || c.Index == 0
	}), silent
}

// Applied implements Source.
func (e Edge) Applied() uint64 { return e.Follower.Store.Applied() }
