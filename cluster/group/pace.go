// SPDX-License-Identifier: Apache-2.0

package group

import (
	"sync/atomic"
	"time"
)

// heartbeatsPerTimeout is how many heartbeats a leader sends within Config.Heartbeat.
const heartbeatsPerTimeout = 4

// pace moves Raft's heartbeats onto the grid of Tick. Raft sends them at random times, and each would wake two idle
// processes.
type pace struct {
	interval  time.Duration
	verifying atomic.Int64 // the number of checks of leadership that wait for heartbeats
	hurried   Signal
}

// await holds a heartbeat until the first multiple of the interval after the last message that its follower answered.
func (p *pace) await(last time.Time, done <-chan struct{}) {
	hurried := p.hurried.Wait()
	wait := min(time.Until(last.Truncate(p.interval).Add(p.interval)), p.interval) // The clock may have jumped back.
	if wait <= 0 || p.verifying.Load() > 0 {
		return
	}
	select {
	case <-time.After(wait):
	case <-hurried:
	case <-done:
	}
}

// hurry lets all heartbeats pass until end is called.
func (p *pace) hurry() (end func()) {
	p.verifying.Add(1)
	p.hurried.Fire()
	return func() { p.verifying.Add(-1) }
}
