// Package contain keeps a panic from ending a replica. All replicas hold the same objects, so one that causes a panic
// would end all of them together, and again at each start.
//
// Work on one object runs under Call or Do, so that the other objects are not held up. Each background task runs under
// Keep, which restarts it after a panic. A test of this package fails for a goroutine that has neither.
//
// Code that may panic must release its locks with defer.
package contain

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"
)

// Call returns the error of f. If f panics, Call logs that with its stack, and returns an error. what says what f does,
// such as "examining HTTPRoute shop/cart". A nil log is the default one.
func Call(log *slog.Logger, what string, f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			cmp.Or(log, slog.Default()).Error("a panic was contained: report this", "while", what, "panic", p, "stack",
				string(debug.Stack()))
			err = fmt.Errorf("%s has failed, which is a bug in Fleetgate: see the log of the replica", what)
		}
	}()
	return f()
}

// Do is like Call, for a function without an error. It reports whether f has returned.
func Do(log *slog.Logger, what string, f func()) bool {
	return Call(log, what, func() error { f(); return nil }) == nil
}

// The pause before a task is started again doubles with each panic.
const shortestPause, longestPause = time.Second, time.Minute

// Keep runs a task until it returns, and starts it again after each panic, unless ctx has ended. The context of an
// attempt ends with it, which stops the goroutines that it has left behind.
func Keep(ctx context.Context, log *slog.Logger, what string, task func(context.Context)) {
	for pause := shortestPause; ; pause = min(2*pause, longestPause) {
		attempt, end := context.WithCancel(ctx)
		returned := Do(log, what, func() { task(attempt) })
		end()
		if returned {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}
