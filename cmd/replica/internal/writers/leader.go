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

// LeaderConfig holds the dependencies of a Leader.
type LeaderConfig struct {
	Session     string
	Group       Group
	Assignments func() (map[string]shard.Writer, <-chan struct{}) // see shard.Leader.Writers
	Applied     func() uint64
	// AwaitReports waits until the leader knows all proxies. It returns false if ctx ends first.
	AwaitReports func(context.Context) bool
	// Subscribe subscribes to the proxy reports of clusters; see converge.Progress.Subscribe.
	Subscribe   func(clusters []string, wake func()) *converge.Subscription
	Verdicts    func(clusters []string) []dns.Verdict
	ViewChanged func() // called when a view may have changed on a writer
}

// A Leader handles the calls of writers while Lead runs. Its zero value is ready for use.
type Leader struct {
	mu          sync.Mutex
	term        *leaderTerm // term is nil unless Lead runs.
	termChanged group.Signal
}

// leaderTerm holds the state of one term in which this replica is the leader.
type leaderTerm struct {
	LeaderConfig
	ctx       context.Context
	raftTerm  uint64
	startTime time.Time

	// updateMu serializes takeUpdate, which subscribes a writer to its clusters' proxy reports. Only the latest
	// subscription to a cluster's reports is served, so a former writer must not subscribe after its successor.
	updateMu sync.Mutex

	mu          sync.Mutex
	leaseGrants map[string]leaseGrant  // the last confirmed writer of each cluster
	feeds       map[string]*writerFeed // by replica
}

type leaseGrant struct {
	writer      shard.Writer
	confirmedAt time.Time
}

// Handle registers the handlers for the calls of writers.
func (l *Leader) Handle(m call.Mux) {
	feedCall.Handle(m, withLeaderTerm(l, (*leaderTerm).nextUpdate))
	confirmCall.Handle(m, withLeaderTerm(l, (*leaderTerm).confirmWriter))
	commitFleetCall.Handle(m, withLeaderTerm(l, (*leaderTerm).commitFleet))
	viewChangedCall.Handle(m, withLeaderTerm(l, func(t *leaderTerm, _ context.Context, none call.Empty) (call.Empty,
		error) {
		t.ViewChanged()
		return none, nil
	}))
}

// Lead handles the calls of writers for one Raft term, until ctx is done. The caller must cancel ctx when the term
// ends, and must have assigned the writers already.
func (l *Leader) Lead(ctx context.Context, number uint64, p LeaderConfig) {
	t := &leaderTerm{LeaderConfig: p, ctx: ctx, raftTerm: number, startTime: time.Now(),
		leaseGrants: map[string]leaseGrant{},
		feeds:       map[string]*writerFeed{}}
	l.setTerm(t)
	<-ctx.Done()
	l.setTerm(nil)
	t.closeFeeds()
}

func (l *Leader) setTerm(t *leaderTerm) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.term = t
	l.termChanged.Fire()
}

func (l *Leader) currentTerm() *leaderTerm {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.term
}

// withLeaderTerm returns a call handler that runs f with the state of this replica's current term as leader. Writers
// learn of an election before the new leader has called Lead, so the handler waits briefly for a term to begin. Without
// a term, it returns group.ErrNoLeader.
func withLeaderTerm[Q, A any](l *Leader,
	f func(*leaderTerm, context.Context, Q) (A, error)) func(context.Context, Q) (A, error) {
	return func(ctx context.Context, q Q) (none A, _ error) {
		if begun := l.termChanged.Wait(); l.currentTerm() == nil {
			select {
			case <-begun:
			case <-ctx.Done():
			case <-time.After(leaseDuration):
			}
		}
		t := l.currentTerm()
		if t == nil || t.ctx.Err() != nil {
			return none, group.ErrNoLeader
		}
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(t.ctx, cancel)()
		return f(t, ctx, q)
	}
}

// confirmWriter returns the clusters to which the replica with the given session ID may write now. It first has a Raft
// majority confirm that this replica is still the leader. It leaves out a cluster while the lease of the cluster's
// previous writer may still be valid, including a lease that an earlier leader granted.
func (t *leaderTerm) confirmWriter(ctx context.Context, session string) (map[string]shard.Writer, error) {
	if err := ConfirmLeaderInTerm(ctx, t.Group, t.raftTerm); err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	own, _ := t.assignmentsFor(session)
	now := time.Now()
	for cluster, w := range own {
		last, known := t.leaseGrants[cluster]
		if !known {
			last.confirmedAt = t.startTime
		}
		if last.writer != w && now.Sub(last.confirmedAt) < leaseDuration {
			delete(own, cluster)
		} else {
			t.leaseGrants[cluster] = leaseGrant{w, now}
		}
	}
	return own, nil
}

// assignmentsFor returns the clusters that are assigned to a session, and a channel that is closed when the assignments
// may have changed.
func (t *leaderTerm) assignmentsFor(session string) (map[string]shard.Writer, <-chan struct{}) {
	all, renamed := t.Assignments()
	own := map[string]shard.Writer{}
	for cluster, w := range all {
		if w.Session == session {
			own[cluster] = w
		}
	}
	return own, renamed
}

var errWriterReplaced = errors.New("another replica writes to that member cluster")

func (t *leaderTerm) commitFleet(ctx context.Context, q commitFleetRequest) (uint64, error) {
	if all, _ := t.Assignments(); all[q.Cluster] != q.Writer {
		return 0, errWriterReplaced
	}
	res, err := t.Group.Propose(ctx, store.Command{Fleet: &q.Fleet})
	return res.Index, err
}
