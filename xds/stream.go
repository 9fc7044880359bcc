package xds

import (
	"errors"
	"io"
	"log/slog"
	"runtime/debug"
	"strconv"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// stream is one ADS stream. All of its state belongs to the goroutine of run, except for wake and last.
type stream struct {
	srv   *Server
	fleet *fleet
	id    Identity
	level int    // see Report.Level
	pod   string // see Report.Pod
	grpc  grpc.ServerStream
	log   *slog.Logger

	cut      chan error    // size 1: the error that ends the stream at once
	sent     int           // bytes of the last frame
	wake     chan struct{} // size 1: see notify
	requests chan *request
	ended    chan error    // the client closed the stream, or it broke
	caughtUp chan struct{} // size 1: Config.WaitCaughtUp has succeeded

	types     [resource.NumTypes]subscription
	nonces    uint64
	index     uint64             // the fleet's index at the last plan
	deadline  time.Time          // when to plan again if nothing happens before
	alarm     time.Time          // when the timer of run fires
	settled   time.Time          // until then the client may hold listeners or routes that it has not reported yet
	answered  time.Time          // when the newest response that the client has answered was sent
	progress  time.Time          // the last ACK of clusters or listeners: it makes the client request more
	unrouted  time.Time          // when a listener was last sent before the routes of its scopes
	listening bool               // the client was sent listeners
	scoped    bool               // the client is served ScopedListeners (forms.go)
	retired   map[uint32]retired // by id of the scope

	variant
	grown       bool // the client is served GrownListeners (forms.go)
	directories bool // the client is served directories (extensions.go)
	pace        pace

	ahead     bool                      // Config.WaitCaughtUp has not succeeded yet (hold.go)
	holding   bool                      // Config.WaitCaughtUp was called
	doubted   bool                      // the client reported versions that this replica does not know
	confirmed atomic.Pointer[Confirmed] // the progress of Config.Confirm; nil = nothing is in doubt
	doubt     *Confirmed                // confirmed, as of the current plan

	probes []*response // responses that isolate a rejection, already registered, to be sent next

	// closed once the fleet's configuration is complete; nil = it was complete at the start, or completed has been called
	incomplete <-chan struct{}
	deferred   []*request // requests for all but endpoints and secrets, handled once the configuration is complete

	deferredBytes int
	displaced     bool // ended to make room for a stream of another fleet; guarded by the server's mu

	acked    uint64 // the watermark: the index up to which the client has ACKed everything
	overdue  map[overdueKey]overdue
	reporter reporter
	last     atomic.Pointer[Report]

	secretsAcked atomic.Uint64 // see noteSecrets
}

type overdueKey struct {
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
		ended: make(chan error, 1), caughtUp: make(chan struct{}, 1),
		settled: now.Add(srv.cfg.GateTimeout), progress: now, overdue: map[overdueKey]overdue{},
		reporter: reporter{start: now}, retired: map[uint32]retired{},
	}
	if srv.cfg.Complete != nil {
		s.incomplete = srv.cfg.Complete(f.name)
	}
	return s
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
	go func() { s.ended <- s.recoverPanic(s.receive); s.notify() }()
	alarm := time.AfterFunc(time.Hour, s.notify)
	defer alarm.Stop()
	for {
		if over, err := s.handleEvents(); over || err != nil {
			return err
		}
		now := time.Now()
		if err := s.flush(now); err != nil {
			return err
		}
		s.arm(alarm, now)
		if s.incomplete == nil { // a plain receive costs less than a select
			<-s.wake
			continue
		}
		select {
		case <-s.wake:
		case <-s.incomplete:
		}
	}
}

// arm sets the alarm to the stream's deadline. It keeps an earlier alarm: a spurious wake-up costs less than resetting
// the timer after every response.
func (s *stream) arm(alarm *time.Timer, now time.Time) {
	if s.alarm.After(now) && !s.deadline.Before(s.alarm) || s.deadline.IsZero() {
		return
	}
	s.alarm = s.deadline
	alarm.Reset(max(s.deadline.Sub(now), time.Millisecond))
}

// handleEvents handles what has happened since the last call, and reports whether the stream is over.
func (s *stream) handleEvents() (over bool, err error) {
	select {
	case err := <-s.ended:
		return true, err
	default:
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
	select {
	case <-s.caughtUp:
		s.ahead = false
	default:
	}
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
	for {
		r := &request{}
		if err := s.grpc.RecvMsg(r); errors.Is(err, io.EOF) || status.Code(err) == codes.Canceled {
			return nil
		} else if err != nil {
			return err
		}
		if r.size >= largeRequest { // otherwise, a client could fill the queue with large requests
			r.handled = make(chan struct{})
		}
		select {
		case s.requests <- r:
		default: // only a full queue needs the select with the context, which costs more
			select {
			case s.requests <- r:
			case <-s.grpc.Context().Done():
				return nil
			}
		}
		s.notify()
		if r.handled == nil {
			continue
		}
		select {
		case <-r.handled:
		case <-s.grpc.Context().Done():
			return nil
		}
	}
}

// flush sends what is due, and reports the state of the proxy.
func (s *stream) flush(now time.Time) error {
	planned, ok := s.plan(now)
	if !ok {
		return status.Error(codes.Unavailable,
			"the fleet's listeners now exist in other forms: reconnect to be served the right one")
	}
	out := append(s.probes, planned...)
	s.probes = nil
	for _, r := range out {
		if err := s.send(r); err != nil {
			return err
		}
	}
	s.report(now)
	s.noteSecrets()
	return nil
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
	t, ok := resource.TypeOf(r.typeURL)
	if !ok {
		return s.refuse(r)
	}
	if s.defers(t) {
		return s.postpone(r)
	}
	sub := &s.types[t]
	if !sub.started {
		sub.since = now
	}
	s.subscribe(t, r)
	if n := sub.names(); n > s.srv.cfg.MaxNames {
		return status.Errorf(codes.ResourceExhausted, "%d resource names of %s on one stream, the limit is %d", n,
			r.typeURL, s.srv.cfg.MaxNames)
	}
	if sub.unknown.bytes+sub.stray.bytes > maxNameBytes {
		return status.Errorf(codes.ResourceExhausted, "unknown resource names of %s exceed %d bytes on one stream",
			r.typeURL, maxNameBytes)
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
	if r.sent.After(s.answered) {
		s.answered = r.sent
	}
}

func (s *stream) subscribe(t resource.Type, r *request) {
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
