package serving

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/standing"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// Pipeline turns committed records into xDS resources. It needs no leader, no quorum and no Kubernetes API.
type Pipeline struct {
	db                 *store.Store
	server             *xds.Server
	decrypt            func(sealed, additional []byte) ([]byte, error)
	issuer             *Issuer                   // nil if there is no traffic between clusters
	checkRecord        func(*store.Record) error // see Config.Check
	markStatusStale    func(keys []record.Key)   // see Config.Touch
	markXBackendsStale func(keys []record.Key)   // see Config.Selects
	onDelta            func(assemble.Delta)      // see Config.Changed
	log                *slog.Logger

	onStep func([]store.Event, time.Time, map[string]uint64) // see Config.Stepped

	healthMonitor *standing.Monitor // may be nil
	completeness  completenessTracker
	loadQueue     loadQueue
	confirmState  ownerConfirmationState
	scopeUsers    scopedRouteUsers
	unreadCerts   unreadCerts // used only by the goroutine that applies changes

	// mu is held for a whole step, in which a batch of store events is assembled and served. Queries of the state field
	// do not hold mu, because they would delay uncommitted endpoints; assemble.State has its own lock.
	mu             sync.RWMutex
	state          *assemble.State
	assemblyConfig assemble.Config
	// needsFullUpdate holds the fleets whose last update failed. Their next update contains all resources.
	needsFullUpdate map[string]bool
	lastChangeIndex map[string]uint64               // by fleet, the index of the last step that changed the fleet
	uncommitted     map[store.Key]uncommittedUpdate // endpoints that the store does not have yet
	lastProposal    map[store.Key]proposalID        // by endpoints record, the last proposal committed since the start
	standIns        []*standIn
	standInSeq      uint64        // sequence number of the last update of a stand-in
	rebuildIndex    uint64        // index of the last rebuild
	drainIndex      uint64        // index of the newest drain that the last rebuild read
	rebuilt         chan struct{} // signaled after a rebuild
	unsubscribe     func()
	events          <-chan store.Event

	// The fields below change only while both mu and progressMu are held. Waiters take only progressMu, so a step does
	// not block them.
	progressMu      sync.Mutex
	servedIndex     uint64        // index up to which all steps for loaded clusters have been handed to xds
	allLoaded       bool          // all clusters are loaded
	progressChanged chan struct{} // closed and replaced when servedIndex or allLoaded changes
}

// rebuild reassembles all loaded clusters from the store. That takes seconds. Meanwhile, the old state is served,
// together with any uncommitted endpoints.
func (p *Pipeline) rebuild() error {
	// Read the complete clusters before the records. A cluster that becomes complete in between is not missed, because
	// the store then sends an event.
	clusters := CompleteClusters(p.db)
	p.unreadCerts = unreadCerts{waitingFleetsMayHaveChanged: true}
	p.loadQueue.discardReadRecords()
	var records []store.Change
	index, err := p.db.Snapshot(func(c store.Change) error {
		if p.loadQueue.admitChange(c.Key, c.Index) {
			records = append(records, c)
		}
		if p.checkRecord == nil {
			return nil
		}
		return p.checkRecord(c.Record)
	})
	if err != nil {
		return fmt.Errorf("reading the route store: %w", err)
	}
	changes, err := p.assemblyChangesOf(records)
	if err != nil {
		return err
	}
	state, drained := p.newState()
	delta := state.Apply(changes)
	p.mu.Lock()
	defer p.mu.Unlock()
	old := p.lastChangeIndex
	p.state, p.lastChangeIndex, p.needsFullUpdate, p.rebuildIndex = state, map[string]uint64{}, map[string]bool{}, index
	p.drainIndex = drained
	// The uncommitted endpoints may be older or newer than the snapshot, so ask their owners.
	if len(p.uncommitted) > 0 {
		loop.Notify(p.confirmState.recheckNeeded)
	}
	p.publish(logSpan{first: index}, delta)
	for fleet := range old {
		if _, still := p.lastChangeIndex[fleet]; !still {
			p.server.Apply([]xds.Update{{Fleet: fleet, Index: index, Deleted: true}})
		}
	}
	p.markComplete(clusters...)
	p.markServed(index)
	loop.Notify(p.rebuilt)
	return nil
}

// markServed records that everything up to index is served. It must come last in a step, because Await then returns at
// once, without waiting for mu. The caller holds mu.
func (p *Pipeline) markServed(index uint64) {
	p.progressMu.Lock()
	defer p.progressMu.Unlock()
	p.servedIndex, p.allLoaded = index, len(p.loadQueue.pending) == 0
	close(p.progressChanged)
	p.progressChanged = make(chan struct{})
}

func (p *Pipeline) currentProgress() (served uint64, loaded bool, advanced <-chan struct{}) {
	p.progressMu.Lock()
	defer p.progressMu.Unlock()
	return p.servedIndex, p.allLoaded, p.progressChanged
}

// indexForMonitor implements standing.Monitor.Served: it returns the served index, from which the health monitor
// computes this replica's lag. While a large cluster is being loaded, it returns the store's applied index instead,
// because the delay that loading causes must not count as lag.
func (p *Pipeline) indexForMonitor() uint64 {
	if p.loadQueue.inLongStep.Load() {
		return p.db.Applied()
	}
	served, _, _ := p.currentProgress()
	return served
}

// ServedIndex returns the index up to which everything is served. It returns 0 until all clusters are loaded.
func (p *Pipeline) ServedIndex() uint64 {
	if served, loaded, _ := p.currentProgress(); loaded {
		return served
	}
	return 0
}

// NextStep returns a channel that is closed when the served index next advances.
func (p *Pipeline) NextStep() <-chan struct{} {
	_, _, advanced := p.currentProgress()
	return advanced
}

// Await waits until all clusters are served up to index, which happens after the store has applied that index. After a
// start, Await blocks until the last cluster is loaded, so proxies and single-cluster tasks use AwaitCluster instead.
func (p *Pipeline) Await(ctx context.Context, index uint64) error { return p.await(ctx, index, true) }

func (p *Pipeline) await(ctx context.Context, index uint64, all bool) error {
	for {
		served, loaded, moved := p.currentProgress()
		if served >= index && (loaded || !all) {
			return nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			if all && !loaded {
				return fmt.Errorf("this replica has just started, and is loading its member clusters: %w", ctx.Err())
			}
			return fmt.Errorf("waiting for index %d to be served (now: %d): %w", index, served, ctx.Err())
		}
	}
}

// Run loads the clusters that are not loaded yet, and serves committed changes until ctx is done.
func (p *Pipeline) Run(ctx context.Context) error {
	defer p.unsubscribe()
	var work sync.WaitGroup
	defer work.Wait()
	asking, stop := context.WithCancel(ctx)
	defer stop()
	if p.healthMonitor != nil {
		check := func(ctx context.Context) { p.healthMonitor.Run(ctx, p.server.HandOver) }
		work.Go(func() { contain.Keep(asking, p.log, "checking that this replica is current", check) })
	}
	if p.confirmState.callOwner != nil {
		work.Go(func() { contain.Keep(asking, p.log, "resolving doubts about endpoints", p.recheckUncommitted) })
		work.Go(func() { contain.Keep(asking, p.log, "confirming endpoints", p.confirmClustersCompiled) })
	}
	for {
		if err := p.serveEventsAndLoad(ctx); ctx.Err() != nil || errors.Is(err, errStoreClosed) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// serveEventsAndLoad serves the queued store events, and then does one step of loading a cluster. If all clusters are
// loaded and no event is queued, it first waits for an event.
func (p *Pipeline) serveEventsAndLoad(ctx context.Context) error {
	if len(p.loadQueue.pending) == 0 || len(p.events) > 0 {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case e, ok := <-p.events:
			if !ok {
				return errStoreClosed
			}
			if err := p.serveEvents(p.takeQueuedEvents(e)...); err != nil {
				return err
			}
		}
	}
	if c, u := p.loadQueue.mostUrgentCluster(); c != nil {
		most := p.loadQueue.batchSize(u)
		return contain.Call(p.log, "loading a member cluster", func() error { return p.loadStep(ctx, c, most) })
	}
	return nil
}

// toAssemblyChange converts a stored record to assembly input. For a deletion, the caller holds mu.
func (p *Pipeline) toAssemblyChange(c store.Change) assemble.Change {
	p.forgetIfDeleted(c)
	p.unreadCerts.observe(c)
	out, r := assemble.Change{Key: c.Key}, c.Record
	if r == nil || record.IsPlaceholder(r.Cur.Payload) {
		return out
	}
	out.Cur = &assemble.Content{Content: r.Cur, Index: r.Modified}
	if r.Prev != nil && !record.IsPlaceholder(r.Prev.Payload) {
		out.Prev = &assemble.Content{Content: *r.Prev, Index: r.PrevAt}
	}
	if b := r.Rollback; b != nil {
		out.Rollback = &assemble.Rollback{Content: &assemble.Content{Content: b.Content, Index: b.Index()},
			Replaces: b.Replaces, Reason: b.Reason, Held: b.Held}
	}
	for _, pin := range c.Pins {
		out.Pins = append(out.Pins, assemble.Pin{Fleet: pin.Fleet, Form: pin.Hash, Reason: pin.Reason})
	}
	return out
}

// publish passes the changes of a step to xds. The caller holds mu.
func (p *Pipeline) publish(at logSpan, d assemble.Delta) {
	for _, u := range d.Unusable {
		p.log.Error("a record was set aside, since it makes Fleetgate fail; everything else is served. Change its "+
			"object, and report this", "record", u.Key, "panic", u.Reason)
	}
	for _, u := range d.Unreadable {
		p.log.Error("a record cannot be read and was set aside; everything else is served. Change its object", "record",
			u.Key, "err", u.Reason)
	}
	for _, f := range d.Fleets {
		index := at.lastIndexAffecting(f)
		p.lastChangeIndex[f.Fleet] = index
		p.completeness.setWithheld(f.Fleet, f.Withheld)
		if f.Withheld {
			continue
		}
		if f.Gone {
			delete(p.lastChangeIndex, f.Fleet)
		}
		p.updateFleet(at.first, index, f)
	}
	if p.unreadCerts.waitingFleetsMayHaveChanged {
		p.completeness.setAwaitingCerts(p.unreadCerts.waitingFleets())
		p.unreadCerts.waitingFleetsMayHaveChanged = false
	}
	if p.markStatusStale != nil {
		contain.Do(p.log, "marking statuses", func() { p.markStatusStale(d.Status) })
	}
	if p.markXBackendsStale != nil {
		contain.Do(p.log, "marking XBackends", func() { p.markXBackendsStale(d.Selections) })
	}
	if p.onDelta != nil {
		contain.Do(p.log, "observing a change", func() { p.onDelta(d) })
	}
}

// updateFleet passes the changes of one fleet to xds. The caller holds mu.
func (p *Pipeline) updateFleet(first, index uint64, f assemble.FleetDelta) {
	if p.needsFullUpdate[f.Fleet] && !f.Gone {
		f.Whole, f.Resources = true, p.state.Resources(f.Fleet)
	}
	done := p.runRecoveringForFleet(f.Fleet, func() {
		u := xds.Update{Fleet: f.Fleet, First: first, Index: index, Deleted: f.Gone, Full: f.Whole}
		for _, r := range f.Resources {
			if r, ok := p.prepareForSending(p.withUncommitted(f.Fleet, r)); ok {
				u.Resources = append(u.Resources, r)
			}
		}
		p.server.Apply([]xds.Update{u})
	})
	delete(p.needsFullUpdate, f.Fleet)
	if !done {
		p.needsFullUpdate[f.Fleet] = true
	}
}

// runRecoveringForFleet runs f, which updates one fleet, and recovers from a panic. A panic then affects only that
// fleet, whose proxies keep their configuration. runRecoveringForFleet reports whether f returned normally.
func (p *Pipeline) runRecoveringForFleet(fleet string, f func()) (done bool) {
	defer func() {
		if crash := recover(); crash != nil {
			p.log.Error("a change was not sent to the proxies of a fleet; they receive it with the next one, and "+
				"all other fleets are served. Report this",
				"fleet", fleet, "panic", crash, "stack", string(debug.Stack()))
		}
	}()
	f()
	return true
}

// UnusableRecords returns the records whose newest content this replica cannot use.
func (p *Pipeline) UnusableRecords() []assemble.Unusable {
	return p.Assembled().SetAside()
}

// Assembled returns the state that proxies are served from. After a start, the state lacks the clusters that are still
// loading. Query one cluster only after AwaitCluster, or if IsComplete returns true. Query all clusters only after
// Await.
func (p *Pipeline) Assembled() *assemble.State {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.state
}

// trialResource returns a resource as it would be if the records that are listed in the last argument were pinned to
// earlier versions.
func (p *Pipeline) trialResource(fleet string, t resource.Type, name string,
	refuse map[string]string) (resource.Resource, bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	r, ok := p.state.Trial(fleet, t, name, refuse)
	if !ok {
		return r, false
	}
	return p.prepareForSending(r)
}

// prepareForSending returns a resource in the form in which it is sent to proxies. It decrypts an encrypted secret, and
// fills in a certificate for traffic between clusters if the resource needs one. It returns false if either step fails.
func (p *Pipeline) prepareForSending(r resource.Resource) (resource.Resource, bool) {
	if r.Issue != resource.None {
		if p.issuer == nil {
			return r, false
		}
		r, err := p.issuer.issue(r)
		if err != nil {
			p.log.Error("no certificate for traffic between clusters", "secret", r.Name, "err", err)
		}
		return r, err == nil
	}
	if !r.Sealed {
		return r, true
	}
	plain, err := p.decrypt(slices.Concat(r.Bytes...), secretAdditionalData(r.Name))
	if err != nil {
		p.log.Error("a sealed secret cannot be opened: its listener is not served. Give this replica the seal key "+
			"of its group", "secret", r.Name, "err", err)
		return r, false
	}
	r.Bytes, r.Sealed = [][]byte{plain}, false
	return r, true
}

// secretAdditionalData returns the additional authenticated data (translate.SecretContext) for decrypting the Secret
// record that an SDS name (cluster/namespace/name) refers to.
func secretAdditionalData(name string) []byte {
	cluster, namespace, secret := record.SplitName(name)
	return translate.SecretContext(record.Key{Cluster: cluster, Namespace: namespace, Kind: record.KindSecret,
		Name: secret})
}

// Class returns the committed state that a GatewayClass's status is computed from.
func (p *Pipeline) Class(k record.Key) (assemble.ClassStatus, bool) {
	return p.Assembled().ClassStatus(k)
}

// Gateway returns the committed state that a Gateway's status is computed from.
func (p *Pipeline) Gateway(k record.Key) (assemble.GatewayStatus, bool) {
	return p.Assembled().GatewayStatus(k)
}

// Infrastructure returns a Gateway's requirements for its fleet.
func (p *Pipeline) Infrastructure(k record.Key) (assemble.Infrastructure, bool) {
	return p.Assembled().Infrastructure(k)
}

// Selection returns which pods an XBackend selects.
func (p *Pipeline) Selection(k record.Key) (*assemble.Selection, bool) {
	return p.Assembled().Selection(k)
}

// ListenerSet returns the committed state that a ListenerSet's status is computed from.
func (p *Pipeline) ListenerSet(k record.Key) (assemble.ListenerSetStatus, bool) {
	return p.Assembled().ListenerSetStatus(k)
}

// Route returns the committed state that a route's status is computed from.
func (p *Pipeline) Route(k record.Key) (assemble.RouteStatus, bool) {
	return p.Assembled().RouteStatus(k)
}

// Due returns the index that a fleet's proxies must have ACKed for all log entries up to the given index to be live.
// Once the fleet's cluster is loaded, that is the lower of the given index and the index of the fleet's last change.
// Due waits for the pipeline step in progress to end, because the given index may already belong to that step.
func (p *Pipeline) Due(fleet string, index uint64) uint64 {
	if cluster, _, _ := record.SplitName(fleet); p.loadQueue.isPending(cluster) {
		return index
	}
	p.mu.RLock()
	defer p.mu.RUnlock()
	return min(index, p.lastChangeIndex[fleet])
}

// Policy returns the committed state that a policy's status is computed from.
func (p *Pipeline) Policy(k record.Key) (assemble.PolicyStatus, bool) {
	return p.Assembled().PolicyStatus(k)
}

// Export returns the committed state that a ServiceExport's status is computed from. The status depends on the imports
// of all clusters, so Export returns false until they are loaded.
func (p *Pipeline) Export(k record.Key) (assemble.ExportStatus, bool) {
	if _, loaded, _ := p.currentProgress(); !loaded {
		return assemble.ExportStatus{}, false
	}
	return p.Assembled().ExportStatus(k)
}

// Exports returns the records of all ServiceExports.
func (p *Pipeline) Exports() []record.Key {
	return p.Assembled().Exports()
}

// Objects returns the keys of all records whose objects have a status, most recently changed first.
func (p *Pipeline) Objects() []record.Key {
	return p.Assembled().NewestObjects()
}

// ObjectsIn is like Objects for one member cluster, but the result is unordered.
func (p *Pipeline) ObjectsIn(cluster string) []record.Key {
	return p.Assembled().ObjectsIn(cluster)
}

// AttachedObjects returns the keys of all ListenerSets and policies. Their statuses depend on a Gateway.
func (p *Pipeline) AttachedObjects() []record.Key {
	return p.Assembled().SortedKeys(record.KindListenerSet, record.KindPolicy)
}

// Dependents returns the records whose status depends on the proxies of one Gateway.
func (p *Pipeline) Dependents(gateway record.Key) []record.Key {
	return p.Assembled().Dependents(gateway)
}

// Gateways returns the records of the managed Gateways, sorted.
func (p *Pipeline) Gateways() []record.Key {
	return p.Assembled().Gateways()
}

// Routes returns the records of all routes, sorted.
func (p *Pipeline) Routes() []record.Key {
	return p.Assembled().SortedKeys(record.KindRoute)
}

// Clusters returns the member clusters that have at least one record.
func (p *Pipeline) Clusters() []string {
	return p.Assembled().Clusters()
}

// LastRebuild returns the index of the last rebuild.
func (p *Pipeline) LastRebuild() uint64 {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.rebuildIndex
}

// FleetNames returns the names of all fleets.
func (p *Pipeline) FleetNames() []string {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return slices.Collect(maps.Keys(p.lastChangeIndex))
}

// CrossesClusters reports whether a fleet has a certificate for traffic between clusters.
func (p *Pipeline) CrossesClusters(fleet string) bool {
	_, ok := p.Assembled().Resource(fleet, resource.Secret, fleet+"/identity")
	return ok
}

// Preview returns the reasons why requests would fail if the route with the given key were served with the given
// content now.
func (p *Pipeline) Preview(key record.Key, c store.Content) []string {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.state.Preview(key, c)
}

// ClustersInStore returns the member clusters for which something is served or compiled, whether or not they are still
// configured.
func (p *Pipeline) ClustersInStore() []string {
	_, shards := p.db.Table()
	var out []string
	for _, shard := range shards {
		out = append(out, shard.Cluster)
	}
	for _, c := range p.db.Clusters() {
		out = append(out, c.Name)
	}
	out = append(out, p.Clusters()...)
	slices.Sort(out)
	return slices.Compact(out)
}
