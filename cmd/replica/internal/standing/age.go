// SPDX-License-Identifier: Apache-2.0

package standing

import (
	"slices"
	"time"
)

// The age of a replica measures its lag. It is the time since the last moment at which the replica is known to have
// served everything that was committed. The age grows in the same way whether the leader is unreachable, the store is
// stuck, or assembly is stuck.

// maxAge is the lag at which a replica starts looking for a more up-to-date replica. A healthy replica stays below this
// limit. On a member of the Raft group, the limit allows for the second between two confirmations of the commit index,
// plus an election. On an edge replica, it allows for the 5 s between the heartbeats that v0.3.0 sends.
const maxAge = 6 * time.Second

// assemblyStuckTimeout is how long the assembly of xDS resources may make no progress before it counts as stuck rather
// than slow. One step can take seconds on a busy machine.
const assemblyStuckTimeout = 30 * time.Second

// commitConfirmation is a commit index together with the time at which it was known to be current. A store that has
// reached the index contains everything that was committed until that time.
type commitConfirmation struct {
	commitIndex uint64
	at          time.Time
}

// maxPendingConfirmations limits how many confirmed commit indexes are kept while they wait to be served. Dropping
// older ones is harmless, because a replica with that many waiting already lags by far more than maxAge.
const maxPendingConfirmations = 60

// servingProgress tracks which confirmations a replica has served.
type servingProgress struct {
	currentAsOf time.Time            // everything that was committed until this time is served
	pending     []commitConfirmation // not served yet, oldest first
	servedIndex uint64
	lastAdvance time.Time // when servedIndex last changed, or nothing was left to serve
}

// advance records the newest confirmed commit index, and the index that this replica has served. It returns the time up
// to which everything that was committed is served.
func (p *servingProgress) advance(newest commitConfirmation, served uint64) time.Time {
	if newest.at.After(time.Now()) { // The clock has been set back since the confirmation was stored.
		newest.at = time.Time{}
	}
	if served != p.servedIndex || served >= newest.commitIndex {
		p.servedIndex, p.lastAdvance = served, time.Now()
	}
	p.pending = append(p.pending[max(len(p.pending)-maxPendingConfirmations, 0):], newest)
	p.pending = slices.DeleteFunc(p.pending, func(c commitConfirmation) bool {
		if c.commitIndex <= served && c.at.After(p.currentAsOf) {
			p.currentAsOf = c.at
		}
		return c.commitIndex <= served
	})
	return p.currentAsOf
}
