// SPDX-License-Identifier: Apache-2.0

package group

import (
	"sync/atomic"
	"time"
)

// heartbeatsPerTimeout is how many heartbeats a leader sends within Config.Heartbeat.
const heartbeatsPerTimeout = 4

// heartbeatPacer delays Raft's heartbeats so that they coincide with the replicas' other periodic work; see Tick. Raft
// sends heartbeats at random times, so each heartbeat would otherwise wake an idle leader and an idle follower.
type heartbeatPacer struct {
	interval      time.Duration
	pendingChecks atomic.Int64 // the number of leadership checks that are waiting for heartbeats
	suspended     Signal
}

// await delays a heartbeat until the first multiple of p.interval after the given time. The caller passes the send time
// of the last message that the follower has answered.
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

// suspend lets all heartbeats pass without delay until the returned function is called.
func (p *heartbeatPacer) suspend() (end func()) {
	p.pendingChecks.Add(1)
	p.suspended.Fire()
	return func() { p.pendingChecks.Add(-1) }
}
