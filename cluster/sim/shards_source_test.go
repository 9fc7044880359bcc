// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/translate/event"
)

// The times of package kube: a probe fails after probeTimeout, and the next one begins after probeEvery.
const probeEvery, probeTimeout = time.Second, 4 * time.Second

// uplink is the way from one replica to the API server of the member cluster.
type uplink struct {
	mu    sync.Mutex
	cut   bool          // its packets are dropped
	lag   time.Duration // of the watches of its API server
	since time.Time     // when it was last well
}

func (u *uplink) set(cut bool, lag time.Duration) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.cut && u.lag <= probeTimeout {
		u.since = time.Now()
	}
	u.cut, u.lag = cut, lag
}

func (u *uplink) state() (cut bool, lag time.Duration) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.cut, u.lag
}

func (u *uplink) isWell() bool {
	cut, lag := u.state()
	return !cut && lag == 0
}

// seemsWell reports what a source knows: it finds a fault only when a probe has failed, at the latest possible time.
func (u *uplink) seemsWell() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return !u.cut && u.lag <= probeTimeout || time.Since(u.since) < probeEvery+probeTimeout
}

// reached waits until packets flow. It reports false if ctx ends first.
func (u *uplink) reached(ctx context.Context) bool {
	for cut, _ := u.state(); cut && ctx.Err() == nil; cut, _ = u.state() {
		sleep(ctx, 100*time.Millisecond)
	}
	return ctx.Err() == nil
}

// source is the view that one process has of the member cluster.
type source struct {
	*uplink
	cluster   *member
	delivered atomic.Int64 // number of changes, 0 until the list is complete
}

// follow lists the objects and then watches them, until ctx ends.
func (s *source) follow(ctx context.Context, r *rand.Rand, observe func([]event.Event, bool)) {
	if !s.reached(ctx) {
		return
	}
	all, at := s.cluster.list(-1)
	half := r.IntN(len(all) + 1)
	observe(all[:half], false)
	sleep(ctx, upTo(r, 100*time.Millisecond))
	if !s.reached(ctx) {
		return
	}
	observe(all[half:], true)
	for s.reached(ctx) {
		_, lag := s.state()
		events, more, changed := s.cluster.between(at, s.cluster.countAt(time.Now().Add(-lag)))
		if len(events) > 0 {
			observe(events, true)
		}
		at += len(events)
		s.delivered.Store(int64(at))
		if more {
			sleep(ctx, 100*time.Millisecond)
			continue
		}
		select {
		case <-ctx.Done():
		case <-changed:
			sleep(ctx, upTo(r, 20*time.Millisecond))
		}
	}
}

// catchUp implements shard.Config.CatchUp.
func (s *source) catchUp(ctx context.Context, _ string, _ <-chan struct{}) error {
	s.reached(ctx)
	for newest := s.cluster.countAt(time.Now()); int(s.delivered.Load()) < newest && ctx.Err() == nil; {
		sleep(ctx, 50*time.Millisecond)
	}
	return ctx.Err()
}
