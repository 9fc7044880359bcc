package serving

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// The log does not tell whether endpoints are current, because newer ones may have been sent ahead of it. Only the
// owner of a shard knows. So a replica asks the owners before it replaces endpoints that may be newer than its log:
// those that a reconnecting proxy reports (xds/hold.go), and those that it was sent itself before a shard changed hands
// or a snapshot arrived. Each owner answers with the index that it has reached, and with what it has sent ahead of it.
// This needs no quorum. An owner may have lost its cluster without knowing it yet, while a former owner that is cut off
// from the group sends newer endpoints. So an answer counts only for what was sent before the owner last heard its
// cluster.
//
// The same answers show that every shard was compiled anew since this replica started. Until then, the log of a
// recovered group may lack changes that proxies already have.

const (
	// ownerPatience limits the wait for owners that cannot answer, because their cluster is unreachable. After that, the
	// log is the best that anyone knows. Without a leader, only what owners have sent ahead of the log is served.
	ownerPatience = 30 * time.Second
	ownerRetry    = 250 * time.Millisecond
)

// confirming is the state of the questions to owners.
type confirming struct {
	call     func(ctx context.Context, replica string, body []byte) ([]byte, error) // nil = there are no owners to ask
	caughtUp func(ctx context.Context, fleet string) error
	heard    func(ctx context.Context, cluster string) time.Time // see Config.Heard
	own      atomic.Pointer[OwnEndpoints]                        // set in an edge replica
	doubted  chan struct{}                                       // holds a token if uncommitted endpoints may be outdated
	compiled sync.Map                                            // member clusters whose shards were all confirmed once
	owners   sync.Map                                            // *owner by replica
}

// untilConfirmed asks the owners of the shards that open returns, until it is done. open gets the shards that their
// owners have compiled, and the shards whose endpoints are current as of the call. If the owners cannot
// answer, untilConfirmed waits for the log instead. It returns false in that case, and if ctx ends.
func (p *Pipeline) untilConfirmed(ctx context.Context,
	open func(compiled, current shardSet) (shards []store.Shard, done bool)) bool {
	begin := time.Now()
	// At a lower level, owners may be of a release that does not know the call.
	givesUp := func() bool { return time.Since(begin) >= ownerPatience || p.db.Level() < format.Confirming }
	compiled, current := shardSet{}, shardSet{}
	for {
		shards, done := open(compiled, current)
		if done {
			return true
		}
		for _, c := range p.askOwners(ctx, shards) {
			if c.compiled {
				compiled.add(c.Shard)
			}
			if !c.asOf.Before(begin) {
				current.add(c.Shard)
			}
		}
		if _, done := open(compiled, current); done {
			return true
		}
		// An empty store learns its level from the log.
		if givesUp() && p.confirming.caughtUp(ctx, "") == nil && givesUp() || !loop.Pause(ctx, ownerRetry) {
			return false
		}
	}
}

// confirm implements xds.Config.Confirm. It waits only for the fleet's own cluster, and those that it imports from.
func (p *Pipeline) confirm(ctx context.Context, fleet string, progress func(xds.Confirmed)) {
	if p.confirming.call == nil {
		p.awaitOwnEndpoints(ctx, progress)
		return
	}
	begin := time.Now()
	cluster, _, _ := record.SplitName(fleet)
	p.untilConfirmed(ctx, func(compiled, current shardSet) (open []store.Shard, done bool) {
		uncompiled := p.noteCompiled(compiled, cluster)
		covering := maps.Clone(current)
		progress(xds.Confirmed{Others: p.isCompiled(cluster), Overdue: time.Since(begin) >= ownerPatience,
			Endpoints: func(parts resource.Parts) bool { return cover(covering, parts) }})
		open, done = p.unconfirmed(current, cluster)
		if len(open) == 0 && !done {
			return nil, false // This replica does not know the cluster yet.
		}
		if !p.isCompiled(cluster) {
			open = append(open, uncompiled...)
		}
		for _, exporter := range p.Assembled().Exporters(fleet) {
			more, _ := p.unconfirmed(current, exporter)
			open = append(open, more...)
		}
		return open, len(open) == 0
	})
}

func (p *Pipeline) isCompiled(cluster string) bool {
	_, ok := p.confirming.compiled.Load(cluster)
	return ok
}

// unconfirmed returns the shards of a cluster that are not among the confirmed ones. done means that the cluster has
// shards, and all are confirmed.
func (p *Pipeline) unconfirmed(confirmed shardSet, cluster string) (open []store.Shard, done bool) {
	all := p.db.Shards(cluster)
	open = slices.DeleteFunc(all, confirmed.has)
	return open, len(all) > 0 && len(open) == 0
}

// noteCompiled records that a member cluster is compiled if all its shards are confirmed, and returns the others.
func (p *Pipeline) noteCompiled(confirmed shardSet, cluster string) []store.Shard {
	open, done := p.unconfirmed(confirmed, cluster)
	if done {
		p.confirming.compiled.Store(cluster, true)
	}
	return open
}

// cover reports whether the shards contain all endpoints records among the parts, and there is at least one.
func cover(shards shardSet, parts resource.Parts) (covered bool) {
	for part := range parts.All() {
		k, err := assemble.ParsePart(part)
		if err != nil || k.Kind != record.KindEndpoints {
			continue
		}
		if !slices.ContainsFunc(shards[k.Cluster], func(s store.Shard) bool { return s.Covers(k) }) {
			return false
		}
		covered = true
	}
	return covered
}

// awaitOwnEndpoints waits until an edge replica has read its cluster and still hears it, or, if it cannot, until it has
// the group's state.
func (p *Pipeline) awaitOwnEndpoints(ctx context.Context, progress func(xds.Confirmed)) {
	for begin := time.Now(); ; {
		overdue := time.Since(begin) >= ownerPatience
		progress(xds.Confirmed{Others: true, Overdue: overdue})
		if own := p.confirming.own.Load(); own != nil && own.isCurrent() && p.hasNewest(ctx, own, begin) {
			return
		}
		if overdue && p.confirming.caughtUp(ctx, "") == nil || !loop.Pause(ctx, ownerRetry) {
			return
		}
	}
}

// hasNewest reports whether an edge replica serves the endpoints that its cluster had at a time, or newer ones.
func (p *Pipeline) hasNewest(ctx context.Context, own *OwnEndpoints, at time.Time) bool {
	ctx, cancel := context.WithTimeout(ctx, ownerTimeout)
	defer cancel()
	if own.isDeaf() { // It serves the endpoints of the group then.
		return p.confirming.caughtUp(ctx, "") == nil
	}
	if own.Heard != nil && own.Heard(ctx).Before(at) {
		return false
	}
	_ = p.confirming.caughtUp(ctx, "") // for imported endpoints; without the group, the copy is all there is
	return true
}

// confirmClusters has each member cluster confirmed once, so that a proxy that reconnects later does not wait for its
// routes until an owner that has just died is replaced.
func (p *Pipeline) confirmClusters(ctx context.Context) {
	uncompiled := func() []string { return slices.DeleteFunc(CompleteClusters(p.db), p.isCompiled) }
	for {
		if clusters := uncompiled(); len(clusters) > 0 {
			p.untilConfirmed(ctx, func(compiled, _ shardSet) (open []store.Shard, done bool) {
				for _, cluster := range uncompiled() {
					open = append(open, p.noteCompiled(compiled, cluster)...)
				}
				return open, len(open) == 0
			})
			if ctx.Err() != nil {
				return
			}
			for _, cluster := range clusters {
				p.confirming.compiled.Store(cluster, true)
			}
		}
		if !loop.Pause(ctx, group.Tick(time.Second)) {
			return
		}
	}
}

// resolveDoubts drops uncommitted endpoints that the log will not replace, once their owners confirm the log.
func (p *Pipeline) resolveDoubts(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.confirming.doubted:
		}
		doubted := p.uncommittedNow()
		if !p.untilConfirmed(ctx, func(_, current shardSet) (open []store.Shard, done bool) {
			now := p.uncommittedNow()
			maps.DeleteFunc(doubted, func(k store.Key, a ahead) bool {
				s, known := p.shardOf(k)
				if !sameUpdate(now[k], a) || known && current.has(s) {
					return true
				}
				open = append(open, s)
				return false
			})
			return open, len(doubted) == 0
		}) && ctx.Err() == nil {
			p.revert(doubted)
		}
	}
}
