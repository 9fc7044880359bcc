package shard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Proposer proposes a command to the log and returns its typed result.
type Proposer interface {
	Propose(ctx context.Context, cmd store.Command) (store.Result, error)
}

// maxEntry is the maximum size of one proposal in bytes.
const maxEntry = 256 << 10

// compileShare is how many bytes of routes are compiled for one namespace before the others get their turn: tens of
// milliseconds of work. A change to one Service can affect thousands of routes.
const compileShare = 1 << 20

var errFenced = errors.New("the shard has another owner or epoch")

// Controller compiles one shard. It holds a queue of events, a compiler, and the operations that are still to be
// proposed. mu guards the fields from queue to tooLarge; the fields after wake belong to the goroutine that calls run.
type Controller struct {
	shard    store.Shard
	session  string
	db       *store.Store
	propose  Proposer
	compiler *translate.Compiler
	revision int // of the compiler
	guard    Guard
	log      *slog.Logger
	count    func(routes int)
	hears    func() bool // whether the changes of the cluster reach this session
	manager  *Manager
	ticket   ticket // of its epoch
	standsIn bool   // it compiles only endpoints, for another session's shard (standin.go)

	followsMarks atomic.Bool   // it may be behind, so new marks must wake it
	current      atomic.Bool   // the first sweep of this controller is committed, and its endpoints are not behind
	keeps        atomic.Bool   // it may keep a policy (policies.go)
	reconsiders  atomic.Bool   // its kept policies must be checked again
	following    atomic.Bool   // its endpoints are committed and not behind, whatever other records wait for
	committed    atomic.Uint64 // index of its last proposal

	mu       sync.Mutex
	queue    []event.Event
	queued   time.Time          // when the first event in queue arrived
	dirty    map[store.Key]bool // backends and secrets of this shard whose referrers may have changed
	earlier  map[store.Key]bool // routes whose earlier contents may have changed
	resync   bool               // check all references again, then sweep
	draining bool               // the shard is to move to another session
	drained  bool               // draining, and the last proposal has returned
	held     Held               // deletions that an operator must release; Reason "" = none
	waiting  waiting
	released string                // ID of the deletions that an operator has released
	keptFor  map[event.Ref]keptFor // by kept policy
	tooLarge map[store.Key]bool    // records that the log refused
	wake     chan struct{}

	level         int // the format level that the compiler writes
	watermarks    watermarks
	paused        bool
	postponed     []store.Key // records whose earlier contents must be read again when nothing holds them any more
	outdated      []outdatedRollback
	seq           uint64
	sending       sync.WaitGroup // proposals in flight
	sent          proposal
	stamped       int                     // revision of the compiler that wrote the records; see store.Shard.Compiler
	recompiled    map[*store.Content]bool // pending contents that differ only by the compiler
	swept         bool
	again         bool // sweep again, although swept is set
	changed       bool // events have arrived since the last sweep
	sweepReported bool // the group knows that the shard was swept (store.Shard.Swept)
	pending       *pending
	authors       map[event.Ref]string // who made the changes that still have to be proposed, as far as known
	unproposed    time.Time            // when the oldest event arrived whose result is not proposed yet; zero = none
	onDemand      onDemand
	policies      map[event.Ref]*event.Compact // the AccessPolicies that the compiler has
	kept          map[event.Ref]*keptPolicy
	confirmed     map[store.Key]bool // records whose deletion an operator has released
	restored      map[event.Ref]bool // deleted policies that were restored from the log
	doubts        doubts             // as of the last event
	placed        map[store.Key]bool // records for which a placeholder was proposed
	// mayExist reports whether the object of a record exists in the cluster, or may exist, as far as this session
	// knows.
	mayExist func(record.Key) bool
	lender   *cache // from which the compiler borrows
	fastPath fastPath
	turn     turn
	over     <-chan struct{} // the Done channel of the context of run
}

func newController(shard store.Shard, m *Manager) *Controller {
	c := &Controller{
		sweepReported: shard.Swept, revision: m.cfg.Revision, stamped: revision(shard.Compiler),
		shard: shard, session: m.cfg.Session, db: m.cfg.Store, propose: m.cfg.Proposer, guard: m.cfg.Guard,
		log:     m.cfg.Logger.With("shard", shard.ID, "cluster", shard.Cluster, "epoch", shard.Epoch),
		count:   func(n int) { m.compiled.Add(uint64(n)) },
		hears:   func() bool { return m.cfg.Hears == nil || m.cfg.Hears(shard.Cluster) },
		manager: m,
		dirty:   map[store.Key]bool{}, wake: make(chan struct{}, 1), resync: true,
		tooLarge: map[store.Key]bool{}, pending: newPending(), authors: map[event.Ref]string{},
		fastPath: newFastPath(), turn: turn{all: m.turns}, placed: map[store.Key]bool{},
		earlier: map[store.Key]bool{}, level: m.cfg.Store.Level(),
		policies: map[event.Ref]*event.Compact{}, kept: map[event.Ref]*keptPolicy{}, restored: map[event.Ref]bool{},
		confirmed: map[store.Key]bool{},
	}
	if m.cfg.SendEndpoints != nil {
		c.fastPath.send = func(all []EndpointUpdate) {
			marks := c.lender.extent().marks
			for i := range all {
				all[i].Epoch, all[i].After, all[i].Marks = shard.Epoch, c.seq, marksOf(all[i].Key, marks)
			}
			m.cfg.SendEndpoints(all)
		}
	}
	c.onDemand = newOnDemand(m.requestFunc(c))
	c.compiler = translate.New(c.compilerConfig())
	return c
}

func (c *Controller) compilerConfig() translate.Config {
	cfg := c.manager.CompilerConfig(c.shard.Cluster)
	cfg.OnDemand = c.onDemand.request != nil
	cfg.Level = c.level
	cfg.NamespaceBudget = compileShare
	cfg.MayGoOn = c.mayGoOn
	cfg.Owns = func(ns string) bool { return Contains(c.shard, ns) }
	cfg.Lookup = func(id event.Ref) *event.Compact { return c.lender.get(id) }
	cfg.Slices = func(namespace, service string) []event.Event { return c.lender.slices(namespace, service) }
	return cfg
}

func (c *Controller) signal() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// relevantEvents returns the events that can affect a record of this shard.
func (c *Controller) relevantEvents(events []event.Event) []event.Event {
	other := func(e event.Event) bool { return !c.isRelevant(e.Ref()) }
	if !slices.ContainsFunc(events, other) {
		return events
	}
	var own []event.Event
	for _, e := range events {
		if !other(e) {
			own = append(own, e)
		}
	}
	return own
}

// isRelevant reports whether an object can affect a record of this shard.
func (c *Controller) isRelevant(id event.Ref) bool {
	if c.standsIn && id.Kind != "" && !slices.Contains(endpointKinds, id.Kind) {
		return false
	}
	if id.Kind == "Namespace" && id.Name != "" {
		return Contains(c.shard, id.Name)
	}
	return !translate.Local(id.Kind) || id.Name == "" || id.Namespace == "" && id.Name == event.Any ||
		Contains(c.shard, id.Namespace)
}

// deliver queues events; it never blocks.
func (c *Controller) deliver(events []event.Event) {
	c.mu.Lock()
	if len(c.queue) == 0 {
		c.queued = time.Now()
	}
	c.queue = append(c.queue, events...)
	c.mu.Unlock()
	c.signal()
}

// referrersChanged takes keys whose referrers may have changed, and marks those of this shard to be checked.
func (c *Controller) referrersChanged(keys []store.Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range keys {
		if c.shard.Covers(k) {
			c.dirty[k] = true
			c.signal()
		}
	}
}

// restartSweep makes the controller check all references again, and then compare its records with the store.
func (c *Controller) restartSweep() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.resync = true
	c.signal()
}

func (c *Controller) drain() {
	c.mu.Lock()
	c.draining = true
	c.mu.Unlock()
	c.signal()
}

func (c *Controller) setDrained() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drained = true
}

func (c *Controller) isDrained() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.drained
}

// take empties the inbox.
func (c *Controller) take() (events []event.Event, dirty map[store.Key]bool, resync, draining bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.queue) > 0 && c.unproposed.IsZero() {
		c.unproposed = c.queued
	}
	events, dirty, resync = c.queue, c.dirty, c.resync
	c.queue, c.dirty, c.resync = nil, map[store.Key]bool{}, false
	return events, dirty, resync, c.draining
}

// run compiles events and proposes the results until ctx ends or a proposal is fenced. It keeps compiling while a
// proposal is in flight: without a quorum no proposal returns, but endpoints must still be sent ahead of the log. A
// shard that is to move counts as drained once its last proposal has returned. From then on, run proposes nothing, but
// still sends endpoints ahead of the log until the table assigns the shard to another session, which cannot happen
// without a quorum.
func (c *Controller) run(ctx context.Context) error {
	c.over = ctx.Done()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		next, err := c.work(ctx)
		if ctx.Err() != nil {
			return c.stop(ctx)
		}
		if err != nil {
			return err
		}
		if next >= 0 {
			timer.Reset(next)
		}
		select {
		case <-ctx.Done():
			return c.stop(ctx)
		case res := <-c.sent.result:
			if res.err != nil {
				return res.err
			}
			c.done(c.sent.ops)
			c.committed.Store(max(c.committed.Load(), res.index))
			c.noteCurrent(c.sent)
			c.reconsider(ctx, res)
			c.sweepReported = c.sweepReported || c.sent.swept
			c.sent = proposal{}
		case <-c.wake:
		case <-timer.C:
		}
	}
}

// stop waits for the proposal in flight, and returns the error of ctx.
func (c *Controller) stop(ctx context.Context) error {
	if c.sent.result != nil {
		if res := <-c.sent.result; res.err != nil {
			c.log.Debug("the last proposal before releasing a shard failed", "err", res.err)
		}
	}
	return ctx.Err()
}

// work compiles the queued events, sweeps if necessary, and proposes the next batch. The caller must call it again
// after next, or earlier if an event arrives. A negative next leaves the previous deadline in place.
func (c *Controller) work(ctx context.Context) (next time.Duration, err error) {
	c.turn.begin()
	defer c.turn.end()
	c.followsMarks.Store(true)
	c.keeps.Store(true)
	view := c.lender.extent() // before take, which then returns all events that the marks stand for
	c.lender.mu.Lock()        // The doubts must be those of the last event.
	events, dirty, resync, draining := c.take()
	c.doubts = c.lender.doubts
	reconsiders := c.reconsiders.Swap(false)
	c.lender.mu.Unlock()
	events = c.keepPolicies(events, reconsiders)
	if draining && c.sent.result == nil {
		c.setDrained()
	}
	c.compile(events, dirty, resync)
	c.followLevel()
	c.changed = c.changed || len(events) > 0
	first := c.watermarks.unreached == nil
	caughtUp := view.synced && c.compare(view, time.Now())
	if caughtUp && c.changed { // Nothing of the older copy may remain pending.
		c.addOutput(c.compiler.Finish())
		c.again = true
	}
	if caughtUp || first && view.synced {
		c.reconsiderKept()
	}
	c.followPause()
	if c.compiler.HasPending() {
		c.signal()
	}
	if reconsiders {
		undecided, held := c.lostPolicies()
		c.again = c.again || len(undecided) > 0 && !held
	}
	c.again = c.again || resync || c.mustReconsider(len(events) > 0)
	if view.synced && (!c.swept || c.again) && c.sent.result == nil {
		// A sweep compares with the store, which lacks the operations in flight.
		c.addOutput(c.compiler.Finish())
		if ctx.Err() != nil { // the compiler has stopped early, and lacks objects
			return -1, nil
		}
		if err := c.sweep(); err != nil {
			return -1, err
		}
		c.swept, c.again, c.changed = true, false, false
		c.turn.quiet.Store(false)
	}
	if !c.swept || ctx.Err() != nil {
		return -1, nil
	}
	return c.write(ctx, draining)
}

// write sends endpoints ahead of the log, and proposes the next batch. Its results are those of work.
func (c *Controller) write(ctx context.Context, draining bool) (next time.Duration, err error) {
	if err := c.compileEarlier(); err != nil {
		return -1, err
	}
	if c.hasStrayed() {
		c.signal()
		return -1, nil
	}
	c.endOutdated(ctx)
	now := time.Now()
	if !c.hears() {
		c.fastPath.sentAt = now // replicas take what is sent again as current
		c.onDemand.progress = now
	}
	c.fastPath.publish(now, c.pending, func(k store.Key) bool { return !c.isBehind(k) && c.known(k) })
	if c.sent.result == nil && !draining {
		p := c.batch(now)
		if (p.all || len(p.ops) == 0) && len(c.watermarks.behind) == 0 {
			p.ops = append(c.placeholders(now, p.ops), p.ops...)
		}
		c.sent = c.send(ctx, p)
		if (p.all || len(p.ops) == 0) && !c.compiler.HasPending() {
			c.unproposed = time.Time{}
		}
		if p.all {
			clear(c.authors)
		}
		if c.sent.result == nil {
			c.noteCurrent(p)
		}
	}
	next = cmp.Or(c.fastPath.next(now, c.pending), time.Hour)
	if len(c.onDemand.held) > 0 {
		next = min(next, answerPatience/10)
	}
	if c.paused || len(c.watermarks.behind) > 0 { // to list again, or to notice the end of the pause
		next = min(next, time.Second)
	}
	return next, nil
}

// mayGoOn yields to other controllers, and reports whether this one may continue.
func (c *Controller) mayGoOn() bool {
	c.turn.pass()
	select {
	case <-c.over:
		return false
	default:
		return true
	}
}

// known reports whether the store has a record, and its pending operation does not wait for a requested object.
func (c *Controller) known(k store.Key) bool {
	if c.onDemand.held[k] {
		return false
	}
	r, err := c.db.Get(k)
	return err == nil && r != nil
}

// proposal is a batch in flight; changes that arrive in the meantime go into the next one.
type proposal struct {
	ops     []store.Op
	swept   bool        // the batch completes the first sweep
	all     bool        // the store has every record after the batch, as far as a sweep waits for them (placeholder.go)
	current bool        // the store has all endpoints after the batch, and none of them is behind
	result  chan result // nil = nothing is in flight

	following bool // like current, but other records may still wait for requested objects
}

// result is the outcome of a proposal.
type result struct {
	index   uint64      // of the log entry
	refused []store.Key // records that were not deleted, because others referred to them
	err     error
}

// reconsider checks the references to records whose deletion was refused, as soon as this replica's store has applied
// the proposal: the references may have disappeared before the result arrived.
func (c *Controller) reconsider(ctx context.Context, res result) {
	if len(res.refused) == 0 {
		return
	}
	go func() {
		if c.db.WaitApplied(ctx, res.index) == nil {
			c.referrersChanged(res.refused)
		}
	}()
}

// compile feeds the compiler. Its output is not proposed before the first sweep, because unknown does not mean absent.
func (c *Controller) compile(events []event.Event, dirty map[store.Key]bool, resync bool) {
	events = c.onDemand.observe(events)
	for _, e := range events {
		if delete(c.authors, e.Ref()); e.By != "" {
			c.authors[e.Ref()] = strings.ToValidUTF8(e.By, "?") // the log accepts no other text, and a file may have any name
		}
	}
	if len(events) > 0 || c.compiler.HasPending() {
		c.addOutput(c.compiler.Apply(events))
	}
	c.addOutput(c.compiler.UpdateReferenced(c.references(dirty, resync)))
	c.onDemand.update(c.compiler)
}

// references reports, for the given keys of this shard, whether any record refers to them; resync adds all keys. It
// also retries deletions that were refused.
func (c *Controller) references(keys map[store.Key]bool, resync bool) map[store.Key]bool {
	if resync {
		for _, k := range slices.Concat(c.db.Referenced(c.shard), c.compiler.Referenced()) {
			keys[k] = true
		}
	}
	out := make(map[store.Key]bool, len(keys))
	for k := range keys {
		out[k] = c.db.IsReferenced(k)
		if !out[k] && c.swept {
			c.retryDelete(k)
		}
	}
	return out
}

// retryDelete deletes a record from the store if the compiler no longer produces it.
func (c *Controller) retryDelete(k store.Key) {
	if _, ok := c.compiler.Record(k); ok {
		return
	}
	if r, err := c.db.Get(k); err == nil && r != nil {
		c.add(store.Op{Key: k})
	}
}

// add adds an operation to those that still have to be proposed.
func (c *Controller) add(op store.Op) {
	if op.Key.Kind == record.KindEarlier {
		c.addEarlier(op)
		return
	}
	c.pending.set(op)
	c.fastPath.changed(op)
}

// addOutput adds the changes that the compiler returned to the pending operations.
func (c *Controller) addOutput(out translate.Output) {
	if out.UnknownChanged {
		c.swept = false
	}
	c.count(out.Compiled)
	for _, p := range out.Puts {
		c.add(putOp(p))
	}
	for _, d := range out.Deletes {
		c.add(store.Op{Key: d})
	}
}

func putOp(p translate.Put) store.Op {
	return store.Op{Key: p.Key, Content: new(p.Content())}
}

// sweep compares the compiler's records with those in the store. A new owner does this first, once the cluster is
// synced. It proposes only what differs, and deletes records whose objects no longer exist, if the guard allows it.
func (c *Controller) sweep() error {
	want := c.compiler.Records()
	keep := map[record.Key]bool{}
	for _, k := range c.compiler.Quarantined() {
		keep[k] = true
	}
	var gone, unserved []store.Key
	recompiling, recompiled := c.recompiling(), map[store.Key]bool{}
	c.pending.clear()
	c.recompiled = map[*store.Content]bool{}
	own := func(namespace string) bool { return Contains(c.shard, namespace) }
	err := c.db.ScanNamespaces(c.shard.Cluster, own, func(r *store.Record) error {
		runtime.Gosched() // not mayGoOn: waiting for a turn inside a read transaction can deadlock
		if hasEarlier(r) {
			c.earlierChanged(r.Key)
		}
		p, ok := want[r.Key]
		if ok { // Its object may have come back before a confirmed deletion was sent.
			delete(c.confirmed, r.Key)
		}
		switch {
		case !ok && r.Absent:
		case !ok && c.compiler.Unserved(r.Key):
			unserved = append(unserved, r.Key)
		case !ok && (keep[r.Key] || c.compiler.Unknown(r.Key) || !r.Key.Kind.Known()):
		case !ok && record.IsPlaceholder(r.Cur.Payload) && c.compiler.Wants(r.Key):
		case !ok:
			gone = append(gone, r.Key)
		case c.fastPath.sent[r.Key] != nil:
			// Other content was sent ahead of the log: only a proposal tells all replicas that it is outdated.
		case record.Hash(p.Payload) == r.Cur.Hash && slices.Equal(p.Refs, r.Cur.Refs):
			delete(want, r.Key)
		case recompiling:
			recompiled[r.Key] = sameObject(r.Key.Kind, p.Payload, r.Cur.Payload)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("comparing the shard's records with the store: %w", err)
	}
	if c.restoreLost(gone) {
		return c.sweep()
	}
	for _, p := range want {
		op := putOp(p)
		if recompiled[p.Key] {
			c.recompiled[op.Content] = true
		}
		c.add(op)
	}
	if err := c.deleteOrHold(gone, unserved); err != nil || !c.reconsiderKept() {
		return err
	}
	return c.sweep()
}

var endpointKinds = append(kinds.Names(kinds.OwnEndpoints), "EndpointSlice")

// batch returns the next operations. Their order ensures that no record ever refers to a missing one: a record is
// written before the records that refer to it, and deleted after them. It leaves out those that wait for a watermark,
// the end of a pause or a requested object, and endpoints that the log committed less than resendEvery ago.
func (c *Controller) batch(now time.Time) proposal {
	behind, paused, unanswered, waiting := false, false, false, c.waitingNamespaces()
	endpointsBehind := c.isBehindIn(endpointKinds...)
	endpointsWait := false
	ops, left := c.pending.choose(func(op store.Op) bool {
		switch {
		case c.isBehind(op.Key) || waiting[op.Key.Namespace] && c.losesAccess(op) || c.losesCredentials(op):
			behind, endpointsBehind = true, endpointsBehind || isEndpoints(op)
		case c.paused && !c.passesPause(op):
			paused = true
		case c.onDemand.held[op.Key]:
			unanswered = unanswered || !c.waived(now, op.Key)
			endpointsWait = endpointsWait || isEndpoints(op)
		default:
			return !c.fastPath.delays(now, op)
		}
		return false
	})
	p := proposal{ops: ops, all: !left && !unanswered}
	if !c.sweepReported {
		p.all = p.all && !paused && len(c.watermarks.behind) == 0
	}
	p.current = p.all && !endpointsBehind
	p.following = c.sweepReported && !left && !endpointsBehind && !endpointsWait
	p.all = p.all && !behind && !paused
	return p
}

// send proposes a batch if there is one, and returns without waiting for the result. One that completes the first sweep
// or a recompilation is proposed even if it is empty.
func (c *Controller) send(ctx context.Context, p proposal) proposal {
	ops, all, swept := p.ops, p.all, p.all && !c.sweepReported
	if len(ops) == 0 && !swept && !(all && c.recompiling()) {
		return proposal{}
	}
	marks := c.changedMarks()
	c.watermarks.proposed(marks)
	c.seq++
	cmd := store.Command{Put: &store.PutCommand{Proposer: c.session, Shard: c.shard.ID, Epoch: c.shard.Epoch, Seq: c.seq,
		Ops: ops, Swept: swept, Time: time.Now().Unix(), By: c.authorsOf(ops), Marks: marks}}
	c.stamp(cmd.Put, all)
	c.addTimes(cmd.Put, time.Now())
	p.swept, p.result = swept, make(chan result, 1)
	c.sending.Go(func() { p.result <- c.put(ctx, cmd) })
	return p
}

// authorsOf returns who changed the objects of operations, or nil if that is unknown for all of them.
func (c *Controller) authorsOf(ops []store.Op) (out []string) {
	if len(c.authors) == 0 {
		return nil
	}
	for _, op := range ops {
		kind, namespace, name := translate.ObjectOf(op.Key)
		out = append(out, c.authors[event.Ref{Kind: kind, Namespace: namespace, Name: name}])
	}
	return out
}

// put retries a proposal until there is a result. Retries are idempotent by (shard, epoch, seq).
func (c *Controller) put(ctx context.Context, cmd store.Command) result {
	for {
		res, err := c.propose.Propose(ctx, cmd)
		switch {
		case ctx.Err() != nil:
			return result{err: ctx.Err()}
		case err != nil:
			c.log.Debug("proposal not accepted yet", "err", err)
			if !sleep(ctx, 50*time.Millisecond) {
				return result{err: ctx.Err()}
			}
			continue
		case res.Code == store.CodeFenced:
			return result{err: errFenced}
		case res.Code == store.CodeDuplicate: // the answer with the refusals was lost
			res.Refused = deletions(cmd.Put.Ops)
		}
		c.recordTooLarge(cmd.Put.Ops, res.TooLarge)
		return result{index: res.Index, refused: res.Refused}
	}
}

// deletions returns the keys of the records that operations delete.
func deletions(ops []store.Op) (keys []store.Key) {
	for _, op := range ops {
		if op.Content == nil {
			keys = append(keys, op.Key)
		}
	}
	return keys
}

// recordTooLarge records which records the log refused for their size. The compiler checks the size first and reports
// it in the object's status, so a refusal here is a bug in the compiler.
func (c *Controller) recordTooLarge(ops []store.Op, tooLarge []store.Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, op := range ops {
		delete(c.tooLarge, op.Key)
	}
	for _, k := range tooLarge {
		c.log.Error("a record is too large for the log: it keeps its last good content", "record", k.String())
		c.tooLarge[k] = true
	}
}

// problems returns the objects whose records the log refused, and the deleted policies that have been kept too long.
func (c *Controller) problems() (out []Problem) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for k := range c.tooLarge {
		kind, namespace, name := translate.ObjectOf(k)
		out = append(out, Problem{Cluster: k.Cluster, Object: kind + " " + namespace + "/" + name,
			Message: fmt.Sprintf(
				"its last change is not served, because it compiles to more than %d bytes: split the object",
				store.MaxRecord)})
	}
	out = append(out, c.keptProblems()...)
	slices.SortFunc(out, func(a, b Problem) int { return cmp.Compare(a.Object, b.Object) })
	return out
}

// done removes committed operations from pending, unless newer ones have replaced them. A deletion that a reference
// prevented is retried when the reference disappears.
func (c *Controller) done(ops []store.Op) {
	now := time.Now()
	for _, op := range ops {
		c.fastPath.committed(now, op)
		if op.Content == nil {
			delete(c.placed, op.Key)
			delete(c.confirmed, op.Key)
		}
		if p, ok := c.pending.ops[op.Key]; ok && p.Content == op.Content {
			c.pending.remove(op.Key)
		}
	}
}

func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return true
	}
}
