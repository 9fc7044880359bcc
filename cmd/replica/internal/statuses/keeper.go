// Package statuses connects what a replica serves, and what its proxies report, to the statuses of objects. Package
// cluster/status composes and writes them.
package statuses

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/contain"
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

// A Keeper collects the ACKs of proxies on every replica. On the leader it also writes statuses, and times changes.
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
	leading  atomic.Bool
	observed atomic.Uint64
}

// New returns a Keeper for the objects of some controllers. It needs no store, because it must exist before anything
// that reports to it.
func New(controllers []string, m *metrics.Metrics, log *slog.Logger) *Keeper {
	k := &Keeper{log: log, metrics: m, crashes: crashes.New()}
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
func (k *Keeper) Leading() bool { return k.leading.Load() }

// BeginTerm starts to queue the statuses of changed objects, once this replica has been elected.
func (k *Keeper) BeginTerm(term uint64) {
	k.Acks.Lead(term)
	k.RouteViews.Forget()
	k.Tracker.Begin(k.State.Pipeline.LastChanges)
	k.leading.Store(true)
}

// EndTerm drops what only a leader knows, after its tasks have returned.
func (k *Keeper) EndTerm() {
	k.leading.Store(false)
	k.writer.Forget()
	k.Tracker.End()
	k.metrics.Objects.Forget()
}

// Write queues all statuses, and waits until every live replica has reported its proxies. It then writes statuses and
// times changes until ctx is done.
func (k *Keeper) Write(ctx context.Context, leader *shard.Leader) {
	k.reviewAll()
	if k.State.Progress.AwaitReports(ctx, leader) {
		var wg sync.WaitGroup
		wg.Go(func() { contain.Keep(ctx, k.log, "timing changes", k.Tracker.Run) })
		k.writer.Run(ctx)
		wg.Wait()
	}
}

// Touch queues the statuses of objects, if this replica leads. A new leader checks all of them.
func (k *Keeper) Touch(keys []record.Key) {
	if k.leading.Load() {
		k.writer.Touch(keys)
		k.RouteViews.Touch(keys)
	}
}

// Review is Touch for many objects that have not changed themselves. All but Gateways are checked in the
// background.
func (k *Keeper) Review(keys []record.Key) {
	if !k.leading.Load() {
		return
	}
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

func (k *Keeper) reviewAll() { k.Review(k.State.Pipeline.Objects()) }

// modified implements propagation.Config.Modified.
func (k *Keeper) modified(key record.Key) uint64 {
	if rec, err := k.State.Store.Get(key); err == nil && rec != nil {
		return rec.Modified
	}
	return 0
}
