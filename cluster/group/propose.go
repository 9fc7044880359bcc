package group

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/fleetgate/fleetgate/cluster/group/internal/peer"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
)

const (
	callPropose = "group/propose"
	callCommit  = "group/commit"
)

// errRetry means that the proposal may be retried.
var errRetry = errors.New("the outcome of the proposal is not known")

// Propose appends a command to the log through the current leader, and returns the state machine's answer. It waits for
// a leader for at most Config.Hold, and then returns ErrNoLeader. If it cannot know whether the command was applied, it
// proposes it again. That is safe for every command: a repeated Put is answered as a duplicate, and a repeated Table
// fails its compare-and-set. The Index of the answer can be passed to WaitApplied. Concurrent proposals are batched:
// those that arrive while one is in flight go into the next write of the log.
func (g *Group) Propose(ctx context.Context, cmd store.Command) (store.Result, error) {
	if IsDryRun(ctx) {
		return store.Result{}, errDryRun
	}
	raw, err := store.EncodeCommand(cmd)
	if err != nil {
		return store.Result{}, err
	}
	if len(raw) > MaxEntry {
		return store.Result{}, fmt.Errorf("%w: it has %d bytes, the limit is %d", ErrTooLarge, len(raw), MaxEntry)
	}
	deadline := time.Now().Add(g.cfg.Hold)
	for {
		res, err := g.proposeOnce(ctx, raw)
		if err == nil || !isRetryable(err) {
			return res, err
		}
		if ctx.Err() != nil {
			return res, fmt.Errorf("proposing: %w (%w)", ctx.Err(), err)
		}
		if g.ctx.Err() != nil {
			return res, ErrClosed
		}
		if time.Now().After(deadline) {
			return res, fmt.Errorf("proposing: %w", noLeaderError(err))
		}
		g.awaitChange(ctx)
	}
}

// noLeaderError returns the error of a proposal that no leader accepted in time.
func noLeaderError(err error) error {
	if errors.Is(err, ErrNotReached) || errors.Is(err, ErrNoLeader) {
		return err
	}
	return fmt.Errorf("%w (%w)", ErrNoLeader, err)
}

func isRetryable(err error) bool {
	return errors.Is(err, errRetry) || errors.Is(err, ErrNoLeader) || errors.Is(err, ErrNotReached) ||
		errors.Is(err, ErrClosed)
}

// awaitChange waits briefly before a retry.
func (g *Group) awaitChange(ctx context.Context) {
	short, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	pause(short, 50*time.Millisecond) // jitter, so that followers do not all retry at once
}

// forwardTimeout bounds a call to the leader. If the leader hangs, the call is retried, possibly with another leader.
const forwardTimeout = 10 * time.Second

func (g *Group) proposeOnce(ctx context.Context, raw []byte) (store.Result, error) {
	if g.raft.State() == raft.Leader && g.Unfit() == nil {
		return g.applyHere(ctx, raw)
	}
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	out, err := g.CallLeader(ctx, callPropose, raw)
	if err != nil {
		return store.Result{}, err
	}
	var res store.Result
	if err := json.Unmarshal(out, &res); err != nil {
		return res, fmt.Errorf("decoding the leader's answer: %w", err)
	}
	return res, nil
}

// handlePropose answers a proposal from a follower. It never forwards the proposal: one hop is enough, and two replicas
// that each take the other for the leader must not send it back and forth.
func (g *Group) handlePropose(ctx context.Context, _ string, raw []byte) ([]byte, error) {
	if g.raft.State() != raft.Leader {
		return nil, ErrNoLeader
	}
	if len(raw) > MaxEntry {
		return nil, ErrTooLarge
	}
	res, err := g.applyHere(ctx, raw)
	if errors.Is(err, errRetry) {
		return nil, ErrNoLeader
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(res)
}

// enqueueTimeout bounds how long a request waits to enter Raft's queue.
const enqueueTimeout = 5 * time.Second

// applyHere appends a command to the log of this leader.
func (g *Group) applyHere(ctx context.Context, raw []byte) (store.Result, error) {
	cmd, err := store.DecodeCommand(raw)
	if err == nil {
		err = cmd.CheckLevel(g.level())
	}
	if err != nil { // in the log, it would stop every replica, or the older ones, at every start
		return store.Result{}, fmt.Errorf("proposal: %w", err)
	}
	if raw, err = g.withAccepted(cmd, raw); err != nil {
		return store.Result{}, err
	}
	weight := int64(len(raw))
	if err := g.inFlight.Acquire(ctx, weight); err != nil {
		return store.Result{}, err
	}
	f := g.raft.Apply(raw, enqueueTimeout)
	done := make(chan error, 1)
	go func() {
		defer g.inFlight.Release(weight)
		done <- g.outcome(f)
	}()
	select {
	case err := <-done:
		if err != nil {
			return store.Result{}, asSentinel(err)
		}
	case <-ctx.Done():
		return store.Result{}, ctx.Err()
	}
	switch answer := f.Response().(type) {
	case store.Result:
		answer.Index = f.Index()
		return answer, nil
	case error:
		return store.Result{}, answer
	default:
		return store.Result{}, fmt.Errorf("the state machine returned an unexpected %T", answer)
	}
}

// withAccepted adds to an encoded command what proxies have accepted of its records.
func (g *Group) withAccepted(cmd store.Command, raw []byte) ([]byte, error) {
	if g.cfg.Accepted == nil || g.level() < format.Proven {
		return raw, nil
	}
	if cmd.Accepted = g.cfg.Accepted(cmd); len(cmd.Accepted) == 0 {
		return raw, nil
	}
	return store.EncodeCommand(cmd)
}

// asSentinel wraps Raft's errors in those of this package.
func asSentinel(err error) error {
	switch {
	case errors.Is(err, raft.ErrRaftShutdown):
		return fmt.Errorf("%w (%w)", ErrClosed, err)
	case errors.Is(err, errNoSpace), errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipLost),
		errors.Is(err, raft.ErrLeadershipTransferInProgress),
		errors.Is(err, raft.ErrEnqueueTimeout), errors.Is(err, raft.ErrAbortedByRestore):
		return fmt.Errorf("%w: %w", errRetry, err)
	}
	return err
}

// IsUnknownCall reports whether a call failed because its receiver has no handler for it. Released replicas say so only
// in the text of their error.
func IsUnknownCall(err error) bool {
	return err != nil && strings.Contains(err.Error(), " has no handler for call ")
}

// Call calls the replica with the given ID. A call to this replica is answered locally.
func (g *Group) Call(ctx context.Context, replica, name string, body []byte) ([]byte, error) {
	name = callName(ctx, name)
	if replica == g.id {
		h := g.calls.Handler(name)
		if h == nil {
			return nil, fmt.Errorf("%s has no handler for call %q", g.id, name)
		}
		return h(ctx, g.id, body)
	}
	for _, s := range g.servers() {
		if string(s.ID) == replica {
			return g.calls.Call(ctx, peer.HostPort(string(s.Address)), replica, name, body)
		}
	}
	return nil, fmt.Errorf("call %s: %w: %s is not a member of the group", name, ErrNotReached, replica)
}

// CallLeader calls the leader. It gives up soon after another replica has become leader: a leader whose machine is gone
// never answers, and it takes seconds to notice that its connection is dead.
func (g *Group) CallLeader(ctx context.Context, name string, body []byte) ([]byte, error) {
	leader, _ := g.Leader()
	if leader == "" {
		return nil, ErrNoLeader
	}
	if leader == g.id {
		return g.Call(ctx, leader, name, body)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		g.awaitSuccessor(ctx, leader)
		pause(ctx, 100*time.Millisecond) // a leader that has handed over still answers
		cancel()
	}()
	return g.Call(ctx, leader, name, body)
}

// awaitSuccessor waits until another replica than leader leads, or until ctx ends.
func (g *Group) awaitSuccessor(ctx context.Context, leader string) {
	for ctx.Err() == nil {
		changed := g.changed.Wait()
		if now, _ := g.Leader(); now != "" && now != leader {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// Handle registers h for the calls with the given name.
func (g *Group) Handle(name string, h Handler) { g.calls.Handle(name, peer.Handler(h)) }

// committed is like CommitIndex, but may be called while Raft starts.
func (g *Group) committed() uint64 {
	if r := g.guard.raft.Load(); r != nil {
		return r.CommitIndex()
	}
	return 0
}

// CommitIndex returns the newest index that this replica knows to be committed. Elections and barriers have indices
// too, which no store ever applies. To wait for a store, use AskCommitIndex.
func (g *Group) CommitIndex() uint64 { return g.raft.CommitIndex() }

// WaitApplied waits until this replica's store has applied index.
func (g *Group) WaitApplied(ctx context.Context, index uint64) error {
	return g.cfg.Store.WaitApplied(ctx, index)
}

// AskCommitIndex asks the leader for an index at which a store holds everything that was committed at the time of the
// call. The leader verifies that it still leads before it answers.
func (g *Group) AskCommitIndex(ctx context.Context) (uint64, error) {
	out, err := g.CallLeader(WithDryRun(ctx, false), callCommit, nil)
	if err != nil {
		return 0, err
	}
	var index uint64
	if err := json.Unmarshal(out, &index); err != nil {
		return 0, fmt.Errorf("decoding the leader's answer: %w", err)
	}
	return index, nil
}

func (g *Group) handleCommitIndex(ctx context.Context, _ string, _ []byte) ([]byte, error) {
	if !g.IsLeader() {
		return nil, ErrNoLeader
	}
	committed, term := g.raft.CommitIndex(), g.raft.CurrentTerm()
	if err := g.verifyLeader(ctx); err != nil {
		return nil, fmt.Errorf("%w (%w)", ErrNoLeader, err)
	}
	if g.raft.CurrentTerm() != term {
		return nil, ErrNoLeader
	}
	if g.raft.AppliedIndex() < committed || g.cfg.Store.Applied() < committed {
		// The store may lag behind Raft's applied index, or the committed index may belong to an entry that no store
		// sees. A barrier covers both cases.
		if err := g.awaitFuture(ctx, func() raft.Future { return g.raft.Barrier(enqueueTimeout) }); err != nil {
			return nil, fmt.Errorf("%w (%w)", ErrNoLeader, err)
		}
	}
	return json.Marshal(g.cfg.Store.Applied())
}
