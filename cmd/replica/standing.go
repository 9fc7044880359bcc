package replica

import (
	"context"
	"errors"
	"fmt"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/standing"
	"github.com/fleetgate/fleetgate/xds"
)

// newMonitor returns the monitor of this replica's standing, for the store that is open now.
func (r *replica) newMonitor() (m *standing.Monitor, stop func(), err error) {
	if r.follower != nil {
		return &standing.Monitor{Log: r.log, Source: standing.Edge{Follower: r.follower, Siblings: r.siblings()}},
			func() {}, nil
	}
	return r.membership.Watch(r.db, r.groupConfig())
}

// isOnlyReplicaOf reports whether this replica is the voter of a proxy's cluster, and the only address that it has.
func (r *replica) isOnlyReplicaOf(proxy xds.Identity) bool {
	if r.cfg.VoterIn == "" || proxy.Cluster != r.cfg.VoterIn {
		return false
	}
	entry, _ := r.db.Cluster(proxy.Cluster)
	return entry.Edge != nil && entry.Edge.XDS == r.cfg.FleetXDS
}

// admitEdge implements edge.Feed.Admit.
func (r *replica) admitEdge(ctx context.Context, copied uint64) error {
	switch s := r.standing.Check(ctx); {
	case s.Referral.Reason != "":
		return errors.New(s.Referral.Reason)
	case s.Trouble != nil && r.db.Applied() < copied:
		return fmt.Errorf("%w, and the copy of the edge replica is newer", s.Trouble)
	}
	return nil
}

// referEdges implements edge.Feed.Refuse.
func (r *replica) referEdges() error {
	if to := r.standing.Standing().Referral; to.Patience > 0 { // an edge replica cannot just look, and come back
		return errors.New(to.Reason)
	}
	return nil
}
