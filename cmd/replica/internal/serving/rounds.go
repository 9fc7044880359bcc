package serving

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
)

// rounds lets many callers share the answer to a question, because thousands of proxies may reconnect at once. Each
// gets an answer that was asked for after its call began.
type rounds[T any] struct {
	ask      func(context.Context) T
	interval time.Duration // minimum between the beginnings of two rounds
	begun    atomic.Uint64

	turn  chan struct{} // holds a token during a round, and guards the fields below
	began time.Time
	last  T
}

func newRounds[T any](interval time.Duration, ask func(context.Context) T) *rounds[T] {
	return &rounds[T]{ask: ask, interval: interval, turn: make(chan struct{}, 1)}
}

// next returns the answer of a round that begins after the call. ok is false if ctx ends first.
func (r *rounds[T]) next(ctx context.Context) (answer T, ok bool) {
	before := r.begun.Load()
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return answer, false
	}
	if r.begun.Load() > before {
		return r.last, true
	}
	if !loop.Pause(ctx, r.interval-time.Since(r.began)) {
		return answer, false
	}
	r.begun.Add(1)
	r.began = time.Now()
	r.last = r.ask(ctx)
	return r.last, true
}

// catchUpTimeout limits one attempt to catch up, so that a lost answer does not hold up all proxies.
const catchUpTimeout = 10 * time.Second

// inRounds returns a function like xds.Config.WaitCaughtUp whose callers share their questions to the leader.
func inRounds(caughtUp func(context.Context, string) error) func(context.Context, string) error {
	r := newRounds(0, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
		defer cancel()
		return caughtUp(ctx, "")
	})
	return func(ctx context.Context, _ string) error {
		if err, ok := r.next(ctx); ok {
			return err
		}
		return ctx.Err()
	}
}
