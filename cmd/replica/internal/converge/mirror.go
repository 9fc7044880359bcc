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
	// acknowledge those indexes, and the writer's may be higher: see serving.AlignCall.
	Fleets map[string]uint64 `json:",omitempty"`
	Served uint64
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
	served uint64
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

// Take returns the next excerpt, or nil if no record has changed. With align, a higher served index is a change too. It
// must not be called concurrently.
func (s *Subscription) Take(align bool) *Excerpt {
	if s == nil {
		return nil
	}
	e, pipe := s.takeRecords(), s.progress.Pipeline
	if !e.Full && len(e.Proxies) == 0 && (!align || len(s.fleets) == 0 || pipe.ServedIndex() == s.served) {
		return nil
	}
	for _, r := range e.Proxies {
		if _, known := s.fleets[r.Report.Fleet]; !known {
			s.fleets[r.Report.Fleet] = 0
		}
	}
	s.served = pipe.ServedIndex()
	e.Served, e.Fleets = s.served, map[string]uint64{}
	for fleet, sent := range s.fleets {
		if last := pipe.Due(fleet, math.MaxUint64); last != sent {
			s.fleets[fleet], e.Fleets[fleet] = last, last
		}
	}
	return e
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
	fleets   map[string]uint64 // see Excerpt.Fleets
	served   uint64
}

// Mirror applies an excerpt of the leader of a term, unless this replica has been elected since.
func (p *Progress) Mirror(term uint64, e *Excerpt) {
	fleets, indexes := p.Acks.applyExcerpt(term, e)
	for fleet, last := range indexes {
		if _, reported := fleets[fleet]; !reported && p.Pipeline.Due(fleet, math.MaxUint64) > last {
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
// leader's indexes.
func (a *Acks) applyExcerpt(term uint64, e *Excerpt) (fleets map[string]bool, indexes map[string]uint64) {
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
	maps.Copy(a.mirror.fleets, e.Fleets)
	a.mirror.served = e.Served
	return fleets, maps.Clone(a.mirror.fleets)
}

// resetMirror drops the records of the clusters that were mirrored, and of those that are to be. The caller holds mu.
func (a *Acks) resetMirror(clusters []string) {
	next := mirror{clusters: map[string]bool{}, fleets: map[string]uint64{}}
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
	if last := p.Acks.mirror.fleets[fleet]; last > 0 && index <= p.Acks.mirror.served {
		return min(index, last)
	}
	return index
}

// WatchMirror is Watch for the records that this replica mirrors, until ctx is done.
func (p *Progress) WatchMirror(ctx context.Context) {
	loop.Every(ctx, time.Second, func() { p.Acks.refresh(nil, p.listed) })
}
