package session

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

// TestHeartbeatsAreNotLate: compiling 100,000 routes blocked the report in a heartbeat for seconds. The leader took the
// replica for dead and reassigned its shards, and the next owner failed in the same way.
func TestHeartbeatsAreNotLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reads, takes := 0, time.Hour
		k := lastKnownValue[int]{read: func() int { time.Sleep(takes); reads++; return reads }}
		begin := time.Now()
		if got := k.get(time.Second); got != 1 || time.Since(begin) != time.Hour {
			t.Errorf("the first value is %d, after %v", got, time.Since(begin))
		}
		takes, begin = 5*time.Second/2, time.Now()
		for _, want := range []int{1, 1, 2, 2} {
			if got := k.get(time.Second); got != want {
				t.Errorf("after %v the value is %d, want %d", time.Since(begin), got, want)
			}
		}
		if waited := time.Since(begin); waited != 7*time.Second/2 {
			t.Errorf("four values took %v", waited)
		}
		time.Sleep(time.Minute)
	})
}

func TestPanicLeavesTheLastKnownValue(t *testing.T) {
	k := lastKnownValue[int]{read: func() int { return 7 }, log: slog.New(slog.DiscardHandler)}
	k.get(time.Hour)
	k.read = func() int { panic("injected") }
	if got := k.get(time.Hour); got != 7 {
		t.Errorf("got %d", got)
	}
}
