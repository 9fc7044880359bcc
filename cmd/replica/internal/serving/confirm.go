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

// The log does not show whether endpoints are current, because newer endpoints may have been sent ahead of the log.
// Only the owner of a shard knows. A replica therefore asks the owners before it replaces endpoints that may be newer
// than its log. That applies to endpoints that a reconnecting proxy reports (xds/hold.go), and to uncommitted endpoints
// that the replica received before a shard changed its owner or a snapshot arrived.
//
// Each owner answers with the index that it has reached, and with the updates that it has sent ahead of that index.
// This needs no quorum. An owner may have lost contact with its cluster without knowing it yet, while a former owner
// that is cut off from the group sends newer endpoints. An answer therefore overrides only the updates that were sent
// before the owner last had contact with its cluster.
//
// The same answers show that every shard has been compiled again since this replica started. Until then, the log of a
// recovered group may lack changes that proxies already have.

const (
	// maxOwnerWait limits the wait for shard owners that cannot confirm their endpoints because their cluster is
	// unreachable. After that time, this replica catches up with the Raft log and serves the committed endpoints, as
	// the best available information. Without a leader, it serves only the uncommitted endpoints that owners have sent.
	maxOwnerWait    = 30 * time.Second
	ownerRetryDelay = 250 * time.Millisecond
)

// ownerConfirmationState holds the state for asking shard owners to confirm endpoints.
type ownerConfirmationState struct {
	// callOwner is Config.AskOwner. It is nil if there are no owners to ask.
	callOwner     func(ctx context.Context, replica string, body []byte) ([]byte, error)
	waitCaughtUp  func(ctx context.Context, fleet string) error
	lastContact   func(ctx context.Context, cluster string) time.Time // see Config.Heard
	edgeEndpoints atomic.Pointer[EdgeEndpoints]                       // set in an edge replica
	// recheckNeeded is signaled if uncommitted endpoints may be outdated.
	recheckNeeded chan struct{}
	// compiledClusters holds the member clusters for which, since this replica started, the owner of every shard has
	// confirmed that it has compiled the shard.
	compiledClusters sync.Map
	ownerClients     sync.Map // *ownerClient by replica ID
}

// awaitConfirmation repeatedly asks shard owners to confirm their shards. The callback chooses the shards to ask about
// next, and says when no more confirmations are needed; awaitConfirmation then returns true. The callback receives two
// sets: the shards that their owners have compiled, and the shards whose endpoints are current as of this call.
//
// If the owners have not answered after maxOwnerWait, or once hopeless is set and returns true, awaitConfirmation waits
// until this replica has caught up with the log, and returns false. It also returns false if ctx ends.
func (p *Pipeline) awaitConfirmation(ctx context.Context, hopeless func() bool,
	remaining func(compiled, current shardSet) (shards []store.Shard, done bool)) bool {
	begin := time.Now()
	// Below format.Confirming, an owner may run a release that does not know the call.
	givesUp := func() bool {
		return time.Since(begin) >= maxOwnerWait || p.db.Level() < format.Confirming || hopeless != nil && hopeless()
	}
	compiled, current := shardSet{}, shardSet{}
	askStandIns := func(shards []store.Shard) (confirmedMore bool) {
		followed := p.followedAsOf(slices.DeleteFunc(slices.Clone(shards), current.has), begin)
		for _, s := range followed {
			current.add(s)
		}
		return len(followed) > 0
	}
	for {
		shards, done := remaining(compiled, current)
		if done {
			return true
		}
		if askStandIns(shards) { // Ask them first, because the owners of their shards take seconds to time out.
			continue
		}
		for _, c := range p.askOwners(ctx, shards) {
			if c.compiled {
				compiled.add(c.Shard)
			}
			if !c.asOf.Before(begin) {
				current.add(c.Shard)
			}
		}
		askStandIns(shards)
		if _, done := remaining(compiled, current); done {
			return true
		}
		// givesUp is checked again after catching up, because an empty store learns its format level from the log.
		if givesUp() && p.confirmState.waitCaughtUp(ctx, "") == nil && givesUp() || !loop.Pause(ctx, ownerRetryDelay) {
			return false
		}
	}
}

// confirmFleet implements xds.Config.Confirm. It waits only for the fleet's own cluster, and for the clusters that the
// fleet imports Services from.
func (p *Pipeline) confirmFleet(ctx context.Context, fleet string, progress func(xds.Confirmed)) {
	if p.confirmState.callOwner == nil {
		p.awaitEdgeEndpoints(ctx, progress)
		return
	}
	begin := time.Now()
	cluster, _, _ := record.SplitName(fleet)
	// A replica that cannot call its leader would wait in vain, each time that the proxy reconnects to it.
	hopeless := func() bool {
		return p.healthMonitor != nil && p.healthMonitor.Health().IsUnheard() && p.isConfirmedCompiled(cluster)
	}
	p.awaitConfirmation(ctx, hopeless, func(compiled, current shardSet) (open []store.Shard, done bool) {
		uncompiled := p.markCompiledIfConfirmed(compiled, cluster)
		covering := maps.Clone(current)
		progress(xds.Confirmed{Others: p.isConfirmedCompiled(cluster), Overdue: time.Since(begin) >= maxOwnerWait,
			Endpoints: func(parts resource.Parts) bool { return coversEndpoints(covering, parts) }})
		open, done = p.unconfirmedShards(current, cluster)
		if len(open) == 0 && !done {
			return nil, false // This replica does not know the cluster yet.
		}
		if !p.isConfirmedCompiled(cluster) {
			open = append(open, uncompiled...)
		}
		for _, exporter := range p.Assembled().Exporters(fleet) {
			more, _ := p.unconfirmedShards(current, exporter)
			open = append(open, more...)
		}
		return open, len(open) == 0
	})
}

func (p *Pipeline) isConfirmedCompiled(cluster string) bool {
	_, ok := p.confirmState.compiledClusters.Load(cluster)
	return ok
}

// unconfirmedShards returns the shards of a cluster that are not in the given set. Its second result is true if the
// cluster has shards, and the set contains all of them.
func (p *Pipeline) unconfirmedShards(confirmed shardSet, cluster string) (open []store.Shard, done bool) {
	all := p.db.Shards(cluster)
	open = slices.DeleteFunc(all, confirmed.has)
	return open, len(all) > 0 && len(open) == 0
}

// markCompiledIfConfirmed adds a member cluster to compiledClusters if the owners of all its shards have confirmed that
// they have compiled them. It returns the shards that are not confirmed yet.
func (p *Pipeline) markCompiledIfConfirmed(confirmed shardSet, cluster string) []store.Shard {
	open, done := p.unconfirmedShards(confirmed, cluster)
	if done {
		p.confirmState.compiledClusters.Store(cluster, true)
	}
	return open
}

// coversEndpoints reports whether all endpoints records of an xDS resource belong to the given shards. The second
// argument lists the records that the resource is built from. The result is false if there is no endpoints record among
// them.
func coversEndpoints(shards shardSet, parts resource.Parts) (covered bool) {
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

// awaitEdgeEndpoints waits until this edge replica has read the endpoints of its member cluster, and is still in
// contact with the cluster's API server. If that takes longer than maxOwnerWait, it waits until the replica has caught
// up with the group instead.
func (p *Pipeline) awaitEdgeEndpoints(ctx context.Context, progress func(xds.Confirmed)) {
	for begin := time.Now(); ; {
		overdue := time.Since(begin) >= maxOwnerWait
		progress(xds.Confirmed{Others: true, Overdue: overdue})
		own := p.confirmState.edgeEndpoints.Load()
		if own != nil && own.isCurrent() && p.hasEndpointsAsOf(ctx, own, begin) {
			return
		}
		if overdue && p.confirmState.waitCaughtUp(ctx, "") == nil || !loop.Pause(ctx, ownerRetryDelay) {
			return
		}
	}
}

// hasEndpointsAsOf reports whether an edge replica serves endpoints that are at least as new as its cluster's endpoints
// at the given time.
func (p *Pipeline) hasEndpointsAsOf(ctx context.Context, own *EdgeEndpoints, at time.Time) bool {
	ctx, cancel := context.WithTimeout(ctx, ownerCallTimeout)
	defer cancel()
	if own.isDisconnected() { // A disconnected edge replica serves the group's endpoints.
		return p.confirmState.waitCaughtUp(ctx, "") == nil
	}
	if own.LastContact != nil && own.LastContact(ctx).Before(at) {
		return false
	}
	// Catch up, because the endpoints of imported Services come from the group. If the group is unreachable, the
	// endpoints in this replica's store are the best available.
	_ = p.confirmState.waitCaughtUp(ctx, "")
	return true
}

// confirmClustersCompiled asks the shard owners of each member cluster once, before any proxy needs the answer, whether
// they have compiled their shards. Otherwise, a proxy that reconnects just after an owner has died would wait for its
// routes until that owner is replaced.
func (p *Pipeline) confirmClustersCompiled(ctx context.Context) {
	uncompiled := func() []string { return slices.DeleteFunc(CompleteClusters(p.db), p.isConfirmedCompiled) }
	for {
		stepped := p.NextStep() // A cluster becomes complete only with a step.
		if clusters := uncompiled(); len(clusters) > 0 {
			p.awaitConfirmation(ctx, nil, func(compiled, _ shardSet) (open []store.Shard, done bool) {
				for _, cluster := range uncompiled() {
					open = append(open, p.markCompiledIfConfirmed(compiled, cluster)...)
				}
				return open, len(open) == 0
			})
			if ctx.Err() != nil {
				return
			}
			for _, cluster := range clusters {
				p.confirmState.compiledClusters.Store(cluster, true)
			}
		}
		if !loop.Pause(ctx, group.Tick(time.Second)) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-stepped:
		}
	}
}

// recheckUncommitted waits for a signal that some uncommitted endpoints may be outdated, for example because their
// shard has a new owner. It then asks the shards' owners, whose responses replace outdated endpoints. If the owners
// cannot answer, it serves the committed endpoints again. It runs until ctx is done.
func (p *Pipeline) recheckUncommitted(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.confirmState.recheckNeeded:
		}
		doubted := p.copyUncommitted()
		if !p.awaitConfirmation(ctx, nil, func(_, current shardSet) (open []store.Shard, done bool) {
			now := p.copyUncommitted()
			maps.DeleteFunc(doubted, func(k store.Key, a uncommittedUpdate) bool {
				s, known := p.shardOf(k)
				if a.standIn != nil || !sameUpdate(now[k], a) || known && current.has(s) {
					return true
				}
				open = append(open, s)
				return false
			})
			return open, len(doubted) == 0
		}) && ctx.Err() == nil {
			p.revertToCommitted(doubted)
		}
	}
}
