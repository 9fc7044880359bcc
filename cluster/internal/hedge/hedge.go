// Package hedge repeats small reads that an API server is slow to answer. A busy server delays some requests for many
// seconds and answers others at once, so a change that waits for a read should not depend on the luck of one request.
package hedge

import (
	"context"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
)

// After the quick attempts, the pause doubles, so a server that is slow for everybody gets few of them.
const (
	quickAttempts = 4
	firstPause    = 250 * time.Millisecond
	longestPause  = 8 * time.Second
)

// Do calls try, and again while no call has returned, and returns the first result. The context of that call lasts
// until ctx ends, which the caller must bring about. Other calls are canceled, and what they still return without an
// error is passed to discard, which may be nil.
func Do[T any](ctx context.Context, try func(context.Context) (T, error), discard func(T)) (T, error) {
	type result struct {
		value T
		err   error
		of    int
	}
	first, over := make(chan result), make(chan struct{})
	defer close(over)
	var cancels []context.CancelFunc
	for pause := firstPause; ; {
		own, cancel := context.WithCancel(ctx)
		r := result{of: len(cancels)}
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
		if len(cancels) >= quickAttempts {
			pause = min(2*pause, longestPause)
		}
		select {
		case won := <-first:
			for i, cancel := range cancels {
				if i != won.of {
					cancel()
				}
			}
			return won.value, won.err
		case <-time.After(pause):
		}
	}
}
