// SPDX-License-Identifier: Apache-2.0

package group

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestHeartbeatsWaitForTheGridUnlessOneIsLateOrNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &heartbeatPacer{interval: 250 * time.Millisecond}
		expect := func(when string, last, want time.Duration) {
			t.Helper()
			began := time.Now()
			p.await(began.Add(last), nil)
			if got := time.Since(began); got != want {
				t.Errorf("%s: it waits %v, want %v", when, got, want)
			}
		}
		time.Sleep(100 * time.Millisecond)
		expect("at rest", -90*time.Millisecond, 150*time.Millisecond)
		expect("after a late answer", -time.Millisecond, 0)
		expect("after a jump of the clock", time.Hour, p.interval)
		var end func()
		time.AfterFunc(time.Millisecond, func() { end = p.suspend() })
		expect("when a check begins", 0, time.Millisecond)
		synctest.Wait()
		expect("during a check", 0, 0)
		end()
		expect("after a check", 0, p.interval-time.Millisecond)
	})
}
