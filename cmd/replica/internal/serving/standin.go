// SPDX-License-Identifier: Apache-2.0

package serving

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Only a shard's owner sends endpoints ahead of the log, and a lost owner is replaced only with a quorum. So a replica
// without a quorum stands in for each owner that does not answer: like an edge replica, it compiles the endpoints from
// its own copy of the cluster, for its own proxies.
//
// A stand-in takes over the endpoints that are being served, as uncommitted updates with epoch 0. From then on, only
// the stand-in changes them. It thus counts as a former owner (ahead.go): the log replaces none of its updates. It
// keeps running after the quorum is back, and hands each record back once an owner's answer shows that the owner has
// caught up.

const (
	// standInAfter is how long the quorum must be lost before a stand-in starts. It exceeds the one-second interval
	// between a leader's confirmations plus an ordinary election.
	standInAfter = group.LongQuiet + time.Second
	// handBackAfter is how long an owner may take to compile a change that it has received. If its endpoints still
	// differ from the stand-in's after that, the difference has another cause, such as a changed Service, and the
	// owner's are newer.
	handBackAfter = 5 * time.Second
)

// standIn keeps the endpoints of one shard current. Pipeline.mu guards current, hears and orphanedAt.
type standIn struct {
	shard   store.Shard
	records int // how many it took over
	stop    func()
	current bool // this replica's copy has reached the shard's watermarks
	hears   bool // the cluster's changes reach this replica

	orphanedAt time.Time // when the shard's owner last failed to answer
}

// isFollowing reports whether s is a stand-in whose endpoints are kept current. The caller holds Pipeline.mu.
func (s *standIn) isFollowing() bool { return s != nil && s.current && s.hears }

// compileFunc is the function that shard.Config.StandIn gets.
type compileFunc = func(context.Context, store.Shard, map[store.Key][]byte, func([]shard.EndpointUpdate, bool))

// StandIns starts and stops the stand-ins of a replica.
type StandIns struct {
	Pipeline *Pipeline
	Group    interface {
		Confirmed() (index uint64, at time.Time)
		Members() []group.Member
	}
	Hears func(cluster string) bool // Hears is shard.Config.Hears.

	running sync.WaitGroup
	mu      sync.Mutex
	needed  map[string]bool
}

// Needs reports whether this replica must read a cluster in order to stand in for an owner.
func (all *StandIns) Needs(cluster string) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.needed[cluster]
}

// Run implements shard.Config.StandIn.
func (all *StandIns) Run(ctx context.Context, compile compileFunc) {
	defer all.running.Wait()
	led := time.Now()
	var waitedAt uint64 // the last round's commit index if uncommitted entries were waiting, or else 0
	contain.Keep(ctx, all.Pipeline.log, "standing in for the owners of shards", func(context.Context) {
		for pause := standInAfter; loop.Pause(ctx, group.Tick(pause)); {
			// A majority with full disks still answers heartbeats, so a leader may stay although it can commit nothing.
			index, at := all.Group.Confirmed()
			if !slices.ContainsFunc(all.Group.Members(), func(m group.Member) bool { return m.Waits }) {
				index = 0
			}
			if stalled := index != 0 && index == waitedAt; at.After(led) && !stalled {
				led = at
			}
			waitedAt, pause = index, standInAfter-time.Since(led)
			if all.update(ctx, pause <= 0, compile) || pause < time.Second {
				pause = time.Second
			}
		}
	})
}

// update polls the owners of the shards that have a stand-in or may need one, and starts and stops stand-ins. It
// reports whether any stand-in is left.
func (all *StandIns) update(ctx context.Context, leaderless bool, compile compileFunc) bool {
	p := all.Pipeline
	var wanted []store.Shard
	if leaderless && p.db.Level() >= format.Confirming { // Below that level, no owner may ever answer.
		used := p.clustersOfProxies()
		_, wanted = p.db.Table()
		wanted = slices.DeleteFunc(wanted, func(s store.Shard) bool { return !used[s.Cluster] && !all.Hears(s.Cluster) })
	}
	answered := shardSet{}
	for _, c := range p.askOwners(ctx, slices.Concat(wanted, p.shardsToHandBack())) {
		answered.add(c.Shard)
	}
	orphans := slices.DeleteFunc(wanted, answered.has)
	left := p.stopNeedlessStandIns(newShardSet(orphans), all.Hears)
	needed := map[string]bool{}
	for cluster := range left {
		needed[cluster] = true
	}
	for _, s := range orphans {
		needed[s.Cluster] = true
		if !left.has(s) && all.Hears(s.Cluster) && ctx.Err() == nil {
			all.start(ctx, s, compile)
		}
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	all.needed = needed
	return len(needed) > 0
}

// start starts a stand-in for a shard.
func (all *StandIns) start(ctx context.Context, of store.Shard, compile compileFunc) {
	p := all.Pipeline
	ctx, stop := context.WithCancel(ctx)
	s := &standIn{shard: of, stop: stop, hears: true, orphanedAt: time.Now()}
	served := p.takeOver(s)
	p.log.Info("there is no quorum, and the owner of a shard does not answer: this replica follows its endpoints",
		"cluster", of.Cluster, "shard", of.ID, "owner", shard.ReplicaOf(of.Owner))
	all.running.Go(func() {
		defer p.serveStandIn(s, nil, false)
		contain.Do(p.log, "standing in for the owner of a shard", func() {
			compile(ctx, of, served, func(changed []shard.EndpointUpdate, current bool) {
				p.serveStandIn(s, changed, current)
			})
		})
	})
}

// clustersOfProxies returns the member clusters whose endpoints this replica's proxies use.
func (p *Pipeline) clustersOfProxies() map[string]bool {
	fleets, out := map[string]bool{}, map[string]bool{}
	for _, proxy := range p.server.Proxies() {
		fleets[proxy.Fleet] = true
	}
	for fleet := range fleets {
		cluster, _, _ := record.SplitName(fleet)
		out[cluster] = true
		for _, exporter := range p.Assembled().Exporters(fleet) {
			out[exporter] = true
		}
	}
	return out
}

// takeOver gives a stand-in the endpoints records of its shard, and returns their payloads.
func (p *Pipeline) takeOver(s *standIn) map[store.Key][]byte {
	keys, served := p.db.Referenced(s.shard), map[store.Key][]byte{}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, k := range keys {
		if k.Kind != record.KindEndpoints {
			continue
		}
		a, ok := p.uncommitted[k]
		if !ok {
			rec, err := p.db.Get(k)
			if err != nil || rec == nil {
				continue
			}
			a.Key, a.Payload = k, rec.Cur.Payload
		}
		p.setStandInUpdate(s, a.EndpointUpdate)
		served[k] = a.Payload
	}
	s.records = len(served)
	p.standIns = append(p.standIns, s)
	return served
}

// setStandInUpdate stores the endpoints of a stand-in. The caller holds mu.
func (p *Pipeline) setStandInUpdate(s *standIn, a shard.EndpointUpdate) {
	p.standInSeq++
	a.Epoch, a.Seq = 0, p.standInSeq
	p.uncommitted[a.Key] = uncommittedUpdate{a, time.Now(), s, p.sentByOwner(a.Key)}
}

// sentByOwner returns the newest uncommitted update of a record that came from an owner, or nil. The caller holds mu.
func (p *Pipeline) sentByOwner(k store.Key) *shard.EndpointUpdate {
	switch a, ok := p.uncommitted[k]; {
	case a.ofOwner != nil && !p.lastProposal[k].supersedes(*a.ofOwner):
		return a.ofOwner
	case ok && a.standIn == nil:
		return &a.EndpointUpdate
	}
	return nil
}

// serveStandIn serves the endpoints that a stand-in has compiled, except for records that it has handed back.
func (p *Pipeline) serveStandIn(s *standIn, changed []shard.EndpointUpdate, current bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, a := range changed {
		if p.uncommitted[a.Key].standIn == s && p.serveEndpoints(a.Key, a.Payload, p.server.Endpoints) {
			p.setStandInUpdate(s, a)
		}
	}
	s.current = current
}

// shardsToHandBack returns the shards in which a stand-in has records. It drops the records that are in no shard,
// because their cluster was removed.
func (p *Pipeline) shardsToHandBack() (out []store.Shard) {
	all, seen := p.copyUncommitted(), shardSet{}
	maps.DeleteFunc(all, func(k store.Key, a uncommittedUpdate) bool {
		if a.standIn == nil {
			return true
		}
		s, known := p.shardOf(k)
		if known && !seen.has(s) {
			seen.add(s)
			out = append(out, s)
		}
		return known
	})
	if len(all) > 0 {
		p.revertToCommitted(all)
	}
	return out
}

// stopNeedlessStandIns stops the stand-ins that have handed back all their records, and returns the shards of the
// remaining ones. It omits a shard in orphans that needs a new stand-in because its owner was back for a moment.
func (p *Pipeline) stopNeedlessStandIns(orphans shardSet, hears func(cluster string) bool) shardSet {
	p.mu.RLock()
	all, records := slices.Clone(p.standIns), p.countStandInRecords()
	p.mu.RUnlock()
	left := shardSet{}
	for _, s := range all {
		orphaned, heard := orphans.has(s.shard), hears(s.shard.Cluster)
		complete := records[s] == s.records
		p.mu.Lock()
		s.hears = heard
		if orphaned {
			s.orphanedAt = time.Now()
		}
		if records[s] == 0 && !(orphaned && complete) {
			s.stop()
			p.log.Info("this replica no longer follows the endpoints of a shard", "cluster", s.shard.Cluster,
				"shard", s.shard.ID)
			p.standIns = slices.DeleteFunc(p.standIns, func(other *standIn) bool { return other == s })
		} else if complete || !orphaned {
			left.add(s.shard)
		}
		p.mu.Unlock()
	}
	return left
}

// countStandInRecords returns how many records each stand-in has not handed back. The caller holds mu.
func (p *Pipeline) countStandInRecords() map[*standIn]int {
	out := map[*standIn]int{}
	for _, a := range p.uncommitted {
		if a.standIn != nil {
			out[a.standIn]++
		}
	}
	return out
}

// handsBack reports whether any of the updates is a stand-in's.
func handsBack(updates map[store.Key]uncommittedUpdate) bool {
	for _, a := range updates {
		if a.standIn != nil {
			return true
		}
	}
	return false
}

// ownerHasCaughtUp reports whether the answer of an owner may replace uncommitted endpoints. theirs is the payload that
// the owner has sent ahead of the log, or nil, and marks say how far the owner has read the cluster.
func (p *Pipeline) ownerHasCaughtUp(a uncommittedUpdate, c shardConfirmation, theirs []byte, marks record.Marks) bool {
	if a.standIn == nil { // A former owner's marks are frozen, so they may stay ahead, as after an etcd restore.
		return a.Epoch == c.Epoch || !a.isAheadOf(marks) || c.asOf.Sub(a.arrivedAt) >= 2*handBackAfter
	}
	if a.isAheadOf(marks) {
		return false
	}
	if theirs == nil {
		if rec, err := p.db.Get(a.Key); err == nil && rec != nil {
			theirs = rec.Cur.Payload
		}
	}
	p.mu.RLock()
	defer p.mu.RUnlock()
	// An owner that was frozen receives even old changes only when it resumes.
	had := min(c.asOf.Sub(a.arrivedAt), c.asOf.Sub(a.standIn.orphanedAt))
	return record.Equal(theirs, a.Payload) || had >= handBackAfter
}

// followedAsOf returns the shards for which a stand-in serves endpoints that are at least as new as the cluster's
// endpoints at the given time.
func (p *Pipeline) followedAsOf(shards []store.Shard, at time.Time) []store.Shard {
	asked, followed := newShardSet(shards), []store.Shard(nil)
	p.mu.RLock()
	records := p.countStandInRecords()
	for _, s := range p.standIns {
		if s.isFollowing() && records[s] == s.records && asked.has(s.shard) {
			followed = append(followed, s.shard)
		}
	}
	p.mu.RUnlock()
	now := time.Now()
	unheard := p.unheard(newShardSet(followed))
	return slices.DeleteFunc(followed, func(s store.Shard) bool { return now.Add(-unheard[s.Cluster]).Before(at) })
}
