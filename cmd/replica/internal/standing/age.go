// SPDX-License-Identifier: Apache-2.0

package standing

import (
	"slices"
	"time"
)

// The age of a replica is the time since the last moment of which it is known to serve everything that was committed.
// It grows alike if no leader is heard, if the store is stuck, and if the assembly is.

// maxAge is the age from which a replica looks for a better one. It covers the second between two confirmations and an
// election, and also the 5 s between the heartbeats that v0.3.0 sends an edge replica.
const maxAge = 6 * time.Second

// stuckAfter is how long the assembly may stand still and yet count as slow. One step on a busy machine takes seconds.
const stuckAfter = 30 * time.Second

// confirmation says that a store at an index has everything that was committed until a time.
type confirmation struct {
	index uint64
	at    time.Time
}

// maxWaiting bounds the confirmations that are kept. A replica that has more of them waiting is far beyond maxAge.
const maxWaiting = 60

// progress follows how far a replica has come with what was confirmed.
type progress struct {
	current time.Time      // everything that was committed until then is served
	waiting []confirmation // not served yet, oldest first
	served  uint64
	moved   time.Time // when served last changed, or nothing was left to serve
}

// advance adds the newest confirmation, and returns current.
func (p *progress) advance(newest confirmation, served uint64) time.Time {
	if newest.at.After(time.Now()) { // The clock has gone back since a stored confirmation.
		newest.at = time.Time{}
	}
	if served != p.served || served >= newest.index {
		p.served, p.moved = served, time.Now()
	}
	p.waiting = append(p.waiting[max(len(p.waiting)-maxWaiting, 0):], newest)
	p.waiting = slices.DeleteFunc(p.waiting, func(c confirmation) bool {
		if c.index <= served && c.at.After(p.current) {
			p.current = c.at
		}
		return c.index <= served
	})
	return p.current
}
