// Package statuses supplies the inputs for the statuses of Kubernetes objects: the configuration that a replica serves,
// and the reports of its proxies. Package cluster/status composes and writes the statuses.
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

// A Keeper runs on every replica. It collects the ACKs of proxies, and writes object statuses to the member clusters
// that are assigned to its replica. On the leader it also measures how long changes take to reach the proxies.
type Keeper struct {
	State   Reader // State is empty until Attach.
	Acks    *converge.Acks
	Tracker *propagation.Tracker
	// RouteViews caches each route's entry in api.View. An entry becomes stale when a status update is queued for its
	// route.
	RouteViews admin.RouteViews
	News       group.Signal // News fires when the content of an api.View may have changed.
	// Amend adds conditions to the status of a route before it is written. It may be nil.
	Amend func(record.Key, assemble.RouteStatus) assemble.RouteStatus

	log             *slog.Logger
	metrics         *metrics.Metrics
	statusWriter    *status.Writer
	crashRecorder   *crashes.Recorder
	viewChangeCount atomic.Uint64
	pendingRetries  sync.Map // the keys for which retryStatusUpdateLater has scheduled a retry
	// reportsCollected is nil unless this replica leads. The channel is closed once every live replica has reported its
	// proxies, or when this replica stops leading.
	reportsCollected atomic.Pointer[chan struct{}]

	mu                sync.RWMutex
	writtenClusterSet map[string]bool // the clusters for which Write is running
}

// New returns a Keeper for the objects of the named GatewayClass controllers. The store and the pipeline are passed to
// Attach later, because the Keeper must exist before the components that report to it.
func New(controllers []string, m *metrics.Metrics, log *slog.Logger) *Keeper {
	k := &Keeper{log: log, metrics: m, crashRecorder: crashes.New(), writtenClusterSet: map[string]bool{}}
	k.statusWriter = status.NewWriter(amendingReader{&k.State, k}, controllers, log)
	k.statusWriter.Features = func(c assemble.ClassStatus) []gatewayv1.SupportedFeature {
		return translate.WithoutKinds(translate.SupportedFeatures(c.Experimental, c.TrustBundles), c.Missing)
	}
	k.statusWriter.Written = func(key record.Key) {
		m.StatusWrites.Inc()
		k.RouteViews.Touch([]record.Key{key})
		k.CountChange()
	}
	k.statusWriter.Composed = m.Objects.Set
	k.Tracker = propagation.New(propagation.Config{Fleets: &k.State, Observe: m.ObserveChange,
		ModifiedIndex: k.modifiedIndex})
	reported := func(fleet string, rejections bool) {
		k.statusWriter.Reported(fleet, rejections)
		k.Tracker.NotifyReport(fleet)
	}
	k.Acks = converge.NewAcks(log, converge.Hooks{Changed: k.statusWriter.Acked, Reported: reported,
		RecheckAll: k.recheckAllWrittenStatuses, Received: k.News.Fire, Crashed: k.crashRecorder.Observe})
	return k
}

// amendingReader is the Reader that the status writer uses. It applies Keeper.Amend to the statuses of routes.
type amendingReader struct {
	*Reader
	keeper *Keeper
}

// Route implements status.StateReader.
func (a amendingReader) Route(k record.Key) (assemble.RouteStatus, bool) {
	s, ok := a.Reader.Route(k)
	if ok && a.keeper.Amend != nil {
		s = a.keeper.Amend(k, s)
	}
	return s, ok
}

// Attach sets the store, pipeline and registry from which statuses are derived. It must be called before pipe serves
// proxies. A replica that replaces a damaged store calls Attach again with the new store.
func (k *Keeper) Attach(db *store.Store, pipe *serving.Pipeline, clusters *registry.Registry) {
	k.State = Reader{Store: db, Pipeline: pipe, Registry: clusters,
		Progress: &converge.Progress{Store: db, Pipeline: pipe, Acks: k.Acks}}
}

// Leading reports whether this replica is the Raft leader, that is, whether BeginTerm has been called and EndTerm has
// not been called since.
func (k *Keeper) Leading() bool { return k.reportsCollected.Load() != nil }

// BeginTerm must be called once this replica has been elected, and be followed by CollectReports.
func (k *Keeper) BeginTerm(term uint64) {
	k.Acks.BeginTerm(term)
	k.RouteViews.Forget()
	k.Tracker.BeginTerm(k.State.Pipeline.LastChanges)
	k.reportsCollected.Store(new(make(chan struct{})))
}

// EndTerm drops the state that only a leader has. It must be called after the leader's tasks have returned.
func (k *Keeper) EndTerm() {
	k.reportsCollected.Store(nil)
	k.Tracker.EndTerm()
}

// CollectReports waits until every live replica has reported its proxies, or ctx is done. It must be called once in
// each term.
func (k *Keeper) CollectReports(ctx context.Context, leader *shard.Leader) {
	defer close(*k.reportsCollected.Load())
	k.State.Progress.AwaitReports(ctx, leader)
}

// AwaitReports waits on the leader until every live replica has reported its proxies (see CollectReports). On any other
// replica, it returns at once. It returns false if ctx has ended.
func (k *Keeper) AwaitReports(ctx context.Context) bool {
	if reported := k.reportsCollected.Load(); reported != nil {
		select {
		case <-*reported:
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}

// leadsWithAllProxyReports reports whether this replica is the leader, and has finished collecting the other replicas'
// reports about their proxies.
func (k *Keeper) leadsWithAllProxyReports() bool {
	if reported := k.reportsCollected.Load(); reported != nil {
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
	k.setWritesCluster(cluster, true)
	defer k.metrics.Objects.Forget(cluster)
	defer k.setWritesCluster(cluster, false)
	k.ReviewCluster(cluster)
	k.AwaitReports(ctx)
	k.statusWriter.RunCluster(ctx, cluster)
}

func (k *Keeper) setWritesCluster(cluster string, writes bool) {
	k.mu.Lock()
	if writes {
		k.writtenClusterSet[cluster] = true
	} else {
		delete(k.writtenClusterSet, cluster)
	}
	k.mu.Unlock()
	k.RouteViews.Forget()
	k.CountChange()
}

// Writes reports whether this replica writes the statuses of a cluster.
func (k *Keeper) Writes(cluster string) bool {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return k.writtenClusterSet[cluster]
}

// WrittenClusters returns the clusters whose statuses this replica writes.
func (k *Keeper) WrittenClusters() []string {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return slices.Collect(maps.Keys(k.writtenClusterSet))
}

// AwaitWriting waits until this replica writes the statuses of all the given clusters.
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

// keysInWrittenClusters returns a new slice with the keys whose statuses this replica writes.
func (k *Keeper) keysInWrittenClusters(keys []record.Key) (out []record.Key) {
	k.mu.RLock()
	defer k.mu.RUnlock()
	for i := 0; len(k.writtenClusterSet) > 0 && i < len(keys); i++ {
		if k.writtenClusterSet[keys[i].Cluster] {
			out = append(out, keys[i])
		}
	}
	return out
}

// Touch queues status updates for the given objects. It skips objects in clusters whose statuses this replica does not
// write. Nothing is lost by that: a replica checks all statuses of a cluster when it starts writing them.
func (k *Keeper) Touch(keys []record.Key) {
	if own := k.keysInWrittenClusters(keys); len(own) > 0 {
		k.statusWriter.Touch(own)
		k.RouteViews.Touch(own)
	}
}

// Review queues status updates for many objects whose statuses may have changed although the objects have not. Gateways
// are queued with normal priority, as by Touch. All other objects are checked in the background.
func (k *Keeper) Review(keys []record.Key) {
	keys = k.keysInWrittenClusters(keys)
	k.RouteViews.Touch(keys)
	var gateways []record.Key
	for _, key := range keys {
		if key.Kind == record.KindGateway {
			gateways = append(gateways, key)
		}
	}
	k.statusWriter.Touch(gateways)
	k.statusWriter.Review(slices.DeleteFunc(keys, func(key record.Key) bool { return key.Kind == record.KindGateway }))
}

// CountChange increments ChangeCount and fires News. Call it when an api.View may have changed, because a status was
// written or a member cluster has sent events.
func (k *Keeper) CountChange() {
	k.viewChangeCount.Add(1)
	k.News.Fire()
}

// ChangeCount returns the number of calls to CountChange.
func (k *Keeper) ChangeCount() uint64 { return k.viewChangeCount.Load() }

// TouchFleet queues status updates for the objects that depend on a Gateway. Call it when the set of proxies that must
// ACK the Gateway's configuration has changed.
func (k *Keeper) TouchFleet(cluster, namespace, name string) {
	gateway := record.Key{Cluster: cluster, Namespace: namespace, Kind: record.KindGateway, Name: name}
	k.Review(k.State.Pipeline.Dependents(gateway))
}

// ReviewCluster calls Review for all objects of a cluster, with the most recently changed object first.
func (k *Keeper) ReviewCluster(cluster string) {
	k.Review(k.State.Pipeline.Assembled().NewestObjectsIn(cluster))
}

func (k *Keeper) recheckAllWrittenStatuses() {
	for _, cluster := range k.WrittenClusters() {
		k.ReviewCluster(cluster)
	}
}

// modifiedIndex returns the index at which a record last changed, or 0 if the record cannot be read. It implements
// propagation.Config.ModifiedIndex.
func (k *Keeper) modifiedIndex(key record.Key) uint64 {
	if rec, err := k.State.Store.Get(key); err == nil && rec != nil {
		return rec.Modified
	}
	return 0
}
