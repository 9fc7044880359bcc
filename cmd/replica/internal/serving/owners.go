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
	"github.com/fleetgate/fleetgate/translate/record"
)

// This file implements both sides of the call with which a replica asks shard owners to confirm its endpoints
// (confirm.go).

// OwnerCall is the name of the call with which a replica asks a shard owner to confirm endpoints. The request body
// lists the member clusters to confirm. Earlier releases send no body and ignore a body that they receive, so their
// requests and answers cover all clusters.
const OwnerCall = "current-endpoints"

const (
	// ownerCallTimeout limits one OwnerCall, including the wait until this replica has served the log index in the
	// response.
	ownerCallTimeout     = time.Second
	clusterProbeTimeout  = 200 * time.Millisecond // how long an owner delays its answer to probe its clusters
	minOwnerCallInterval = 50 * time.Millisecond  // minimum time between calls to one owner, however many proxies wait
)

// ownerAnswer is the response to OwnerCall. It describes the shards for which the owner is up to date
// (shard.Manager.Current).
type ownerAnswer struct {
	Shards  []store.Shard          `json:"shards"`
	Index   uint64                 `json:"index"`
	Updates []shard.EndpointUpdate `json:"updates"` // all updates that may be newer than Index
	// Unheard holds, by member cluster, how long before the request the owner last had contact with the cluster.
	Unheard map[string]time.Duration `json:"unheard,omitempty"`
	// Following lists additional shards for which only the endpoints are current (shard.Manager.Following).
	Following []store.Shard `json:"following,omitempty"`
	// Marks says, by member cluster, how far the owner has read the EndpointKinds. Earlier releases omit it.
	Marks map[string]record.Marks `json:"marks,omitempty"`
}

// shardConfirmation states that a shard's owner has endpoints that are at least as new as the cluster's endpoints at
// asOf.
type shardConfirmation struct {
	store.Shard
	asOf     time.Time
	compiled bool // the owner has also compiled the shard's other records
}

// supersedes reports whether the confirming owner already has the endpoints of the given update, or newer endpoints.
func (c shardConfirmation) supersedes(a uncommittedUpdate) bool {
	return c.Covers(a.Key) && (c.Epoch == a.Epoch || c.Epoch > a.Epoch && !c.asOf.Before(a.arrivedAt))
}

// confirmationsByCluster holds the confirmations from one shard owner, by member cluster.
type confirmationsByCluster map[string][]shardConfirmation

// ShardOwner is the part of shard.Manager that HandleOwner needs.
type ShardOwner interface {
	Current() (shards []store.Shard, index uint64)
	Following() (shards []store.Shard, index uint64)
	Heartbeat() shard.Heartbeat
}

// HandleOwner returns the handler of OwnerCall.
func (p *Pipeline) HandleOwner(m ShardOwner) func(context.Context, string, []byte) ([]byte, error) {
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
		return p.encodeOwnerAnswer(newShardSet(shards).inClusters(clusters), newShardSet(following).inClusters(clusters),
			max(index, theirs), endpointMarks(m.Heartbeat().Marks, clusters))
	}
}

// endpointMarks returns the marks of the EndpointKinds in the given clusters.
func endpointMarks(all map[string]record.Marks, clusters []string) map[string]record.Marks {
	out := map[string]record.Marks{}
	for _, cluster := range clusters {
		out[cluster] = record.Marks{}
		for place, m := range all[cluster] {
			if kind, _ := place.Split(); slices.Contains(EndpointKinds, kind) {
				out[cluster][place] = m
			}
		}
	}
	return out
}

// AnswerAsOwner returns the answer to OwnerCall, given the results of shard.Manager.Current.
func (p *Pipeline) AnswerAsOwner(shards []store.Shard, index uint64) ([]byte, error) {
	return p.encodeOwnerAnswer(shards, nil, index, nil)
}

func (p *Pipeline) encodeOwnerAnswer(shards, following []store.Shard, index uint64,
	marks map[string]record.Marks) ([]byte, error) {
	own := newShardSet(slices.Concat(shards, following))
	unheard := p.unheard(own)
	p.mu.RLock()
	out := ownerAnswer{Shards: shards, Index: max(index, p.servedIndex), Unheard: unheard, Following: following,
		Marks: marks}
	for k := range p.uncommitted {
		a := p.sentByOwner(k)
		if a != nil &&
			slices.ContainsFunc(own[k.Cluster], func(s store.Shard) bool { return s.Epoch == a.Epoch && s.Covers(k) }) {
			out.Updates = append(out.Updates, *a)
		}
	}
	p.mu.RUnlock()
	return json.Marshal(out)
}

// unheard probes the member clusters of the shards. It returns, by cluster, the time from the last contact with the
// cluster to the start of this call, or zero if the cluster answered the probe.
func (p *Pipeline) unheard(shards shardSet) map[string]time.Duration {
	if p.confirmState.lastContact == nil {
		return nil
	}
	asked, out := time.Now(), map[string]time.Duration{}
	ctx, cancel := context.WithTimeout(context.Background(), clusterProbeTimeout)
	defer cancel()
	var all sync.WaitGroup
	var mu sync.Mutex
	for cluster := range shards {
		all.Go(func() {
			heard := p.confirmState.lastContact(ctx, cluster)
			mu.Lock()
			defer mu.Unlock()
			out[cluster] = max(asked.Sub(heard), 0)
		})
	}
	all.Wait()
	return out
}

// ownerClient sends OwnerCall to one replica. Concurrent callers share the calls.
type ownerClient struct {
	sharedOwnerCall *sharedCall[confirmationsByCluster]

	mu                   sync.Mutex
	waiterCountByCluster map[string]int // number of waiting callers, by member cluster
}

func (o *ownerClient) addWaiters(clusters []string, more int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, cluster := range clusters {
		o.waiterCountByCluster[cluster] += more
		if o.waiterCountByCluster[cluster] == 0 {
			delete(o.waiterCountByCluster, cluster)
		}
	}
}

func (o *ownerClient) awaitedClusters() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Collect(maps.Keys(o.waiterCountByCluster))
}

// confirm returns the shard owner's confirmations for the clusters. It never reuses an earlier response: the
// confirmations come from an OwnerCall that starts after confirm is called.
func (o *ownerClient) confirm(ctx context.Context, clusters []string) (out []shardConfirmation) {
	o.addWaiters(clusters, 1)
	defer o.addWaiters(clusters, -1)
	answer, _ := o.sharedOwnerCall.do(ctx)
	for _, cluster := range clusters {
		out = append(out, answer[cluster]...)
	}
	return out
}

func (p *Pipeline) ownerClientFor(replica string) *ownerClient {
	if known, ok := p.confirmState.ownerClients.Load(replica); ok {
		return known.(*ownerClient)
	}
	o := &ownerClient{waiterCountByCluster: map[string]int{}}
	o.sharedOwnerCall = newSharedCall(minOwnerCallInterval, func(ctx context.Context) confirmationsByCluster {
		answer, err := p.askOwner(ctx, replica, o.awaitedClusters())
		if err != nil {
			p.log.Debug("an owner has not confirmed its endpoints", "replica", replica, "err", err)
		}
		return answer
	})
	known, _ := p.confirmState.ownerClients.LoadOrStore(replica, o)
	return known.(*ownerClient)
}

// askOwners calls the owners of the shards. It returns their confirmations for all shards in the same clusters.
func (p *Pipeline) askOwners(ctx context.Context, shards []store.Shard) (confirmed []shardConfirmation) {
	questions := map[string]shardSet{} // by replica
	for _, s := range shards {
		if replica := shard.ReplicaOf(s.Owner); replica != "" {
			if questions[replica] == nil {
				questions[replica] = shardSet{}
			}
			questions[replica].add(s)
		}
	}
	answers := make(chan []shardConfirmation)
	for replica, asked := range questions {
		go func() { answers <- p.ownerClientFor(replica).confirm(ctx, slices.Collect(maps.Keys(asked))) }()
	}
	for range questions {
		confirmed = append(confirmed, <-answers...)
	}
	return confirmed
}

// askOwner fetches the endpoints of a replica's shards in the given clusters, and serves them. It returns the confirmed
// shards.
func (p *Pipeline) askOwner(ctx context.Context, replica string, clusters []string) (confirmationsByCluster, error) {
	ctx, cancel := context.WithTimeout(ctx, ownerCallTimeout)
	defer cancel()
	outdated, asked := p.copyUncommitted(), time.Now()
	body, err := json.Marshal(clusters)
	if err == nil {
		body, err = p.confirmState.callOwner(ctx, replica, body)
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
	confirmed := p.confirmationsFrom(answer, asked)
	mayBeNewer := p.dropNewerThan(answer, confirmed, outdated)
	answer.Updates = slices.DeleteFunc(answer.Updates, func(a shard.EndpointUpdate) bool { return mayBeNewer[a.Key] })
	// A stand-in's endpoints were compared with the store, which may be ahead of the assembled state.
	if handsBack(outdated) {
		if err := p.AwaitCluster(ctx, "", p.db.Applied()); err != nil {
			return nil, err
		}
	}
	p.takeUncommitted(answer.Updates, outdated)
	for _, a := range answer.Updates {
		delete(outdated, a.Key)
	}
	p.revertToCommitted(outdated)
	// If a former owner's update is still served, it may be older than the current owner's endpoints. The shard stays
	// unconfirmed until the next answer.
	for k, a := range p.copyUncommitted() {
		for i, c := range confirmed[k.Cluster] {
			if a.Epoch < c.Epoch && c.Covers(k) {
				confirmed[k.Cluster][i].asOf = time.Time{}
			}
		}
	}
	return confirmed, nil
}

// dropNewerThan deletes from served the updates that may be newer than an owner's answer, and returns their keys.
func (p *Pipeline) dropNewerThan(answer ownerAnswer, confirmed confirmationsByCluster,
	served map[store.Key]uncommittedUpdate) map[store.Key]bool {
	theirs, newer := map[store.Key][]byte{}, map[store.Key]bool{}
	for _, a := range answer.Updates {
		theirs[a.Key] = a.Payload
	}
	for k, a := range served {
		if !slices.ContainsFunc(confirmed[k.Cluster], func(c shardConfirmation) bool {
			return c.supersedes(a) && p.ownerHasCaughtUp(a, c, theirs[k], answer.Marks[k.Cluster])
		}) {
			newer[k] = true
			delete(served, k)
		}
	}
	return newer
}

// confirmationsFrom returns a confirmation for each shard in the answer that has the same epoch in this replica's
// store.
func (p *Pipeline) confirmationsFrom(answer ownerAnswer, asked time.Time) confirmationsByCluster {
	confirmed := confirmationsByCluster{}
	compiled, claimed := newShardSet(answer.Shards), newShardSet(slices.Concat(answer.Shards, answer.Following))
	for cluster := range claimed {
		asOf := asked.Add(-answer.Unheard[cluster])
		for _, s := range p.db.Shards(cluster) {
			if claimed.has(s) {
				confirmed[cluster] = append(confirmed[cluster], shardConfirmation{s, asOf, compiled.has(s)})
			}
		}
	}
	return confirmed
}

// shardSet holds shards by member cluster. A copy made with maps.Clone is not affected by later additions.
type shardSet map[string][]store.Shard

func newShardSet(shards []store.Shard) shardSet {
	out := shardSet{}
	for _, s := range shards {
		out[s.Cluster] = append(out[s.Cluster], s)
	}
	return out
}

// inClusters returns the shards of the given clusters.
func (all shardSet) inClusters(clusters []string) (shards []store.Shard) {
	for _, cluster := range clusters {
		shards = append(shards, all[cluster]...)
	}
	return shards
}

// has reports whether the set contains the shard s with the same epoch.
func (all shardSet) has(s store.Shard) bool {
	return slices.ContainsFunc(all[s.Cluster], func(t store.Shard) bool { return t.ID == s.ID && t.Epoch == s.Epoch })
}

func (all shardSet) add(s store.Shard) {
	if !all.has(s) {
		all[s.Cluster] = append(all[s.Cluster], s)
	}
}
