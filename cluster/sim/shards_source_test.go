// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A probe of package kube begins every ten seconds, and is late after five more. A directory knows its faults sooner.
const probeEvery, lateAfter = 10 * time.Second, 5 * time.Second

// watchedKinds are the kinds that a source follows. The cluster has no object of unusedKind.
var watchedKinds = []string{"GatewayClass", "ReferenceGrant", "Secret", "Service", "EndpointSlice", "Gateway",
	"HTTPRoute", unusedKind}

const unusedKind = "TLSRoute"

// failingPatience is how long a source tries to list a kind before it goes on without it.
const failingPatience = 10 * time.Second

// uplink is the way from one replica to the API server of a member cluster.
type uplink struct {
	mu    sync.Mutex
	cut   bool          // its packets are dropped
	lag   time.Duration // of the watches of its API server
	stuck string        // the kind whose watch delivers nothing
	since time.Time     // when it was last well
}

func (u *uplink) set(cut bool, lag time.Duration) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.cut && u.lag <= lateAfter {
		u.since = time.Now()
	}
	u.cut, u.lag, u.stuck = cut, lag, ""
}

func (u *uplink) stall(kind string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.stuck = kind
}

func (u *uplink) state() (cut bool, lag time.Duration, stuck string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.cut, u.lag, u.stuck
}

func (u *uplink) isWell() bool {
	cut, lag, stuck := u.state()
	return !cut && lag == 0 && stuck == ""
}

// reached waits until packets flow. It reports false if ctx ends first.
func (u *uplink) reached(ctx context.Context) bool {
	for cut, _, _ := u.state(); cut && ctx.Err() == nil; cut, _, _ = u.state() {
		sleep(ctx, 100*time.Millisecond)
	}
	return ctx.Err() == nil
}

// source is the view that one process has of a member cluster.
type source struct {
	*uplink
	cluster   *member
	directory bool // it has no marks

	mu      sync.Mutex
	at      map[string]int // by kind: the number of changes that were delivered; nil until the list is complete
	objects map[name]int   // the change that each delivered object is from
	marks   record.Marks   // of what was delivered
	listed  map[string]int // by kind: the number of changes that a new list has shown
	wake    chan struct{}
}

func newSource(u *uplink, cluster *member, directory bool) *source {
	return &source{uplink: u, cluster: cluster, directory: directory, wake: make(chan struct{}, 1)}
}

// seemsWell reports what a source knows: it finds a fault only when a probe is late.
func (s *source) seemsWell() bool {
	s.uplink.mu.Lock()
	defer s.uplink.mu.Unlock()
	probed := s.since
	if !s.directory {
		probed = probed.Add(probeEvery).Truncate(probeEvery)
	}
	return !s.cut && s.lag <= lateAfter || time.Since(probed) < lateAfter
}

// follow lists the objects and then watches them, until ctx ends.
func (s *source) follow(ctx context.Context, r *rand.Rand, observe func([]event.Event, bool, record.Marks)) {
	s.mu.Lock()
	s.at, s.objects, s.marks, s.listed = nil, map[name]int{}, record.Marks{}, map[string]int{}
	s.mu.Unlock()
	if !s.reached(ctx) || !s.cluster.request(ctx, "") {
		return
	}
	skipped := s.cluster.broken.Load()
	if skipped {
		sleep(ctx, failingPatience)
	}
	at := map[string]int{}
	n := s.cluster.countAt(time.Now())
	all := s.advance(at, func(string) (int, bool) { return n, true })
	half := r.IntN(len(all) + 1)
	observe(all[:half], false, nil)
	sleep(ctx, upTo(r, 100*time.Millisecond))
	for events := all[half:]; s.reached(ctx); {
		marks := maps.Clone(s.marks)
		skipped = skipped && s.cluster.broken.Load()
		if skipped {
			marks[unusedKind] = record.Mark{}
		}
		if s.directory {
			marks = nil
		}
		observe(events, true, marks)
		s.mu.Lock()
		s.at = maps.Clone(at)
		s.mu.Unlock()
		var again <-chan time.Time
		least := slices.Min(slices.Collect(maps.Values(at)))
		_, more, changed := s.cluster.between(least, least)
		if more {
			again = time.After(100 * time.Millisecond)
		}
		select {
		case <-ctx.Done():
		case <-again:
		case <-s.wake:
		case <-changed:
			sleep(ctx, upTo(r, 20*time.Millisecond))
		}
		s.reached(ctx)
		_, lag, stuck := s.state()
		n = s.cluster.countAt(time.Now().Add(-lag))
		events = s.advance(at, func(kind string) (int, bool) {
			s.mu.Lock()
			defer s.mu.Unlock()
			if listed := s.listed[kind]; listed > at[kind] {
				return listed, true
			}
			if kind == stuck {
				return 0, false
			}
			return n, false
		})
	}
}

// advance returns the events that bring each kind up to a number of changes, and updates the marks. A list shows only
// the last version of each object, and has the revision of the whole cluster. A watch has that of its last change.
func (s *source) advance(at map[string]int, target func(kind string) (changes int, list bool)) (out []event.Event) {
	for _, kind := range watchedKinds {
		to, list := target(kind)
		changes, _, _ := s.cluster.between(at[kind], to)
		mark, last := s.marks[record.Place(kind)], map[name]int{}
		for i, e := range changes {
			if e.Kind == kind {
				last[nameOf(e)] = i
			}
		}
		for i, e := range changes {
			if e.Kind != kind || list && (last[nameOf(e)] != i || e.Object == nil && s.objects[nameOf(e)] == 0) {
				continue
			}
			out, mark.Revision = append(out, e), uint64(at[kind]+i+1)
			delete(s.objects, nameOf(e))
			if e.Object != nil {
				s.objects[nameOf(e)] = at[kind] + i + 1
			}
		}
		at[kind], mark.Sum = max(at[kind], to), 1
		if list {
			mark.Revision = uint64(to)
		}
		for o, change := range s.objects {
			if o.kind == kind {
				mark.Sum += rand.NewPCG(uint64(change), 0).Uint64()
			}
		}
		s.marks[record.Place(kind)] = mark
	}
	return out
}

// relist implements shard.Config.Relist. A server that lags cannot answer sooner than its watches.
func (s *source) relist(ctx context.Context, _ string, place record.Place) error {
	newest := s.cluster.countAt(time.Now())
	if !s.reached(ctx) || !s.cluster.request(ctx, string(place)) {
		return ctx.Err()
	}
	if _, lag, _ := s.state(); lag == 0 {
		s.mu.Lock()
		s.listed[string(place)] = s.cluster.countAt(time.Now())
		s.mu.Unlock()
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
	return s.await(ctx, newest, string(place))
}

// catchUp implements shard.Config.CatchUp.
func (s *source) catchUp(ctx context.Context, _ string, _ <-chan struct{}) error {
	s.reached(ctx)
	return s.await(ctx, s.cluster.countAt(time.Now()), watchedKinds...)
}

// await waits until a number of changes has been delivered, as far as they concern some kinds.
func (s *source) await(ctx context.Context, changes int, kinds ...string) error {
	for ; ctx.Err() == nil; sleep(ctx, 50*time.Millisecond) {
		s.mu.Lock()
		lacks := slices.ContainsFunc(kinds, func(kind string) bool { return s.at[kind] < changes })
		s.mu.Unlock()
		if !lacks {
			return nil
		}
	}
	return ctx.Err()
}
