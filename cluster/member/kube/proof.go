// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

// A view is current if each of its followers is. One that started after the proof began is current once it has listed,
// because every list is a consistent read. Each of the others is compared with a consistent read (evidence.go), and is
// restarted if it differs and its watch stands still. A failed read is repeated; excuse.go says when the proof
// goes on without it.

const (
	parallelChecks = 32
	// stuckAfter is how long the watch of a follower that is known to be behind may deliver nothing.
	stuckAfter = 2 * time.Second
)

// proof is one call of CatchUp. Only the loop uses checks.
type proof struct {
	ctx    context.Context
	began  time.Time
	urgent <-chan struct{}
	kind   string        // the only kind to check, "" = all
	done   chan struct{} // has a value once the view is current
	slots  chan struct{} // holds a value for each first request in flight
	checks map[*follower]*check
}

// check is the part of a proof that concerns one follower. Only the loop uses it, except for evidence.
type check struct {
	evidence atomic.Pointer[evidence] // the latest, nil = none yet
	stop     context.CancelFunc
	from     string // the follower's revision when the check began
	passed   bool

	// The last comparison that failed.
	with *evidence
	at   string // the follower's revision
	when time.Time
}

// CatchUp implements member.Prover.
func (s *Source) CatchUp(ctx context.Context, urgent <-chan struct{}) error {
	return s.catchUp(ctx, "", urgent)
}

// catchUp is CatchUp for one kind, "" = for all.
func (s *Source) catchUp(ctx context.Context, kind string, urgent <-chan struct{}) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	p := &proof{ctx: ctx, began: time.Now(), urgent: urgent, kind: kind, done: make(chan struct{}, 1),
		slots: make(chan struct{}, parallelChecks), checks: map[*follower]*check{}}
	s.mu.Lock()
	s.proofs = append(s.proofs, p)
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.proofs = slices.DeleteFunc(s.proofs, func(other *proof) bool { return other == p })
	}()
	s.inbox.signal()
	select {
	case <-p.done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Source) openProofs() []*proof {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.proofs)
}

// prove advances the proofs, and ends those that have succeeded. The loop calls it after it has delivered its events.
func (r *runner) prove(now time.Time) {
	if !r.announced || r.wrongCluster {
		return
	}
	for _, p := range r.openProofs() {
		if r.isCurrent(p, now) && (p.kind != "" || len(r.events) == 0 && !slices.ContainsFunc(kinds, r.hasDoubts)) {
			select {
			case p.done <- struct{}{}:
			default:
			}
		}
	}
}

// isCurrent reports whether all followers have processed what the cluster had when a proof began.
func (r *runner) isCurrent(p *proof, now time.Time) bool {
	current := true
	for _, f := range r.watchers() {
		if p.kind != "" && (f.kind.name != p.kind || r.flooding[f] || r.crowded[f]) {
			continue
		}
		current = r.passes(p, f, now) && (f.feeds == nil || r.hasRead(f.feeds, p.checks[f], now)) && current
	}
	return current
}

// watchers returns the followers that have a watch.
func (r *runner) watchers() (out []*follower) {
	for _, f := range r.followed {
		out = append(out, f)
	}
	for _, f := range r.single {
		if f.via == nil {
			out = append(out, f)
		}
	}
	for _, x := range r.indexes {
		if x.watch != nil && !x.refused {
			out = append(out, x.watch)
		}
	}
	return out
}

// passes reports whether a follower is current, or excused.
func (r *runner) passes(p *proof, f *follower, now time.Time) bool {
	listed := f.revision != "" || f.synced
	switch {
	case r.isReported(f, now):
		return true
	case !listed:
		fresh := f.started.After(p.began) && f.only != nil && !r.answered[*f.only]
		return fresh || r.excuses(p, f, f.failure, now)
	case f.started.After(p.began):
		return true
	}
	c := p.checks[f]
	if c == nil {
		c = r.startCheck(p, f)
		p.checks[f] = c
	}
	if e := c.evidence.Load(); e != nil && !c.passed {
		if c.passed = r.judge(p, f, c, e, now); c.passed {
			c.stop()
		}
	}
	return c.passed
}

// judge reports whether evidence lets a follower pass. It restarts one that will not catch up by itself.
func (r *runner) judge(p *proof, f *follower, c *check, e *evidence, now time.Time) bool {
	if e.err != nil {
		return r.excuses(p, f, e.err, now)
	}
	delete(r.failing, f.what())
	complete := e.objects != nil || e.lastChange != ""
	switch {
	case kubeclient.IsOlder(e.revision, c.from): // etcd was restored
		r.restart(f)
	case complete && r.flooding[f] && e == c.with: // its watch is read slowly on purpose
		r.restart(f)
	case e != c.with || f.revision != c.at:
		c.with, c.at, c.when = e, f.revision, now
		return r.agrees(f, e)
	case complete && now.Sub(c.when) >= stuckAfter:
		r.log.Warn("a watch has missed changes: listing again", "what", f.what())
		r.restart(f)
	}
	return false
}

// startCheck begins to gather evidence about a follower.
func (r *runner) startCheck(p *proof, f *follower) *check {
	ctx, stop := context.WithCancel(p.ctx)
	c := &check{stop: stop, from: f.revision}
	limit := int64(fewObjects)
	r.mu.Lock()
	if f.only == nil && f.feeds == nil && f.in == "" && len(r.kept[f.kind].objects) > fewObjects {
		limit = 1
	}
	r.mu.Unlock()
	r.running.Go(func() {
		defer context.AfterFunc(r.ctx, stop)()
		found := func(e *evidence) { c.evidence.Store(e); r.inbox.signal() }
		for ctx.Err() == nil {
			contain.Do(r.log, "checking "+f.what(), func() { r.gather(ctx, p, f, c.from, limit, found) })
			if e := c.evidence.Load(); e != nil && e.err == nil {
				return
			}
			pause(ctx, reconfirm)
		}
	})
	return c
}

// gather passes ever stronger evidence to found. It lists many objects only if a change waits for the proof, or if
// their changes cannot be replayed.
func (r *runner) gather(ctx context.Context, p *proof, f *follower, from string, limit int64, found func(*evidence)) {
	select {
	case p.slots <- struct{}{}:
	case <-ctx.Done():
		return
	}
	first := func() *evidence {
		defer func() { <-p.slots }()
		return r.api.listVersions(ctx, f, limit)
	}()
	found(first)
	if first.err != nil || first.objects != nil || reaches(from, first.revision) {
		return
	}
	e := r.api.replay(ctx, f, from, first.revision, p.urgent)
	if e == nil {
		e = r.api.listVersions(ctx, f, 0)
	}
	found(e)
}

// agrees reports whether a follower has processed every change that evidence shows. If so, it skips what its watch
// still delivers from before: objects that were created and deleted again.
func (r *runner) agrees(f *follower, e *evidence) bool {
	switch {
	case reaches(f.revision, e.revision):
		return true
	case reaches(f.revision, e.lastChange):
	case e.objects == nil:
		return false
	case f.feeds != nil:
		for id := range f.feeds.members {
			r.compareVersion(f.feeds, id, e.objects[id])
		}
		r.inbox.signal()
	case !r.keepsExactly(f, e):
		return false
	}
	f.revision = e.revision
	if f.feeds != nil {
		f.feeds.revision = e.revision
	}
	return true
}

// keepsExactly reports whether the kept objects of a follower are the listed ones, or later versions. Objects whose
// deletion is held count as deleted.
func (r *runner) keepsExactly(f *follower, e *evidence) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	known := r.kept[f.kind]
	later := func(revision string) bool { return kubeclient.IsOlder(e.revision, revision) }
	for id, revision := range e.objects {
		if o := known.objects[id]; o == nil || o.ResourceVersion != revision && !later(o.ResourceVersion) {
			return false
		}
	}
	deleted := func(id key) bool {
		_, listed := e.objects[id]
		_, held := known.gone[id]
		return !listed && !held && known.objects[id] != nil && !later(known.objects[id].ResourceVersion)
	}
	if f.only != nil {
		return !deleted(key{f.only.Namespace, f.only.Name})
	}
	for id := range known.objects {
		if f.covers(id) && deleted(id) {
			return false
		}
	}
	return true
}

// hasRead reports whether no member of a current index has, or is about to get, an outdated version. c is the check of
// the index, nil if it needs none.
func (r *runner) hasRead(x *index, c *check, now time.Time) bool {
	for _, f := range x.members {
		switch {
		case !f.due && !f.active, f.denied, r.keepsFailing(f, f.failure, now):
		case r.answered[*f.only]:
			return false
		case f.active && c != nil && c.with != nil && kubeclient.IsOlder(f.floor, c.with.revision):
			return false
		}
	}
	return true
}
