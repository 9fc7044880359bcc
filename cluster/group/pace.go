// SPDX-License-Identifier: Apache-2.0

package group

import (
	"sync/atomic"
	"time"
)

// heartbeatsPerTimeout is how many heartbeats a leader sends within Config.Heartbeat.
const heartbeatsPerTimeout = 4

// heartbeatPacer aligns Raft's heartbeats with the intervals of Tick. Raft sends heartbeats at random times, and each
// heartbeat
// would otherwise wake two idle processes.
type heartbeatPacer struct {
	interval      time.Duration
	pendingChecks atomic.Int64 // the number of leadership checks that are waiting for heartbeats
	suspended     Signal
}

// await delays a heartbeat until the first multiple of the interval after the given time, which is when the last
// message that the follower answered was sent.
func (p *heartbeatPacer) await(last time.Time, done <-chan struct{}) {
	hurried := p.suspended.Wait()
	wait := min(time.Until(last.Truncate(p.interval).Add(p.interval)), p.interval) // The clock may have jumped back.
	if wait <= 0 || p.pendingChecks.Load() > 0 {
		return
	}
	select {
	case <-time.After(wait):
	case <-hurried:
	case <-done:
	}
}

// suspend lets all heartbeats pass without delay until end is called.
func (p *heartbeatPacer) suspend() (end func()) {
	p.pendingChecks.Add(1)
	p.suspended.Fire()
	return func() { p.pendingChecks.Add(-1) }
}
