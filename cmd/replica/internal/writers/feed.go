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

// alignInterval is how often a writer learns the indexes of its fleets while no proxy reports.
const alignInterval = time.Second

// feed is what the leader has told one replica, and has yet to tell it.
type feed struct {
	wake group.Signal

	// term.taking guards these fields.
	last    Position
	named   map[string]shard.Writer
	proxies *converge.Subscription // proxies is nil for the leader itself.

	// term.mu guards these fields.
	review   map[record.Key]bool
	verdicts []dns.Verdict
}

func (t *term) feedOf(session string) *feed {
	t.mu.Lock()
	defer t.mu.Unlock()
	replica := shard.ReplicaOf(session)
	if t.feeds[replica] == nil {
		t.feeds[replica] = &feed{last: Position{Term: t.number}}
	}
	return t.feeds[replica]
}

// nextUpdate waits for the next update of a writer. It returns nil if there is none within feedWait.
func (t *term) nextUpdate(ctx context.Context, q feedRequest) (*Update, error) {
	if q.Session != t.Session && !t.AwaitReports(ctx) {
		return nil, group.ErrNoLeader
	}
	f, deadline := t.feedOf(q.Session), time.After(feedWait)
	for align := false; ; {
		wake := f.wake.Wait()
		u, named, renamed := t.take(f, q, align)
		if u != nil {
			return u, nil
		}
		var tick <-chan time.Time
		if len(named) > 0 && q.Session != t.Session {
			tick = loop.After(alignInterval)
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

// take returns the next update of a feed, or nil if it would be empty, and the results of namedFor.
func (t *term) take(f *feed, q feedRequest, align bool) (*Update, map[string]shard.Writer, <-chan struct{}) {
	t.taking.Lock()
	defer t.taking.Unlock()
	named, renamed := t.namedFor(q.Session)
	u := &Update{Full: q.Has != f.last || !maps.Equal(named, f.named)}
	t.mu.Lock()
	u.Review, u.Verdicts = slices.Collect(maps.Keys(f.review)), f.verdicts
	f.review, f.verdicts = nil, nil
	t.mu.Unlock()
	if u.Full {
		u.Named, f.named = named, named
	}
	if u.Full && q.Session != t.Session && t.life.Err() == nil {
		clusters := slices.Collect(maps.Keys(named))
		f.proxies.Close()
		f.proxies = t.Subscribe(clusters, f.wake.Fire)
		u.Verdicts = append(u.Verdicts, t.Verdicts(clusters)...)
	}
	u.Proxies = f.proxies.Take(align)
	if !u.Full && u.Proxies == nil && len(u.Review)+len(u.Verdicts) == 0 {
		return nil, named, renamed
	}
	f.last.Seq++
	u.Position, u.Index = f.last, t.Applied() // The index is read after the records, so that it covers them.
	return u, named, renamed
}

func (t *term) closeFeeds() {
	t.mu.Lock()
	all := slices.Collect(maps.Values(t.feeds))
	t.mu.Unlock()
	t.taking.Lock()
	defer t.taking.Unlock()
	for _, f := range all {
		f.proxies.Close()
	}
}

// Forward tells other replicas that the statuses of objects have changed for a reason that only the leader knows, if
// they write them. It does not block, and keeps neither argument.
func (l *Leader) Forward(objects []record.Key, verdicts []dns.Verdict) {
	t := l.current()
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	named, _ := t.Named()
	add := func(cluster string, to func(*feed)) { // A writer without a feed is about to get a full update.
		session := named[cluster].Session
		if f := t.feeds[shard.ReplicaOf(session)]; f != nil && session != t.Session {
			to(f)
			f.wake.Fire()
		}
	}
	for _, v := range verdicts {
		add(v.Cluster(), func(f *feed) { f.verdicts = append(f.verdicts, v) })
	}
	for _, k := range objects {
		add(k.Cluster, func(f *feed) {
			if f.review == nil {
				f.review = map[record.Key]bool{}
			}
			f.review[k] = true
		})
	}
}
