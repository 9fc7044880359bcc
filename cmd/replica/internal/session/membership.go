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

// Membership tells the parts that exist from the start of a replica whether it takes part in the group.
type Membership struct {
	// Standing must be set before Unready, NoLeader or Readyz is called.
	Standing *standing.Monitor

	refusal  error // refusal is what operators are told while there is no session.
	session  atomic.Pointer[Session]
	joined   chan struct{} // joined is closed once session is set.
	obstacle atomic.Pointer[error]
}

// NewMembership returns the membership of a replica that is about to join.
func NewMembership() *Membership {
	return &Membership{refusal: admin.Errorf(http.StatusServiceUnavailable, "%w", errNotJoined),
		joined: make(chan struct{})}
}

// NoMembership returns the membership of an edge replica, which never joins.
func NoMembership() *Membership {
	return &Membership{refusal: admin.Errorf(http.StatusConflict,
		"this is an edge replica: use the context of the cluster where Fleetgate is installed")}
}

// Join publishes the session. Its handlers and the leader's tasks may already run.
func (m *Membership) Join(s *Session) {
	m.session.Store(s)
	close(m.joined)
}

// Session returns the session, or nil until the replica has joined.
func (m *Membership) Session() *Session { return m.session.Load() }

// Group returns the group, or nil until the replica has joined.
func (m *Membership) Group() *group.Group {
	if s := m.Session(); s != nil {
		return s.Group
	}
	return nil
}

// Require implements admin.Membership.
func (m *Membership) Require() (admin.Group, error) {
	if g := m.Group(); g != nil {
		return g, nil
	}
	return nil, m.refusal
}

// Following returns the group if another replica leads it, else nil.
func (m *Membership) Following() admin.Group {
	if s := m.Session(); s != nil && !s.Group.IsLeader() && s.LeaderID() != "" {
		return s.Group
	}
	return nil
}

// LeaderID returns the ID of the leader, or "" if this replica has not joined or knows none.
func (m *Membership) LeaderID() string {
	if s := m.Session(); s != nil {
		return s.LeaderID()
	}
	return ""
}

// Heartbeats returns the last heartbeats by replica ID: on the leader those of all replicas, elsewhere only this one's.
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
	own := s.withTrouble(s.heartbeat())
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

// CommitIndex asks the leader for its commit index. It waits half a second for a replica that is about to join.
func (m *Membership) CommitIndex(ctx context.Context) (uint64, error) {
	select {
	case <-m.joined:
		return m.Group().AskCommitIndex(ctx)
	case <-ctx.Done():
		return 0, ctx.Err()
	case <-time.After(500 * time.Millisecond):
		return 0, group.ErrNoLeader
	}
}
