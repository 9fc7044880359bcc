// Package xds serves resources to fleets of Envoys over delta ADS. It knows nothing about Kubernetes or Raft: to this
// package, a resource is a name and some bytes.
//
// A changed resource is marshalled only once, however many proxies receive it. Resource names are interned per fleet.
// For each type, a stream stores a few bits per name, and the sequence number of the last change that it processed. A
// response consists of the shared bytes of its resources, and a few fields that are specific to the stream. Responses
// are not queued: a stream decides what to send when the proxy is ready for it, so a slow proxy skips intermediate
// versions.
//
// The endpoints of a changed cluster are sent right after it, without a request. Those of a new cluster are sent only
// on request: the protocol requires an answer to every subscription, whatever was sent before, and a client may drop
// what it has not subscribed to. Sending them with the cluster would save a round trip, but every proxy would receive
// them twice.
//
// The package gives these guarantees:
//   - A route is sent only after the proxy has warmed the clusters that the route uses, and a cluster is removed only
//     after nothing that the proxy ACKed refers to it (plan.go).
//   - A rejection is narrowed down to the resource that caused it, while all others are still updated (ack.go).
//   - A replica that may be behind what a proxy has already seen neither changes nor removes what it has (hold.go).
//   - A replica that does not have the whole configuration of a fleet yet sends no clusters, scopes, listeners or
//     routes (incomplete.go).
//   - A replica that gets no changes sends its proxies to the others (handover.go).
//   - A proxy has ACKed a change of credentials only once its agent has (agent.go).
//
// Identities come from certificates only, never from what a client claims. Replicas and proxies have different
// certificate authorities (cluster/pki, identity.go).
package xds

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/fleetgate/fleetgate/cluster/handshake"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// Config configures a Server. Zero values are replaced by defaults, except for Gate.
type Config struct {
	Replica string // shown to proxies as control_plane.identifier
	Logger  *slog.Logger
	// Report is called whenever the state of a proxy changes. It is called from a goroutine of the proxy's stream, so it
	// must not block.
	Report func(Report)
	// Gate holds back listeners and routes until their clusters are ACKed, and removals until nothing uses the removed
	// resource. Only tests turn it off.
	Gate bool
	// GateTimeout is how long to wait for the ACK of a cluster before sending the resources that use it anyway; 2 s by
	// default. The time starts once the client has answered something that was sent after the cluster: a client that is
	// still processing earlier responses would not process a route any sooner. No resource waits for clusters for longer
	// than maxGateTimeouts times GateTimeout.
	GateTimeout time.Duration
	// Linger is how long proxies keep a deleted cluster for requests that wait in a filter; 2 minutes by default.
	Linger time.Duration
	// KeepGrown is the minimum time for which a stream is served grown listeners before it gets scoped ones; 5 minutes
	// by default. The proxies of a fleet switch at different times, up to three times KeepGrown.
	KeepGrown time.Duration
	// Level returns the format level of the group. By default, the level is the newest.
	Level func() int
	// Identify returns the identity of a proxy from its TLS connection. The default is ParseIdentity of the verified
	// certificate.
	Identify func(*tls.ConnectionState) (Identity, error)
	// Refuse returns an error if a proxy must not be served although its certificate is valid. It is called when a stream
	// begins, and by Recheck. By default, no proxy is refused.
	Refuse func(Identity) error
	// WaitCaughtUp is called once for each stream whose client has resources from an earlier stream. It returns nil once
	// this replica has everything that the leader has committed, or an error if no leader can be asked. After an error,
	// it is called again within HoldRetry (1 s by default). If WaitCaughtUp is nil, this replica is always up to date.
	WaitCaughtUp func(ctx context.Context, fleet string) error
	HoldRetry    time.Duration
	// Confirm is called once for each stream whose client reports a version that this replica does not know. It returns
	// when ctx ends, or when no resource of the fleet is older than what any replica had served before the call. Until
	// then, it passes to progress for which resources that holds already. If Confirm is nil, WaitCaughtUp suffices.
	Confirm func(ctx context.Context, fleet string, progress func(Confirmed))
	// Refer is called once for each stream whose client reports no versions, before it is sent anything. It returns the
	// zero Referral once this replica serves everything that any other has served, or if no other is better. If Refer is
	// nil, no other is better.
	Refer func(ctx context.Context) Referral
	// Stays reports whether a proxy is known to have no other replica to go to. It must not block, and may be nil.
	Stays func(Identity) bool
	// Loaded returns a channel that is closed once this replica has read the configuration of a fleet from its disk. Until
	// then, the fleet's proxies are not served. If Loaded or the channel is nil, the configuration has been read.
	Loaded func(fleet string) <-chan struct{}
	// Complete returns a channel that is closed once this replica has the whole configuration of a fleet. Until then,
	// running proxies keep their configuration, and new ones wait (incomplete.go). If Complete or the channel is nil, the
	// replica has the whole configuration. Complete is called with the server's lock held, so it must not block.
	Complete func(fleet string) <-chan struct{}
	// Trial returns a rejected resource as it would be if some of its parts were pinned. If Trial is nil, rejections are
	// not narrowed down to parts.
	Trial TrialFunc
	// KeepScopes is called for a stream whose client has scoped routes, and release when that stream has ended. In
	// between, the fleet should offer such listeners, or the client drains its connections. KeepScopes may call Apply.
	// If it is nil, clients lose the forms that their fleet loses.
	KeepScopes func(fleet string) (release func())
	// SystemVersion returns the system_version_info for a store index.
	SystemVersion func(index uint64) string
	MaxNames      int // names of one type on one stream; 100,000 by default
	MaxStreams    int // streams of one proxy; 4 by default. Opening another one ends the oldest
	MaxProxies    int // streams of all proxies on this replica; DefaultProxies by default; see admit
	// SendTimeout is the time after which a client that reads nothing is disconnected; 30 s by default, and more after
	// large responses.
	SendTimeout time.Duration
}

// TrialFunc returns a resource of a fleet as it would be without the given forms of its parts (part id -> hash, as in
// Resource.Parts), or false if there would be no such resource. It is called from the goroutines of streams, and may be
// slow.
type TrialFunc func(fleet string, t resource.Type, name string, refuse map[string]string) (resource.Resource, bool)

const maxGateTimeouts = 15

func (c Config) withDefaults() Config {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Report == nil {
		c.Report = func(Report) {}
	}
	if c.GateTimeout == 0 {
		c.GateTimeout = 2 * time.Second
	}
	if c.Linger == 0 {
		c.Linger = 2 * time.Minute
	}
	if c.HoldRetry == 0 {
		c.HoldRetry = time.Second
	}
	if c.Identify == nil {
		c.Identify = identifyVerified
	}
	c.KeepGrown = cmp.Or(c.KeepGrown, 5*time.Minute)
	c.MaxNames = cmp.Or(c.MaxNames, 100_000)
	c.MaxStreams = cmp.Or(c.MaxStreams, maxStreams)
	c.MaxProxies = cmp.Or(c.MaxProxies, DefaultProxies)
	c.SendTimeout = cmp.Or(c.SendTimeout, 30*time.Second)
	if c.Stays == nil {
		c.Stays = func(Identity) bool { return false }
	}
	if c.Refuse == nil {
		c.Refuse = func(Identity) error { return nil }
	}
	return c
}

// Server holds the resources of all fleets and serves their streams.
type Server struct {
	connections atomic.Pointer[connections] // nil until Serve is called with TLS
	version     atomic.Pointer[indexText]   // the last one: all streams of a fleet need it in a row

	cfg      Config
	stats    counters
	handover handover

	writing sync.Mutex // taken before mu
	mu      sync.Mutex
	fleets  map[string]*fleet
	proxies map[proxyKey]*stream   // the newest stream of each proxy
	open    map[proxyKey][]*stream // all streams of each proxy, oldest first
	streams int                    // number of streams that count towards MaxProxies
	counts  map[string]int         // the same by fleet
	grpc    *grpc.Server           // set by Serve

	draining chan struct{}
	drain    sync.Once
	running  sync.WaitGroup // goroutines that outlive a handler for a moment
}

type proxyKey struct{ fleet, proxy string }

// New returns a Server without resources.
func New(c Config) *Server {
	return &Server{cfg: c.withDefaults(), fleets: map[string]*fleet{}, proxies: map[proxyKey]*stream{},
		open:   map[proxyKey][]*stream{},
		counts: map[string]int{}, draining: make(chan struct{})}
}

// Apply applies updates. The proxies of a fleet see each update as one step. Apply does not wait for any proxy.
func (s *Server) Apply(updates []Update) {
	for _, u := range updates {
		u.Resources = slices.DeleteFunc(slices.Clone(u.Resources),
			func(r resource.Resource) bool { return r.Type >= resource.NumTypes })
		items := prepare(u.Resources)
		s.write(u.Fleet, func(f *fleet) { f.apply(u, items) })
		if u.Deleted {
			s.forget(u.Fleet)
		}
	}
}

// write changes a fleet, and wakes its streams. Writes are serialized, because a write may replace the fleet with a
// renumbered copy.
func (s *Server) write(name string, change func(*fleet)) {
	s.writing.Lock()
	defer s.writing.Unlock()
	f := s.fleet(name)
	change(f)
	if f.sparse() {
		s.mu.Lock()
		s.fleets[name] = f.renumbered()
		s.mu.Unlock()
	}
	f.wake()
}

// Endpoints sets endpoints that are not in the replicated store yet. They are served at once, and have no effect on
// Report.Acked. They also replace known versions of proxies that may be ahead of this replica; see Config.Confirm for
// unknown versions. The last call of Endpoints or Apply wins, so the caller must decide which endpoints are newer.
func (s *Server) Endpoints(fleetName string, resources []resource.Resource) {
	resources = slices.DeleteFunc(slices.Clone(resources),
		func(r resource.Resource) bool { return r.Type != resource.Endpoints })
	items := prepare(resources)
	s.write(fleetName, func(f *fleet) { f.ahead(items) })
}

// prepare returns the framed resources. It runs outside of any lock.
func prepare(resources []resource.Resource) []*item {
	out := make([]*item, len(resources))
	for i, r := range resources {
		it := &item{name: r.Name, index: r.Index, parts: r.Parts, initial: r.Initial, listener: newListener(r),
			after: r.After, lingers: r.Lingers}
		if len(r.Bytes) > 0 {
			it.version, it.entry, it.hinted = r.Version, frameEntry(r.Type, r), hasHints(r)
		}
		out[i] = it
	}
	return out
}

func (s *Server) fleet(name string) *fleet {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.fleets[name]
	if f == nil {
		f = newFleet(name)
		s.fleets[name] = f
	}
	return f
}

// forget deletes a fleet that has no streams, if the fleet was deleted or never existed.
func (s *Server) forget(name string) {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.fleets[name]
	if f == nil {
		return
	}
	f.mu.RLock()
	defer f.mu.RUnlock()
	if len(f.streams) == 0 && (f.gone || f.seq == 0) {
		delete(s.fleets, name)
	}
}

// join creates the stream of a proxy and adds it to the fleet, if the limits allow it.
func (s *Server) join(id Identity, g grpc.ServerStream) (*stream, error) {
	name := id.Fleet()
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.admit(name); err != nil {
		return nil, err
	}
	f := s.fleets[name]
	if f == nil {
		f = newFleet(name)
		s.fleets[name] = f
	}
	st := newStream(s, f, id, g)
	st.level, st.agent.expected = levelOf(g), hasAgent(g)
	st.node, st.zone, st.crashes = placeOf(g, nodeHeader), placeOf(g, zoneHeader), crashesOf(g)
	key := proxyKey{name, id.Proxy}
	if earlier := s.proxies[key]; earlier != nil {
		earlier.dismissAgent()
	}
	s.proxies[key] = st
	s.open[key] = append(s.open[key], st)
	if all := s.open[key]; len(all) > s.cfg.MaxStreams {
		all[len(all)-1-s.cfg.MaxStreams].end(status.Errorf(codes.ResourceExhausted,
			"this proxy has opened %d newer streams", s.cfg.MaxStreams))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.streams = append(f.streams, st)
	return st, nil
}

// leave removes a stream from its fleet. It reports the proxy as disconnected, unless the proxy has already
// reconnected.
func (s *Server) leave(st *stream) {
	if st.agentOf != nil {
		if st.agentOf.agent.stream.CompareAndSwap(st, nil) {
			st.agentOf.notify() // The proxy may have to follow its agent.
		}
		return
	}
	key := proxyKey{st.fleet.name, st.id.Proxy}
	s.mu.Lock()
	st.dismissAgent()
	newest := s.proxies[key] == st
	if newest {
		delete(s.proxies, key)
	}
	if s.open[key] = slices.DeleteFunc(s.open[key],
		func(other *stream) bool { return other == st }); len(s.open[key]) == 0 {
		delete(s.open, key)
	}
	if !st.displaced {
		s.release(st)
	}
	st.fleet.mu.Lock()
	st.fleet.streams = slices.DeleteFunc(st.fleet.streams, func(other *stream) bool { return other == st })
	st.fleet.mu.Unlock()
	s.mu.Unlock()
	s.forget(st.fleet.name)
	if newest {
		s.report(Report{Fleet: key.fleet, Proxy: key.proxy, Replica: s.cfg.Replica, Acked: st.acked,
			Rejected: st.rejections(), SinceUnix: time.Now().Unix(), Level: st.level, Pod: st.pod,
			Node: st.node, Zone: st.zone, Envoy: st.envoy, Crashes: st.crashes})
	}
}

func (s *Server) report(r Report) {
	s.stats.reports.Add(1)
	s.cfg.Report(r)
}

// Proxies returns the last report on every connected proxy, ordered by fleet and proxy.
func (s *Server) Proxies() []Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]Report, 0, len(s.proxies))
	for key, st := range s.proxies {
		if r := st.last.Load(); r != nil {
			out = append(out, *r)
		} else {
			out = append(out, Report{Fleet: key.fleet, Proxy: key.proxy, Replica: s.cfg.Replica, Connected: true,
				SinceUnix: st.reporter.start.Unix(), Level: st.level})
		}
	}
	slices.SortFunc(out, func(a, b Report) int { return compareNames(a.Fleet, a.Proxy, b.Fleet, b.Proxy) })
	return out
}

func (s *Server) systemVersion(index uint64) string {
	if s.cfg.SystemVersion == nil {
		return ""
	}
	v := s.version.Load()
	if v == nil || v.index != index {
		v = &indexText{index, s.cfg.SystemVersion(index)}
		s.version.Store(v)
	}
	return v.text
}

// indexText is a result of Config.SystemVersion.
type indexText struct {
	index uint64
	text  string
}

// counters are the counts that Stats returns.
type counters struct {
	responses, resources, bytes, acks, nacks, rejected, gated, gateTimeouts, holds, reports, refused atomic.Uint64

	referrals atomic.Uint64
}

// Stats holds counts since the start, and the current numbers of streams and fleets.
type Stats struct {
	Streams      int
	Fleets       int
	Responses    uint64 // sent
	Resources    uint64 // in those responses
	Bytes        uint64 // of those responses, before TLS
	Acks         uint64
	Nacks        uint64 // responses rejected
	Rejected     uint64 // resources that caused a rejection
	Gated        uint64 // resources held back until a cluster is ACKed
	GateTimeouts uint64 // those that were sent without the ACK
	Holds        uint64 // streams whose client reported unknown versions
	Reports      uint64
	Refused      uint64 // streams without a valid identity
	Referrals    uint64 // streams that were ended or turned away, because another replica may be better
}

// Stats returns the counts.
func (s *Server) Stats() Stats {
	s.mu.Lock()
	streams, fleets := len(s.proxies), len(s.fleets)
	s.mu.Unlock()
	c := &s.stats
	return Stats{Streams: streams, Fleets: fleets, Responses: c.responses.Load(), Resources: c.resources.Load(),
		Bytes: c.bytes.Load(),
		Acks:  c.acks.Load(), Nacks: c.nacks.Load(), Rejected: c.rejected.Load(), Gated: c.gated.Load(),
		GateTimeouts: c.gateTimeouts.Load(),
		Holds:        c.holds.Load(), Reports: c.reports.Load(), Refused: c.refused.Load(),
		Referrals: c.referrals.Load()}
}

// identify returns the identity in the client certificate. Nothing that the client claims about itself is used.
func (s *Server) identify(ctx context.Context) (Identity, error) {
	p, _ := peer.FromContext(ctx)
	var info credentials.TLSInfo
	if p != nil {
		info, _ = p.AuthInfo.(credentials.TLSInfo)
	}
	id, err := s.cfg.Identify(&info.State)
	if err != nil {
		s.stats.refused.Add(1)
		return Identity{}, status.Errorf(codes.Unauthenticated, "identifying the proxy: %v", err)
	}
	if err := s.cfg.Refuse(id); err != nil {
		s.stats.refused.Add(1)
		return Identity{}, status.Error(codes.PermissionDenied, err.Error())
	}
	return id, nil
}

// Identities returns the identities of the connected proxies.
func (s *Server) Identities() []Identity {
	var out []Identity
	s.eachStream(func(st *stream) { out = append(out, st.id) })
	return out
}

// Recheck ends the streams of proxies that Config.Refuse now refuses.
func (s *Server) Recheck() {
	s.eachStream(func(st *stream) {
		if err := s.cfg.Refuse(st.id); err != nil {
			st.end(status.Error(codes.PermissionDenied, err.Error()))
		}
	})
}

func (s *Server) eachStream(visit func(*stream)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.fleets {
		f.mu.RLock()
		for _, st := range f.streams {
			visit(st)
		}
		f.mu.RUnlock()
	}
}

// ads implements the registered gRPC service.
type ads struct {
	discovery.UnimplementedAggregatedDiscoveryServiceServer
	server *Server
}

// DeltaAggregatedResources serves one proxy.
func (a ads) DeltaAggregatedResources(g discovery.AggregatedDiscoveryService_DeltaAggregatedResourcesServer) error {
	s := a.server
	id, err := s.identify(g.Context())
	if err != nil {
		return err
	}
	vetted, err := s.checkReferral(g.Context(), id)
	if err != nil {
		return err
	}
	if err := s.awaitLoaded(g.Context(), id.Fleet()); err != nil {
		return err
	}
	st, err := s.join(id, g)
	if err != nil {
		s.forget(id.Fleet())
		s.cfg.Logger.Warn("rejected a proxy", "fleet", id.Fleet(), "proxy", id.Proxy, "error", err)
		return err
	}
	st.vetted = vetted
	st.log.Info("a proxy connected")
	err = s.serve(st)
	st.log.Info("a proxy disconnected", "error", err)
	return err
}

// awaitLoaded waits until this replica has read the configuration of a fleet.
func (s *Server) awaitLoaded(ctx context.Context, fleet string) error {
	if s.cfg.Loaded == nil {
		return nil
	}
	loaded := s.cfg.Loaded(fleet)
	if loaded == nil {
		return nil
	}
	select {
	case <-loaded:
		return nil
	case <-s.draining:
		return status.Error(codes.Unavailable, "this replica is shutting down: connect to another")
	case <-ctx.Done():
		return status.FromContextError(ctx.Err()).Err()
	}
}

// StreamAggregatedResources refuses the state-of-the-world protocol.
func (a ads) StreamAggregatedResources(g discovery.AggregatedDiscoveryService_StreamAggregatedResourcesServer) error {
	if _, err := a.server.identify(g.Context()); err != nil {
		return err
	}
	return status.Error(codes.Unimplemented,
		"only delta xDS is served: set ads_config.api_type to DELTA_GRPC in the proxy's bootstrap")
}

// Register adds the services for proxies and agents to a gRPC server, which must have been created with ServerOptions.
func (s *Server) Register(g *grpc.Server) {
	discovery.RegisterAggregatedDiscoveryServiceServer(g, ads{server: s})
	g.RegisterService(deltaSecrets(), sds{server: s})
	g.RegisterService(&questionsService, s)
}

// ServerOptions returns the options with which the gRPC server must be created: the codec that shares bytes, static
// windows, keepalive, and size limits.
func (s *Server) ServerOptions() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.ForceServerCodecV2(newCodec()),
		grpc.MaxRecvMsgSize(maxRequest),
		grpc.MaxHeaderListSize(16 << 10),
		grpc.ReadBufferSize(0), // crypto/tls has a buffer already
		grpc.WriteBufferSize(writeBuffer),
		grpc.ConnectionTimeout(handshake.Timeout),
		grpc.WaitForHandlers(true),
		grpc.MaxSendMsgSize(1 << 30),
		grpc.StaticStreamWindowSize(1 << 20),
		grpc.StaticConnWindowSize(1 << 20),
		grpc.MaxConcurrentStreams(16),
		grpc.KeepaliveParams(keepalive.ServerParameters{
			Time: 30 * time.Second, Timeout: 10 * time.Second, MaxConnectionIdle: idleConnection,
		}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second,
			PermitWithoutStream: true}),
	}
}

// writeBuffer is the size in bytes of the write buffers that connections share. Most responses fit into one.
const writeBuffer = 64 << 10

// Serve serves proxies on a listener until ctx ends or Drain is called. tlsConfig must require and verify client
// certificates, unless Config.Identify needs none.
func (s *Server) Serve(ctx context.Context, lis net.Listener, tlsConfig *tls.Config) error {
	opts := s.ServerOptions()
	if tlsConfig != nil {
		open := &connections{identify: s.cfg.Identify, open: map[Identity][]*connection{}}
		s.connections.Store(open)
		opts = append(opts, grpc.Creds(limited{credentials.NewTLS(tlsConfig), &handshake.Limiter{}, open}))
	}
	g := grpc.NewServer(opts...)
	s.Register(g)
	s.mu.Lock()
	s.grpc = g
	s.mu.Unlock()
	stop := context.AfterFunc(ctx, g.Stop)
	defer stop()
	err := g.Serve(lis)
	g.Stop()
	s.running.Wait()
	if err != nil && !errors.Is(err, grpc.ErrServerStopped) {
		return fmt.Errorf("serving xDS on %s: %w", lis.Addr(), err)
	}
	return nil
}

// Listen is like Serve, but listens on a TCP address.
func (s *Server) Listen(ctx context.Context, address string, tlsConfig *tls.Config) error {
	lis, err := (&net.ListenConfig{}).Listen(ctx, "tcp", address)
	if err != nil {
		return fmt.Errorf("listening for proxies: %w; free the port or choose another", err)
	}
	return s.Serve(ctx, lis, tlsConfig)
}

// Drain ends all streams, so that proxies connect to other replicas, and then stops the server. If ctx ends first,
// Drain closes the connections.
func (s *Server) Drain(ctx context.Context) error {
	s.drain.Do(func() { close(s.draining) })
	s.eachStream((*stream).notify)
	s.mu.Lock()
	g := s.grpc
	s.mu.Unlock()
	if g == nil {
		return nil
	}
	done := make(chan struct{})
	go func() { g.GracefulStop(); close(done) }()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		g.Stop()
		<-done
		return fmt.Errorf("draining xDS streams: %w", ctx.Err())
	}
}
