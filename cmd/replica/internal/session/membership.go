package session

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/standing"
	"github.com/fleetgate/fleetgate/shard"
)

var errNotJoined = errors.New("this replica is not a member of the group yet")

// Membership tracks whether this replica has joined the group. Components that exist before the replica joins use it to
// reach the Session.
type Membership struct {
	// Standing is the replica's health monitor. It must be set before CheckReady, ExplainNoLeader or Readyz is called.
	Standing *standing.Monitor

	noSessionErr error // noSessionErr is returned to operators while there is no session.
	session      atomic.Pointer[Session]
	openErr      atomic.Pointer[error]
}

// NewMembership returns the membership of a replica that is about to join.
func NewMembership() *Membership {
	return &Membership{noSessionErr: admin.Errorf(http.StatusServiceUnavailable, "%w", errNotJoined)}
}

// NoMembership returns the membership of an edge replica, which never joins.
func NoMembership() *Membership {
	return &Membership{noSessionErr: admin.Errorf(http.StatusConflict,
		"this is an edge replica: use the context of the cluster where Fleetgate is installed")}
}

// Join records that the replica has joined the Raft group. From then on, the Session method returns s. The session's
// handlers and the leader's tasks may already be running.
func (m *Membership) Join(s *Session) { m.session.Store(s) }

// Session returns the session, or nil until the replica has joined.
func (m *Membership) Session() *Session { return m.session.Load() }

// Group returns the group, or nil until the replica has joined.
func (m *Membership) Group() *group.Group {
	if s := m.Session(); s != nil {
		return s.Group
	}
	return nil
}

// RequireGroup implements admin.Membership.
func (m *Membership) RequireGroup() (admin.Group, error) {
	if g := m.Group(); g != nil {
		return g, nil
	}
	return nil, m.noSessionErr
}

// Following returns the group if another replica is its leader, and nil otherwise.
func (m *Membership) Following() admin.Group {
	if s := m.Session(); s != nil && !s.Group.IsLeader() && s.LeaderID() != "" {
		return s.Group
	}
	return nil
}

// LeaderID returns the ID of the leader, or "" if this replica has not joined or knows no leader.
func (m *Membership) LeaderID() string {
	if s := m.Session(); s != nil {
		return s.LeaderID()
	}
	return ""
}

// Heartbeats returns the latest heartbeats by replica ID. The leader has the heartbeats of all replicas. Any other
// replica has only its own.
func (m *Membership) Heartbeats() map[string]shard.Heartbeat {
	out := map[string]shard.Heartbeat{}
	s := m.Session()
	if s == nil {
		return out
	}
	if s.Group.IsLeader() {
		for id, b := range s.Leader.Last() {
			out[shard.ReplicaOf(id)] = b
		}
	}
	own := s.withHealth(s.collectHeartbeat())
	own.Heard = time.Now()
	out[s.Group.ID()] = own
	return out
}

// Reports returns the reports in the heartbeats of the replicas that are live now.
func (m *Membership) Reports() map[string]shard.Report { return Reports(m.Heartbeats(), time.Now()) }

// AskOwner implements serving.Config.AskOwner.
func (m *Membership) AskOwner(ctx context.Context, replica string, body []byte) ([]byte, error) {
	g := m.Group()
	if g == nil {
		return nil, group.ErrNoLeader
	}
	return g.Call(ctx, replica, serving.OwnerCall, body)
}
