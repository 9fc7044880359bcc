package xds

import (
	"slices"
	"sync/atomic"
	"time"

	secretv3 "github.com/envoyproxy/go-control-plane/envoy/service/secret/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// The agent is a program beside Envoy that checks passwords and API keys. It has the proxy's certificate, and gets the
// fleet's credentials (resource.IsCredentials) over delta SDS, a service that earlier releases do not have.
//
// Its stream is a part of the proxy's: only the replica that serves the proxy accepts it, and it ends with the proxy's.
// So it is in no list and counts towards no limit, and Report.Acked covers both. It never goes back in time either
// (hold.go).

// agentHeader is the header by which a proxy says that it has an agent.
const agentHeader = "fleetgate-agent"

// errElsewhere makes an agent try the next replica.
var errElsewhere = status.Error(codes.Aborted, "this replica does not serve the agent's proxy: connect to another")

// agentLink is what the stream of a proxy knows about its agent.
type agentLink struct {
	expected bool
	stream   atomic.Pointer[stream] // nil = it is not connected; replaced under the server's mu
	added    atomic.Uint64          // the agent has the credentials as of this seq of the fleet
	acked    atomic.Uint64          // the same, and it has also lost those that were deleted by then
	routed   atomic.Uint64          // Envoy has the routes as of this seq of the fleet

	questions atomic.Pointer[questions] // nil = the agent takes none

	// As of the last plan:
	lags  bool      // the agent lacks a change
	lacks bool      // it may lack credentials, and not only their deletion
	floor uint64    // while the agent lags: the highest index that it can be up to date with
	since time.Time // when the agent began to lag, or could begin to catch up
	held  bool      // this replica was behind, so it sent the agent no changes
	lost  bool      // the agent has not come back, so the proxy was sent to another replica
}

func hasAgent(g grpc.ServerStream) bool {
	return len(metadata.ValueFromIncomingContext(g.Context(), agentHeader)) > 0
}

// sds implements the gRPC service for agents.
type sds struct {
	secretv3.UnimplementedSecretDiscoveryServiceServer
	server *Server
}

// deltaSecrets describes the service without its other methods, one of which would read the request of a stranger.
func deltaSecrets() *grpc.ServiceDesc {
	out := secretv3.SecretDiscoveryService_ServiceDesc
	out.Methods, out.Streams = nil, slices.DeleteFunc(slices.Clone(out.Streams),
		func(s grpc.StreamDesc) bool { return s.StreamName != "DeltaSecrets" })
	return &out
}

// DeltaSecrets serves one agent. Its headers tell the agent that it was accepted.
func (a sds) DeltaSecrets(g secretv3.SecretDiscoveryService_DeltaSecretsServer) error {
	id, err := a.server.identify(g.Context())
	if err != nil {
		return err
	}
	st := a.server.attach(id, g)
	if st == nil {
		return errElsewhere
	}
	_ = g.SendHeader(metadata.MD{}) // the stream notices a broken connection
	return a.server.serve(st)
}

// attach creates the stream of an agent, in place of an earlier one. It returns nil if its proxy is not connected.
func (s *Server) attach(id Identity, g grpc.ServerStream) *stream {
	s.mu.Lock()
	defer s.mu.Unlock()
	proxy := s.proxies[proxyKey{id.Fleet(), id.Proxy}]
	if proxy == nil {
		return nil
	}
	st := newStream(s, proxy.fleet, id, g)
	st.agentOf, st.log = proxy, st.log.With("agent", true)
	proxy.dismissAgent()
	proxy.agent.stream.Store(st)
	return st
}

// dismissAgent ends the stream of a proxy's agent. The caller must hold the server's mu.
func (s *stream) dismissAgent() {
	if agent := s.agent.stream.Swap(nil); agent != nil {
		agent.end(errElsewhere)
	}
}

// reportToProxy takes the place of an agent's report.
func (s *stream) reportToProxy() {
	sub, link := &s.types[resource.Secret], &s.agentOf.agent
	deleted := s.additive() || sub.late.empty() && len(sub.stray.names) == 0
	if deleted {
		s.deleting = time.Time{}
	}
	if !sub.started || !sub.idle() || len(sub.rejected) > 0 {
		return
	}
	moved := link.added.Swap(sub.sent) < sub.sent
	if deleted && sub.sent > link.acked.Load() {
		link.acked.Store(sub.sent)
		moved = true
	}
	if moved {
		s.agentOf.notify()
	}
}

// reportToAgent tells a proxy's agent which routes Envoy has.
func (s *stream) reportToAgent() {
	sub, link := &s.types[resource.Route], &s.agent
	if !link.expected || !sub.started || !sub.idle() || s.behind() {
		return
	}
	before := link.routed.Swap(sub.sent)
	if agent := link.stream.Load(); agent != nil && link.lags && before < sub.sent {
		agent.notify()
	}
}

// mayDelete reports whether an agent may lose credentials that were deleted at a seq. It keeps them until Envoy has the
// routes without them, but only briefly: the deletion may be a revocation, and the routes may be held up.
func (s *stream) mayDelete(seq uint64, now time.Time) bool {
	if s.deleting.IsZero() {
		s.deleting = now
	}
	end := s.deleting.Add(s.srv.cfg.GateTimeout)
	if s.agentOf.agent.routed.Load() >= seq || !now.Before(end) {
		return true
	}
	s.wakeAt(end)
	return false
}

// planAgent finds out what a proxy's agent lacks, and wakes its stream. The caller must hold the fleet's mu.
func (s *stream) planAgent(now time.Time) {
	link, secrets := &s.agent, &s.fleet.tables[resource.Secret]
	acked := link.acked.Load()
	link.lags = link.expected && acked < secrets.credentials
	if !link.lags {
		link.since = time.Time{}
		return
	}
	if link.since.IsZero() || link.held && !s.behind() {
		link.since = now
	}
	link.floor, link.held, link.lacks = noFloor, s.behind(), link.added.Load() < secrets.credentials
	if acked == 0 || !secrets.since(acked, func(c change) {
		if resource.IsCredentials(secrets.items[c.id].name) {
			link.floor = min(link.floor, c.floor)
		}
	}) {
		link.floor = 0
	}
	if agent := link.stream.Load(); agent != nil {
		agent.notify()
	} else if link.added.Load() > 0 && !link.lost {
		s.followAgent(now)
	}
}

// followAgent sends a proxy away if its agent has left this replica and misses a change. An open connection outlives
// what prevents a new one, such as an expired certificate, and only the proxy's replica accepts the agent. A stream
// that the agent has never joined stays, so a stopped agent moves its proxy at most once.
func (s *stream) followAgent(now time.Time) {
	if end := s.agent.since.Add(s.srv.cfg.GateTimeout); now.Before(end) {
		s.wakeAt(end)
	} else if !s.srv.cfg.Stays(s.id) {
		s.agent.lost = true
		s.end(s.srv.refer(s.grpc.Context(), s.id, Referral{Reason: "the agent beside Envoy has lost this one"}))
	}
}

// agentTimeouts is for how many times Config.GateTimeout a starting proxy waits for its agent.
const agentTimeouts = 5

// awaitsAgent reports whether a resource must wait until the agent has its credentials. Routes do, because their
// requests would otherwise fail if this replica ended in between. So do the first listeners, because a proxy is ready
// as soon as it has them.
func (s *stream) awaitsAgent(t resource.Type, now time.Time) bool {
	var patience time.Duration
	switch {
	case !s.agent.lags || !s.agent.lacks:
		return false
	case s.agent.lost:
		return true
	case t == resource.Route && s.srv.cfg.Gate:
		patience = s.srv.cfg.GateTimeout
	case t == resource.Listener && !s.listening && !s.types[t].resumed && s.agent.added.Load() == 0:
		patience = agentTimeouts * s.srv.cfg.GateTimeout
	}
	end := s.agent.since.Add(patience)
	if now.Before(end) {
		s.wakeAt(end)
	}
	return now.Before(end)
}

// lateAgent returns the exception of a proxy whose agent has been lagging for long, nil = there is none.
func (s *stream) lateAgent(now time.Time) *Exception {
	if !s.agent.lags {
		return nil
	}
	if late := s.agent.since.Add(s.srv.cfg.GateTimeout); now.Before(late) {
		s.wakeAt(late)
		return nil
	}
	return &Exception{Type: resource.URLs[resource.Secret], Name: "credentials", Index: max(s.agent.floor, s.acked) + 1,
		Why: "the agent beside Envoy has not acknowledged them: see the log of the pod"}
}
