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
	db      *store.Store
	server  *xds.Server
	open    func(sealed, additional []byte) ([]byte, error)
	issuer  *Issuer                   // nil = there is no traffic between clusters
	check   func(*store.Record) error // returns an error if this replica must not start with a record
	touch   func(keys []record.Key)   // called with the records whose objects may need a new status
	selects func(keys []record.Key)   // called with the records of XBackends whose selected pods may have changed
	changed func(assemble.Delta)      // called with the effects of each step
	log     *slog.Logger

	stepped func([]store.Event, time.Time, map[string]uint64) // see Config.Stepped

	standing   *standing.Monitor // may be nil
	complete   completeness
	loading    loading
	confirming confirming
	scopes     scopeUsers
	unread     unread // used only by the goroutine that applies changes

	// mu is held for a whole step. Queries of state do not hold it, since state has its own lock: they would delay
	// endpoints that are sent ahead of the log.
	mu     sync.RWMutex
	state  *assemble.State
	config assemble.Config
	// fleets whose last update failed: their next one contains all resources
	missedStep  map[string]bool
	fleets      map[string]uint64    // fleet -> index of the last step that changed something for it
	uncommitted map[store.Key]ahead  // endpoints that the store does not have yet
	logged      map[store.Key]logged // last committed proposal of each key's endpoints since the start
	from        uint64               // index of the last rebuild
	drained     uint64               // index of the newest drain that the last rebuild has read
	rebuilt     chan struct{}        // holds a token after a rebuild
	cancel      func()
	events      <-chan store.Event

	// These change under both mu and advancing, so that those who only wait are not held up by a step.
	advancing sync.Mutex
	served    uint64        // index up to which every step has been handed to xds, for the clusters that are loaded
	loaded    bool          // all clusters are loaded
	advanced  chan struct{} // closed when these change
}

// rebuild assembles all loaded clusters from the store. That takes seconds, during which the old state is served, with
// the endpoints that are sent ahead of the log.
func (p *Pipeline) rebuild() error {
	clusters := CompleteClusters(p.db) // read before the scan: a cluster that becomes complete later causes an event
	p.unread = unread{changed: true}
	p.loading.restart()
	var records []store.Change
	index, err := p.db.Snapshot(func(c store.Change) error {
		if p.loading.takes(c.Key, c.Index) {
			records = append(records, c)
		}
		if p.check == nil {
			return nil
		}
		return p.check(c.Record)
	})
	if err != nil {
		return fmt.Errorf("reading the route store: %w", err)
	}
	changes, err := p.changesOf(records)
	if err != nil {
		return err
	}
	state, drained := p.newState()
	delta := state.Apply(changes)
	p.mu.Lock()
	defer p.mu.Unlock()
	old := p.fleets
	p.state, p.fleets, p.missedStep, p.from = state, map[string]uint64{}, map[string]bool{}, index
	p.drained = drained
	if len(p.uncommitted) > 0 { // they may be older or newer than the snapshot
		loop.Notify(p.confirming.doubted)
	}
	p.publish(span{first: index}, delta)
	for fleet := range old {
		if _, still := p.fleets[fleet]; !still {
			p.server.Apply([]xds.Update{{Fleet: fleet, Index: index, Deleted: true}})
		}
	}
	p.finish(clusters...)
	p.markServed(index)
	loop.Notify(p.rebuilt)
	return nil
}

// markServed records that everything up to an index is served. It comes last in a step, because Await returns at once,
// and does not wait for mu. The caller holds mu.
func (p *Pipeline) markServed(index uint64) {
	p.advancing.Lock()
	defer p.advancing.Unlock()
	p.served, p.loaded = index, len(p.loading.pending) == 0
	close(p.advanced)
	p.advanced = make(chan struct{})
}

func (p *Pipeline) progressNow() (served uint64, loaded bool, advanced <-chan struct{}) {
	p.advancing.Lock()
	defer p.advancing.Unlock()
	return p.served, p.loaded, p.advanced
}

// servedForAge implements standing.Monitor.Served. Steps wait while a large cluster is loaded, which does not
// make the replica older.
func (p *Pipeline) servedForAge() uint64 {
	if p.loading.stalls.Load() {
		return p.db.Applied()
	}
	served, _, _ := p.progressNow()
	return served
}

// ServedIndex returns the index up to which everything is served, which is 0 until all clusters are loaded.
func (p *Pipeline) ServedIndex() uint64 {
	if served, loaded, _ := p.progressNow(); loaded {
		return served
	}
	return 0
}

// NextStep returns a channel that is closed when a further index is served.
func (p *Pipeline) NextStep() <-chan struct{} {
	_, _, advanced := p.progressNow()
	return advanced
}

// Await waits until all clusters are served up to an index, which happens after the store has applied it. After a
// start, that takes until the last cluster is loaded: proxies and the tasks of one cluster use AwaitCluster.
func (p *Pipeline) Await(ctx context.Context, index uint64) error { return p.await(ctx, index, true) }

func (p *Pipeline) await(ctx context.Context, index uint64, all bool) error {
	for {
		served, loaded, moved := p.progressNow()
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

// Run loads the clusters that Load has not, and applies every committed step until ctx is done.
func (p *Pipeline) Run(ctx context.Context) error {
	defer p.cancel()
	var work sync.WaitGroup
	defer work.Wait()
	asking, stop := context.WithCancel(ctx)
	defer stop()
	if p.standing != nil {
		check := func(ctx context.Context) { p.standing.Run(ctx, p.server.HandOver) }
		work.Go(func() { contain.Keep(asking, p.log, "checking that this replica is current", check) })
	}
	if p.confirming.call != nil {
		work.Go(func() { contain.Keep(asking, p.log, "resolving doubts about endpoints", p.resolveDoubts) })
		work.Go(func() { contain.Keep(asking, p.log, "confirming endpoints", p.confirmClusters) })
	}
	for {
		if err := p.advance(ctx); ctx.Err() != nil || errors.Is(err, errStoreClosed) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// advance serves the events that are waiting, and loads a part of a cluster. If all are loaded, it waits for an event.
func (p *Pipeline) advance(ctx context.Context) error {
	if len(p.loading.pending) == 0 || len(p.events) > 0 {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case e, ok := <-p.events:
			if !ok {
				return errStoreClosed
			}
			if err := p.step(p.waiting(e)...); err != nil {
				return err
			}
		}
	}
	if c, u := p.loading.next(); c != nil {
		return contain.Call(p.log, "loading a member cluster", func() error { return p.load(ctx, c, u.atOnce()) })
	}
	return nil
}

// change converts a stored record to the input of assembly. For a deletion, the caller holds mu.
func (p *Pipeline) change(c store.Change) assemble.Change {
	p.dropDeleted(c)
	p.unread.note(c)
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
			Replaces: b.Replaces, Reason: b.Reason}
	}
	for _, pin := range c.Pins {
		out.Pins = append(out.Pins, assemble.Pin{Fleet: pin.Fleet, Form: pin.Hash, Reason: pin.Reason})
	}
	return out
}

// publish passes the changes of a step to xds. The caller holds mu.
func (p *Pipeline) publish(at span, d assemble.Delta) {
	for _, u := range d.Unusable {
		p.log.Error("a record was set aside, since it makes Fleetgate fail; everything else is served. Change its "+
			"object, and report this", "record", u.Key, "panic", u.Reason)
	}
	for _, u := range d.Unreadable {
		p.log.Error("a record cannot be read and was set aside; everything else is served. Change its object", "record",
			u.Key, "err", u.Reason)
	}
	for _, f := range d.Fleets {
		index := at.indexOf(f)
		p.fleets[f.Fleet] = index
		p.complete.withhold(f.Fleet, f.Withheld)
		if f.Withheld {
			continue
		}
		if f.Gone {
			delete(p.fleets, f.Fleet)
		}
		p.updateFleet(at.first, index, f)
	}
	if p.unread.changed {
		p.complete.awaitCertificates(p.unread.fleets())
		p.unread.changed = false
	}
	if p.touch != nil {
		contain.Do(p.log, "marking statuses", func() { p.touch(d.Status) })
	}
	if p.selects != nil {
		contain.Do(p.log, "marking XBackends", func() { p.selects(d.Selections) })
	}
	if p.changed != nil {
		contain.Do(p.log, "observing a change", func() { p.changed(d) })
	}
}

// updateFleet passes the changes of one fleet to xds. The caller holds mu.
func (p *Pipeline) updateFleet(first, index uint64, f assemble.FleetDelta) {
	if p.missedStep[f.Fleet] && !f.Gone {
		f.Whole, f.Resources = true, p.state.Resources(f.Fleet)
	}
	done := p.guard(f.Fleet, func() {
		u := xds.Update{Fleet: f.Fleet, First: first, Index: index, Deleted: f.Gone, Full: f.Whole}
		for _, r := range f.Resources {
			if r, ok := p.unseal(p.newest(f.Fleet, r)); ok {
				u.Resources = append(u.Resources, r)
			}
		}
		p.server.Apply([]xds.Update{u})
	})
	delete(p.missedStep, f.Fleet)
	if !done {
		p.missedStep[f.Fleet] = true
	}
}

// guard runs f for one fleet, and recovers from a panic, so that only this fleet is affected: its proxies keep their
// configuration. It reports whether f returned without a panic.
func (p *Pipeline) guard(fleet string, f func()) (done bool) {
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

// SetAside returns the records whose newest content this replica cannot use.
func (p *Pipeline) SetAside() []assemble.Unusable {
	return p.Assembled().SetAside()
}

// Assembled returns the state that proxies are served from. After a start, it lacks clusters: ask about one only after
// AwaitCluster or if IsComplete holds, and about all only after Await.
func (p *Pipeline) Assembled() *assemble.State {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.state
}

// trial returns a resource as it would be if some records were pinned.
func (p *Pipeline) trial(fleet string, t resource.Type, name string,
	refuse map[string]string) (resource.Resource, bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	r, ok := p.state.Trial(fleet, t, name, refuse)
	if !ok {
		return r, false
	}
	return p.unseal(r)
}

// unseal returns a resource in the form in which it is sent: it decrypts a sealed secret, and issues the certificates
// for traffic between clusters. It returns false if that fails.
func (p *Pipeline) unseal(r resource.Resource) (resource.Resource, bool) {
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
	plain, err := p.open(slices.Concat(r.Bytes...), secretContext(r.Name))
	if err != nil {
		p.log.Error("a sealed secret cannot be opened: its listener is not served. Give this replica the seal key "+
			"of its group", "secret", r.Name, "err", err)
		return r, false
	}
	r.Bytes, r.Sealed = [][]byte{plain}, false
	return r, true
}

// secretContext returns translate.SecretContext of the record that an SDS name (cluster/namespace/name) refers to.
func secretContext(name string) []byte {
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

// Infrastructure returns what a Gateway requires of its fleet.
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

// Due returns the index that a fleet must have ACKed for everything up to index to be live. There is nothing to ACK
// beyond the fleet's last change. It waits for the step in progress, whose index the caller may have read from state.
func (p *Pipeline) Due(fleet string, index uint64) uint64 {
	if cluster, _, _ := record.SplitName(fleet); p.loading.isPending(cluster) {
		return index
	}
	p.mu.RLock()
	defer p.mu.RUnlock()
	return min(index, p.fleets[fleet])
}

// Policy returns the committed state that a backend policy's status is computed from.
func (p *Pipeline) Policy(k record.Key) (assemble.PolicyStatus, bool) {
	return p.Assembled().PolicyStatus(k)
}

// Export returns the committed state that a ServiceExport's status is computed from.
func (p *Pipeline) Export(k record.Key) (assemble.ExportStatus, bool) {
	return p.Assembled().ExportStatus(k)
}

// Exports returns the records of all ServiceExports.
func (p *Pipeline) Exports() []record.Key {
	return p.Assembled().Exports()
}

// Objects returns all records whose objects have a status, the one that changed last first.
func (p *Pipeline) Objects() []record.Key {
	return p.Assembled().NewestObjects()
}

// ObjectsIn returns the records of one member cluster whose objects have a status, in no order.
func (p *Pipeline) ObjectsIn(cluster string) []record.Key {
	return p.Assembled().ObjectsIn(cluster)
}

// Attached returns the records of ListenerSets and policies, which have a status because of a Gateway.
func (p *Pipeline) Attached() []record.Key {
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

// Clusters returns the member clusters that have a record.
func (p *Pipeline) Clusters() []string {
	return p.Assembled().Clusters()
}

// LastRebuild returns the index of the last rebuild.
func (p *Pipeline) LastRebuild() uint64 {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.from
}

// FleetNames returns the names of all fleets.
func (p *Pipeline) FleetNames() []string {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return slices.Collect(maps.Keys(p.fleets))
}

// CrossesClusters reports whether a fleet has a certificate for traffic between clusters.
func (p *Pipeline) CrossesClusters(fleet string) bool {
	_, ok := p.Assembled().Resource(fleet, resource.Secret, fleet+"/identity")
	return ok
}

// Preview returns why requests would fail if a content of a route were served now.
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
