// Package contain keeps a panic from crashing a replica. All replicas hold the same objects, so an object that causes a
// panic would crash all replicas together, and again at each start.
//
// Work on one object runs under Call or Do, so that a panic does not block other objects. Each background task runs
// under Keep, which restarts the task after a panic. A test in this package fails if a goroutine uses none of these
// functions.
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

// Call calls f and returns its error. If f panics, Call logs the panic with its stack and returns an error. The string
// argument describes the work in both messages, such as "examining HTTPRoute shop/cart". A nil log means slog.Default.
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

// Do is like Call for a function that returns no error. It reports whether f returned without a panic.
func Do(log *slog.Logger, what string, f func()) bool {
	return Call(log, what, func() error { f(); return nil }) == nil
}

// The pause before Keep restarts a task doubles with each panic, within these limits.
const minRestartPause, maxRestartPause = time.Second, time.Minute

// Keep runs task until it returns, and restarts it after each panic unless ctx is done. Each attempt has its own
// context, which Keep cancels afterwards to stop the goroutines that the attempt left behind.
func Keep(ctx context.Context, log *slog.Logger, what string, task func(context.Context)) {
	for pause := minRestartPause; ; pause = min(2*pause, maxRestartPause) {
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
