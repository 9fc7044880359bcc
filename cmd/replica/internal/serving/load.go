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

// After a start, a replica loads the member clusters on its disk one by one, while it already follows the log. The
// clusters that somebody waits for come first. Changes of a cluster that has not been read yet are skipped, because it
// is read from the store later. Until a cluster is loaded, it is not complete (complete.go), and its proxies wait.

// loadAtOnce is the number of records after which a cluster that no proxy waits for yields to changes and to proxies.
const loadAtOnce = 512

// urgency orders the clusters that are not loaded yet.
type urgency int

const (
	unwanted urgency = iota
	wantedByTask
	wantedByProxy
	wantedByAll // the records that belong to no cluster
)

// atOnce returns how many records of a cluster are assembled in one step.
func (u urgency) atOnce() int {
	if u < wantedByProxy {
		return loadAtOnce
	}
	return math.MaxInt
}

// loading holds the clusters that are not loaded yet. Only the goroutine that applies changes modifies it, apart from
// the urgencies. It reads it without mu.
type loading struct {
	mu      sync.Mutex
	pending map[string]*pendingCluster // "" = the records that belong to no cluster
	order   []*pendingCluster          // of equally urgent ones, the first is loaded first

	stalls   atomic.Bool     // a step reads a cluster, or assembles more than loadAtOnce records
	complete map[string]bool // clusters that are complete in the store, but still have to wait
	borrowing
}

type pendingCluster struct {
	name    string
	urgency urgency       // guarded by loading.mu
	done    chan struct{} // closed once the cluster is served

	rest    []store.Change     // the records that were read, but are not assembled yet
	changed map[store.Key]bool // records that have changed since they were read; nil = they were not read
}

// begin makes clusters pending.
func (l *loading) begin(clusters []string) {
	l.pending, l.complete = map[string]*pendingCluster{}, map[string]bool{}
	for _, name := range append([]string{""}, clusters...) {
		l.pending[name] = &pendingCluster{name: name, done: make(chan struct{})}
		l.order = append(l.order, l.pending[name])
	}
	l.pending[""].urgency = wantedByAll
}

// want raises the urgency of a cluster. It returns a channel that is closed once the cluster is served, or nil if it
// is served already.
func (l *loading) want(cluster string, u urgency) <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.pending[cluster]
	if c == nil {
		c = l.pending[""]
		if c == nil {
			return nil
		}
	}
	if u > c.urgency {
		c.urgency = u
		l.order = append(slices.DeleteFunc(l.order, func(other *pendingCluster) bool { return other == c }), c)
	}
	return c.done
}

// wantFleet implements xds.Config.Loaded.
func (l *loading) wantFleet(fleet string) <-chan struct{} {
	cluster, _, _ := record.SplitName(fleet)
	return l.want(cluster, wantedByProxy)
}

// isPending reports whether a cluster is not served yet.
func (l *loading) isPending(cluster string) bool { return l.want(cluster, unwanted) != nil }

// next returns the most urgent cluster, or nil if none is left.
func (l *loading) next() (next *pendingCluster, u urgency) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.order {
		if next == nil || c.urgency > u {
			next, u = c, c.urgency
		}
	}
	return next, u
}

// remove forgets a cluster that is assembled.
func (l *loading) remove(c *pendingCluster) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.pending, c.name)
	l.order = slices.DeleteFunc(l.order, func(other *pendingCluster) bool { return other == c })
}

// restart forgets what was read of the pending clusters, because the state is built anew.
func (l *loading) restart() {
	for _, c := range l.pending {
		c.rest, c.changed = nil, nil
	}
	clear(l.complete)
	l.borrowing = borrowing{}
}

// takes reports whether a change at an index must be assembled now.
func (l *loading) takes(k store.Key, index uint64) bool {
	if asOf, ok := l.borrowed[k]; ok {
		return index > asOf
	}
	c := l.pending[k.Cluster]
	if c != nil && c.changed != nil {
		c.changed[k] = true
	}
	return c == nil || c.changed != nil
}

// prepare checks records, and notes which clusters are to be loaded.
func (p *Pipeline) prepare(records []*store.Record) error {
	p.logged, p.advanced, p.rebuilt = map[store.Key]logged{}, make(chan struct{}), make(chan struct{}, 1)
	p.confirming.doubted = make(chan struct{}, 1)
	p.events, p.cancel = p.db.Subscribe()
	p.from, p.served = p.db.Applied(), p.db.Applied()
	p.state, p.drained = p.newState()
	p.fleets, p.missedStep = map[string]uint64{}, map[string]bool{}
	p.uncommitted = map[store.Key]ahead{}
	p.loading.begin(p.db.ClustersWithRecords())
	p.finish(CompleteClusters(p.db)...)
	for i := 0; p.check != nil && i < len(records); i++ {
		if err := p.check(records[i]); err != nil {
			return fmt.Errorf("reading the route store: %w", err)
		}
	}
	return nil
}

// Load loads all clusters before Run is called. Without it, Run loads them. After an error, it leaves the rest to Run.
func (p *Pipeline) Load() {
	for c, _ := p.loading.next(); c != nil; c, _ = p.loading.next() {
		if err := p.load(context.Background(), c, math.MaxInt); err != nil {
			p.log.Error("a member cluster is not served", "cluster", c.name, "err", err)
			c.rest, c.changed = nil, nil // It must be read again.
			return
		}
	}
}

// load takes one step towards serving a cluster: it reads its records, or assembles some of them.
func (p *Pipeline) load(ctx context.Context, c *pendingCluster, most int) error {
	n := min(len(c.rest), most)
	p.loading.stalls.Store(n > loadAtOnce || c.changed == nil)
	defer p.loading.stalls.Store(false)
	if c.changed == nil {
		return p.read(ctx, c)
	}
	records := slices.DeleteFunc(c.rest[:n], func(r store.Change) bool {
		_, borrowed := p.loading.borrowed[r.Key]
		return borrowed || c.changed[r.Key]
	})
	c.rest = c.rest[n:]
	p.mu.Lock()
	defer p.mu.Unlock()
	changes, err := p.changesOf(records)
	if err != nil {
		return err
	}
	clear(records) // The rest shares their array.
	p.publish(span{first: p.served}, p.state.Apply(changes))
	if len(c.rest) == 0 {
		p.finishLoading(c)
	}
	return nil
}

// read reads the records of a cluster, and brings all that is assembled to the same index.
func (p *Pipeline) read(ctx context.Context, c *pendingCluster) error {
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
	if err := p.stepTo(ctx, index); err != nil {
		return err
	}
	if p.served == index { // A rebuild may have gone further.
		// Routes come last, so that each is evaluated only once.
		c.rest, c.changed = append(others, routes...), map[store.Key]bool{}
	}
	return nil
}

var errStoreClosed = errors.New("the route store is closed")

// stepTo serves the events up to an index that the store has, and no later ones.
func (p *Pipeline) stepTo(ctx context.Context, index uint64) error {
	var events []store.Event
	for at := p.served; at < index; {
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
	return p.step(events...)
}

// finishLoading records that a cluster is served. The caller holds mu.
func (p *Pipeline) finishLoading(c *pendingCluster) {
	p.loading.remove(c)
	if c.name == "" {
		p.finish(slices.Collect(maps.Keys(p.loading.complete))...)
	} else if p.loading.complete[c.name] {
		p.finish(c.name)
	}
	close(c.done)
	if len(p.loading.pending) == 0 {
		p.markServed(p.served)
		loop.Notify(p.rebuilt)
	}
}

// changesOf converts records to the input of assembly, and adds what they need of pending clusters. If there are
// deletions, the caller holds mu.
func (p *Pipeline) changesOf(records []store.Change) ([]assemble.Change, error) {
	changes := make([]assemble.Change, len(records))
	for i, r := range records {
		changes[i] = p.change(r)
	}
	borrowed, err := p.borrow(records)
	return newestOf(append(changes, borrowed...)), err
}

// Hurry makes a cluster the next one to be loaded, because a proxy waits for it.
func (p *Pipeline) Hurry(cluster string) { p.loading.want(cluster, wantedByProxy) }

// AwaitCluster waits until one member cluster is served up to an index. If the cluster is not loaded yet, the call
// raises its priority. If cluster is empty, AwaitCluster waits only for the clusters that are loaded already.
func (p *Pipeline) AwaitCluster(ctx context.Context, cluster string, index uint64) error {
	if loaded := p.loading.want(cluster, wantedByTask); loaded != nil {
		select {
		case <-loaded:
		case <-ctx.Done():
			return fmt.Errorf("this replica has just started, and is loading member cluster %q: %w", cluster, ctx.Err())
		}
	}
	return p.await(ctx, index, false)
}
