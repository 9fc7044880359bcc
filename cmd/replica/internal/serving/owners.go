package serving

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/shard"
)

// This file has both sides of the question by which a replica has its endpoints confirmed (confirm.go).

// OwnerCall is the name of the call between replicas that AnswerAsOwner answers. Its body lists the member clusters in
// question. Earlier releases send none, and ignore it: their question and their answer are about all clusters.
const OwnerCall = "current-endpoints"

const (
	ownerTimeout  = time.Second            // of one call, including the wait for its index
	hearTimeout   = 200 * time.Millisecond // for which an owner delays its answer to make sure that it hears
	roundInterval = 50 * time.Millisecond  // minimum between two calls to one owner, however many proxies wait
)

// ownerAnswer is what a replica knows about the shards for which it is current (shard.Manager.Current).
type ownerAnswer struct {
	Shards  []store.Shard          `json:"shards"`
	Index   uint64                 `json:"index"`
	Updates []shard.EndpointUpdate `json:"updates"` // all that may be newer than Index
	// Unheard says for member clusters how long before the question the owner last heard them.
	Unheard map[string]time.Duration `json:"unheard,omitempty"`
	// Following lists further shards of which only the endpoints are current (shard.Manager.Following).
	Following []store.Shard `json:"following,omitempty"`
}

// confirmation is a shard whose owner has the endpoints that its cluster had at a time, or newer ones.
type confirmation struct {
	store.Shard
	asOf     time.Time
	compiled bool // the owner has also compiled the other records
}

// outdates reports whether the owner knows what an update has said, or something newer.
func (c confirmation) outdates(a ahead) bool {
	return c.Covers(a.Key) && (c.Epoch == a.Epoch || c.Epoch > a.Epoch && !c.asOf.Before(a.arrived))
}

// confirmations holds the answer of an owner, by member cluster.
type confirmations map[string][]confirmation

// Owning is what HandleOwner needs of a shard.Manager.
type Owning interface {
	Current() (shards []store.Shard, index uint64)
	Following() (shards []store.Shard, index uint64)
}

// HandleOwner returns the handler of OwnerCall.
func (p *Pipeline) HandleOwner(m Owning) func(context.Context, string, []byte) ([]byte, error) {
	return func(_ context.Context, _ string, body []byte) ([]byte, error) {
		shards, index := m.Current()
		if len(body) == 0 {
			return p.AnswerAsOwner(shards, index)
		}
		var clusters []string
		if err := json.Unmarshal(body, &clusters); err != nil {
			return nil, fmt.Errorf("decoding a request to a shard's owner: %w", err)
		}
		following, theirs := m.Following()
		return p.answer(byCluster(shards).in(clusters), byCluster(following).in(clusters), max(index, theirs))
	}
}

// AnswerAsOwner returns the answer to OwnerCall, given the results of shard.Manager.Current.
func (p *Pipeline) AnswerAsOwner(shards []store.Shard, index uint64) ([]byte, error) {
	return p.answer(shards, nil, index)
}

func (p *Pipeline) answer(shards, following []store.Shard, index uint64) ([]byte, error) {
	own := byCluster(slices.Concat(shards, following))
	unheard := p.unheard(own)
	p.mu.RLock()
	out := ownerAnswer{Shards: shards, Index: max(index, p.served), Unheard: unheard, Following: following}
	for k, a := range p.uncommitted {
		if slices.ContainsFunc(own[k.Cluster], func(s store.Shard) bool { return s.Epoch == a.Epoch && s.Covers(k) }) {
			out.Updates = append(out.Updates, a.EndpointUpdate)
		}
	}
	p.mu.RUnlock()
	return json.Marshal(out)
}

// unheard returns ownerAnswer.Unheard for the clusters of shards.
func (p *Pipeline) unheard(shards shardSet) map[string]time.Duration {
	if p.confirming.heard == nil {
		return nil
	}
	asked, out := time.Now(), map[string]time.Duration{}
	ctx, cancel := context.WithTimeout(context.Background(), hearTimeout)
	defer cancel()
	var all sync.WaitGroup
	var mu sync.Mutex
	for cluster := range shards {
		all.Go(func() {
			heard := p.confirming.heard(ctx, cluster)
			mu.Lock()
			defer mu.Unlock()
			out[cluster] = max(asked.Sub(heard), 0)
		})
	}
	all.Wait()
	return out
}

// owner lets all who wait for one replica share their calls to it.
type owner struct {
	rounds *rounds[confirmations]

	mu      sync.Mutex
	waiting map[string]int // by member cluster: the number of callers that wait for it
}

func (o *owner) count(clusters []string, more int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, cluster := range clusters {
		o.waiting[cluster] += more
		if o.waiting[cluster] == 0 {
			delete(o.waiting, cluster)
		}
	}
}

func (o *owner) clusters() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Collect(maps.Keys(o.waiting))
}

// confirm returns what the owner confirms of some clusters, in a call that begins after this one.
func (o *owner) confirm(ctx context.Context, clusters []string) (out []confirmation) {
	o.count(clusters, 1)
	defer o.count(clusters, -1)
	answer, _ := o.rounds.next(ctx)
	for _, cluster := range clusters {
		out = append(out, answer[cluster]...)
	}
	return out
}

func (p *Pipeline) ownerNamed(replica string) *owner {
	if known, ok := p.confirming.owners.Load(replica); ok {
		return known.(*owner)
	}
	o := &owner{waiting: map[string]int{}}
	o.rounds = newRounds(roundInterval, func(ctx context.Context) confirmations {
		answer, err := p.askOwner(ctx, replica, o.clusters())
		if err != nil {
			p.log.Debug("an owner has not confirmed its endpoints", "replica", replica, "err", err)
		}
		return answer
	})
	known, _ := p.confirming.owners.LoadOrStore(replica, o)
	return known.(*owner)
}

// askOwners asks the owners of some shards, and returns the shards of the same clusters that they have confirmed.
func (p *Pipeline) askOwners(ctx context.Context, shards []store.Shard) (confirmed []confirmation) {
	questions := map[string]shardSet{} // by replica
	for _, s := range shards {
		if replica := shard.ReplicaOf(s.Owner); replica != "" {
			if questions[replica] == nil {
				questions[replica] = shardSet{}
			}
			questions[replica].add(s)
		}
	}
	answers := make(chan []confirmation)
	for replica, asked := range questions {
		go func() { answers <- p.ownerNamed(replica).confirm(ctx, slices.Collect(maps.Keys(asked))) }()
	}
	for range questions {
		confirmed = append(confirmed, <-answers...)
	}
	return confirmed
}

// askOwner fetches the endpoints of a replica's shards in some clusters, serves them, and returns the confirmed shards.
func (p *Pipeline) askOwner(ctx context.Context, replica string, clusters []string) (confirmations, error) {
	ctx, cancel := context.WithTimeout(ctx, ownerTimeout)
	defer cancel()
	outdated, asked := p.uncommittedNow(), time.Now()
	body, err := json.Marshal(clusters)
	if err == nil {
		body, err = p.confirming.call(ctx, replica, body)
	}
	if err != nil {
		return nil, err
	}
	var answer ownerAnswer
	if err := json.Unmarshal(body, &answer); err != nil {
		return nil, fmt.Errorf("decoding the answer of an owner: %w", err)
	}
	if err := p.AwaitCluster(ctx, "", answer.Index); err != nil {
		return nil, err
	}
	confirmed := p.confirmedBy(answer, asked)
	mayBeNewer := func(k store.Key, a ahead) bool {
		return !slices.ContainsFunc(confirmed[k.Cluster], func(c confirmation) bool { return c.outdates(a) })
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
	// A former owner's update that is still served may be older than the owner's. The next answer decides.
	for k, a := range p.uncommittedNow() {
		for i, c := range confirmed[k.Cluster] {
			if a.Epoch < c.Epoch && c.Covers(k) {
				confirmed[k.Cluster][i].asOf = time.Time{}
			}
		}
	}
	return confirmed, nil
}

// confirmedBy returns the shards of an answer that this replica knows in the same epoch.
func (p *Pipeline) confirmedBy(answer ownerAnswer, asked time.Time) confirmations {
	confirmed := confirmations{}
	compiled, claimed := byCluster(answer.Shards), byCluster(slices.Concat(answer.Shards, answer.Following))
	for cluster := range claimed {
		asOf := asked.Add(-answer.Unheard[cluster])
		for _, s := range p.db.Shards(cluster) {
			if claimed.has(s) {
				confirmed[cluster] = append(confirmed[cluster], confirmation{s, asOf, compiled.has(s)})
			}
		}
	}
	return confirmed
}

// shardSet holds shards by member cluster. Adding to it does not change a shallow copy.
type shardSet map[string][]store.Shard

func byCluster(shards []store.Shard) shardSet {
	out := shardSet{}
	for _, s := range shards {
		out[s.Cluster] = append(out[s.Cluster], s)
	}
	return out
}

// in returns the shards of the given clusters.
func (all shardSet) in(clusters []string) (shards []store.Shard) {
	for _, cluster := range clusters {
		shards = append(shards, all[cluster]...)
	}
	return shards
}

// has reports whether the set has a shard in the same epoch.
func (all shardSet) has(s store.Shard) bool {
	return slices.ContainsFunc(all[s.Cluster], func(t store.Shard) bool { return t.ID == s.ID && t.Epoch == s.Epoch })
}

func (all shardSet) add(s store.Shard) {
	if !all.has(s) {
		all[s.Cluster] = append(all[s.Cluster], s)
	}
}
