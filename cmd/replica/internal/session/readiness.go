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

// Watch returns a monitor of this replica's standing for the store that is open now, and a function that stops it.
// For sole, see standing.Monitor.Sole.
func (m *Membership) Watch(db *store.Store, c group.Config, sole bool) (_ *standing.Monitor, stop func(), err error) {
	lookout, err := group.NewLookout(c)
	if err != nil {
		return nil, nil, err
	}
	source := &standing.Member{Store: db, Lookout: lookout, Obstacle: m.Obstacle, Group: m.Group}
	return &standing.Monitor{Log: c.Logger, Source: source, Sole: sole}, lookout.Close, nil
}

// Open opens the group. While the volume is full, it retries, and the monitor reports that as the replica's trouble.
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

// SetObstacle records what keeps this replica from opening the group, or with nil that nothing does.
func (m *Membership) SetObstacle(err error) { m.obstacle.Store(&err) }

// Obstacle returns what keeps this replica from opening the group, or nil.
func (m *Membership) Obstacle() error {
	if err := m.obstacle.Load(); err != nil {
		return *err
	}
	return nil
}

// notJoined returns errNotJoined with its cause, if that is known.
func (m *Membership) notJoined() error {
	if err := m.Obstacle(); err != nil {
		return fmt.Errorf("%w: %w", errNotJoined, err)
	}
	return errNotJoined
}

// Unready returns why this replica is not ready, or nil. A replica that is behind the others does not count in their
// majority, so none of them may be taken down.
func (m *Membership) Unready() error {
	g := m.Group()
	if g == nil {
		return m.notJoined()
	}
	if err := g.Ready(); err != nil {
		return err
	}
	if s := m.Standing.Standing(); s.Behind {
		return fmt.Errorf("this replica is behind the other replicas: %w", s.Trouble)
	}
	return nil
}

// Readyz answers 200 once this replica has a vote and has applied what was committed when it started. A rolling update
// waits for that, so it never takes a second disk down while the first is being replaced. The replica stays ready when
// the group loses its leader: proxies are then served from this replica's disk, and a Service that drops unready
// replicas must not drop all of them at once.
func (m *Membership) Readyz(w http.ResponseWriter, _ *http.Request) {
	if err := m.Unready(); err != nil {
		http.Error(w, err.Error()+"; "+m.whereProxiesGo(), http.StatusServiceUnavailable)
		return
	}
	_, _ = fmt.Fprintln(w, "ok")
	if err := m.Group().Trouble(); err != nil {
		_, _ = fmt.Fprintln(w, err)
	}
}

// NoLeader explains why no change can be accepted.
func (m *Membership) NoLeader() string {
	why := m.notJoined()
	if g := m.Group(); g != nil {
		why = cmp.Or(g.Trouble(), group.ErrNoLeader)
	}
	return "no change can be accepted: " + why.Error() + "; " + m.whereProxiesGo()
}

// whereProxiesGo describes what happens to the proxies of this replica while it has trouble.
func (m *Membership) whereProxiesGo() string {
	if m.Standing.Standing().Referral.Reason != "" {
		return "proxies are sent to the other replicas, and served from this one's disk only if they reach none"
	}
	return "proxies are served from this replica's disk"
}

// Measure adds what only a member of the group has to a scrape that already lists the member clusters.
func (m *Membership) Measure(out *metrics.Replica) {
	s := m.Session()
	if s == nil {
		return
	}
	out.Leads, out.HasLeader, out.Ready = s.Group.IsLeader(), s.LeaderID() != "", m.Unready() == nil
	out.Compiled, out.ShardFailures = s.Manager.Compiled(), s.Manager.Failures()
	held := map[string]int{}
	for _, h := range s.Held() {
		held[h.Cluster] += h.Count
	}
	for i, c := range out.Members {
		objects, _, _ := s.Manager.Live(c.Name)
		out.Members[i].Held, out.Members[i].Objects = held[c.Name], objects.Len()
	}
}
