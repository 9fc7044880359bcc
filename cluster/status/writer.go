package status

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

const (
	settleDelay = 300 * time.Millisecond // delay of the first write after a change, to include changes that follow at once
	// How long the status of a route, a ListenerSet or a policy waits for ACKs, so that a healthy change causes only
	// one write even if proxies or replicas are busy.
	ackTimeout = time.Second
	// How long the status of a route or a ListenerSet waits instead in a burst, which is when at least burstSize others
	// wait for the same fleet. The proxies then get the changes in batches, which are seconds apart.
	burstTimeout = 15 * time.Second
	burstSize    = 16
	// How long an object whose generation is programmed stays so while proxies lag. They ACK a renewed certificate only
	// with all earlier changes, and a listener with 12,000 tenants is sent about twice a minute.
	lagTimeout = 45 * time.Second
	interval   = time.Second / 2 // in the long run, an object is written at most once per interval
	outage     = time.Second     // pause after a member cluster did not answer
	// The pause after a write that needs a repair first. A change of the object or of its record ends it.
	repairDelay = 5 * time.Minute
	// Number of writes of an object that need not be an interval apart: when it is pending, when it is live, and when its
	// author changes it again.
	burst    = 3
	parallel = 8 // concurrent writes to one member cluster
)

// StateReader provides the state that the writer reads. All methods may be called from any goroutine.
type StateReader interface {
	Gateway(record.Key) (assemble.GatewayStatus, bool)
	Route(record.Key) (assemble.RouteStatus, bool)
	Class(record.Key) (assemble.ClassStatus, bool)
	ListenerSet(record.Key) (assemble.ListenerSetStatus, bool)
	Policy(record.Key) (assemble.PolicyStatus, bool)
	Export(record.Key) (assemble.ExportStatus, bool)
	// Converged returns the convergence of a fleet on an index; part names the record whose rejection counts, "" = that
	// of any listener.
	Converged(fleet string, index uint64, part record.Key) Convergence
	// AckedIndex returns the index up to which every counted proxy of a fleet (see Convergence) has ACKed its updates, and
	// whether one of them rejects something. The index is 0 if no proxy is counted, and the highest number if all have
	// ACKed everything. It is called at most once per report, however many objects wait for the fleet.
	AckedIndex(fleet string) (index uint64, rejects bool)
	// Addresses returns the addresses at which a Gateway is reachable.
	Addresses(gateway record.Key) FleetAddresses
	Source(cluster string) member.Source
}

// Writer writes statuses while Run or RunCluster is running. Each member cluster has its own lane, so that a slow API
// server does not delay the status of other clusters.
type Writer struct {
	State       StateReader
	Controllers []string
	Logger      *slog.Logger
	Now         func() time.Time
	Written     func(record.Key) // called after each write, may be nil
	// Composed is called with each status that is composed, whether or not it has to be written, and with nil for an
	// object that is gone. It may be nil.
	Composed func(k record.Key, status any)
	// Features returns the features that the status of a GatewayClass of ours lists, sorted.
	Features func(assemble.ClassStatus) []gatewayv1.SupportedFeature

	reviewing atomic.Int64   // number of lanes that are being reviewed
	observing [16]sync.Mutex // see observe

	mu     sync.Mutex
	lanes  map[string]*lane
	opened chan struct{}
}

// NewWriter returns a Writer; Run starts it.
func NewWriter(f StateReader, controllers []string, log *slog.Logger) *Writer {
	return &Writer{State: f, Controllers: controllers, Logger: log, Now: time.Now, lanes: map[string]*lane{},
		opened: make(chan struct{}, 1)}
}

// Touch marks the records whose status may have changed.
func (w *Writer) Touch(keys []record.Key) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := w.Now()
	for _, k := range keys {
		w.laneOf(k.Cluster).touch(k, now, false)
	}
}

// laneOf returns the lane of a member cluster. The caller holds mu.
func (w *Writer) laneOf(cluster string) *lane {
	l := w.lanes[cluster]
	if l == nil {
		l = newLane()
		w.lanes[cluster] = l
		signal(w.opened)
	}
	return l
}

// Reported signals that a proxy of a fleet has reported, so that the objects that waited for its ACK are checked again.
// rejections means that it rejects something else than before, which may concern any object that waits for the fleet.
func (w *Writer) Reported(fleet string, rejections bool) {
	cluster, _, _ := record.SplitName(fleet)
	w.mu.Lock()
	defer w.mu.Unlock()
	if l := w.lanes[cluster]; l != nil {
		l.noteReport(fleet, rejections)
	}
}

// Acked signals that anything may have changed about the proxies of any fleet.
func (w *Writer) Acked() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, l := range w.lanes {
		l.reports.add(true)
		for fleet := range l.waiting {
			l.noteReport(fleet, true)
		}
	}
}

// Forget drops all marks after Run has ended, because the next writer checks every object.
//
// Deprecated: RunCluster drops the marks of its cluster when it ends.
func (w *Writer) Forget() {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.lanes)
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Run writes until ctx ends.
func (w *Writer) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	running := map[string]bool{}
	for {
		w.mu.Lock()
		for cluster, l := range w.lanes {
			if !running[cluster] {
				running[cluster] = true
				w.start(ctx, l, &wg)
			}
		}
		w.mu.Unlock()
		select {
		case <-ctx.Done():
			return
		case <-w.opened:
		}
	}
}

// RunCluster writes the statuses of one member cluster until ctx ends, in place of Run. It then drops the cluster's
// marks, because its next writer checks every object.
func (w *Writer) RunCluster(ctx context.Context, cluster string) {
	var wg sync.WaitGroup
	w.mu.Lock()
	w.start(ctx, w.laneOf(cluster), &wg)
	w.mu.Unlock()
	wg.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.lanes, cluster)
}

// start starts the tasks of a lane.
func (w *Writer) start(ctx context.Context, l *lane, wg *sync.WaitGroup) {
	wg.Go(func() { contain.Keep(ctx, w.Logger, "writing statuses", func(ctx context.Context) { w.run(ctx, l) }) })
	wg.Go(func() {
		contain.Keep(ctx, w.Logger, "reviewing statuses", func(ctx context.Context) { w.runReviews(ctx, l) })
	})
}

// run processes the queued objects of one lane until ctx ends.
func (w *Writer) run(ctx context.Context, l *lane) {
	var workers sync.WaitGroup
	defer workers.Wait()
	slots := make(chan struct{}, parallel)
	for {
		select {
		case slots <- struct{}{}:
		case <-ctx.Done():
			return
		}
		j, ok := w.next(ctx, l)
		if !ok {
			return
		}
		workers.Go(func() {
			w.release(l, j, w.process(ctx, l, j))
			<-slots
		})
	}
}

// job is a mark as a worker has taken it. A later Touch is about a change that is not composed yet, so it makes the
// mark due again.
type job struct {
	mark  *mark
	due   bool // false = one of its waits has ended
	since time.Time
	seen  reportCount // of the lane
}

// outcome says when an object has to be checked again.
type outcome struct {
	waits []wait        // when one of them ends
	again time.Duration // and after this time; 0 = never
}

// next waits for an object to process. It returns false if ctx ends.
func (w *Writer) next(ctx context.Context, l *lane) (job, bool) {
	for ctx.Err() == nil {
		w.endWaits(l)
		j, pause := w.take(l)
		if j.mark != nil {
			return j, true
		}
		var resume <-chan time.Time
		if pause > 0 {
			resume = time.After(pause)
		}
		select {
		case <-ctx.Done():
		case <-l.wake:
		case <-resume:
		}
	}
	return job{}, false
}

// endWaits queues the objects whose fleets have ACKed them, or have begun to reject something. It queries State without
// holding the lock, because State may be calling Touch at the same time.
func (w *Writer) endWaits(l *lane) {
	w.mu.Lock()
	reported := l.reported
	l.reported = map[string]bool{}
	w.mu.Unlock()
	for fleet, rejections := range reported {
		index, rejects := w.State.AckedIndex(fleet)
		if rejects && rejections {
			index = math.MaxUint64
		}
		w.mu.Lock()
		l.endWaits(fleet, index)
		w.mu.Unlock()
	}
}

// take returns the next job, if there is one. After a cluster did not answer, it returns how long to wait instead.
// Otherwise, thousands of objects would each be retried every second.
func (w *Writer) take(l *lane) (j job, pause time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now := w.Now(); now.Before(l.until) {
		return j, l.until.Sub(now)
	}
	if m := l.queue.pop(); m != nil {
		j = job{m, m.due, m.since, l.reports}
		m.due, m.busy = false, true
	}
	return j, 0
}

// process writes the status of an object, unless it is better to wait.
func (w *Writer) process(ctx context.Context, l *lane, j job) outcome {
	k := j.mark.key
	defer func() {
		if p := recover(); p != nil {
			// The other objects still get their status, and this one gets it when it changes.
			w.Logger.Error("composing a status failed: report this", "object", k, "panic", p, "stack",
				string(debug.Stack()))
		}
	}()
	want, known := w.observe(k)
	if !known {
		return outcome{}
	}
	if !j.due && len(want.waits) > 0 && !want.rejected { // a changed number of ACKs alone causes no write
		return outcome{waits: want.waits}
	}
	if pause := w.delay(l, j, want); pause > 0 {
		return outcome{waits: want.waits, again: pause}
	}
	waited := w.Now().Sub(j.since)
	want.lags = want.lags && waited < lagTimeout
	want.counting = k.Kind == record.KindGateway && j.due && waited < burstTimeout &&
		w.inBurst(l, wait{fleet: record.FleetName(k.Cluster, k.Namespace, k.Name)})
	wrote, err := w.write(ctx, k, want)
	switch {
	case errors.Is(err, errLagging):
		return outcome{waits: want.waits, again: lagTimeout - waited}
	case errors.Is(err, errCounting):
		return outcome{waits: want.waits, again: interval}
	}
	w.noteWrite(l, j.mark, wrote, err)
	if errors.Is(err, member.ErrHidden) {
		return outcome{again: repairDelay}
	}
	if err != nil {
		return outcome{waits: want.waits, again: interval}
	}
	return outcome{waits: want.waits}
}

// delay returns how long a write is put off, so that it includes what is about to follow, and keeps the object's pace.
func (w *Writer) delay(l *lane, j job, want composed) (pause time.Duration) {
	now, kind := w.Now(), j.mark.key.Kind
	switch {
	case !j.due || want.rejected:
	case want.lags && kind != record.KindGateway && w.inBurst(l, want.waits...),
		want.lacksSecret && (w.hasBacklog(l) || w.inBurst(l, wait{fleet: want.fleet})):
		pause = burstTimeout - now.Sub(j.since)
	case len(want.waits) > 0 && (kind == record.KindRoute || kind == record.KindListenerSet ||
		kind == record.KindPolicy):
		pause = ackTimeout - now.Sub(j.since)
	case len(want.waits) > 0 || want.pending:
		pause = settleDelay - now.Sub(j.since)
	}
	if lack := 1 - j.mark.pace.TokensAt(now); lack > 0 {
		pause = max(pause, time.Duration(lack*float64(interval)))
	}
	return pause
}

// inBurst reports whether many objects wait for the fleet of one of the waits.
func (w *Writer) inBurst(l *lane, waits ...wait) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(waits, func(x wait) bool {
		all := l.waiting[x.fleet]
		return all != nil && all.Len() >= burstSize
	})
}

// hasBacklog reports whether many changed objects wait for a worker, as they do in a burst if the API server is slow.
func (w *Writer) hasBacklog(l *lane) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return l.queue.changes.Len() >= burstSize
}

// noteWrite records the result of a write.
func (w *Writer) noteWrite(l *lane, m *mark, wrote bool, err error) {
	unavailable := errors.Is(err, member.ErrUnavailable)
	w.mu.Lock()
	reported := unavailable && !l.until.IsZero()
	if unavailable {
		l.until = w.Now().Add(outage)
	}
	if wrote {
		l.until = time.Time{}
		m.pace.AllowN(w.Now(), 1)
	}
	w.mu.Unlock()
	if err != nil && !errors.Is(err, member.ErrConflict) && !reported {
		w.Logger.Warn("writing a status failed, retrying", "object",
			fmt.Sprintf("%s %s/%s", m.key.Kind, m.key.Namespace, m.key.Name), "err", err)
	}
}

// release ends a job. It queues the mark again, lets it rest, or deletes it.
func (w *Writer) release(l *lane, j job, o outcome) {
	w.mu.Lock()
	defer w.mu.Unlock()
	m := j.mark
	touched := m.due
	if m.busy = false; o.again > 0 {
		m.due, m.since = true, j.since
	}
	if touched || len(o.waits) > 0 && j.seen.rejections != l.reports.rejections {
		l.enqueue(m)
		return
	}
	l.await(m, o.waits, j.seen.all)
	refill := time.Duration((burst - m.pace.TokensAt(w.Now())) * float64(interval))
	switch {
	case m.due:
		w.setTimer(m, o.again, func() { l.enqueue(m) })
	case len(m.waits) > 0:
	case refill > 0:
		w.setTimer(m, refill, func() { delete(l.dirty, m.key) })
	default:
		delete(l.dirty, m.key)
	}
}

// setTimer calls f with mu held, unless the mark is queued before. The caller holds mu.
func (w *Writer) setTimer(m *mark, after time.Duration, f func()) {
	var t *time.Timer
	t = time.AfterFunc(after, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if m.timer == t {
			f()
		}
	})
	m.timer = t
}

// composed contains what is needed to build a status once the present one has been read.
type composed struct {
	object    record.Object
	waits     []wait // fleets that do not run it yet
	lags      bool   // the fleets in waits have proxies, and only their ACKs are missing
	pending   bool   // objects that belong to it are missing, and may follow at once
	counting  bool   // it is a Gateway whose counts of routes and ListenerSets are about to change again
	finalizer string // finalizer that protects the object while it is used, "" = none
	used      bool
	rejected  bool // a proxy rejects it, which is reported without waiting for the others
	build     func(present []byte, now metav1.Time) (any, error)

	fleet string // set for a ListenerSet
	// lacksSecret marks a ListenerSet whose Secret has no record. Even an existing Secret is read only after the
	// ListenerSet is committed, which takes seconds in a burst.
	lacksSecret bool
}

// compose returns what is needed to build the status of a record's object, or false if the object does not exist.
func (w *Writer) compose(k record.Key) (composed, bool) {
	switch k.Kind {
	case record.KindGateway:
		return w.gateway(k)
	case record.KindRoute:
		return w.route(k)
	case record.KindClass:
		return w.class(k)
	case record.KindListenerSet:
		return w.listenerSet(k)
	case record.KindExport:
		s, ok := w.State.Export(k)
		return composed{object: s.Object, build: func(present []byte, now metav1.Time) (any, error) {
			var p mcsv1beta1.ServiceExportStatus
			err := json.Unmarshal(present, &p)
			p.Conditions = merge(p.Conditions, s.Conditions, now)
			return p, err
		}}, ok
	case record.KindPolicy:
		return w.policy(k)
	}
	return composed{}, false
}

func (w *Writer) gateway(k record.Key) (composed, bool) {
	s, ok := w.State.Gateway(k)
	fleet := record.FleetName(k.Cluster, k.Namespace, k.Name)
	c := w.State.Converged(fleet, s.Index, k)
	rejected := s.Rejected || c.Rejected != ""
	out := composed{object: s.Object, rejected: rejected, build: func(present []byte, now metav1.Time) (any, error) {
		var p gatewayv1.GatewayStatus
		err := json.Unmarshal(present, &p)
		return Gateway(s, w.State.Addresses(k), c, now, p), err
	}}
	awaitsProxies := func(l gatewayv1.ListenerStatus) bool { // Invalid parameters leave the listeners served.
		return len(onlyType(l.Conditions, string(gatewayv1.ListenerConditionProgrammed))) == 0
	}
	if !c.Live() && (s.Valid || slices.ContainsFunc(s.Listeners, awaitsProxies)) {
		out.waits, out.lags = []wait{{fleet, s.Index}}, s.Valid && c.lags()
	}
	return out, ok
}

func (w *Writer) listenerSet(k record.Key) (composed, bool) {
	s, ok := w.State.ListenerSet(k)
	c := w.State.Converged(s.Fleet, s.Index, s.Gateway)
	out := composed{object: s.Object, rejected: c.Rejected != "", build: func(present []byte, now metav1.Time) (any,
		error) {
		var p gatewayv1.ListenerSetStatus
		err := json.Unmarshal(present, &p)
		return ListenerSet(s, c, now, p), err
	}}
	if s.Valid && !c.Live() {
		out.waits, out.lags = []wait{{s.Fleet, s.Index}}, c.lags()
	}
	// The certificate and the routes of a new ListenerSet are often created with it.
	out.pending = !s.Valid || slices.ContainsFunc(s.Listeners,
		func(l gatewayv1.ListenerEntryStatus) bool { return l.AttachedRoutes == 0 })
	out.fleet = s.Fleet
	for _, problems := range s.Problems {
		out.lacksSecret = out.lacksSecret || slices.ContainsFunc(problems, isMissingSecret)
	}
	return out, ok
}

func isMissingSecret(p record.Problem) bool {
	return p.Code == record.CodeReferentNotFound && p.Cause.Kind == "Secret"
}

func (w *Writer) route(k record.Key) (composed, bool) {
	s, ok := w.State.Route(k)
	fleets, rejects := map[string]Convergence{}, map[string]bool{}
	for _, p := range s.Parents {
		rejects[p.Fleet] = p.Rejected
		if _, seen := fleets[p.Fleet]; p.Attached && !seen {
			fleets[p.Fleet] = w.State.Converged(p.Fleet, s.Index, k)
		}
	}
	out := composed{object: s.Object, pending: s.Pending != "", rejected: s.Rejected,
		build: func(present []byte, now metav1.Time) (any, error) {
			var p gatewayv1.RouteStatus
			err := json.Unmarshal(present, &p)
			return Route(s, func(fleet string) Convergence { return fleets[fleet] }, now, p, w.isOurs), err
		}}
	for fleet, c := range fleets {
		out.rejected = out.rejected || c.Rejected != "" || rejects[fleet]
		if !c.Live() && !rejects[fleet] { // a rejection is final: nothing to wait for
			out.lags = c.lags() && (out.lags || len(out.waits) == 0)
			out.waits = append(out.waits, wait{fleet, s.Index})
		}
	}
	out.lags = out.lags && !out.rejected && !out.pending
	return out, ok
}

// class composes the status and the finalizer of a GatewayClass.
func (w *Writer) class(k record.Key) (composed, bool) {
	s, ok := w.State.Class(k)
	build := func(present []byte, now metav1.Time) (any, error) {
		var p gatewayv1.GatewayClassStatus
		err := json.Unmarshal(present, &p)
		p.Conditions, p.SupportedFeatures = merge(p.Conditions, s.Conditions, now), w.Features(s)
		return p, err
	}
	return composed{object: s.Object, build: build, finalizer: gatewayv1.GatewayClassFinalizerGatewaysExist,
		used: s.Used}, ok
}

func (w *Writer) isOurs(c gatewayv1.GatewayController) bool {
	for _, own := range w.Controllers {
		if string(c) == own {
			return true
		}
	}
	return false
}

// write updates the object's status and finalizer if they differ from the desired ones.
func (w *Writer) write(ctx context.Context, k record.Key, c composed) (bool, error) {
	src := w.State.Source(k.Cluster)
	if src == nil {
		return false, nil
	}
	wrote, err := w.writeStatus(ctx, src, c)
	if wrote && w.Written != nil {
		w.Written(k)
	}
	if f, ok := src.(member.Finalizing); ok && err == nil && c.finalizer != "" {
		err = f.Finalizer(ctx, c.object.Kind, c.object.Namespace, c.object.Name, c.finalizer, c.used)
	}
	return wrote, err
}

// update is a status that has to be replaced.
type update struct {
	present, want []byte
	version       string // of the object
}

// updateFor reads the present status, and returns its replacement, or nil if it needs none.
func (w *Writer) updateFor(ctx context.Context, src member.Source, c composed) (*update, error) {
	present, version, err := src.ReadStatus(ctx, c.object.Kind, c.object.Namespace, c.object.Name)
	if errors.Is(err, member.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	now := metav1.NewTime(w.Now().UTC().Truncate(time.Second))
	want, err := c.build(present, now)
	if err != nil {
		return nil, fmt.Errorf("decoding the current status: %w", err)
	}
	b, err := json.Marshal(want)
	if err != nil {
		return nil, fmt.Errorf("encoding the status: %w", err)
	}
	if sameJSON(present, b) {
		return nil, nil
	}
	return &update{present, b, version}, nil
}

// errLagging means that a status was not written, because the ACKs that keep it programmed may still arrive.
var errLagging = errors.New("the proxies lag")

// errCounting means that a Gateway's status was not written, because only its counts differ, and they still change.
var errCounting = errors.New("the counts still change")

// writeStatus replaces the status if it differs.
func (w *Writer) writeStatus(ctx context.Context, src member.Source, c composed) (bool, error) {
	u, err := w.updateFor(ctx, src, c)
	if u == nil {
		return false, err
	}
	if c.lags && turnsPending(u.present, u.want, w.isOurs) {
		return false, errLagging
	}
	if c.counting && withoutCounts(u.present) == withoutCounts(u.want) {
		return false, errCounting
	}
	_, err = src.WriteStatus(ctx, member.Status{Kind: c.object.Kind, Namespace: c.object.Namespace, Name: c.object.Name,
		UID: c.object.UID, ResourceVersion: u.version, Status: u.want})
	if errors.Is(err, member.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	w.notify(src, c.object, u.present, u.want)
	return true, nil
}

// withoutCounts returns the status of a Gateway without its numbers of routes and ListenerSets.
func withoutCounts(status []byte) string {
	var s gatewayv1.GatewayStatus
	if json.Unmarshal(status, &s) != nil {
		return string(status)
	}
	s.AttachedListenerSets = nil
	for i := range s.Listeners {
		s.Listeners[i].AttachedRoutes = 0
	}
	return asJSON(s)
}

// turnsPending reports whether a condition that was True becomes pending for the same generation.
func turnsPending(before, after []byte, ours func(gatewayv1.GatewayController) bool) bool {
	var was, is commonStatus
	if json.Unmarshal(before, &was) != nil || json.Unmarshal(after, &is) != nil {
		return false
	}
	old := was.parts(ours)
	for at, conditions := range is.parts(ours) {
		for _, c := range conditions {
			if o := conditionOf(old[at], c.Type); c.Reason == "Pending" && o.Status == metav1.ConditionTrue &&
				o.ObservedGeneration == c.ObservedGeneration && !foreign(c.Type) {
				return true
			}
		}
	}
	return false
}

// notify sends a notice about each condition that has turned bad or has recovered.
func (w *Writer) notify(src member.Source, o record.Object, before, after []byte) {
	to, ok := src.(member.Notifier)
	if !ok {
		return
	}
	news, err := notices(o, before, after, w.isOurs)
	if err != nil {
		w.Logger.Warn("cannot record events for a status change", "object",
			fmt.Sprintf("%s %s/%s", o.Kind, o.Namespace, o.Name),
			"err", err)
	}
	for _, n := range news {
		to.Notify(n)
	}
}

// sameJSON reports whether two statuses are equivalent. null, an empty list and a missing field are equal, so that an
// object that is not ours is left alone.
func sameJSON(a, b []byte) bool {
	if bytes.Equal(a, b) {
		return true
	}
	var x, y any
	if json.Unmarshal(a, &x) != nil || json.Unmarshal(b, &y) != nil {
		return false
	}
	return asJSON(withoutEmpty(x)) == asJSON(withoutEmpty(y))
}

// withoutEmpty removes empty values. It returns nil if nothing is left.
func withoutEmpty(v any) any {
	switch v := v.(type) {
	case []any:
		if len(v) == 0 {
			return nil
		}
		for i := range v {
			v[i] = withoutEmpty(v[i])
		}
	case map[string]any:
		for name, value := range v {
			if v[name] = withoutEmpty(value); v[name] == nil {
				delete(v, name)
			}
		}
		if len(v) == 0 {
			return nil
		}
	}
	return v
}
