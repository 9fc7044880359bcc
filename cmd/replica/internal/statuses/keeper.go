// Package statuses connects what a replica serves, and what its proxies report, to the statuses of objects. Package
// cluster/status composes and writes them.
package statuses

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/converge"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/crashes"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/metrics"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/propagation"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A Keeper collects the ACKs of proxies on every replica, and writes the statuses of the clusters for which that
// replica is named. On the leader it also times changes.
type Keeper struct {
	State      Reader // State is empty until Attach.
	Acks       *converge.Acks
	Tracker    *propagation.Tracker
	RouteViews admin.RouteViews // RouteViews caches the routes of views. Each queued status invalidates its entry.
	News       group.Signal     // News fires when a view may have changed.
	// Amend adds conditions to the status of a route before it is written. It may be nil.
	Amend func(record.Key, assemble.RouteStatus) assemble.RouteStatus

	log      *slog.Logger
	metrics  *metrics.Metrics
	writer   *status.Writer
	crashes  *crashes.Recorder
	observed atomic.Uint64
	retrying sync.Map // retrying holds the keys of retryLater.
	// reported is nil unless this replica leads. It is closed once the leader knows all proxies, or no longer leads.
	reported atomic.Pointer[chan struct{}]

	mu      sync.RWMutex
	writing map[string]bool // writing has the clusters for which Write runs.
}

// New returns a Keeper for the objects of some controllers. It needs no store, because it must exist before anything
// that reports to it.
func New(controllers []string, m *metrics.Metrics, log *slog.Logger) *Keeper {
	k := &Keeper{log: log, metrics: m, crashes: crashes.New(), writing: map[string]bool{}}
	k.writer = status.NewWriter(amended{&k.State, k}, controllers, log)
	k.writer.Features = func(c assemble.ClassStatus) []gatewayv1.SupportedFeature {
		return translate.WithoutKinds(translate.SupportedFeatures(c.Experimental, c.TrustBundles), c.Missing)
	}
	k.writer.Written = func(key record.Key) {
		m.StatusWrites.Inc()
		k.RouteViews.Touch([]record.Key{key})
		k.NoteObserved()
	}
	k.writer.Composed = m.Objects.Set
	k.Tracker = propagation.New(propagation.Config{Fleets: &k.State, Observe: m.ObserveChange, Modified: k.modified})
	reported := func(fleet string, rejections bool) {
		k.writer.Reported(fleet, rejections)
		k.Tracker.Reported(fleet)
	}
	k.Acks = converge.NewAcks(log, converge.Hooks{Changed: k.writer.Acked, Reported: reported,
		RecheckAll: k.reviewAll, Received: k.News.Fire, Crashed: k.crashes.Observe})
	return k
}

// amended is the state that the status writer reads.
type amended struct {
	*Reader
	keeper *Keeper
}

// Route implements status.StateReader.
func (a amended) Route(k record.Key) (assemble.RouteStatus, bool) {
	s, ok := a.Reader.Route(k)
	if ok && a.keeper.Amend != nil {
		s = a.keeper.Amend(k, s)
	}
	return s, ok
}

// Attach sets the state that statuses describe, before pipe serves proxies. A replica that has served from a damaged
// store calls it again for the replacement.
func (k *Keeper) Attach(db *store.Store, pipe *serving.Pipeline, clusters *registry.Registry) {
	k.State = Reader{Store: db, Pipeline: pipe, Registry: clusters,
		Progress: &converge.Progress{Store: db, Pipeline: pipe, Acks: k.Acks}}
}

// Leading reports whether this replica is between BeginTerm and EndTerm.
func (k *Keeper) Leading() bool { return k.reported.Load() != nil }

// BeginTerm must be called once this replica has been elected, and be followed by CollectReports.
func (k *Keeper) BeginTerm(term uint64) {
	k.Acks.Lead(term)
	k.RouteViews.Forget()
	k.Tracker.Begin(k.State.Pipeline.LastChanges)
	k.reported.Store(new(make(chan struct{})))
}

// EndTerm drops what only a leader knows, after its tasks have returned.
func (k *Keeper) EndTerm() {
	k.reported.Store(nil)
	k.Tracker.End()
}

// CollectReports waits until every live replica has reported its proxies, or ctx is done. It must be called once in
// each term.
func (k *Keeper) CollectReports(ctx context.Context, leader *shard.Leader) {
	defer close(*k.reported.Load())
	k.State.Progress.AwaitReports(ctx, leader)
}

// AwaitReports waits for CollectReports, if this replica leads. It returns false if ctx ends first.
func (k *Keeper) AwaitReports(ctx context.Context) bool {
	if reported := k.reported.Load(); reported != nil {
		select {
		case <-*reported:
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}

// hasReports reports whether this replica leads, and AwaitReports would return at once.
func (k *Keeper) hasReports() bool {
	if reported := k.reported.Load(); reported != nil {
		select {
		case <-*reported:
			return true
		default:
		}
	}
	return false
}

// Write checks all statuses of a member cluster, and keeps them up to date until ctx is done.
func (k *Keeper) Write(ctx context.Context, cluster string) {
	k.setWriting(cluster, true)
	defer k.metrics.Objects.Forget(cluster)
	defer k.setWriting(cluster, false)
	k.ReviewCluster(cluster)
	k.AwaitReports(ctx)
	k.writer.RunCluster(ctx, cluster)
}

func (k *Keeper) setWriting(cluster string, writes bool) {
	k.mu.Lock()
	if writes {
		k.writing[cluster] = true
	} else {
		delete(k.writing, cluster)
	}
	k.mu.Unlock()
	k.RouteViews.Forget()
	k.NoteObserved()
}

// Writes reports whether this replica writes the statuses of a cluster.
func (k *Keeper) Writes(cluster string) bool {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return k.writing[cluster]
}

// Written returns the clusters whose statuses this replica writes.
func (k *Keeper) Written() []string {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return slices.Collect(maps.Keys(k.writing))
}

// AwaitWriting waits until this replica writes the statuses of some clusters.
func (k *Keeper) AwaitWriting(ctx context.Context, clusters []string) error {
	for {
		news := k.News.Wait()
		if !slices.ContainsFunc(clusters, func(cluster string) bool { return !k.Writes(cluster) }) {
			return nil
		}
		select {
		case <-news:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// own returns those of some objects whose statuses this replica writes, in a new slice.
func (k *Keeper) own(keys []record.Key) (out []record.Key) {
	k.mu.RLock()
	defer k.mu.RUnlock()
	for i := 0; len(k.writing) > 0 && i < len(keys); i++ {
		if k.writing[keys[i].Cluster] {
			out = append(out, keys[i])
		}
	}
	return out
}

// Touch queues the statuses of objects, as far as this replica writes them. A new writer checks all of them.
func (k *Keeper) Touch(keys []record.Key) {
	if own := k.own(keys); len(own) > 0 {
		k.writer.Touch(own)
		k.RouteViews.Touch(own)
	}
}

// Review is Touch for many objects that have not changed themselves. All but Gateways are checked in the
// background.
func (k *Keeper) Review(keys []record.Key) {
	keys = k.own(keys)
	k.RouteViews.Touch(keys)
	var gateways []record.Key
	for _, key := range keys {
		if key.Kind == record.KindGateway {
			gateways = append(gateways, key)
		}
	}
	k.writer.Touch(gateways)
	k.writer.Review(slices.DeleteFunc(keys, func(key record.Key) bool { return key.Kind == record.KindGateway }))
}

// NoteObserved records that a status was written, or that a member cluster has sent events.
func (k *Keeper) NoteObserved() {
	k.observed.Add(1)
	k.News.Fire()
}

// Observed counts the calls of NoteObserved. Each of them may change a view.
func (k *Keeper) Observed() uint64 { return k.observed.Load() }

// TouchFleet queues the statuses that depend on a Gateway, after the set of proxies that count for it has changed.
func (k *Keeper) TouchFleet(cluster, namespace, name string) {
	gateway := record.Key{Cluster: cluster, Namespace: namespace, Kind: record.KindGateway, Name: name}
	k.Review(k.State.Pipeline.Dependents(gateway))
}

// ReviewCluster is Review for all objects of a cluster, the one that changed last first.
func (k *Keeper) ReviewCluster(cluster string) {
	k.Review(k.State.Pipeline.Assembled().NewestObjectsIn(cluster))
}

func (k *Keeper) reviewAll() {
	for _, cluster := range k.Written() {
		k.ReviewCluster(cluster)
	}
}

// modified implements propagation.Config.Modified.
func (k *Keeper) modified(key record.Key) uint64 {
	if rec, err := k.State.Store.Get(key); err == nil && rec != nil {
		return rec.Modified
	}
	return 0
}
