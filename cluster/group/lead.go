package group

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/fleetgate/fleetgate/cluster/group/internal/peer"
	"github.com/fleetgate/fleetgate/cluster/store"
)

// Signal wakes all goroutines that wait for a change. Its zero value is ready for use.
type Signal struct {
	mu sync.Mutex
	ch chan struct{}
}

// Wait returns a channel that is closed at the next change.
func (s *Signal) Wait() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ch == nil {
		s.ch = make(chan struct{})
	}
	return s.ch
}

// Fire wakes all goroutines that wait.
func (s *Signal) Fire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ch != nil {
		close(s.ch)
		s.ch = nil
	}
}

// Leader returns the ID of the leader and the address of its peer port, "" if there is none.
func (g *Group) Leader() (id, addr string) {
	a, i := g.raft.LeaderWithID()
	if string(i) == g.id && g.Unfit() != nil {
		// Raft may hang in a write, unaware that it has lost leadership
		return "", ""
	}
	return string(i), peer.HostPort(string(a))
}

// Term returns the current term. It differs between two leaderships, even if the same replica is elected again.
func (g *Group) Term() uint64 { return g.raft.CurrentTerm() }

// IsLeader reports whether this replica leads and has applied everything that was committed before its election.
func (g *Group) IsLeader() bool { return g.leading.Load() }

// LeaderChanges returns a channel that is closed at the next change of the leader or of IsLeader. To miss no change,
// take the channel before calling Leader.
func (g *Group) LeaderChanges() <-chan struct{} { return g.changed.Wait() }

// WaitLeader waits until the group has a leader.
func (g *Group) WaitLeader(ctx context.Context) error {
	for {
		changed := g.changed.Wait()
		if id, _ := g.Leader(); id != "" {
			return nil
		}
		select {
		case <-changed:
		case <-g.ctx.Done():
			return ErrClosed
		case <-ctx.Done():
			return fmt.Errorf("%w (%w)", ErrNoLeader, ctx.Err())
		}
	}
}

// OnLeadership runs fn in its own goroutine each time this replica has become leader and has applied everything that
// was committed before. ctx ends when leadership is lost. The next run starts only after the previous one has returned.
func (g *Group) OnLeadership(fn func(ctx context.Context)) {
	g.mu.Lock()
	g.onLead = append(g.onLead, fn)
	current := g.leadership
	g.mu.Unlock()
	if current != nil {
		current.run(fn)
	}
}

// leadership is one term of this replica as leader.
type leadership struct {
	ctx  context.Context
	work sync.WaitGroup
}

func (r *leadership) run(fn func(context.Context)) { r.work.Go(func() { fn(r.ctx) }) }

// watchLeadership starts and ends leadership as Raft reports it. It does no work itself, because Raft blocks on
// notices.
func (g *Group) watchLeadership(notices <-chan bool) {
	var cancel context.CancelFunc
	last := make(chan struct{})
	close(last)
	stop := func() {
		if cancel != nil {
			cancel()
			cancel = nil
		}
		g.leading.Store(false)
		g.changed.Fire()
	}
	elected := false // as Raft sees it
	for {
		select {
		case elected = <-notices:
		case <-g.fitness:
			if fit := g.Unfit() == nil; fit == (cancel != nil) || !elected {
				continue
			}
		case <-g.ctx.Done():
			stop()
			<-last
			return
		}
		stop()
		if !elected || g.Unfit() != nil {
			continue
		}
		ctx, end := context.WithCancel(g.ctx)
		cancel = end
		before, done := last, make(chan struct{})
		last = done
		go func() { defer close(done); g.runLeader(ctx, before) }()
	}
}

// runLeader leads until ctx ends: it waits for a barrier, and then runs the callbacks.
func (g *Group) runLeader(ctx context.Context, before <-chan struct{}) {
	<-before
	if !g.takeOver(ctx) {
		return
	}
	r := &leadership{ctx: ctx}
	g.mu.Lock()
	g.leadership = r
	callbacks := append([]func(context.Context){g.maintainMembers, g.watchCallers}, g.onLead...)
	for _, fn := range callbacks {
		r.run(fn)
	}
	g.mu.Unlock()
	g.leading.Store(true)
	if ctx.Err() != nil { // leadership was lost before leading was set
		g.leading.Store(false)
	}
	g.log.Info("this replica leads the group")
	g.changed.Fire()
	<-ctx.Done()
	g.mu.Lock()
	g.leadership = nil
	g.mu.Unlock()
	r.work.Wait()
	g.log.Info("this replica no longer leads the group")
}

// takeOver prepares this replica to lead. It reports false if leadership is lost or the group closes first. After a
// failure it transfers leadership, and retries if that fails too: the other replicas see a healthy leader, so they
// would not hold an election.
func (g *Group) takeOver(ctx context.Context) bool {
	for {
		err := g.establish(ctx)
		if err == nil || ctx.Err() != nil {
			return err == nil
		}
		g.log.Warn("elected, but unable to lead: handing over leadership", "err", err)
		_ = g.TransferLeadership(ctx)
		if g.ctx.Err() != nil {
			return false
		}
		pause(ctx, g.cfg.Heartbeat)
	}
}

// establish waits until everything that was committed before the election is applied, and writes the group's ID into
// the log once.
func (g *Group) establish(ctx context.Context) error {
	if err := g.awaitFuture(ctx, func() raft.Future { return g.raft.Barrier(barrierTimeout) }); err != nil {
		return fmt.Errorf("barrier: %w", err)
	}
	if g.cfg.Store.ClusterID() != "" {
		return nil
	}
	raw, err := store.EncodeCommand(g.bootstrapCommand())
	if err != nil {
		return err
	}
	_, err = g.applyHere(ctx, raw)
	return err
}

const barrierTimeout = 30 * time.Second

// TransferLeadership transfers leadership to the most up-to-date follower. It does nothing if another replica leads or
// if there is no follower.
func (g *Group) TransferLeadership(ctx context.Context) error {
	if g.raft.State() != raft.Leader {
		return nil
	}
	all := g.servers()
	if len(all) < 2 {
		return nil
	}
	var best *raft.Server
	var furthest uint64
	for _, s := range all {
		if match, ok := g.notifier.answers(s.ID, g.cfg.Heartbeat); ok && s.Suffrage == raft.Voter && match >= furthest {
			best, furthest = &s, match
		}
	}
	if best == nil {
		return errors.New("transferring leadership: no other voter answers")
	}
	return g.transferTo(ctx, *best)
}

// TransferLeadershipTo transfers leadership to the voter with the given ID.
func (g *Group) TransferLeadershipTo(ctx context.Context, id string) error {
	for _, s := range g.servers() {
		if string(s.ID) == id {
			return g.transferTo(ctx, s)
		}
	}
	return fmt.Errorf("transferring leadership to %s: it is not a member of the group", id)
}

// transferTo transfers leadership to a follower, but only if it answers. Raft (1.7.3) waits without a limit for the
// goroutine that sends entries to the follower. If leadership is lost meanwhile, that goroutine ends, and Raft
// considers the transfer to be in progress for good: whenever this process leads again, it refuses all writes.
func (g *Group) transferTo(ctx context.Context, s raft.Server) error {
	if _, ok := g.notifier.answers(s.ID, g.cfg.Heartbeat); !ok {
		return fmt.Errorf("transferring leadership to %s: it does not answer", s.ID)
	}
	if IsDryRun(ctx) {
		return nil
	}
	g.notifier.sendAll()
	err := g.awaitFuture(ctx, func() raft.Future { return g.raft.LeadershipTransferToServer(s.ID, s.Address) })
	if err != nil {
		return fmt.Errorf("transferring leadership to %s: %w", s.ID, err)
	}
	return nil
}

// watchLeader signals changes of the leader. Once it has seen the first leader, it shortens the timeouts and checks
// whether the leader has gone silent.
func (g *Group) watchLeader(observations <-chan raft.Observation) {
	silence := time.NewTimer(time.Hour)
	defer silence.Stop()
	for {
		select {
		case o := <-observations:
			l := o.Data.(raft.LeaderObservation)
			if l.LeaderID != "" || g.sawLeader.Load() {
				g.sawLeader.Store(true)
				g.setTimeouts()
				silence.Reset(0)
			}
			g.log.Debug("leader", "id", string(l.LeaderID))
			g.changed.Fire()
		case <-silence.C:
			silence.Reset(g.checkLeader())
		case <-g.ctx.Done():
			return
		}
	}
}
