package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"syscall"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/metrics"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/standing"
)

// Watch returns a health monitor for this replica and its open store, and a function that stops the monitor. The last
// argument sets standing.Monitor.Sole.
func (m *Membership) Watch(db *store.Store, c group.Config, sole bool) (_ *standing.Monitor, stop func(), err error) {
	lookout, err := group.NewLookout(c)
	if err != nil {
		return nil, nil, err
	}
	source := &standing.Member{Store: db, Lookout: lookout, OpenError: m.OpenError, Group: m.Group}
	return &standing.Monitor{Log: c.Logger, Source: source, Sole: sole}, lookout.Close, nil
}

// Open opens the group. While the data volume is full, Open retries, and the health monitor reports the full volume as
// this replica's problem.
func (m *Membership) Open(ctx context.Context, c group.Config) (*group.Group, error) {
	g, err := group.Open(ctx, c)
	for errors.Is(err, syscall.ENOSPC) && ctx.Err() == nil { // Proxies are served meanwhile.
		m.SetObstacle(fmt.Errorf("the volume of its data directory is full: %w", err))
		c.Logger.Error("this replica does not take part in the group until the volume of --data-dir has free space",
			"err", err)
		loop.Pause(ctx, 5*time.Second)
		g, err = group.Open(ctx, c)
	}
	return g, err
}

// SetObstacle records the error that keeps this replica from opening the group, for OpenError. Nil clears the error.
func (m *Membership) SetObstacle(err error) { m.openErr.Store(&err) }

// OpenError returns the error that keeps this replica from opening the group, or nil.
func (m *Membership) OpenError() error {
	if err := m.openErr.Load(); err != nil {
		return *err
	}
	return nil
}

// notJoinedError returns errNotJoined with its cause, if that is known.
func (m *Membership) notJoinedError() error {
	if err := m.OpenError(); err != nil {
		return fmt.Errorf("%w: %w", errNotJoined, err)
	}
	return errNotJoined
}

// CheckReady returns the reason why this replica is not ready, or nil. A replica that lags behind is not ready: it does
// not contribute to the majority, so a rolling update must not take another replica down yet.
func (m *Membership) CheckReady() error {
	g := m.Group()
	if g == nil {
		return m.notJoinedError()
	}
	if err := g.Ready(); err != nil {
		return err
	}
	if s := m.Standing.Health(); s.Behind {
		return fmt.Errorf("this replica is behind the other replicas: %w", s.Problem)
	}
	return nil
}

// Readyz answers 200 once this replica has a vote and has applied the entries that were committed when it started. A
// rolling update waits for readiness, so it never stops a second replica while the first is still catching up.
//
// The replica stays ready when the Raft group loses its leader. It then serves proxies from its disk, and a Service
// that drops unready replicas must not drop all replicas at once.
func (m *Membership) Readyz(w http.ResponseWriter, _ *http.Request) {
	if err := m.CheckReady(); err != nil {
		http.Error(w, err.Error()+"; "+m.describeProxyHandling(), http.StatusServiceUnavailable)
		return
	}
	_, _ = fmt.Fprintln(w, "ok")
	if err := m.Group().Trouble(); err != nil {
		_, _ = fmt.Fprintln(w, err)
	}
}

// ExplainNoLeader returns a message that explains why no change can be accepted.
func (m *Membership) ExplainNoLeader() string {
	why := m.notJoinedError()
	if g := m.Group(); g != nil {
		why = cmp.Or(g.Trouble(), group.ErrNoLeader)
	}
	return "no change can be accepted: " + why.Error() + "; " + m.describeProxyHandling()
}

// describeProxyHandling describes what happens to this replica's proxies while the replica is unhealthy.
func (m *Membership) describeProxyHandling() string {
	if m.Standing.Health().Referral.Reason != "" {
		return "proxies are sent to the other replicas, and served from this one's disk only if they reach none"
	}
	return "proxies are served from this replica's disk"
}

// Measure fills in the metrics that are specific to a member of the group. The argument must already list the member
// clusters.
func (m *Membership) Measure(out *metrics.Replica) {
	s := m.Session()
	if s == nil {
		return
	}
	out.Leads, out.HasLeader, out.Ready = s.Group.IsLeader(), s.LeaderID() != "", m.CheckReady() == nil
	out.Compiled, out.ShardFailures = s.Manager.Compiled(), s.Manager.Failures()
	held := map[string]int{}
	for _, h := range s.Held() {
		held[h.Cluster] += h.Count
	}
	for i, c := range out.Members {
		objects, _, _ := s.Manager.Live(c.Name)
		out.Members[i].HeldDeletions, out.Members[i].Objects = held[c.Name], objects.Len()
	}
}
