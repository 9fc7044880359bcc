package hedge

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestASlowAttemptIsOvertaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var attempts, discarded atomic.Int64
		began := time.Now()
		won, err := Do(t.Context(), func(ctx context.Context) (context.Context, error) {
			if attempts.Add(1) < 3 {
				<-ctx.Done()
			}
			return ctx, nil
		}, func(context.Context) { discarded.Add(1) })
		synctest.Wait()
		if err != nil || won.Err() != nil || time.Since(began) != 2*firstPause || discarded.Load() != 2 {
			t.Errorf("after %s: %v, its context has %v, and %d were discarded", time.Since(began), err, won.Err(),
				discarded.Load())
		}
	})
}

func TestASilentServerGetsFewAttempts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		var attempts atomic.Int64
		_, err := Do(ctx, func(ctx context.Context) (int, error) {
			attempts.Add(1)
			<-ctx.Done()
			return 0, ctx.Err()
		}, nil)
		if !errors.Is(err, context.DeadlineExceeded) || attempts.Load() != 8 {
			t.Errorf("%v after %d attempts", err, attempts.Load())
		}
	})
}
