package shard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/retry"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Config configures a Manager.
type Config struct {
	Session   string // this session: replica ID, "@", boot number
	Store     *store.Store
	Proposer  Proposer
	Translate translate.Config // Cluster, Owns, SlicesFollow and Addresses are set for each shard
	Guard     Guard
	Revision  int // of the compiler; 0 = translate.Revision
	// Want returns the function that tells the source of a member cluster which objects are requested by name; each
	// call replaces the complete list. nil = the source delivers every object without a request.
	Want func(cluster string) func(wanted []event.Ref)
	// Request replaces Want if it is set. Its function gets only the changes of the list.
	Request func(cluster string) func(added, dropped []event.Ref)
	// SlicesFollow reports whether a cluster has a controller that creates EndpointSlices
	// (translate.Config.SlicesFollow); nil = none has.
	SlicesFollow func(cluster string) bool
	// Addresses returns the addresses of Gateways of a cluster whose status has none (translate.Config.Addresses); nil
	// = none are known.
	Addresses func(cluster string) []string
	Logger    *slog.Logger
	// Hears reports whether changes of a member cluster currently reach this session; nil = they always do.
	Hears func(cluster string) bool
	// CatchUp returns nil once the source of a member cluster has delivered every change that the cluster had when
	// CatchUp was called (member.Prover). It is called for sources without marks, and urgent is nil. nil = what Observe
	// gets is always current.
	CatchUp func(ctx context.Context, cluster string, urgent <-chan struct{}) error
	// Relist is CatchUp for one place of a source with marks (member.Marking); nil = only marks count.
	Relist func(ctx context.Context, cluster string, place record.Place) error
	// Doubts returns the routes, Gateways and ListenerSets that the source of a member cluster has delivered, but that
	// may have been deleted; see kube.Source.Doubts. ObserveMarked calls it. nil = there are none.
	Doubts func(cluster string) map[event.Ref]time.Time
	// SentAhead returns the endpoints of a shard that earlier owners have sent ahead of the log, and that are still
	// served; nil = there are none.
	SentAhead func(store.Shard) []EndpointUpdate
	// Paused reports whether a member cluster is paused, so that only its endpoints may change; nil = none is.
	Paused func(cluster string) bool
	// SendEndpoints sends endpoints ahead of the log, without blocking; nil = endpoints travel only through the log.
	SendEndpoints func([]EndpointUpdate)
	// StandIn runs concurrently with Manager.Run until ctx ends, and may be nil. It may call compile for any shard, to
	// keep the shard's endpoints current without owning it. served holds the payloads of the endpoints records to
	// watch. Until its ctx ends, compile calls serve with newer payloads, and says whether this session's copy has
	// reached the watermarks.
	StandIn func(ctx context.Context, compile func(ctx context.Context, s store.Shard, served map[store.Key][]byte,
		serve func(changed []EndpointUpdate, current bool)))
	// Corrupt is called when a controller finds a record that fails its checksum; nil = ignored.
	Corrupt func(error)
}

// Manager runs one Controller for each shard that this session owns, and stops it when ownership ends.
type Manager struct {
	cfg      Config
	compiled atomic.Uint64

	failures atomic.Uint64

	mu      sync.Mutex
	caches  map[string]*cache
	running map[uint64]*running
	table   uint64 // version of the shard table that running follows
	rates   changeRates

	ending  []ending
	life    context.Context // of Run
	listing sync.WaitGroup
	turns   *turns
	asking  sync.Mutex // held while a source is told of requests, so that it sees changes in order
}

type running struct {
	shard   store.Shard
	ctl     *Controller // replaced after a failure
	stopped string      // why no controller runs at the moment, "" = one runs
	cancel  context.CancelFunc
	done    chan struct{}
}

// NewManager returns a manager; Run starts it.
func NewManager(cfg Config) *Manager {
	cfg.Revision = cmp.Or(cfg.Revision, translate.Revision)
	return &Manager{cfg: cfg, caches: map[string]*cache{}, running: map[uint64]*running{}, turns: newTurns()}
}

// Failures returns how often a controller of this session ended although the session still owned its shard.
func (m *Manager) Failures() uint64 { return m.failures.Load() }

// Heartbeat returns what the leader needs to know about this session's shards.
func (m *Manager) Heartbeat() Heartbeat {
	b := Heartbeat{Session: m.cfg.Session, Taken: time.Now(), Applied: m.cfg.Store.Applied(), Drained: m.Drained(),
		Running: map[uint64]uint64{}, Compiler: m.cfg.Revision, Marks: map[string]record.Marks{}}
	_, shards := m.cfg.Store.Table()
	for _, shard := range shards {
		if shard.Owner == m.cfg.Session {
			b.Shards++
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range slices.Sorted(maps.Keys(m.caches)) {
		switch view := m.caches[c].extent(); {
		case m.cfg.Hears != nil && !m.cfg.Hears(c), m.caches[c].failure() != nil:
			b.Lost = append(b.Lost, c)
		case view.synced:
			b.Reads = append(b.Reads, c)
			if view.marks != nil {
				b.Marks[c] = m.caches[c].marksForLeader(view)
			}
		}
	}
	b.Table = m.table
	for id, r := range m.running {
		if r.stopped == "" {
			b.Running[id] = r.shard.Epoch
		}
	}
	return b
}

// Problems returns the shards that this session owns but does not compile, the objects whose changes the log refused,
// and the clusters whose changes wait because its copy may be old.
func (m *Manager) Problems() (out []Problem) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(m.running)) {
		r := m.running[id]
		out = append(out, r.ctl.problems()...)
		if r.stopped != "" {
			out = append(out, Problem{Cluster: r.shard.Cluster,
				Message: fmt.Sprintf("changes in some namespaces are not compiled (shard %d): %s", id, r.stopped)})
		}
	}
	return append(out, m.waits()...)
}

// Compiled returns the number of routes that this session has compiled.
func (m *Manager) Compiled() uint64 { return m.compiled.Load() }

// Observe processes events from a member cluster; synced means that every kind has been listed.
func (m *Manager) Observe(cluster string, events []event.Event, synced bool) {
	m.ObserveMarked(cluster, events, synced, nil)
}

// ObserveMarked is Observe for a source with marks (member.Marking).
func (m *Manager) ObserveMarked(cluster string, events []event.Event, synced bool, marks record.Marks) {
	var d doubts
	if m.cfg.Doubts != nil {
		d = m.cfg.Doubts(cluster)
	}
	m.cacheOf(cluster).observe(events, synced, marks, d)
}

// requester returns the function that requests objects by name from a cluster's source, or nil if the source delivers
// all objects without requests.
func (m *Manager) requester(cluster string) (request func(added, dropped []event.Ref)) {
	if m.cfg.Request != nil {
		request = m.cfg.Request(cluster)
	} else if m.cfg.Want != nil {
		if want := m.cfg.Want(cluster); want != nil {
			request = func(added, dropped []event.Ref) {
				all := m.cacheOf(cluster).requested()
				if len(added) > 0 && len(dropped) > 0 { // What is in both must be read again.
					isDropped := func(r event.Ref) bool { return slices.Contains(dropped, r) }
					want(slices.DeleteFunc(slices.Clone(all), isDropped))
				}
				want(all)
			}
		}
	}
	return request
}

// requestFunc is like requester, for one of the controllers that share the source.
func (m *Manager) requestFunc(c *Controller) func(added, dropped []event.Ref) {
	cluster := c.shard.Cluster
	request := m.requester(cluster)
	if request == nil {
		return nil
	}
	return func(added, dropped []event.Ref) {
		m.asking.Lock()
		defer m.asking.Unlock()
		request(m.cacheOf(cluster).updateRequests(c, added, dropped))
	}
}

// Object returns the last known state of an object, or nil if there is none.
func (m *Manager) Object(cluster, kind, namespace, name string) *event.Compact {
	return m.peek(cluster).get(event.Ref{Kind: kind, Namespace: namespace, Name: name})
}

// Weights returns the number of objects in each namespace of each synced cluster. With many namespaces, it
// may lack the last few changes.
func (m *Manager) Weights() map[string]map[string]uint64 {
	m.mu.Lock()
	caches := make(map[string]*cache, len(m.caches))
	for n, c := range m.caches {
		caches[n] = c
	}
	m.mu.Unlock()
	out := map[string]map[string]uint64{}
	for n, c := range caches {
		if w, synced := c.weights(); synced {
			out[n] = w
		}
	}
	return out
}

// ChangeRates returns what the changes of each namespace of each cluster cost in a minute; see changeRates.
func (m *Manager) ChangeRates() map[string]map[string]uint64 { return m.rates.perMinute(time.Now()) }

// Synced reports whether a cluster has been read completely.
func (m *Manager) Synced(cluster string) bool { return m.peek(cluster).isSynced() }

// Drained returns the shards that are ready to move, because their last proposal has returned, with their epochs.
func (m *Manager) Drained() map[uint64]uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := map[uint64]uint64{}
	for id, r := range m.running {
		if r.ctl.isDrained() {
			out[id] = r.shard.Epoch
		}
	}
	return out
}

func (m *Manager) cacheOf(cluster string) *cache {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.cacheLocked(cluster)
}

// peek returns the cache of a cluster, or an empty one that it does not keep: the name may come from any request.
func (m *Manager) peek(cluster string) *cache {
	m.mu.Lock()
	defer m.mu.Unlock()
	if c := m.caches[cluster]; c != nil {
		return c
	}
	return newCache()
}

// cacheLocked is cacheOf for a caller that holds mu.
func (m *Manager) cacheLocked(cluster string) *cache {
	c := m.caches[cluster]
	if c == nil {
		c = newCache()
		m.caches[cluster] = c
	}
	return c
}

// Forget drops what this session has read of a member cluster that it no longer reads. Otherwise the leader would cut
// the cluster into shards again as soon as they are removed.
func (m *Manager) Forget(cluster string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.forget(cluster)
}

// ForgetUnowned is Forget for a cluster that stays a member. It does nothing and returns false if this session compiles
// a shard of it. The source must have stopped, and must deliver all objects if it starts again.
func (m *Manager) ForgetUnowned(cluster string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range m.running {
		if r.shard.Cluster == cluster {
			return false
		}
	}
	m.forget(cluster)
	return true
}

func (m *Manager) forget(cluster string) {
	if c := m.caches[cluster]; c != nil {
		c.stopListing()
	}
	delete(m.caches, cluster)
}

// Run follows the shard table until ctx ends, then stops all controllers.
func (m *Manager) Run(ctx context.Context) {
	events, cancel := m.cfg.Store.Subscribe()
	defer cancel()
	defer m.listing.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	defer m.stopAll()
	m.mu.Lock()
	m.life = ctx
	clear(m.running) // a Run that has panicked has stopped them
	m.mu.Unlock()
	m.reconcile(ctx)
	if m.cfg.StandIn != nil {
		m.listing.Go(func() { m.cfg.StandIn(ctx, m.standIn) })
	}
	for {
		select {
		case <-ctx.Done():
			return
		case e := <-events:
			if e.TableMoved && e.Put == nil || e.Reset { // A put changes only the flags of shards, and no owner.
				m.reconcile(ctx)
			}
			if e.Reset || e.LevelRaised { // a higher level may allow what a controller has not written so far
				m.restartSweeps()
			}
			if e.ClustersMoved {
				m.wakeAll()
			}
			m.notifyReferrers(e)
			m.notifyEarlier(e)
			m.wakeKeepers(e)
			m.rates.observe(time.Now(), e.Changes)
		}
	}
}

// restartSweeps makes controllers compare all their records with the store, which has just been replaced.
func (m *Manager) restartSweeps() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range m.running {
		r.ctl.restartSweep()
	}
}

// wakeAll lets the controllers notice that a pause has begun or ended.
func (m *Manager) wakeAll() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range m.running {
		r.ctl.signal()
	}
}

// notifyReferrers tells controllers which of their keys may have gained or lost a referrer.
func (m *Manager) notifyReferrers(e store.Event) {
	var keys []store.Key
	for _, ch := range e.Changes {
		for _, r := range []*store.Record{ch.Was, ch.Record} {
			if r != nil {
				keys = slices.AppendSeq(keys, r.Refs())
			}
		}
	}
	m.referrersChanged(keys)
}

// referrersChanged makes controllers check whether these keys are still referenced.
func (m *Manager) referrersChanged(keys []store.Key) {
	if len(keys) == 0 {
		return
	}
	byCluster := map[string][]store.Key{}
	for _, k := range keys {
		byCluster[k.Cluster] = append(byCluster[k.Cluster], k)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range m.running {
		if own := byCluster[r.shard.Cluster]; len(own) > 0 {
			r.ctl.referrersChanged(own)
		}
	}
}

// reconcile starts and stops controllers to match the shards that this session owns.
func (m *Manager) reconcile(ctx context.Context) {
	version, shards := m.cfg.Store.Table()
	mine := map[uint64]store.Shard{}
	for _, r := range shards {
		if r.Owner == m.cfg.Session {
			mine[r.ID] = r
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.table = version
	for id, r := range m.running {
		want, ok := mine[id]
		switch {
		case !ok || want.Epoch != r.shard.Epoch:
			r.cancel()
			delete(m.running, id)
			m.ending = append(m.ending, ending{r.shard.Cluster, r.done})
		case want.Next != "":
			r.shard.Next = want.Next
			r.ctl.drain()
		}
	}
	m.ending = slices.DeleteFunc(m.ending, ending.isOver)
	var started []*running
	for id, r := range mine {
		if m.running[id] == nil {
			m.running[id] = &running{shard: r, done: make(chan struct{}), ctl: newController(r, m)}
			m.running[id].ctl.ticket = m.cacheLocked(r.Cluster).nextTicket()
			started = append(started, m.running[id])
		}
	}
	for _, r := range started { // Only now, so that one list serves all of them.
		m.start(ctx, r)
	}
}

// ending is a controller that was canceled, and may not have ended yet.
type ending struct {
	cluster string
	done    <-chan struct{}
}

func (e ending) isOver() bool {
	select {
	case <-e.done:
		return true
	default:
		return false
	}
}

// start runs the controller of a shard, once those of its cluster's earlier epochs have dropped their requests. It thus
// gets no Secret that was read before another owner wrote a newer one. The caller holds mu.
func (m *Manager) start(ctx context.Context, r *running) {
	ctx, r.cancel = context.WithCancel(ctx)
	c, earlier, cluster := m.cacheLocked(r.shard.Cluster), slices.Clone(m.ending), r.shard.Cluster
	go func() {
		defer close(r.done)
		for _, before := range earlier {
			if before.cluster == cluster {
				<-before.done
			}
		}
		m.keepRunning(ctx, r, c)
	}()
}

// After a failure, the next controller of a shard starts after retryPause, which doubles with each further failure. In
// the meantime, the failure is reported to the leader, which assigns the shard to another session if there is one.
const (
	retryPause    = time.Second
	maxRetryPause = time.Minute
)

// keepRunning runs controllers for a shard until ctx ends, which happens when this session loses the shard.
func (m *Manager) keepRunning(ctx context.Context, r *running, c *cache) {
	backoff := retry.Backoff{First: retryPause, Longest: maxRetryPause}
	for ctl := r.ctl; ; ctl = m.restart(r, ctl) {
		err := m.runOnce(ctx, ctl, c)
		if ctx.Err() != nil {
			return
		}
		m.failed(r, err)
		if !sleep(ctx, backoff.Next()) {
			return
		}
	}
}

// runOnce runs a controller until it returns or panics.
func (m *Manager) runOnce(ctx context.Context, ctl *Controller, c *cache) (err error) {
	ctl.mayExist, ctl.lender = c.mayExist, c
	c.join(ctl)
	defer c.leave(ctl)
	defer ctl.onDemand.dropAll()
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
			ctl.sending.Wait() // proposals in flight must not arrive after those of the next controller
		}
	}()
	return ctl.run(ctx)
}

// failed records that no controller runs for a shard that this session still owns.
func (m *Manager) failed(r *running, err error) {
	m.mu.Lock()
	r.stopped = strings.ToValidUTF8(err.Error()[:min(len(err.Error()), 1<<10)], "")
	m.mu.Unlock()
	if errors.Is(err, errFenced) { // the new table is on its way to this replica
		r.ctl.log.Info("stopped compiling a shard", "why", err)
		return
	}
	m.failures.Add(1)
	r.ctl.log.Error("compiling a shard failed: retrying, and moving it to another replica if there is one", "err",
		err)
	if m.cfg.Corrupt != nil && errors.Is(err, store.ErrCorrupt) {
		m.cfg.Corrupt(err)
	}
}

// restart creates the next controller of a shard. It continues the sequence of the previous one, because the state
// machine ignores numbers that it has already seen under this epoch.
func (m *Manager) restart(r *running, before *Controller) *Controller {
	next := newController(r.shard, m)
	next.seq, next.ticket = before.seq, before.ticket
	next.fastPath.seq, next.fastPath.sent = before.fastPath.seq, before.fastPath.sent
	m.mu.Lock()
	defer m.mu.Unlock()
	r.ctl, r.stopped = next, ""
	if r.shard.Next != "" {
		next.drain()
	}
	return next
}

func (m *Manager) stopAll() {
	m.mu.Lock()
	all := m.ending
	m.ending = nil
	for _, r := range m.running {
		r.cancel()
		all = append(all, ending{done: r.done})
	}
	m.mu.Unlock()
	for _, e := range all {
		<-e.done
	}
}
