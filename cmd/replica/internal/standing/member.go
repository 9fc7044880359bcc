package standing

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
)

// Member is the Source of a replica of the group.
type Member struct {
	Store   *store.Store
	Lookout *group.Lookout
	Group   func() *group.Group // returns nil until the replica has opened the group
	// OpenError returns the error that keeps the replica from opening the group, such as a full disk, or nil. The field
	// may be nil.
	OpenError func() error

	sawLeader atomic.Bool // this process has seen a leader
}

var (
	errNotInGroup = errors.New("this replica takes no part in the group")
	errUnheard    = errors.New("this replica gets the log, but cannot call the leader: check the firewall and the DNS " +
		"of its node")
)

// unopenedError is an error that keeps a replica from opening the group. Such a replica gets no endpoint updates
// either.
type unopenedError struct{ error }

// Confirmed implements Source.
func (m *Member) Confirmed() (index uint64, at time.Time) {
	if g := m.Group(); g != nil && g.Unfit() == nil {
		m.observeLeader(g)
		return g.Confirmed()
	}
	return 0, time.Time{}
}

// observeLeader records whether the group has a leader now, and reports whether this process has ever seen a leader.
func (m *Member) observeLeader(g *group.Group) bool {
	if leader, _ := g.Leader(); leader != "" {
		m.sawLeader.Store(true)
	}
	return m.sawLeader.Load()
}

// Report implements Source.
func (m *Member) Report(ctx context.Context, age time.Duration) (fault error) {
	if g := m.Group(); g != nil {
		fault = g.Unfit()
		if fault != nil {
			age = max(age, maxAge)
		}
		g.ReportAge(age)
		if fault == nil && age < maxAge && g.Unheard() >= maxAge { // Being stale is the more serious problem.
			return errUnheard
		}
	} else if m.OpenError != nil {
		if err := m.OpenError(); err != nil {
			fault = unopenedError{err}
		}
	}
	if fault != nil {
		m.complain(ctx, fault)
	}
	return fault
}

// complain reports a disk fault to the other replicas. It does not wait for their answers, because a replica may be
// unresponsive.
func (m *Member) complain(ctx context.Context, reason error) {
	var addresses []string
	for _, r := range m.Store.Replicas() {
		addresses = append(addresses, r.Raft)
	}
	ctx, cancel := context.WithTimeout(ctx, peerPollTimeout)
	go func() {
		defer cancel()
		m.Lookout.Complain(ctx, m.Store.ClusterID(), addresses, reason)
	}()
}

// IsUnfit implements Source.
func (m *Member) IsUnfit() bool {
	g := m.Group()
	return g != nil && g.Unfit() != nil
}

// CatchUp implements Source.
func (m *Member) CatchUp(ctx context.Context) error {
	g := m.Group()
	if g == nil || !m.observeLeader(g) {
		return errNotInGroup
	}
	index, err := g.Confirm(ctx)
	if err != nil {
		return err
	}
	return m.Store.WaitApplied(ctx, index)
}

// Others implements Source: it polls the other replicas. It reports an election in progress only if this process has
// seen a leader. Otherwise all replicas may just have restarted, and there are no newer committed entries to wait for,
// so proxies are served from disk at once.
func (m *Member) Others(ctx context.Context) group.Outlook {
	var voters []string
	if g := m.Group(); g != nil {
		for _, member := range g.Members() {
			if member.Voter {
				voters = append(voters, member.Address)
			}
		}
	} else {
		for _, r := range m.Store.Replicas() {
			voters = append(voters, r.Raft)
		}
	}
	out := m.Lookout.Poll(ctx, m.Store.ClusterID(), voters)
	out.Electing = out.Electing && m.sawLeader.Load()
	return out
}

// Applied implements Source.
func (m *Member) Applied() uint64 { return m.Store.Applied() }
