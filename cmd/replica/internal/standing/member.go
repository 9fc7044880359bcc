package standing

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
)

// Member is the Source of a replica of the group.
type Member struct {
	Store   *store.Store
	Lookout *group.Lookout
	Group   func() *group.Group // returns nil until the replica has opened it
	// Obstacle returns what keeps the replica from opening the group, such as a full disk, or nil. It may be nil.
	Obstacle func() error

	led atomic.Bool // this process has seen a leader

	// Only Trouble uses these.
	confirmed time.Time // the store has all that the leader had applied at this time
	target    uint64    // what the leader had applied at asked; 0 = the store has that too
	asked     time.Time
}

// grace is how long a replica may be without changes, in addition to the two timeouts that an election can take.
const grace = 3 * time.Second

// longestTimeout bounds those timeouts. After delays, the group waits much longer for a leader than proxies may wait for
// a change, and a needless question to the others costs little.
const longestTimeout = 2 * time.Second

var (
	errNotJoined  = errors.New("this replica has not joined the group")
	errNoMajority = errors.New("this replica has no contact with a leader that a majority follows")
)

// Trouble implements Source.
func (m *Member) Trouble(ctx context.Context) error {
	if m.confirmed.IsZero() {
		m.confirmed = time.Now()
	}
	g, limit, why := m.Group(), grace, errNotJoined
	if g != nil {
		if err := g.Unfit(); err != nil {
			m.complain(ctx, err)
			return err
		}
		limit, why = grace+2*min(g.Timeout(), longestTimeout), m.compare(ctx, g)
	} else if err := m.obstacle(); err != nil {
		m.complain(ctx, err)
		why = err
	}
	if time.Since(m.confirmed) < limit {
		return nil
	}
	return why
}

func (m *Member) obstacle() error {
	if m.Obstacle == nil {
		return nil
	}
	return m.Obstacle()
}

// complain tells the other replicas of a fault of the disk. It does not wait for them, as one of them may be silent.
func (m *Member) complain(ctx context.Context, reason error) {
	var addresses []string
	for _, r := range m.Store.Replicas() {
		addresses = append(addresses, r.Raft)
	}
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	go func() {
		defer cancel()
		m.Lookout.Complain(ctx, m.Store.ClusterID(), addresses, reason)
	}()
}

// compare advances confirmed. It returns the reason to report if that is long ago.
func (m *Member) compare(ctx context.Context, g *group.Group) error {
	now := time.Now()
	leader, address := g.Leader()
	if leader == "" {
		return errors.New("this replica has no contact with a leader")
	}
	if m.led.Store(true); leader == g.ID() {
		m.confirm(now.Add(-g.Quiet()))
		return errNoMajority
	}
	ctx, cancel := context.WithTimeout(ctx, max(pollTimeout, g.Timeout()))
	defer cancel()
	index, quiet, err := m.Lookout.Progress(ctx, address)
	if err != nil {
		return fmt.Errorf("this replica cannot reach the leader: %w", err)
	}
	if m.Store.WaitApplied(ctx, index) == nil {
		m.confirm(now.Add(-quiet))
		return errNoMajority
	}
	if m.target != 0 && m.Store.Applied() >= m.target { // it keeps up, at a distance
		m.confirmed, m.target = m.asked, 0
	}
	if m.target == 0 {
		m.target, m.asked = index, now
	}
	return errors.New("this replica applies the log too slowly, or does not receive it")
}

// confirm records that the store has all that was committed until a time.
func (m *Member) confirm(until time.Time) {
	if m.target = 0; until.After(m.confirmed) {
		m.confirmed = until
	}
}

// CatchUp implements Source.
func (m *Member) CatchUp(ctx context.Context) error {
	g := m.Group()
	if g == nil {
		return errNotJoined
	}
	if err := g.Unfit(); err != nil {
		return err
	}
	index, err := g.AskCommitIndex(ctx)
	if err != nil {
		return err
	}
	m.led.Store(true)
	return m.Store.WaitApplied(ctx, index)
}

// Others implements Source. An election is worth waiting for only if there was a leader, whose last entries this
// replica may not have applied. After a restart of all replicas, proxies are served from the disks at once.
func (m *Member) Others(ctx context.Context) group.Outlook {
	var voters []string
	if g := m.Group(); g != nil {
		leader, _ := g.Leader()
		if leader != "" && leader != g.ID() && g.Quiet() < group.LongQuiet { // its heartbeats arrive, whatever else does
			return group.Outlook{Led: true}
		}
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
	out.Electing = out.Electing && m.led.Load()
	return out
}

// Applied implements Source.
func (m *Member) Applied() uint64 { return m.Store.Applied() }
