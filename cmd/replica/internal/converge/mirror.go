// SPDX-License-Identifier: Apache-2.0

package converge

import (
	"context"
	"maps"
	"math"
	"time"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// The writer of a member cluster mirrors the leader's records of that cluster's proxies.

// An Excerpt has the records that have changed since the last one of a Subscription.
type Excerpt struct {
	// Full means that the excerpt has all records of Clusters, and replaces the mirror.
	Full     bool          `json:",omitempty"`
	Clusters []string      `json:",omitempty"`
	Uptime   time.Duration `json:",omitempty"` // Uptime is the leader's.
	Proxies  []ProxyRecord `json:",omitempty"`
	// Fleets has the index of each fleet's last change on the leader, which serves at least the index Served. Proxies
	// acknowledge those indexes, and the writer's may be higher: see serving.AlignCall. 0 means that a fleet is gone.
	Fleets map[string]uint64 `json:",omitempty"`
	Served uint64
	// Aligned means that the indexes of all other fleets are unchanged. Otherwise Fleets has only those of Proxies.
	Aligned bool `json:",omitempty"`
}

// A ProxyRecord is the leader's record of one proxy.
type ProxyRecord struct {
	Report  xds.Report
	Session string
	Silent  bool          `json:",omitempty"`
	Age     time.Duration // Age is the time since the proxy was last heard.
}

// A Subscription follows the records of some clusters, on the leader. A nil one follows none.
type Subscription struct {
	progress *Progress
	clusters []string
	wake     func()
	changed  map[proxyID]bool // Acks.mu guards changed.

	taken  bool
	fleets map[string]uint64
	// served and aligned are the index and the time of the last excerpt that was Aligned.
	served  uint64
	aligned time.Time
}

// Subscribe follows the records of some clusters, in place of any earlier Subscription for them. wake is called after
// each change, and must not block.
func (p *Progress) Subscribe(clusters []string, wake func()) *Subscription {
	s := &Subscription{progress: p, clusters: clusters, wake: wake, changed: map[proxyID]bool{},
		fleets: map[string]uint64{}}
	a := p.Acks
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, cluster := range clusters {
		a.subscriptions[cluster] = s
	}
	for fleet, proxies := range a.proxies {
		if a.subscriptions[clusterOf(fleet)] == s {
			for proxy := range proxies {
				s.changed[proxyID{fleet, proxy}] = true
			}
		}
	}
	return s
}

func clusterOf(fleet string) string {
	cluster, _, _ := record.SplitName(fleet)
	return cluster
}

// publish notes that the record of a proxy has changed. The caller holds mu.
func (a *Acks) publish(fleet, proxy string) {
	if s := a.subscriptions[clusterOf(fleet)]; s != nil {
		s.changed[proxyID{fleet, proxy}] = true
		s.wake()
	}
}

// Close ends a subscription.
func (s *Subscription) Close() {
	if s == nil {
		return
	}
	a := s.progress.Acks
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.subscriptions, func(_ string, other *Subscription) bool { return other == s })
}

// Take returns the next excerpt, or nil if no record has changed. With align, a higher served index is a change too.
// Without it, the indexes of all fleets are compared only once a second. It must not be called concurrently.
func (s *Subscription) Take(align bool) *Excerpt {
	if s == nil {
		return nil
	}
	e, pipe, now := s.takeRecords(), s.progress.Pipeline, s.progress.Acks.now()
	e.Served, e.Fleets = pipe.ServedIndex(), map[string]uint64{}
	e.Aligned = e.Served != s.served && len(s.fleets) > 0 &&
		(align || len(e.Proxies) > 0 && now.Sub(s.aligned) >= time.Second)
	if !e.Full && len(e.Proxies) == 0 && !e.Aligned {
		return nil
	}
	for _, r := range e.Proxies {
		last := pipe.Due(r.Report.Fleet, math.MaxUint64)
		s.fleets[r.Report.Fleet], e.Fleets[r.Report.Fleet] = last, last
	}
	if e.Aligned {
		s.served, s.aligned = e.Served, now
		s.align(e.Fleets)
	}
	return e
}

// align adds the indexes that differ from those that were sent, and forgets the fleets of which nothing is left.
func (s *Subscription) align(changed map[string]uint64) {
	for fleet, sent := range s.fleets {
		last := s.progress.Pipeline.Due(fleet, math.MaxUint64)
		if last != sent {
			s.fleets[fleet], changed[fleet] = last, last
		}
		if last == 0 && !s.progress.Acks.hasRecords(fleet) {
			delete(s.fleets, fleet)
		}
	}
}

func (a *Acks) hasRecords(fleet string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.proxies[fleet]) > 0
}

func (s *Subscription) takeRecords() *Excerpt {
	a, e := s.progress.Acks, &Excerpt{}
	a.mu.Lock()
	defer a.mu.Unlock()
	now := a.now()
	if !s.taken {
		e.Full, e.Clusters, e.Uptime, s.taken = true, s.clusters, now.Sub(a.started), true
	}
	for id := range s.changed {
		if r, known := a.proxies[id.fleet][id.proxy]; known {
			e.Proxies = append(e.Proxies, ProxyRecord{r.Report, r.session, r.silent, now.Sub(r.at)})
		}
	}
	clear(s.changed)
	return e
}

// mirror says which records of a replica are copies of the leader's. The zero value has none.
type mirror struct {
	clusters map[string]bool
	fleets   map[string]leaderIndex
	served   uint64 // served is that of the last excerpt that was Aligned.
}

// leaderIndex is an entry of Excerpt.Fleets, with Excerpt.Served.
type leaderIndex struct{ last, served uint64 }

// Mirror applies an excerpt of the leader of a term, unless this replica has been elected since.
func (p *Progress) Mirror(term uint64, e *Excerpt) {
	fleets, indexes := p.Acks.applyExcerpt(term, e)
	for fleet, index := range indexes {
		if _, reported := fleets[fleet]; !reported && p.Pipeline.Due(fleet, math.MaxUint64) > index.last {
			fleets[fleet] = false
		}
	}
	for fleet, rejections := range fleets {
		p.Acks.hooks.Reported(fleet, rejections)
	}
	if e.Full {
		p.Acks.hooks.Changed()
	}
}

// applyExcerpt returns the fleets whose proxies have changed, and whether their rejections have. It also returns the
// leader's indexes, if the excerpt is Aligned.
func (a *Acks) applyExcerpt(term uint64, e *Excerpt) (fleets map[string]bool, indexes map[string]leaderIndex) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if term < max(a.term, a.addressed) || !e.Full && a.mirror.clusters == nil {
		return nil, nil
	}
	now, fleets := a.now(), map[string]bool{}
	if e.Full {
		a.resetMirror(e.Clusters)
		if started := now.Add(-e.Uptime); started.After(a.started) {
			a.started = started
		}
	}
	for _, r := range e.Proxies {
		next := proxyReport{Report: r.Report, session: r.Session, silent: r.Silent, at: now.Add(-r.Age)}
		fleets[r.Report.Fleet] = a.set(next) || fleets[r.Report.Fleet]
	}
	for fleet, last := range e.Fleets {
		a.mirror.fleets[fleet] = (leaderIndex{last, e.Served})
		if last == 0 {
			delete(a.mirror.fleets, fleet)
		}
	}
	if !e.Aligned {
		return fleets, nil
	}
	a.mirror.served = e.Served
	return fleets, maps.Clone(a.mirror.fleets)
}

// resetMirror drops the records of the clusters that were mirrored, and of those that are to be. The caller holds mu.
func (a *Acks) resetMirror(clusters []string) {
	next := mirror{clusters: map[string]bool{}, fleets: map[string]leaderIndex{}}
	for _, cluster := range clusters {
		next.clusters[cluster] = true
	}
	for fleet := range a.proxies {
		if cluster := clusterOf(fleet); next.clusters[cluster] || a.mirror.clusters[cluster] {
			delete(a.proxies, fleet)
			delete(a.rejecting, fleet)
			delete(a.last, fleet)
		}
	}
	a.mirror = next
}

// due returns the index that a fleet must have ACKed for everything up to an index to be live.
func (p *Progress) due(fleet string, index uint64) uint64 {
	index = p.Pipeline.Due(fleet, index)
	p.Acks.mu.Lock()
	defer p.Acks.mu.Unlock()
	if leader, known := p.Acks.mirror.fleets[fleet]; known && index <= max(leader.served, p.Acks.mirror.served) {
		return min(index, leader.last)
	}
	return index
}

// WatchMirror is Watch for the records that this replica mirrors, until ctx is done.
func (p *Progress) WatchMirror(ctx context.Context) {
	loop.Every(ctx, time.Second, func() { p.Acks.refresh(nil, p.listed) })
}
