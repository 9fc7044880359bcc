package serving

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// After a start, a replica loads the member clusters from its disk one by one, while it already follows the log. The
// clusters that a proxy or a task waits for come first. Changes to a cluster that has not been read yet are skipped,
// because that cluster is read from the store later. Until a cluster is loaded, it is not complete (complete.go), and
// its proxies wait.

// loadBatchSize is the number of records that are loaded in one step. Between steps, the pipeline serves changes and
// endpoints, and loads more urgent clusters.
const loadBatchSize = 512

// loadPriority orders the clusters that are not loaded yet. Higher priorities are loaded first.
type loadPriority int

const (
	priorityNoWaiter loadPriority = iota
	priorityTaskWaiting
	priorityProxyWaiting
	priorityGlobal // for the records that belong to no cluster
)

// batchSize returns how many records of a cluster are assembled in one step. Loading a cluster in a single step is
// faster, but would delay the endpoints of loaded clusters. So only the first cluster is loaded that way, if a proxy
// waits for it.
func (l *loadQueue) batchSize(u loadPriority) int {
	if u < priorityProxyWaiting || l.anyLoaded {
		return loadBatchSize
	}
	return math.MaxInt
}

// loadQueue holds the clusters that are not loaded yet. Apart from the priorities, only the goroutine that applies
// changes modifies the queue, so that goroutine reads it without holding mu.
type loadQueue struct {
	mu      sync.Mutex
	pending map[string]*pendingCluster // the key "" is for the records that belong to no cluster
	order   []*pendingCluster          // among equal priorities, earlier clusters are loaded first

	anyLoaded       bool            // a member cluster is served
	inLongStep      atomic.Bool     // a step is reading a cluster, or assembling more than loadBatchSize records
	completeInStore map[string]bool // clusters that are complete in the store, but are not loaded yet
	preloadState
}

type pendingCluster struct {
	name     string
	priority loadPriority  // guarded by loadQueue.mu
	loaded   chan struct{} // closed once the cluster is served

	unassembled      []store.Change     // the records that were read, but are not assembled yet
	changedSinceRead map[store.Key]bool // records that changed after they were read; nil until the cluster is read
}

// enqueueClusters queues the clusters for loading, together with the records that belong to no cluster.
func (l *loadQueue) enqueueClusters(clusters []string) {
	l.pending, l.completeInStore = map[string]*pendingCluster{}, map[string]bool{}
	for _, name := range append([]string{""}, clusters...) {
		l.pending[name] = &pendingCluster{name: name, loaded: make(chan struct{})}
		l.order = append(l.order, l.pending[name])
	}
	l.pending[""].priority = priorityGlobal
}

// prioritize raises the priority of a cluster to at least the given one. It returns a channel that is closed once the
// cluster is served, or nil if the cluster is served already.
func (l *loadQueue) prioritize(cluster string, u loadPriority) <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.pending[cluster]
	if c == nil {
		c = l.pending[""]
		if c == nil {
			return nil
		}
	}
	if u > c.priority {
		c.priority = u
		l.order = append(slices.DeleteFunc(l.order, func(other *pendingCluster) bool { return other == c }), c)
	}
	return c.loaded
}

// prioritizeFleet implements xds.Config.Loaded.
func (l *loadQueue) prioritizeFleet(fleet string) <-chan struct{} {
	cluster, _, _ := record.SplitName(fleet)
	return l.prioritize(cluster, priorityProxyWaiting)
}

// isPending reports whether a cluster is not served yet.
func (l *loadQueue) isPending(cluster string) bool {
	return l.prioritize(cluster, priorityNoWaiter) != nil
}

// mostUrgentCluster returns the pending cluster with the highest priority, or nil if none is left.
func (l *loadQueue) mostUrgentCluster() (next *pendingCluster, u loadPriority) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.order {
		if next == nil || c.priority > u {
			next, u = c, c.priority
		}
	}
	return next, u
}

// remove removes a fully assembled cluster from the queue.
func (l *loadQueue) remove(c *pendingCluster) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.pending, c.name)
	l.anyLoaded = l.anyLoaded || c.name != ""
	l.order = slices.DeleteFunc(l.order, func(other *pendingCluster) bool { return other == c })
}

// discardReadRecords discards the records that were read for pending clusters, because the state is being rebuilt.
func (l *loadQueue) discardReadRecords() {
	for _, c := range l.pending {
		c.unassembled, c.changedSinceRead = nil, nil
	}
	clear(l.completeInStore)
	l.preloadState = preloadState{}
}

// admitChange reports whether a change to record k, at the given log index, must be assembled now. It returns false if
// loading covers the change: the record's cluster has not been read yet, or the record was preloaded at that index or
// later. If the cluster is partly loaded, admitChange also marks the record in changedSinceRead, so that loading skips
// its outdated version.
func (l *loadQueue) admitChange(k store.Key, index uint64) bool {
	if asOf, ok := l.preloadedAtIndex[k]; ok {
		return index > asOf
	}
	c := l.pending[k.Cluster]
	if c != nil && c.changedSinceRead != nil {
		c.changedSinceRead[k] = true
	}
	return c == nil || c.changedSinceRead != nil
}

// initialize initializes the pipeline, queues the store's clusters for loading, and runs Config.Check on the records.
func (p *Pipeline) initialize(records []*store.Record) error {
	p.lastProposal, p.progressChanged, p.rebuilt = map[store.Key]proposalID{}, make(chan struct{}), make(chan struct{}, 1)
	p.confirmState.recheckNeeded = make(chan struct{}, 1)
	p.events, p.unsubscribe = p.db.Subscribe()
	p.rebuildIndex, p.servedIndex = p.db.Applied(), p.db.Applied()
	p.state, p.drainIndex = p.newState()
	p.lastChangeIndex, p.needsFullUpdate = map[string]uint64{}, map[string]bool{}
	p.uncommitted = map[store.Key]uncommittedUpdate{}
	p.loadQueue.enqueueClusters(p.db.ClustersWithRecords())
	p.markComplete(CompleteClusters(p.db)...)
	for i := 0; p.checkRecord != nil && i < len(records); i++ {
		if err := p.checkRecord(records[i]); err != nil {
			return fmt.Errorf("reading the route store: %w", err)
		}
	}
	return nil
}

// Load loads all clusters, and may be called before Run. Run loads the clusters that remain, if Load was not called or
// has stopped at an error.
func (p *Pipeline) Load() {
	for c, _ := p.loadQueue.mostUrgentCluster(); c != nil; c, _ = p.loadQueue.mostUrgentCluster() {
		if err := p.loadStep(context.Background(), c, math.MaxInt); err != nil {
			p.log.Error("a member cluster is not served", "cluster", c.name, "err", err)
			c.unassembled, c.changedSinceRead = nil, nil // The cluster must be read again.
			return
		}
	}
}

// loadStep does the next step of loading a cluster. The first step reads the cluster's records, and each later step
// assembles a batch of them.
func (p *Pipeline) loadStep(ctx context.Context, c *pendingCluster, most int) error {
	n := min(len(c.unassembled), most)
	p.loadQueue.inLongStep.Store(n > loadBatchSize || c.changedSinceRead == nil)
	defer p.loadQueue.inLongStep.Store(false)
	if c.changedSinceRead == nil {
		return p.readCluster(ctx, c)
	}
	records := slices.DeleteFunc(c.unassembled[:n], func(r store.Change) bool {
		_, borrowed := p.loadQueue.preloadedAtIndex[r.Key]
		return borrowed || c.changedSinceRead[r.Key]
	})
	c.unassembled = c.unassembled[n:]
	p.mu.Lock()
	defer p.mu.Unlock()
	changes, err := p.assemblyChangesOf(records)
	if err != nil {
		return err
	}
	clear(records) // Release the records, whose backing array c.unassembled keeps alive.
	p.publish(logSpan{first: p.servedIndex}, p.state.Apply(changes))
	if len(c.unassembled) == 0 {
		p.finishLoading(c)
	}
	return nil
}

// readCluster reads a snapshot of a cluster's records, and advances the assembled state to the snapshot's index.
func (p *Pipeline) readCluster(ctx context.Context, c *pendingCluster) error {
	var routes, others []store.Change
	index, err := p.db.SnapshotCluster(c.name, func(r store.Change) error {
		switch {
		case r.Key.Cluster != c.name:
		case r.Key.Kind == record.KindRoute:
			routes = append(routes, r)
		default:
			others = append(others, r)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("reading the route store: %w", err)
	}
	if err := p.serveEventsUpTo(ctx, index); err != nil {
		return err
	}
	// If a rebuild has advanced the state beyond the snapshot, the cluster must be read again.
	if p.servedIndex == index {
		// Routes come last, so that each is evaluated only once.
		c.unassembled, c.changedSinceRead = append(others, routes...), map[store.Key]bool{}
	}
	return nil
}

var errStoreClosed = errors.New("the route store is closed")

// serveEventsUpTo serves the store's events up to index, and no later events. The store must already have reached
// index.
func (p *Pipeline) serveEventsUpTo(ctx context.Context, index uint64) error {
	var events []store.Event
	for at := p.servedIndex; at < index; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case e, ok := <-p.events:
			if !ok {
				return errStoreClosed
			}
			events, at = append(events, e), e.Index
		}
	}
	return p.serveEvents(events...)
}

// finishLoading records that a cluster is served. The caller holds mu.
func (p *Pipeline) finishLoading(c *pendingCluster) {
	p.loadQueue.remove(c)
	if c.name == "" {
		p.markComplete(slices.Collect(maps.Keys(p.loadQueue.completeInStore))...)
	} else if p.loadQueue.completeInStore[c.name] {
		p.markComplete(c.name)
	}
	close(c.loaded)
	if len(p.loadQueue.pending) == 0 {
		p.markServed(p.servedIndex)
		p.publish(logSpan{first: p.servedIndex}, assemble.Delta{Status: p.state.Exports()})
		loop.Notify(p.rebuilt)
	}
}

// assemblyChangesOf converts stored records to input for package assemble, and adds the records that they depend on
// from clusters that are not loaded yet. If any of the changes is a deletion, the caller holds mu.
func (p *Pipeline) assemblyChangesOf(records []store.Change) ([]assemble.Change, error) {
	changes := make([]assemble.Change, len(records))
	for i, r := range records {
		changes[i] = p.toAssemblyChange(r)
	}
	borrowed, err := p.preloadDependencies(records)
	return lastChangePerRecord(append(changes, borrowed...)), err
}

// PrioritizeCluster moves a cluster to the front of the load queue, because a proxy waits for it.
func (p *Pipeline) PrioritizeCluster(cluster string) {
	p.loadQueue.prioritize(cluster, priorityProxyWaiting)
}

// AwaitCluster waits until one member cluster is served up to an index. If the cluster is not loaded yet, the call
// raises its priority. If the cluster name is "", AwaitCluster waits only until the clusters that are loaded already
// are served up to the index.
func (p *Pipeline) AwaitCluster(ctx context.Context, cluster string, index uint64) error {
	if loaded := p.loadQueue.prioritize(cluster, priorityTaskWaiting); loaded != nil {
		select {
		case <-loaded:
		case <-ctx.Done():
			return fmt.Errorf("this replica has just started, and is loading member cluster %q: %w", cluster, ctx.Err())
		}
	}
	return p.await(ctx, index, false)
}
