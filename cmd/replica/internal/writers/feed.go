// SPDX-License-Identifier: Apache-2.0

package writers

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/converge"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/record"
)

// indexSyncInterval is how often the leader checks whether its served indexes have advanced, and if so sends them to a
// cluster's writer. The check is needed while no proxy report triggers an update.
const indexSyncInterval = time.Second

// writerFeed tracks the updates that the leader has sent to one replica, and the updates that are pending.
type writerFeed struct {
	wake group.Signal

	// leaderTerm.updateMu guards these fields.
	lastSent            Position
	lastSentAssignments map[string]shard.Writer
	proxyReports        *converge.Subscription // nil in the feed that the leader has for itself

	// leaderTerm.mu guards these fields.
	changedStatuses    map[record.Key]bool
	pendingDNSVerdicts []dns.Verdict
}

func (t *leaderTerm) feedOf(session string) *writerFeed {
	t.mu.Lock()
	defer t.mu.Unlock()
	replica := shard.ReplicaOf(session)
	if t.feeds[replica] == nil {
		t.feeds[replica] = &writerFeed{lastSent: Position{Term: t.raftTerm}}
	}
	return t.feeds[replica]
}

// nextUpdate waits for the next update for a writer. It returns nil if there is none within feedPollTimeout.
func (t *leaderTerm) nextUpdate(ctx context.Context, q feedRequest) (*Update, error) {
	if q.Session != t.Session && !t.AwaitReports(ctx) {
		return nil, group.ErrNoLeader
	}
	f, deadline := t.feedOf(q.Session), time.After(feedPollTimeout)
	for align := false; ; {
		wake := f.wake.Wait()
		u, named, renamed := t.takeUpdate(f, q, align)
		if u != nil {
			return u, nil
		}
		var tick <-chan time.Time
		if len(named) > 0 && q.Session != t.Session {
			tick = loop.After(indexSyncInterval)
		}
		select {
		case <-ctx.Done():
			return nil, group.ErrNoLeader
		case <-deadline:
			return nil, nil
		case <-renamed:
		case <-wake:
		case <-tick:
			align = true
		}
	}
}

// takeUpdate returns the next update for a writer, or nil if there is nothing to send. If the last argument is true, a
// higher served index is reason enough for an update. takeUpdate also returns the clusters that are assigned to the
// writer, and a channel that is closed when those assignments may have changed.
func (t *leaderTerm) takeUpdate(f *writerFeed, q feedRequest,
	align bool) (*Update, map[string]shard.Writer, <-chan struct{}) {
	t.updateMu.Lock()
	defer t.updateMu.Unlock()
	named, renamed := t.assignmentsFor(q.Session)
	u := &Update{Full: q.Has != f.lastSent || !maps.Equal(named, f.lastSentAssignments)}
	t.mu.Lock()
	u.Review, u.Verdicts = slices.Collect(maps.Keys(f.changedStatuses)), f.pendingDNSVerdicts
	f.changedStatuses, f.pendingDNSVerdicts = nil, nil
	t.mu.Unlock()
	if u.Full {
		u.Named, f.lastSentAssignments = named, named
	}
	if u.Full && q.Session != t.Session && t.ctx.Err() == nil {
		clusters := slices.Collect(maps.Keys(named))
		f.proxyReports.Close()
		f.proxyReports = t.Subscribe(clusters, f.wake.Fire)
		u.Verdicts = append(u.Verdicts, t.Verdicts(clusters)...)
	}
	u.Proxies = f.proxyReports.Take(align)
	if !u.Full && u.Proxies == nil && len(u.Review)+len(u.Verdicts) == 0 {
		return nil, named, renamed
	}
	f.lastSent.Seq++
	u.Position, u.Index = f.lastSent, t.Applied() // Read the index last, so that it covers all ACKs in u.Proxies.
	return u, named, renamed
}

func (t *leaderTerm) closeFeeds() {
	t.mu.Lock()
	all := slices.Collect(maps.Values(t.feeds))
	t.mu.Unlock()
	t.updateMu.Lock()
	defer t.updateMu.Unlock()
	for _, f := range all {
		f.proxyReports.Close()
	}
}

// Forward tells the writers of the affected clusters about two things that only the leader knows: objects whose
// statuses must be checked again, and DNS verdicts. It does not block, and does not retain either slice.
func (l *Leader) Forward(objects []record.Key, verdicts []dns.Verdict) {
	t := l.currentTerm()
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	named, _ := t.Assignments()
	// Skip a writer that has no feed yet, because its first update is a full one.
	add := func(cluster string, to func(*writerFeed)) {
		session := named[cluster].Session
		if f := t.feeds[shard.ReplicaOf(session)]; f != nil && session != t.Session {
			to(f)
			f.wake.Fire()
		}
	}
	for _, v := range verdicts {
		add(v.Cluster(), func(f *writerFeed) { f.pendingDNSVerdicts = append(f.pendingDNSVerdicts, v) })
	}
	for _, k := range objects {
		add(k.Cluster, func(f *writerFeed) {
			if f.changedStatuses == nil {
				f.changedStatuses = map[record.Key]bool{}
			}
			f.changedStatuses[k] = true
		})
	}
}
