// Package loop holds what the background loops of a replica wait and wake each other with.
package loop

import (
	"context"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
)

// After is time.After for a periodic loop: see group.Tick.
func After(interval time.Duration) <-chan time.Time { return time.After(group.Tick(interval)) }

// Every calls do at each interval until ctx is done, first after about one interval.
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

// Pause waits for a while, and reports whether ctx has not ended.
func Pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

// Notify puts a token into a channel that holds one.
func Notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// A Starter runs a task of a replica in the background until the replica stops. An error of the task stops the replica.
type Starter func(what string, task func(context.Context) error)

// Infallible adapts a task that cannot fail to a Starter.
func Infallible(task func(context.Context)) func(context.Context) error {
	return func(ctx context.Context) error { task(ctx); return nil }
}
