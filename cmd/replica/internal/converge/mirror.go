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

// The leader collects the reports of all proxies. The replica that writes a member cluster's statuses needs the reports
// of that cluster's proxies, so it keeps a copy of them, called the mirror.

// A MirrorUpdate holds the proxy records that have changed since a Subscription's previous update.
type MirrorUpdate struct {
	// Full means that the update has the records of all proxies in the member clusters listed in Clusters, and replaces
	// the whole mirror.
	Full     bool          `json:",omitempty"`
	Clusters []string      `json:",omitempty"`
	Uptime   time.Duration `json:",omitempty"` // the leader's uptime
	Proxies  []ProxyRecord `json:",omitempty"`
	// Fleets maps each fleet to the log index of its last change on the leader, or to 0 if the fleet is gone. When the
	// leader computed these indexes, it had processed the log at least up to the index Served. Proxies acknowledge the
	// leader's indexes, so the receiver cannot use its own index for the same change, which may be higher. See
	// serving.AlignCall.
	Fleets map[string]uint64 `json:",omitempty"`
	Served uint64
	// Aligned means that Fleets includes every fleet whose index has changed, so the index of each omitted fleet is
	// still valid at Served. Otherwise Fleets covers only the fleets that occur in Proxies.
	Aligned bool `json:",omitempty"`
}

// A ProxyRecord is the leader's record of one proxy.
type ProxyRecord struct {
	Report  xds.Report
	Session string
	Silent  bool          `json:",omitempty"`
	Age     time.Duration // the time since the proxy was last seen
}

// A Subscription tracks changes to the proxy records of a set of clusters, on the leader. A nil Subscription tracks
// nothing.
type Subscription struct {
	progress *Progress
	clusters []string
	wake     func()
	changed  map[proxyID]bool // guarded by Acks.mu

	sentFull    bool
	sentIndexes map[string]uint64
	// lastAlignedIndex and lastAlignedAt are the Served index and the time of the last update that had Aligned set.
	lastAlignedIndex uint64
	lastAlignedAt    time.Time
}

// Subscribe tracks the proxy records of the given clusters, and replaces any earlier Subscription for them. wake is
// called after each change, and must not block.
func (p *Progress) Subscribe(clusters []string, wake func()) *Subscription {
	s := &Subscription{progress: p, clusters: clusters, wake: wake, changed: map[proxyID]bool{},
		sentIndexes: map[string]uint64{}}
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

// notifySubscriber tells the cluster's Subscription that a proxy's record has changed. The caller holds mu.
func (a *Acks) notifySubscriber(fleet, proxy string) {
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

// Take returns the next update, or nil if there is nothing to send. It must not be called concurrently.
//
// If the log index that the leader serves has changed, the update may also list every fleet whose index has changed
// (see MirrorUpdate.Aligned). With forceAligned, the update always includes that list. Otherwise the list is included
// at most once a second, and only if a proxy record has changed too.
func (s *Subscription) Take(forceAligned bool) *MirrorUpdate {
	if s == nil {
		return nil
	}
	e, pipe, now := s.takeRecords(), s.progress.Pipeline, s.progress.Acks.now()
	e.Served, e.Fleets = pipe.ServedIndex(), map[string]uint64{}
	e.Aligned = e.Served != s.lastAlignedIndex && len(s.sentIndexes) > 0 &&
		(forceAligned || len(e.Proxies) > 0 && now.Sub(s.lastAlignedAt) >= time.Second)
	if !e.Full && len(e.Proxies) == 0 && !e.Aligned {
		return nil
	}
	for _, r := range e.Proxies {
		last := pipe.Due(r.Report.Fleet, math.MaxUint64)
		s.sentIndexes[r.Report.Fleet], e.Fleets[r.Report.Fleet] = last, last
	}
	if e.Aligned {
		s.lastAlignedIndex, s.lastAlignedAt = e.Served, now
		s.addChangedIndexes(e.Fleets)
	}
	return e
}

// addChangedIndexes compares the log index of each fleet's last change with the index that was last sent. If the two
// differ, it puts the new index in the map changed. It stops tracking fleets that have neither an index nor proxy
// records.
func (s *Subscription) addChangedIndexes(changed map[string]uint64) {
	for fleet, sent := range s.sentIndexes {
		last := s.progress.Pipeline.Due(fleet, math.MaxUint64)
		if last != sent {
			s.sentIndexes[fleet], changed[fleet] = last, last
		}
		if last == 0 && !s.progress.Acks.hasProxyRecords(fleet) {
			delete(s.sentIndexes, fleet)
		}
	}
}

func (a *Acks) hasProxyRecords(fleet string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.proxies[fleet]) > 0
}

func (s *Subscription) takeRecords() *MirrorUpdate {
	a, e := s.progress.Acks, &MirrorUpdate{}
	a.mu.Lock()
	defer a.mu.Unlock()
	now := a.now()
	if !s.sentFull {
		e.Full, e.Clusters, e.Uptime, s.sentFull = true, s.clusters, now.Sub(a.startedAt), true
	}
	for id := range s.changed {
		if r, known := a.proxies[id.fleet][id.proxy]; known {
			e.Proxies = append(e.Proxies, ProxyRecord{r.Report, r.session, r.sessionDown, now.Sub(r.lastSeen)})
		}
	}
	clear(s.changed)
	return e
}

// mirror tracks which of a replica's proxy records are copies of the leader's. The zero value mirrors nothing.
type mirror struct {
	clusters     map[string]bool
	fleets       map[string]leaderFleetIndex
	alignedIndex uint64 // MirrorUpdate.Served of the last update with Aligned set
}

// leaderFleetIndex holds the log index of a fleet's last change on the leader, and the index that the leader served
// when it sent that value.
type leaderFleetIndex struct{ lastChange, served uint64 }

// UpdateMirror applies an update from the leader of the given Raft term. It ignores the update if this replica has
// itself been elected leader in a later term.
func (p *Progress) UpdateMirror(term uint64, e *MirrorUpdate) {
	fleets, indexes := p.Acks.applyMirrorUpdate(term, e)
	for fleet, index := range indexes {
		if _, reported := fleets[fleet]; !reported && p.Pipeline.Due(fleet, math.MaxUint64) > index.lastChange {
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

// applyMirrorUpdate applies e to the mirror. It returns the fleets whose proxies have changed, each mapped to whether
// its rejections have changed. If e.Aligned is set, it also returns the leader's indexes.
func (a *Acks) applyMirrorUpdate(term uint64, e *MirrorUpdate) (fleets map[string]bool,
	indexes map[string]leaderFleetIndex) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if term < max(a.leaderTerm, a.newestReportTerm) || !e.Full && a.mirror.clusters == nil {
		return nil, nil
	}
	now, fleets := a.now(), map[string]bool{}
	if e.Full {
		a.resetMirror(e.Clusters)
		if started := now.Add(-e.Uptime); started.After(a.startedAt) {
			a.startedAt = started
		}
	}
	for _, r := range e.Proxies {
		next := proxyReport{Report: r.Report, session: r.Session, sessionDown: r.Silent, lastSeen: now.Add(-r.Age)}
		fleets[r.Report.Fleet] = a.setReport(next) || fleets[r.Report.Fleet]
	}
	for fleet, last := range e.Fleets {
		a.mirror.fleets[fleet] = (leaderFleetIndex{last, e.Served})
		if last == 0 {
			delete(a.mirror.fleets, fleet)
		}
	}
	if !e.Aligned {
		return fleets, nil
	}
	a.mirror.alignedIndex = e.Served
	return fleets, maps.Clone(a.mirror.fleets)
}

// resetMirror drops the proxy records of both the previously mirrored clusters and the given clusters. The caller holds
// mu.
func (a *Acks) resetMirror(clusters []string) {
	next := mirror{clusters: map[string]bool{}, fleets: map[string]leaderFleetIndex{}}
	for _, cluster := range clusters {
		next.clusters[cluster] = true
	}
	for fleet := range a.proxies {
		if cluster := clusterOf(fleet); next.clusters[cluster] || a.mirror.clusters[cluster] {
			delete(a.proxies, fleet)
			delete(a.rejectingFleets, fleet)
			delete(a.slowestByFleet, fleet)
		}
	}
	a.mirror = next
}

// requiredIndex returns the log index that a fleet's proxies must have ACKed to have all changes up to the given index.
// Proxies ACK the leader's indexes. So if the fleet's reports are copied from the leader, and the leader has served the
// given index, the result is at most the leader's index for the fleet's last change.
func (p *Progress) requiredIndex(fleet string, index uint64) uint64 {
	index = p.Pipeline.Due(fleet, index)
	p.Acks.mu.Lock()
	defer p.Acks.mu.Unlock()
	if leader, known := p.Acks.mirror.fleets[fleet]; known && index <= max(leader.served, p.Acks.mirror.alignedIndex) {
		return min(index, leader.lastChange)
	}
	return index
}

// WatchMirror updates every second which proxies count as gone, among those whose records this replica copies from the
// leader. It runs until ctx is done.
func (p *Progress) WatchMirror(ctx context.Context) {
	loop.Every(ctx, time.Second, func() { p.Acks.refreshProxyPresence(nil, p.listedProxies) })
}
