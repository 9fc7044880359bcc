// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
)

// leaseTime is how long a majority's confirmation of this replica's leadership counts. It is shorter than an election.
const leaseTime = 100 * time.Millisecond

// lease keeps a former leader from writing to member clusters; see kubeclient.WithFence. It serves one term.
type lease struct {
	// confirm reports whether a majority still follows this replica.
	confirm   func(context.Context) bool
	confirmed atomic.Pointer[time.Time] // confirmed is when the last successful confirmation began.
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

// Fence returns a context for the current term. Each write to a member cluster that uses it waits until a majority has
// confirmed that this replica still leads.
func (s *Session) Fence(ctx context.Context) context.Context {
	term := s.Group.Term()
	l := &lease{confirm: func(ctx context.Context) bool {
		_, err := s.Group.AskCommitIndex(ctx)
		return err == nil && s.Group.IsLeader() && s.Group.Term() == term
	}}
	return kubeclient.WithFence(ctx, l.await)
}
