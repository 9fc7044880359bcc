package serving

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/shard"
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

// OwnerCall is the name of the call between replicas that AnswerAsOwner answers.
const OwnerCall = "current-endpoints"

const (
	// ownerPatience limits the wait for owners that cannot answer, because their cluster is unreachable. After that, the
	// log is the best that anyone knows.
	ownerPatience = 30 * time.Second
	ownerTimeout  = time.Second // of one call, including the wait for its index
	ownerRetry    = 250 * time.Millisecond
	hearTimeout   = 200 * time.Millisecond // for which an owner delays its answer to make sure that it hears
	roundInterval = 50 * time.Millisecond  // minimum, however many proxies wait
)

// ownerAnswer is what a replica knows about the shards for which it is current (shard.Manager.Current).
type ownerAnswer struct {
	Shards  []store.Shard          `json:"shards"`
	Index   uint64                 `json:"index"`
	Updates []shard.EndpointUpdate `json:"updates"` // all that may be newer than Index
	// Unheard says for member clusters how long before the question the owner last heard them.
	Unheard map[string]time.Duration `json:"unheard,omitempty"`
}

// confirmation is a shard whose owner has the endpoints that its cluster had at a time, or newer ones.
type confirmation struct {
	store.Shard
	asOf time.Time
}

// outdates reports whether the owner knows what an update has said, or something newer.
func (c confirmation) outdates(a ahead) bool {
	return c.Covers(a.Key) && (c.Epoch == a.Epoch || c.Epoch > a.Epoch && !c.asOf.Before(a.arrived))
}

// confirming is the state of the questions to owners.
type confirming struct {
	call     func(ctx context.Context, replica string) ([]byte, error) // nil = there are no owners to ask
	caughtUp func(ctx context.Context, fleet string) error
	heard    func(ctx context.Context, cluster string) time.Time // see Config.Heard
	own      atomic.Pointer[OwnEndpoints]                        // set in an edge replica
	doubted  chan struct{}                                       // holds a token if uncommitted endpoints may be outdated
	compiled sync.Map                                            // member clusters whose shards were all confirmed once
	owners   *rounds[[]confirmation]                             // of askOwners
}

// AnswerAsOwner returns the answer to OwnerCall, given the results of shard.Manager.Current.
func (p *Pipeline) AnswerAsOwner(shards []store.Shard, index uint64) ([]byte, error) {
	unheard := p.unheard(shards)
	p.mu.RLock()
	out := ownerAnswer{Shards: shards, Index: max(index, p.served), Unheard: unheard}
	for _, a := range p.uncommitted {
		if slices.ContainsFunc(shards, func(s store.Shard) bool { return s.Epoch == a.Epoch && s.Covers(a.Key) }) {
			out.Updates = append(out.Updates, a.EndpointUpdate)
		}
	}
	p.mu.RUnlock()
	return json.Marshal(out)
}

// unheard returns ownerAnswer.Unheard for the clusters of shards.
func (p *Pipeline) unheard(shards []store.Shard) map[string]time.Duration {
	if p.confirming.heard == nil {
		return nil
	}
	asked, out := time.Now(), map[string]time.Duration{}
	ctx, cancel := context.WithTimeout(context.Background(), hearTimeout)
	defer cancel()
	var all sync.WaitGroup
	var mu sync.Mutex
	probed := map[string]bool{}
	for _, s := range shards {
		if !probed[s.Cluster] {
			probed[s.Cluster] = true
			all.Go(func() {
				heard := p.confirming.heard(ctx, s.Cluster)
				mu.Lock()
				defer mu.Unlock()
				out[s.Cluster] = max(asked.Sub(heard), 0)
			})
		}
	}
	all.Wait()
	return out
}

// askOwners returns the shards whose owners have confirmed the endpoints that this replica serves.
func (p *Pipeline) askOwners(ctx context.Context) (confirmed []confirmation) {
	_, table := p.db.Table()
	owners := map[string]bool{}
	for _, s := range table {
		if replica, _, _ := strings.Cut(s.Owner, "@"); replica != "" {
			owners[replica] = true
		}
	}
	answers := make(chan []confirmation)
	for replica := range owners {
		go func() {
			shards, err := p.askOwner(ctx, replica)
			if err != nil {
				p.log.Debug("an owner has not confirmed its endpoints", "replica", replica, "err", err)
			}
			answers <- shards
		}()
	}
	for range owners {
		confirmed = append(confirmed, <-answers...)
	}
	return confirmed
}

// askOwner serves the endpoints that a replica has as an owner, and returns the shards that it confirmed.
func (p *Pipeline) askOwner(ctx context.Context, replica string) (confirmed []confirmation, _ error) {
	ctx, cancel := context.WithTimeout(ctx, ownerTimeout)
	defer cancel()
	outdated, asked := p.uncommittedNow(), time.Now()
	body, err := p.confirming.call(ctx, replica)
	if err != nil {
		return nil, err
	}
	var answer ownerAnswer
	if err := json.Unmarshal(body, &answer); err != nil {
		return nil, fmt.Errorf("decoding the answer of an owner: %w", err)
	}
	if err := p.Await(ctx, answer.Index); err != nil {
		return nil, err
	}
	for _, s := range slices.DeleteFunc(answer.Shards, p.replaced) {
		confirmed = append(confirmed, confirmation{s, asked.Add(-answer.Unheard[s.Cluster])})
	}
	mayBeNewer := func(_ store.Key, a ahead) bool {
		return !slices.ContainsFunc(confirmed, func(c confirmation) bool { return c.outdates(a) })
	}
	answer.Updates = slices.DeleteFunc(answer.Updates, func(a shard.EndpointUpdate) bool {
		served, ok := outdated[a.Key]
		return ok && mayBeNewer(a.Key, served)
	})
	maps.DeleteFunc(outdated, mayBeNewer)
	p.TakeUncommitted(answer.Updates)
	for _, a := range answer.Updates {
		delete(outdated, a.Key)
	}
	p.revert(outdated)
	return confirmed, nil
}

// replaced reports whether the table no longer has a shard in this epoch.
func (p *Pipeline) replaced(s store.Shard) bool {
	_, table := p.db.Table()
	return !hasEpoch(table, s)
}

// hasEpoch reports whether a shard is among others, with the same epoch.
func hasEpoch(shards []store.Shard, s store.Shard) bool {
	return slices.ContainsFunc(shards, func(t store.Shard) bool { return t.ID == s.ID && t.Epoch == s.Epoch })
}

// untilConfirmed asks the owners until done returns true. It gets all shards that were confirmed so far, and those of
// them whose owners have heard their clusters since the call. If the owners cannot answer, untilConfirmed waits for the
// log instead. It returns false in that case, and if ctx ends.
func (p *Pipeline) untilConfirmed(ctx context.Context, done func(compiled, current []store.Shard) bool) bool {
	begin := time.Now()
	// At a lower level, owners may be of a release that does not know the call.
	givesUp := func() bool { return time.Since(begin) >= ownerPatience || p.db.Level() < format.Confirming }
	var compiled, current []store.Shard
	for {
		round, _ := p.confirming.owners.next(ctx)
		for _, c := range round {
			if !hasEpoch(compiled, c.Shard) {
				compiled = append(compiled, c.Shard)
			}
			if !hasEpoch(current, c.Shard) && !c.asOf.Before(begin) {
				current = append(slices.Clip(current), c.Shard)
			}
		}
		if done(compiled, current) {
			return true
		}
		// An empty store learns its level from the log.
		if givesUp() && p.confirming.caughtUp(ctx, "") == nil && givesUp() || !loop.Pause(ctx, ownerRetry) {
			return false
		}
	}
}

// confirm implements xds.Config.Confirm.
func (p *Pipeline) confirm(ctx context.Context, fleet string, progress func(xds.Confirmed)) {
	if p.confirming.call == nil {
		progress(xds.Confirmed{Others: true})
		p.awaitOwnEndpoints(ctx)
		return
	}
	cluster, _, _ := record.SplitName(fleet)
	progress(xds.Confirmed{Others: p.isCompiled(cluster)})
	p.untilConfirmed(ctx, func(compiled, current []store.Shard) bool {
		p.noteConfirmed(compiled)
		progress(xds.Confirmed{Others: p.isCompiled(cluster),
			Endpoints: func(parts resource.Parts) bool { return cover(current, parts) }})
		return p.noteConfirmed(current)
	})
}

func (p *Pipeline) isCompiled(cluster string) bool {
	_, ok := p.confirming.compiled.Load(cluster)
	return ok
}

// noteConfirmed records the member clusters whose shards are all among the confirmed ones. It reports whether there
// are clusters, and this holds for each.
func (p *Pipeline) noteConfirmed(confirmed []store.Shard) (all bool) {
	_, table := p.db.Table()
	open := map[string]bool{}
	for _, s := range table {
		if !hasEpoch(confirmed, s) {
			open[s.Cluster] = true
		}
	}
	for _, s := range table {
		if !open[s.Cluster] {
			p.confirming.compiled.Store(s.Cluster, true)
		}
	}
	return len(table) > 0 && len(open) == 0
}

// cover reports whether the shards contain all endpoints records among the parts, and there is at least one.
func cover(shards []store.Shard, parts resource.Parts) (covered bool) {
	for part := range parts.All() {
		k, err := assemble.ParsePart(part)
		if err != nil || k.Kind != record.KindEndpoints {
			continue
		}
		if !slices.ContainsFunc(shards, func(s store.Shard) bool { return s.Covers(k) }) {
			return false
		}
		covered = true
	}
	return covered
}

// awaitOwnEndpoints waits until an edge replica has read its cluster and still hears it, or, if it cannot, until it has
// the group's state.
func (p *Pipeline) awaitOwnEndpoints(ctx context.Context) {
	for begin := time.Now(); ; {
		if own := p.confirming.own.Load(); own != nil && own.isCurrent() && p.hasNewest(ctx, own, begin) {
			return
		}
		if time.Since(begin) >= ownerPatience && p.confirming.caughtUp(ctx, "") == nil || !loop.Pause(ctx, ownerRetry) {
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
	for {
		if clusters := slices.DeleteFunc(CompleteClusters(p.db), p.isCompiled); len(clusters) > 0 {
			p.untilConfirmed(ctx, func(compiled, _ []store.Shard) bool { return p.noteConfirmed(compiled) })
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
		if !p.untilConfirmed(ctx, func(_, shards []store.Shard) bool {
			now := p.uncommittedNow()
			maps.DeleteFunc(doubted, func(k store.Key, a ahead) bool {
				return !sameUpdate(now[k], a) ||
					slices.ContainsFunc(shards, func(s store.Shard) bool { return s.Covers(k) && !p.replaced(s) })
			})
			return len(doubted) == 0
		}) && ctx.Err() == nil {
			p.revert(doubted)
		}
	}
}
