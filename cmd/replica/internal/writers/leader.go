// SPDX-License-Identifier: Apache-2.0

package writers

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/converge"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns"
	"github.com/fleetgate/fleetgate/shard"
)

// LeaderParts lists what a Leader needs of its replica.
type LeaderParts struct {
	Session string
	Group   Group
	Named   func() (map[string]shard.Writer, <-chan struct{}) // Named is shard.Leader.Writers.
	Applied func() uint64
	// AwaitReports waits until the leader knows all proxies. It returns false if ctx ends first.
	AwaitReports func(context.Context) bool
	// Subscribe is converge.Progress.Subscribe.
	Subscribe func(clusters []string, wake func()) *converge.Subscription
	Verdicts  func(clusters []string) []dns.Verdict
	News      func() // News is called when a view may have changed on a writer.
}

// A Leader answers the writers while Lead runs. Its zero value is ready for use.
type Leader struct {
	mu    sync.Mutex
	term  *term // term is nil unless Lead runs.
	begun group.Signal
}

// term is one term of this replica as the leader.
type term struct {
	LeaderParts
	life   context.Context
	number uint64
	began  time.Time

	// taking lets writers subscribe in the order in which they were named, since the last subscription wins.
	taking sync.Mutex

	mu     sync.Mutex
	grants map[string]grant // grants has the last confirmation, by cluster.
	feeds  map[string]*feed // feeds has one entry for each replica.
}

type grant struct {
	to shard.Writer
	at time.Time
}

// Handle registers the handlers for the calls of writers.
func (l *Leader) Handle(m call.Mux) {
	feedCall.Handle(m, inTerm(l, (*term).nextUpdate))
	confirmCall.Handle(m, inTerm(l, (*term).confirm))
	fleetCall.Handle(m, inTerm(l, (*term).commitFleet))
	newsCall.Handle(m, inTerm(l, func(t *term, _ context.Context, none call.Empty) (call.Empty, error) {
		t.News()
		return none, nil
	}))
}

// Lead answers writers until ctx is done, which must be at the end of a term. The writers must have been named.
func (l *Leader) Lead(ctx context.Context, number uint64, p LeaderParts) {
	t := &term{LeaderParts: p, life: ctx, number: number, began: time.Now(), grants: map[string]grant{},
		feeds: map[string]*feed{}}
	l.setTerm(t)
	<-ctx.Done()
	l.setTerm(nil)
	t.closeFeeds()
}

func (l *Leader) setTerm(t *term) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.term = t
	l.begun.Fire()
}

func (l *Leader) current() *term {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.term
}

// inTerm returns a handler that runs within a term. Writers learn of an election before the new leader has begun, so it
// waits for a moment.
func inTerm[Q, A any](l *Leader,
	f func(*term, context.Context, Q) (A, error)) func(context.Context, Q) (A, error) {
	return func(ctx context.Context, q Q) (none A, _ error) {
		if begun := l.begun.Wait(); l.current() == nil {
			select {
			case <-begun:
			case <-ctx.Done():
			case <-time.After(leaseTime):
			}
		}
		t := l.current()
		if t == nil || t.life.Err() != nil {
			return none, group.ErrNoLeader
		}
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(t.life, cancel)()
		return f(t, ctx, q)
	}
}

// confirm returns the clusters to which a session may write, once a majority has confirmed that this replica leads. It
// withholds a cluster while the confirmation of another writer may still count, also one of an earlier leader.
func (t *term) confirm(ctx context.Context, session string) (map[string]shard.Writer, error) {
	if err := confirmTerm(ctx, t.Group, t.number); err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	own, _ := t.namedFor(session)
	now := time.Now()
	for cluster, w := range own {
		last, known := t.grants[cluster]
		if !known {
			last.at = t.began
		}
		if last.to != w && now.Sub(last.at) < leaseTime {
			delete(own, cluster)
		} else {
			t.grants[cluster] = grant{w, now}
		}
	}
	return own, nil
}

// namedFor returns the clusters of a session, and a channel that is closed when they may have changed.
func (t *term) namedFor(session string) (map[string]shard.Writer, <-chan struct{}) {
	all, renamed := t.Named()
	own := map[string]shard.Writer{}
	for cluster, w := range all {
		if w.Session == session {
			own[cluster] = w
		}
	}
	return own, renamed
}

var errDeposed = errors.New("another replica writes to that member cluster")

func (t *term) commitFleet(ctx context.Context, q fleetRequest) (uint64, error) {
	if all, _ := t.Named(); all[q.Cluster] != q.Writer {
		return 0, errDeposed
	}
	res, err := t.Group.Propose(ctx, store.Command{Fleet: &q.Fleet})
	return res.Index, err
}
