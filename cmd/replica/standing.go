package replica

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/standing"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/xds"
)

// newMonitor returns the monitor of this replica's standing, for the store that is open now.
func (r *replica) newMonitor() (m *standing.Monitor, stop func(), err error) {
	if r.follower != nil {
		return &standing.Monitor{Log: r.log, Source: standing.Edge{Follower: r.follower, Siblings: r.siblings()}},
			func() {}, nil
	}
	lookout, err := group.NewLookout(r.groupConfig())
	if err != nil {
		return nil, nil, err
	}
	member := &standing.Member{Store: r.db, Lookout: lookout, Obstacle: r.obstacleToJoin, Group: func() *group.Group {
		if !r.joined() {
			return nil
		}
		return r.group
	}}
	return &standing.Monitor{Log: r.log, Source: member}, lookout.Close, nil
}

// obstacleToJoin returns why the last attempt to open the group has failed, or nil.
func (r *replica) obstacleToJoin() error {
	if err := r.obstacle.Load(); err != nil {
		return *err
	}
	return nil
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

// unready returns why this replica of the group is not ready, or nil. One that is behind the others does not count in
// their majority, so none of them may be taken down.
func (r *replica) unready() error {
	if !r.joined() {
		return errors.New("this replica is not a member of the group yet")
	}
	if err := r.group.Ready(); err != nil {
		return err
	}
	if s := r.standing.Standing(); s.Behind {
		return fmt.Errorf("this replica is behind the others: %w", s.Trouble)
	}
	return nil
}

// withTrouble returns a heartbeat that says why this replica gets no changes. The rest of it may be old, because a
// hanging disk blocks its collection.
func (r *replica) withTrouble(b shard.Heartbeat) shard.Heartbeat {
	trouble := r.group.Unfit()
	if s := r.standing.Standing(); trouble == nil && s.Behind { // if nobody has a leader, that is the finding
		trouble = s.Trouble
	}
	if trouble != nil && b.Report != nil {
		report := *b.Report
		report.Trouble = strings.ReplaceAll(trouble.Error(), "\n", "; ")
		b.Report = &report
	}
	return b
}

// whereProxiesGo says for a message what happens to the proxies of this replica while it has trouble.
func (r *replica) whereProxiesGo() string {
	if r.standing.Standing().Referral.Reason != "" {
		return "proxies are sent to the other replicas, and served from this one's disk only if they reach none"
	}
	return "proxies are served from this replica's disk"
}
