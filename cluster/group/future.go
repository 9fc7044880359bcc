package group

import (
	"context"
	"reflect"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// outcome waits until Raft resolves a future or the Group stops, and returns the future's error. Call it instead of the
// future's Error method.
//
// When Raft (1.7.3 and 1.8.0) shuts down, it never resolves the requests in its queues, such as entries that are
// committed but not applied. A future stops waiting once its exported field ShutdownCh is closed, but Raft sets that
// field only on the futures that it waits for itself. So this method sets the field, through reflection because the
// future types are not exported.
func (g *Group) outcome(f raft.Future) error {
	if v := reflect.ValueOf(f); v.Kind() == reflect.Pointer { // A request that failed at once has a non-pointer future.
		v.Elem().FieldByName("ShutdownCh").Set(reflect.ValueOf(g.stopping))
	}
	return f.Error()
}

// awaitFuture sends a request to Raft, and waits until Raft resolves it or ctx is done. Raft's own timeouts cover only
// the time until a request is queued.
func (g *Group) awaitFuture(ctx context.Context, ask func() raft.Future) error {
	return callUntilContextDone(ctx, func() error { return g.outcome(ask()) })
}

// maxVerifying limits the concurrent leadership checks in Raft. Raft's heartbeat goroutines report each result through
// a channel of capacity 64, which nothing reads after a shutdown. If more checks than that were pending, Shutdown could
// wait forever for a heartbeat goroutine.
const maxVerifying = 16

// verifyLeader returns nil if a majority of the voters confirms that this replica is still the leader. Raft (1.7.3)
// also counts responses from non-voters, so if there is a non-voter, verifyLeader counts the voters' responses itself
// as well.
func (g *Group) verifyLeader(ctx context.Context) error {
	defer g.guard.pace.suspend()()
	began, mixed := time.Now(), g.hasNonvoter()
	if err := g.verifyWithHeartbeats(ctx); err != nil || !mixed && !g.hasNonvoter() {
		return err
	}
	return g.awaitVoters(ctx, began)
}

// verifyWithHeartbeats runs Raft's own leadership check, which sends heartbeats at once and waits until the number of
// answers reaches the quorum size.
func (g *Group) verifyWithHeartbeats(ctx context.Context) error {
	if err := g.verifying.Acquire(ctx, 1); err != nil {
		return err
	}
	return callUntilContextDone(ctx, func() error {
		defer g.verifying.Release(1)
		select {
		case <-g.stopping:
			// After a stop, checks return without waiting for Raft, so nothing would limit how many queue up there.
			return raft.ErrRaftShutdown
		default:
			return g.outcome(g.raft.VerifyLeader())
		}
	})
}

// hasNonvoter reports whether the group has a member that does not vote.
func (g *Group) hasNonvoter() bool {
	return slices.ContainsFunc(g.servers(), func(s raft.Server) bool { return s.Suffrage != raft.Voter })
}

// callUntilContextDone runs a function in a goroutine and returns its result, or ctx's error if ctx ends first. In that
// case, the function keeps running.
func callUntilContextDone(ctx context.Context, call func() error) error {
	done := make(chan error, 1)
	go func() { done <- call() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
