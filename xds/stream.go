package xds

import (
	"errors"
	"io"
	"log/slog"
	"runtime/debug"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// stream is one ADS stream. mu guards all of its state but the channels and atomics.
type stream struct {
	// mu is held by run, except while it waits to be woken. receive never waits for it, and never blocks while it holds
	// it.
	mu sync.Mutex

	srv   *Server
	fleet *fleet
	id    Identity
	level int    // see Report.Level
	pod   string // see Report.Pod
	node  string // see Report.Node
	envoy string // see Report.Envoy
	zone  string // see Report.Zone
	grpc  grpc.ServerStream
	log   *slog.Logger

	crashes *Crashes // see Report.Crashes

	cut      chan error    // size 1: the error that ends the stream at once
	sent     int           // bytes of the last frame
	blocked  *time.Timer   // runs during a send: see transmit
	patience atomic.Int64  // the time.Duration that blocked was set to
	timer    *time.Timer   // wakes run at alarm
	wake     chan struct{} // size 1: see notify
	requests chan *request
	queued   atomic.Bool           // requests may have some
	ended    atomic.Pointer[error] // the client closed the stream, or it broke
	caughtUp atomic.Bool           // Config.WaitCaughtUp has succeeded

	types     [resource.NumTypes]subscription
	nonces    uint64
	index     uint64    // the fleet's index at the last plan
	listened  uint64    // the index at which the last listeners that the client has ACKed were sent
	deadline  time.Time // when to plan again if nothing happens before
	alarm     time.Time // when timer fires; zero = it is stopped
	settled   time.Time // until then the client may hold listeners or routes that it has not reported yet
	answered  time.Time // when the newest response that the client has answered was sent
	progress  time.Time // the last ACK of clusters or listeners: it makes the client request more
	unrouted  time.Time // when a listener was last sent before the routes of its scopes
	listening bool      // the client was sent listeners
	scoped    bool      // the client is served ScopedListeners (forms.go)
	retired   map[itemKey]retired
	release   func() // ends Config.KeepScopes, nil = it was not called

	variant
	grown       bool      // the client is served GrownListeners (forms.go)
	turn        time.Time // when the client gets ScopedListeners in their place; zero = not decided yet
	directories bool      // the client is served directories (extensions.go)
	pace        pace

	vetted bool // nothing speaks against serving the client here, or it has found no better replica (handover.go)

	ahead     bool                      // Config.WaitCaughtUp has not succeeded yet (hold.go)
	holding   bool                      // Config.WaitCaughtUp was called
	doubted   bool                      // the client reported versions that this replica does not know
	confirmed atomic.Pointer[Confirmed] // the progress of Config.Confirm; nil = nothing is in doubt
	doubt     *Confirmed                // confirmed, as of the current plan

	unsent    []*response // already registered, to be sent next
	rejecting bool        // the client has rejected a resource at some time
	veto      veto

	// closed once the fleet's configuration is complete; nil = it was complete at the start, or completed has been called
	incomplete <-chan struct{}
	deferred   []*request // requests for all but endpoints and secrets, handled once the configuration is complete

	deferredBytes int
	displaced     bool // ended to make room for a stream of another fleet; guarded by the server's mu

	acked    uint64 // the watermark: the index up to which the client has ACKed everything
	overdue  map[itemKey]overdue
	reporter reporter
	last     atomic.Pointer[Report]

	secretsAcked atomic.Uint64 // see noteSecrets

	agent    agentLink
	agentOf  *stream   // set if the client is an agent: the stream of its proxy (agent.go)
	deleting time.Time // since when an agent keeps deleted credentials for the routes of its proxy

	lastGlobal string // the version of resource.GlobalExtension that was sent last
	// mayHaveRejected means that the client has rejected something, or has had an earlier stream.
	mayHaveRejected bool
}

type itemKey struct {
	typ resource.Type
	id  uint32
}

// overdue is a resource that was sent although clusters that it uses were not ACKed.
type overdue struct {
	clusters  []uint32
	exception Exception
}

func newStream(srv *Server, f *fleet, id Identity, g grpc.ServerStream) *stream {
	now := time.Now()
	s := &stream{
		srv: srv, fleet: f, id: id, grpc: g, log: srv.cfg.Logger.With("fleet", f.name, "proxy", id.Proxy),
		cut: make(chan error, 1), wake: make(chan struct{}, 1), requests: make(chan *request, 16),
		settled: now.Add(srv.cfg.GateTimeout), progress: now,
		reporter: reporter{start: now}, retired: map[itemKey]retired{},
	}
	s.timer, s.blocked = stoppedTimer(s.notify), stoppedTimer(s.endBlocked)
	if srv.cfg.Complete != nil {
		s.incomplete = srv.cfg.Complete(f.name)
	}
	return s
}

// set stores a value in a map that is nil until it is needed. Most maps of a stream stay empty, and a nil map, unlike
// an empty one, is read without a cache miss.
func set[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

// notify wakes the stream, because the fleet changed or something else happened to it. It never blocks.
func (s *stream) notify() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// recoverPanic calls f and turns a panic into an error, which ends the stream. The proxy keeps its configuration, and
// all others are still served.
func (s *stream) recoverPanic(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			s.log.Error("panic while serving a proxy: report this as a bug", "panic", p, "stack", string(debug.Stack()))
			err = status.Error(codes.Internal,
				"this replica failed to process the fleet's configuration, or what the proxy sent: see its log")
		}
	}()
	return f()
}

// run serves the stream until the client, the server or the fleet ends it. Every event calls notify, so that run needs
// to wait only on wake: a select over one channel for each kind of event takes as much CPU time as planning a response.
func (s *stream) run() error {
	s.mu.Lock() // it stays locked when run returns, so that receive changes nothing afterwards
	defer s.timer.Stop()
	defer s.releaseScopes()
	go func() {
		err := s.recoverPanic(s.receive)
		s.ended.Store(&err)
		s.notify()
	}()
	for {
		if over, err := s.handleEvents(); over || err != nil {
			return err
		}
		now := time.Now()
		if err := s.flush(now); err != nil {
			return err
		}
		s.wait()
	}
}

// wait releases mu until there is something to do.
func (s *stream) wait() {
	incomplete := s.incomplete
	s.mu.Unlock()
	defer s.mu.Lock()
	if incomplete == nil { // a plain receive costs less than a select
		<-s.wake
		return
	}
	select {
	case <-s.wake:
	case <-incomplete:
	}
}

func stoppedTimer(f func()) *time.Timer {
	t := time.AfterFunc(time.Hour, f)
	t.Stop()
	return t
}

// arm sets the timer to the stream's deadline, or stops it if there is none.
func (s *stream) arm(now time.Time) {
	if s.alarm.Equal(s.deadline) && (s.alarm.IsZero() || s.alarm.After(now)) {
		return
	}
	if s.alarm = s.deadline; s.alarm.IsZero() {
		s.timer.Stop()
	} else {
		s.timer.Reset(max(s.alarm.Sub(now), time.Millisecond))
	}
}

// handleEvents handles what has happened since the last call, and reports whether the stream is over.
func (s *stream) handleEvents() (over bool, err error) {
	if err := s.ended.Load(); err != nil {
		return true, *err
	}
	select {
	case <-s.srv.draining:
		return true, status.Error(codes.Unavailable, "this replica is shutting down: connect to another")
	default:
	}
	select {
	case <-s.fleet.rebuilt:
		return true, status.Error(codes.Unavailable,
			"the fleet's resource names were renumbered: reconnect; no resource is sent again")
	default:
	}
	s.ahead = s.ahead && !s.caughtUp.Load()
	s.doubt = s.confirmed.Load()
	select {
	case <-s.incomplete:
		if err := s.completed(); err != nil {
			return true, err
		}
	default:
	}
	return false, s.handleRequests()
}

// handleRequests handles all requests that have arrived, so that one plan answers them all.
func (s *stream) handleRequests() error {
	if !s.queued.Swap(false) {
		return nil
	}
	for {
		select {
		case r := <-s.requests:
			err := s.handle(r, time.Now())
			if r.handled != nil {
				close(r.handled)
			}
			if err != nil {
				return err
			}
		default:
			return nil
		}
	}
}

// receive reads requests until the client closes the stream, or the stream breaks.
func (s *stream) receive() error {
	r := &request{}
	for {
		*r = request{} // it must not keep a large message alive
		if err := s.grpc.RecvMsg(r); errors.Is(err, io.EOF) || status.Code(err) == codes.Canceled {
			return nil
		} else if err != nil {
			return err
		}
		if done, err := s.handleAtOnce(r); err != nil {
			return err
		} else if !done && !s.enqueue(*r) {
			return nil
		}
	}
}

// handleAtOnce handles a plain ACK without waking run, if that is idle: most ACKs leave nothing to send. It reports
// whether it has handled the request, and keeps no pointer to it.
func (s *stream) handleAtOnce(r *request) (done bool, err error) {
	if r.nack || r.listsNames() || !s.mu.TryLock() {
		return false, nil
	}
	defer s.mu.Unlock()
	if t, ok := resource.TypeOf(r.typeURL); !ok || !s.types[t].started || s.queued.Load() {
		return false, nil
	}
	now := time.Now()
	if err := s.handle(r, now); err != nil {
		return true, err
	}
	planned, ok := s.plan(now)
	if s.unsent = append(s.unsent, planned...); !ok || len(s.unsent) > 0 {
		s.notify()
	} else {
		s.rest(now)
	}
	return true, nil
}

// enqueue passes a request to run. It returns false if the stream has ended.
func (s *stream) enqueue(r request) bool {
	if r.size >= largeRequest { // otherwise, a client could fill the queue with large requests
		r.handled = make(chan struct{})
	}
	select {
	case s.requests <- &r:
	case <-s.grpc.Context().Done():
		return false
	}
	s.queued.Store(true)
	s.notify()
	if r.handled == nil {
		return true
	}
	select {
	case <-r.handled:
		return true
	case <-s.grpc.Context().Done():
		return false
	}
}

// flush sends what is due, and reports the state of the proxy.
func (s *stream) flush(now time.Time) error {
	planned, ok := s.plan(now)
	if !ok {
		return status.Error(codes.Unavailable,
			"the fleet's listeners now exist in other forms: reconnect to be served the right one")
	}
	if s.scoped || s.grown {
		s.keepScopes()
	}
	if len(s.unsent) > 0 {
		planned, s.unsent = append(s.unsent, planned...), nil
	}
	for _, r := range planned {
		if err := s.send(r); err != nil {
			return err
		}
	}
	s.rest(now)
	return nil
}

// rest follows a plan whose responses were sent. It reports the state of the proxy, and sets the timer.
func (s *stream) rest(now time.Time) {
	if s.agentOf != nil {
		s.reportToProxy()
	} else {
		s.report(now)
		s.noteSecrets()
		s.reportToAgent()
	}
	s.arm(now)
}

func (s *stream) send(r *response) error {
	removed := r.names
	if len(r.removed) > 0 {
		removed = s.fleet.names(s.served(r.typ), r.removed)
	}
	f := &frame{buffers: make(mem.BufferSlice, 0, len(r.items)+1)}
	for _, it := range r.items {
		f.buffers = append(f.buffers, s.entry(r.typ, it)...)
	}
	f.buffers = append(f.buffers, tail(resource.URLs[r.typ], r.nonce, s.srv.systemVersion(s.index),
		s.srv.cfg.Replica, removed))
	s.srv.stats.responses.Add(1)
	s.srv.stats.resources.Add(uint64(len(r.items)))
	s.srv.stats.bytes.Add(uint64(f.buffers.Len()))
	return s.transmit(f)
}

func (s *stream) nextNonce() string {
	s.nonces++
	return strconv.FormatUint(s.nonces, 10)
}

// handle handles one request: a subscription, an ACK, a NACK, or several of these at once.
func (s *stream) handle(r *request, now time.Time) error {
	if s.pod == "" {
		s.pod = printable(r.node[:min(len(r.node), 253)]) // the longest name of a pod
	}
	if s.envoy == "" {
		s.envoy = r.envoy
	}
	s.mayHaveRejected = s.mayHaveRejected || r.nack || len(r.initial) > 0
	if !s.vetted && s.agentOf == nil {
		if err := s.vet(r); err != nil {
			return err
		}
		now = time.Now()
	}
	t, ok := resource.TypeOf(r.typeURL)
	if !ok || s.agentOf != nil && t != resource.Secret {
		return s.refuse(r)
	}
	if s.defers(t) {
		return s.postpone(r)
	}
	sub := &s.types[t]
	if !sub.started {
		sub.since = now
	}
	if !sub.started || r.listsNames() {
		s.subscribe(t, r)
		if err := s.checkNames(t); err != nil {
			return err
		}
	}
	if r.nonce == "" {
		return nil
	}
	if resp := sub.take(r.nonce); resp == nil {
		return nil // a nonce of an earlier stream, or an invalid one: it matches no response
	} else if s.markProcessed(resp); r.nack {
		s.handleNack(resp, r.message, now)
	} else {
		s.handleAck(resp, now)
	}
	return nil
}

// markProcessed records when the newest response that the client has answered was sent. Since clients process responses
// in order, this shows how far a client has got.
func (s *stream) markProcessed(r *response) {
	s.reporter.answered = true
	if r.sent.After(s.answered) {
		s.answered = r.sent
	}
}

func (s *stream) subscribe(t resource.Type, r *request) {
	if t == resource.Listener && slices.ContainsFunc(r.initial, hasScopes) {
		s.keepScopes()
	}
	if t == resource.Listener && !s.types[t].started {
		s.chooseUnsentLimit(r.initial)
	}
	s.fleet.mu.RLock()
	defer s.fleet.mu.RUnlock()
	sub := &s.types[t]
	if t == resource.Listener && !sub.started {
		s.chooseFamilies(r.initial)
		s.chooseExtensions(r.initial)
		s.chooseForm(r.initial)
	}
	table := s.table(t)
	if sub.started {
		sub.subscribe(table, r.subscribe, s.acked)
	} else if unknown := sub.start(t, table, r, s.fleet.seq, s.acked); sub.resumed {
		s.hold(unknown)
	}
	sub.firstDue = sub.firstDue && s.agentOf == nil // only Envoy waits for an empty response
	if t == resource.Endpoints && len(r.initial) > 0 {
		// Envoy also waits for the endpoints of clusters that were sent before this request
		for _, out := range s.types[resource.Cluster].inflight {
			s.followWithEndpoints(out.items)
		}
	}
	sub.unsubscribe(table, r.unsubscribe)
}

// refuse answers a request for a type that is not served. It reports every name as nonexistent, so that no client waits
// for it.
func (s *stream) refuse(r *request) error {
	if len(r.subscribe) == 0 || r.nonce != "" {
		return nil
	}
	return s.transmit(&frame{buffers: mem.BufferSlice{
		tail(r.typeURL, s.nextNonce(), s.srv.systemVersion(s.index), s.srv.cfg.Replica, r.subscribe)}})
}
