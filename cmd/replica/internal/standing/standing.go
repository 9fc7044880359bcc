// Package standing finds out whether a replica is current and, if it is not, whether another one is better. It is the
// one place that decides whether proxies and edge replicas are sent elsewhere.
//
// A replica that is cut off cannot see whether the others have a leader. So it counts: if those that are silent are a
// majority, they may have one, and proxies must find out by trying them. If they are not, or are known to be stopped,
// no replica has newer changes, and proxies stay.
package standing

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/xds"
)

// Source is where a replica gets its changes: the group, or the feed of an edge replica.
type Source interface {
	// Confirmed returns an index at which the store has everything that was committed until a time, which is zero if
	// none is known. It sends no call.
	Confirmed() (index uint64, at time.Time)
	// Report tells the other replicas how this one is. It returns a fault that keeps all changes away, or nil.
	Report(ctx context.Context, age time.Duration) (fault error)
	// CatchUp waits until the replica has everything that was committed before the call. It returns an error at once if
	// it cannot ask, and errOutside if that is because the replica takes no part in the group.
	CatchUp(ctx context.Context) error
	// Others asks the other replicas that could serve the same proxies.
	Others(ctx context.Context) group.Outlook
	// Applied returns the index that the replica has applied, 0 if it has no state.
	Applied() uint64
}

// A proxy that keeps coming back is served after one of these times. Behind a load balancer, each attempt leads to a
// random replica, so one return does not show that it reaches no other.
const (
	doubtfulPatience = 4 * time.Second  // another replica may be better
	certainPatience  = 15 * time.Second // another replica is better
	endlessPatience  = math.MaxInt64    // this replica has nothing to serve
)

const (
	// pollTimeout is how long another replica may take to answer. It covers a new connection at a round trip of 300 ms.
	pollTimeout = 1500 * time.Millisecond
	// absentFor is how long proxies stay while the others seem to be stopped. A firewall that rejects connections looks
	// the same, so they are then sent to try each once.
	absentFor = 30 * time.Second
	// startTimeout is how long a starting proxy waits for an election to end, or for this replica to catch up.
	startTimeout = 3 * time.Second
)

// Standing is the result of a check.
type Standing struct {
	Trouble  error // why the replica is not current, nil = it is
	Behind   bool  // others are known to be current
	Referral xds.Referral
}

// decide returns the standing of a replica that is not current.
func decide(trouble error, others group.Outlook, applied uint64) Standing {
	refer := func(patience time.Duration, others string) Standing {
		return Standing{Trouble: trouble,
			Referral: xds.Referral{Reason: fmt.Sprintf("%v; %s", trouble, others), Patience: patience}}
	}
	var s Standing
	switch {
	case applied == 0:
		s = refer(endlessPatience, "this replica has no configuration yet")
	case others.Led:
		s = refer(certainPatience, "other replicas are current")
	case others.Hidden:
		s = refer(doubtfulPatience, "the replicas that it cannot reach may be current")
	default:
		s = Standing{Trouble: trouble}
	}
	s.Behind = others.Led
	return s
}

// Monitor keeps the standing of a replica. Until its first check, the replica counts as current.
type Monitor struct {
	Source Source
	Log    *slog.Logger
	// Served returns the index up to which proxies are sent everything, and does not block; nil = Source.Applied.
	Served func() uint64
	// Sole means that the proxies of this replica know no other, so that a starting one gains nothing by leaving.
	Sole bool

	age  atomic.Int64 // see Age
	mu   sync.Mutex
	last Standing
}

// Age returns the age of the replica at the last check.
func (m *Monitor) Age() time.Duration { return time.Duration(m.age.Load()) }

// Standing returns the result of the last check.
func (m *Monitor) Standing() Standing {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.last
}

// Run checks the standing every second, and passes each referral to handOver, until ctx ends.
func (m *Monitor) Run(ctx context.Context, handOver func(xds.Referral)) {
	known := progress{current: time.Now(), moved: time.Now()}
	loop.Every(ctx, time.Second, func() {
		var s Standing
		if trouble := m.measure(ctx, &known); trouble != nil {
			others := m.others(ctx)
			s = decide(trouble, others, m.Source.Applied())
			if s.Referral.Reason == "" && others.Absent && m.Age() > absentFor {
				s.Referral.Reason = fmt.Sprintf("%v; a firewall may hide the replicas that seem to be stopped", trouble)
			}
		}
		if ctx.Err() == nil {
			m.store(s)
			handOver(s.Referral)
		}
	})
}

// measure updates the age, and returns why the replica is not current, or nil.
func (m *Monitor) measure(ctx context.Context, known *progress) error {
	index, at := m.Source.Confirmed()
	applied := m.Source.Applied()
	served := applied
	if m.Served != nil {
		served = m.Served()
	}
	age := time.Since(known.advance(confirmation{index, at}, served))
	m.age.Store(int64(age))
	if fault := m.Source.Report(ctx, age); fault != nil || age < maxAge {
		return fault
	}
	switch {
	case time.Since(at) >= maxAge:
		return errors.New("this replica has no contact with a leader that a majority follows")
	case served < applied && time.Since(known.moved) >= stuckAfter:
		return errStuck
	case served < applied:
		return errAssembling
	}
	return errApplying
}

var (
	errAssembling = errors.New("this replica assembles its changes too slowly: check its CPU and its log")
	errStuck      = errors.New("this replica has stopped assembling its changes: check its log, and restart it")
	errApplying   = errors.New("this replica applies the log too slowly, or does not receive it")
)

// IsSlow reports whether the only trouble of a replica is that it has not got through what is committed.
func (s Standing) IsSlow() bool {
	return errors.Is(s.Trouble, errAssembling) || errors.Is(s.Trouble, errApplying)
}

func (m *Monitor) store(s Standing) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch was := m.last.Referral; {
	case s.Referral.Patience > was.Patience || s.Referral.Reason != "" && was.Reason == "":
		m.Log.Warn("this replica sends its proxies to other replicas", "why", s.Referral.Reason)
	case s.Referral.Reason == "" && was.Reason != "":
		m.Log.Info("this replica takes proxies again", "current", s.Trouble == nil)
	}
	m.last = s
}

func (m *Monitor) others(ctx context.Context) group.Outlook {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	out := m.Source.Others(ctx)
	out.Led = out.Led || out.Age > 0 && m.Age()-out.Age >= maxAge // They are busy, and still far ahead.
	return out
}

var errUnconfirmed = errors.New("this replica cannot confirm that it has the newest changes")

// Check returns the standing as of now, for a client that would take whatever it is sent. An age of maxAge is too
// much for that: in those seconds, another proxy may have begun to enforce a policy.
func (m *Monitor) Check(ctx context.Context) Standing {
	for deadline := time.Now().Add(startTimeout); ; {
		err := m.catchUp(ctx)
		if err == nil {
			return Standing{}
		}
		others, applied := m.others(ctx), m.Source.Applied()
		soon := applied == 0 || others.Electing
		if others.Led {
			soon = m.Sole || !errors.Is(err, errOutside)
		}
		if soon && time.Now().Before(deadline) && loop.Pause(ctx, 50*time.Millisecond) {
			continue
		}
		s := decide(errUnconfirmed, others, applied)
		if s.Referral.Reason == "" && others.Applied > applied {
			s.Referral = xds.Referral{Reason: "another replica has newer changes", Patience: doubtfulPatience}
		}
		return s
	}
}

func (m *Monitor) catchUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	return m.Source.CatchUp(ctx)
}
