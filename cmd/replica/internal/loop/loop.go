// Package loop provides helpers with which a replica's background loops sleep and wake each other.
package loop

import (
	"context"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
)

// After is like time.After, but adjusts the delay so that the periodic loops of a replica wake up together. See
// group.Tick.
func After(interval time.Duration) <-chan time.Time { return time.After(group.Tick(interval)) }

// Every calls do periodically until ctx is done. The first call comes after about one interval.
func Every(ctx context.Context, interval time.Duration, do func()) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-After(interval):
		}
		do()
	}
}

// Pause waits until d has passed or ctx is done, and reports whether ctx is still active.
func Pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

// Notify sends a signal on a channel without blocking. The channel must have a buffer of one.
func Notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// A Starter runs a task in the background until the replica stops. If the task returns an error, the replica stops.
type Starter func(what string, task func(context.Context) error)

// Infallible wraps a task that cannot fail, so that it can be passed to a Starter.
func Infallible(task func(context.Context)) func(context.Context) error {
	return func(ctx context.Context) error { task(ctx); return nil }
}
