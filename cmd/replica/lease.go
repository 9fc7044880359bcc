// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
)

// leaseTime is how long a majority's confirmation of this replica's leadership counts. It is shorter than an election.
const leaseTime = 100 * time.Millisecond

// lease keeps a former leader from writing to member clusters; see kubeclient.WithFence. It serves one term.
type lease struct {
	// confirm reports whether a majority still follows this replica.
	confirm   func(context.Context) bool
	confirmed atomic.Pointer[time.Time] // when the last successful confirmation began
}

// await returns nil once leadership is confirmed. Otherwise it waits until ctx ends, as it does with the term.
func (l *lease) await(ctx context.Context) error {
	if at := l.confirmed.Load(); at != nil && time.Since(*at) < leaseTime {
		return nil
	}
	for {
		if began := time.Now(); l.confirm(ctx) {
			l.confirmed.Store(&began)
			return nil
		}
		if !loop.Pause(ctx, leaseTime) {
			return ctx.Err()
		}
	}
}

// newLease returns the lease of the current term.
func (r *replica) newLease() *lease {
	term := r.group.Term()
	return &lease{confirm: func(ctx context.Context) bool {
		_, err := r.group.AskCommitIndex(ctx)
		return err == nil && r.group.IsLeader() && r.group.Term() == term
	}}
}

// onceAssembled returns a task that begins when all that is in the store has been assembled. Until then, a new leader
// would write older statuses and fleets than its predecessor.
func (r *replica) onceAssembled(task func(context.Context)) func(context.Context) {
	return func(ctx context.Context) {
		if r.pipe.Await(ctx, r.db.Applied()) == nil {
			task(ctx)
		}
	}
}
