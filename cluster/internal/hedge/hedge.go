// Package hedge sends duplicate requests for small reads that an API server is slow to answer. A busy server delays
// some requests for many seconds and answers other requests at once. A configuration change that needs such a read
// should therefore not depend on a single request.
package hedge

import (
	"context"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
)

// The first attemptsBeforeBackoff attempts are firstPause apart. After that, the pause doubles with each attempt, so a
// server that is slow for all clients gets few extra requests.
const (
	attemptsBeforeBackoff = 4
	firstPause            = 250 * time.Millisecond
	longestPause          = 8 * time.Second
)

// Do calls the given function, and keeps starting concurrent duplicates of that call, with a pause before each, until
// one of them returns. Do returns the result of this fastest call, and cancels the others. If a canceled call still
// succeeds, its value is passed to discard, which may be nil.
//
// The context of the fastest call stays alive until ctx is done, so the caller must cancel ctx.
func Do[T any](ctx context.Context, try func(context.Context) (T, error), discard func(T)) (T, error) {
	type result struct {
		value   T
		err     error
		attempt int
	}
	first, over := make(chan result), make(chan struct{})
	defer close(over)
	var cancels []context.CancelFunc
	for pause := firstPause; ; {
		own, cancel := context.WithCancel(ctx)
		r := result{attempt: len(cancels)}
		cancels = append(cancels, cancel)
		go func() {
			r.err = contain.Call(nil, "reading from an API server", func() (err error) {
				r.value, err = try(own)
				return err
			})
			select {
			case first <- r:
			case <-over:
				if r.err == nil && discard != nil {
					discard(r.value)
				}
			}
		}()
		if len(cancels) >= attemptsBeforeBackoff {
			pause = min(2*pause, longestPause)
		}
		select {
		case won := <-first:
			for i, cancel := range cancels {
				if i != won.attempt {
					cancel()
				}
			}
			return won.value, won.err
		case <-time.After(pause):
		}
	}
}
