package group

import (
	"context"
	"reflect"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// outcome waits until Raft answers a request, or until the group stops. Call it instead of a future's Error method.
//
// When Raft (1.7.3 and 1.8.0) shuts down, it never answers the requests in its queues, such as entries that are
// committed but not applied. Its futures stop waiting once their exported field ShutdownCh is closed, but Raft sets
// that field only on those that it waits for itself. Their types are not exported, hence the reflection.
func (g *Group) outcome(f raft.Future) error {
	if v := reflect.ValueOf(f); v.Kind() == reflect.Pointer { // a request that was refused at once is a plain value
		v.Elem().FieldByName("ShutdownCh").Set(reflect.ValueOf(g.stopping))
	}
	return f.Error()
}

// awaitFuture sends a request to Raft, and waits for its outcome or for ctx. Raft's own timeouts cover only the time
// until a request is queued.
func (g *Group) awaitFuture(ctx context.Context, ask func() raft.Future) error {
	return await(ctx, func() error { return g.outcome(ask()) })
}

// maxVerifying bounds the checks of leadership that Raft works on. Its heartbeats report each result through a queue
// of 64 that nothing reads after a shutdown. With more checks than that, Shutdown could wait for a heartbeat forever.
const maxVerifying = 16

// verifyLeader returns nil if a majority of the voters confirms that this replica still leads. Raft (1.7.3) also counts
// the answers of members without a vote, so its own check is not enough while there are any.
func (g *Group) verifyLeader(ctx context.Context) error {
	defer g.guard.pace.hurry()()
	began, mixed := time.Now(), g.hasNonvoter()
	if err := g.askFollowers(ctx); err != nil || !mixed && !g.hasNonvoter() {
		return err
	}
	return g.awaitVoters(ctx, began)
}

// askFollowers makes Raft send heartbeats at once, and waits for as many answers as a majority has members.
func (g *Group) askFollowers(ctx context.Context) error {
	if err := g.verifying.Acquire(ctx, 1); err != nil {
		return err
	}
	return await(ctx, func() error {
		defer g.verifying.Release(1)
		select {
		case <-g.stopping: // outcome no longer waits, so the bound would not hold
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

// await returns the result of call, or ctx's error if ctx ends first. In that case, call keeps running.
func await(ctx context.Context, call func() error) error {
	done := make(chan error, 1)
	go func() { done <- call() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
