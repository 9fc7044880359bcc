package serving

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
)

// sharedCall lets concurrent callers share the result of one call, because thousands of proxies may reconnect at once.
// Each execution of the call is a round. Unlike with singleflight, a caller gets only the result of a round that
// started after the caller arrived.
type sharedCall[T any] struct {
	call        func(context.Context) T
	minInterval time.Duration // minimum time between the starts of two rounds
	roundCount  atomic.Uint64

	roundLock  chan struct{} // holds a token during a round, and guards the fields below
	lastStart  time.Time
	lastResult T
}

func newSharedCall[T any](interval time.Duration, ask func(context.Context) T) *sharedCall[T] {
	return &sharedCall[T]{call: ask, minInterval: interval, roundLock: make(chan struct{}, 1)}
}

// do returns the result of a round that starts after do is called. ok is false if ctx ends first.
func (r *sharedCall[T]) do(ctx context.Context) (answer T, ok bool) {
	before := r.roundCount.Load()
	select {
	case r.roundLock <- struct{}{}:
		defer func() { <-r.roundLock }()
	case <-ctx.Done():
		return answer, false
	}
	if r.roundCount.Load() > before {
		return r.lastResult, true
	}
	if !loop.Pause(ctx, r.minInterval-time.Since(r.lastStart)) {
		return answer, false
	}
	r.roundCount.Add(1)
	r.lastStart = time.Now()
	r.lastResult = r.call(ctx)
	return r.lastResult, true
}

// catchUpTimeout limits one attempt to catch up, so that a lost answer does not hold up all proxies.
const catchUpTimeout = 10 * time.Second

// shareCatchUp wraps an xds.Config.WaitCaughtUp function, so that concurrent callers share one request to the leader.
func shareCatchUp(caughtUp func(context.Context, string) error) func(context.Context, string) error {
	r := newSharedCall(0, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
		defer cancel()
		return caughtUp(ctx, "")
	})
	return func(ctx context.Context, _ string) error {
		if err, ok := r.do(ctx); ok {
			return err
		}
		return ctx.Err()
	}
}
