// Package standing checks whether a replica is up to date and, if it is not, whether another replica is ahead of it. It
// is the only place that decides whether proxies and edge replicas are redirected to another replica.
//
// A replica that is cut off cannot see whether its peers have a leader, so it counts the peers that do not answer. If
// those peers are a majority, they may have a leader, so the proxies are redirected to try them. If those peers are a
// minority, or are known to be stopped, no replica has newer changes, and the proxies stay connected.
//
// The age is enough for proxies that stay connected. Clients that must not miss a single change wait for
// Source.CatchUp: a proxy that starts or reconnects, its agent, and an edge replica. CatchUp needs only a leader that
// reaches this replica, which is also what keeps the age low. So a proxy waits only at a replica that will redirect it
// if another replica is better (xds/handover.go).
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

// Source is where a replica gets its changes: the Raft group or, for an edge replica, the stream that the group sends
// it.
type Source interface {
	// Confirmed returns an index and a time: a store that has applied the index contains every change that was
	// committed before the time. The time is zero if it is unknown. Confirmed makes no remote call.
	Confirmed() (index uint64, at time.Time)
	// Report tells the other replicas how healthy this replica is; age is how far it lags behind the committed changes.
	// If a fault prevents this replica from receiving any change, or from reporting on its proxies, Report returns it.
	Report(ctx context.Context, age time.Duration) (fault error)
	// IsUnfit reports whether the replica has withdrawn from the group because its disk fails.
	IsUnfit() bool
	// CatchUp waits until the replica has everything that was committed before the call. It fails at once if there is
	// nobody to confirm that. The error is errNotInGroup if the replica has not joined the group yet.
	CatchUp(ctx context.Context) error
	// Others polls the other replicas that could serve the same proxies.
	Others(ctx context.Context) group.Outlook
	// Applied returns the index that the replica has applied, 0 if it has no state.
	Applied() uint64
}

// These values of xds.Referral.Patience say how long the replica turns away a proxy that keeps reconnecting to it.
// Behind a load balancer, each attempt reaches a random replica, so one reconnection does not prove that the other
// replicas are unreachable for the proxy.
const (
	redirectDurationIfUnsure = 4 * time.Second  // another replica may be ahead
	redirectDurationIfBehind = 15 * time.Second // another replica is ahead
	redirectDurationIfEmpty  = math.MaxInt64    // this replica has nothing to serve
)

const (
	// peerPollTimeout is how long another replica may take to answer. It is long enough to open a new connection over a
	// link with a round-trip time of 300 ms.
	peerPollTimeout = 1500 * time.Millisecond
	// absentPeersTimeout is how long this replica keeps its proxies while the other replicas seem to be stopped. A
	// firewall that rejects connections makes running replicas look stopped, so after this time the proxies are
	// redirected to try each replica once.
	absentPeersTimeout = 30 * time.Second
	// startingProxyWaitLimit is how long a starting proxy waits for an election to end, or for this replica to catch up.
	startingProxyWaitLimit = 3 * time.Second
)

var toNewerReplica = xds.Referral{Reason: "another replica has newer changes", Patience: redirectDurationIfUnsure}

// Health is the result of checking whether a replica is up to date.
type Health struct {
	Problem  error // why the replica is not up to date; nil if it is
	Behind   bool  // other replicas are known to be up to date, while this one is not
	Referral xds.Referral
}

// decideHealth returns the health of a replica that is not up to date, including whether to redirect its proxies.
func decideHealth(problem error, others group.Outlook, applied uint64) Health {
	refer := func(patience time.Duration, others string) Health {
		return Health{Problem: problem,
			Referral: xds.Referral{Reason: fmt.Sprintf("%v; %s", problem, others), Patience: patience}}
	}
	var s Health
	switch {
	case applied == 0:
		s = refer(redirectDurationIfEmpty, "this replica has no configuration yet")
	case errors.Is(problem, errUnheard): // This replica has the log, so a proxy that comes back is admitted at once.
		s, others.Led = refer(0, "the leader does not learn of its proxies"), true
	case others.Led:
		s = refer(redirectDurationIfBehind, "other replicas are current")
	case errors.As(problem, new(unopenedError)) && others.Applied >= applied: // A new proxy needs the newest disk.
		s = refer(redirectDurationIfBehind, "another replica follows endpoints without a quorum")
	case others.Hidden:
		s = refer(redirectDurationIfUnsure, "the replicas that it cannot reach may be current")
		s.Referral.Visit = true
	default:
		s = Health{Problem: problem}
	}
	s.Behind = others.Led
	return s
}

// Monitor tracks the health of a replica. Until the first check, the replica counts as up to date.
type Monitor struct {
	Source Source
	Log    *slog.Logger
	// Served returns the index up to which all changes have been sent to proxies. It must not block. If it is nil,
	// Source.Applied is used.
	Served func() uint64
	// Sole means that this is the only replica whose address its proxies know. Redirecting a starting proxy would then
	// not help that proxy.
	Sole bool

	lagNanoseconds atomic.Int64 // see Age
	mu             sync.Mutex
	lastHealth     Health
}

// Age returns how far the replica lagged behind the committed changes at the last check.
func (m *Monitor) Age() time.Duration { return time.Duration(m.lagNanoseconds.Load()) }

// Health returns the result of the last check.
func (m *Monitor) Health() Health {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.lastHealth
}

// Run checks the replica's health every second until ctx is done. After each check, it passes the callback an
// xds.Referral, which says whether to redirect proxies to other replicas.
func (m *Monitor) Run(ctx context.Context, handOver func(xds.Referral)) {
	known := servingProgress{currentAsOf: time.Now(), lastAdvance: time.Now()}
	loop.Every(ctx, time.Second, func() {
		var s Health
		if problem := m.measureLag(ctx, &known); problem != nil {
			others := m.pollPeers(ctx)
			s = decideHealth(problem, others, m.Source.Applied())
			// Members of the group keep their proxies: the next leader brings all of them up to date.
			e, isEdge := m.Source.(Edge)
			if isEdge && s.Referral.Reason == "" && others.Applied > e.Applied() && e.hasNewerSibling(ctx) {
				s.Referral = toNewerReplica
			}
			if s.Referral.Reason == "" && others.Absent && m.Age() > absentPeersTimeout {
				s.Referral.Reason = fmt.Sprintf("%v; a firewall may hide the replicas that seem to be stopped", problem)
			}
		}
		if ctx.Err() == nil {
			m.setHealth(s)
			handOver(s.Referral)
		}
	})
}

// measureLag measures how far the replica lags behind the committed changes, and stores the result for Age. It returns
// why the replica is not up to date, or nil.
func (m *Monitor) measureLag(ctx context.Context, known *servingProgress) error {
	index, at := m.Source.Confirmed()
	applied := m.Source.Applied()
	served := applied
	if m.Served != nil {
		served = m.Served()
	}
	age := time.Since(known.advance(commitConfirmation{index, at}, served))
	m.lagNanoseconds.Store(int64(age))
	if fault := m.Source.Report(ctx, age); fault != nil || age < maxAge {
		return fault
	}
	switch {
	case time.Since(at) >= maxAge:
		return errors.New("this replica has no contact with a leader that a majority follows")
	case served < applied && time.Since(known.lastAdvance) >= assemblyStuckTimeout:
		return errStuckAssembly
	case served < applied:
		return errSlowAssembly
	}
	return errSlowApply
}

var (
	errSlowAssembly  = errors.New("this replica assembles its changes too slowly: check its CPU and its log")
	errStuckAssembly = errors.New("this replica has stopped assembling its changes: check its log, and restart it")
	errSlowApply     = errors.New("this replica applies the log too slowly, or does not receive it")
)

// IsSlow reports whether the replica's only problem is that it is still working through committed changes.
func (s Health) IsSlow() bool {
	return errors.Is(s.Problem, errSlowAssembly) || errors.Is(s.Problem, errSlowApply)
}

// IsUnheard reports whether the replica cannot call a leader that calls it.
func (s Health) IsUnheard() bool { return errors.Is(s.Problem, errUnheard) }

func (m *Monitor) setHealth(s Health) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch was := m.lastHealth.Referral; {
	case s.Referral.Patience > was.Patience || s.Referral.Reason != "" && was.Reason == "":
		m.Log.Warn("this replica sends its proxies to other replicas", "why", s.Referral.Reason)
	case s.Referral.Reason == "" && was.Reason != "":
		m.Log.Info("this replica takes proxies again", "current", s.Problem == nil)
	}
	m.lastHealth = s
}

func (m *Monitor) pollPeers(ctx context.Context) group.Outlook {
	ctx, cancel := context.WithTimeout(ctx, peerPollTimeout)
	defer cancel()
	out := m.Source.Others(ctx)
	// Treat a peer as up to date, even if it lags too, when its lag is at least maxAge less than this replica's lag.
	out.Led = out.Led || out.Age > 0 && m.Age()-out.Age >= maxAge
	return out
}

var errCannotConfirmUpToDate = errors.New("this replica cannot confirm that it has the newest changes")

// Check determines the replica's health right now. It is for a client that has no configuration yet, and so cannot
// recognize an outdated configuration. The periodic check in Run tolerates a lag of up to maxAge, which is too much for
// such a client: the client could miss a policy that other proxies began to enforce during those seconds.
func (m *Monitor) Check(ctx context.Context) Health {
	for deadline := time.Now().Add(startingProxyWaitLimit); ; {
		err := m.catchUp(ctx)
		if err == nil {
			return Health{}
		}
		others, applied := m.pollPeers(ctx), m.Source.Applied()
		soon := applied == 0 || others.Electing
		if others.Led {
			soon = m.Sole || !errors.Is(err, errNotInGroup)
		}
		if soon && time.Now().Before(deadline) && loop.Pause(ctx, 50*time.Millisecond) {
			continue
		}
		s := decideHealth(errCannotConfirmUpToDate, others, applied)
		if s.Referral.Reason == "" && others.Applied > applied {
			s.Referral = toNewerReplica
		}
		return s
	}
}

func (m *Monitor) catchUp(ctx context.Context) error {
	if m.Source.IsUnfit() { // It may never get the next entry.
		return errNotInGroup
	}
	ctx, cancel := context.WithTimeout(ctx, peerPollTimeout)
	defer cancel()
	return m.Source.CatchUp(ctx)
}
