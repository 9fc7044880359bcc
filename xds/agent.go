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

// The agent is a process next to Envoy that checks passwords and API keys. It connects with the proxy's certificate,
// and receives the fleet's credentials (resource.IsCredentials) over delta SDS. Replicas of earlier releases do not
// offer that service.
//
// The agent's stream depends on the proxy's xDS stream. Only the replica that serves the proxy accepts the agent, and
// the agent's stream ends when the proxy's stream ends. The agent's stream therefore has no Report of its own and
// counts towards no stream limit. The proxy's Report.Acked covers both streams. Like a proxy, an agent is never sent
// older resources than it already has (see hold.go).

// agentHeader is the header by which a proxy says that it has an agent.
const agentHeader = "fleetgate-agent"

// errWrongReplica makes an agent try the next replica.
var errWrongReplica = status.Error(codes.Aborted, "this replica does not serve the agent's proxy: connect to another")

// agentLink is the state that a proxy's stream keeps about the proxy's agent.
type agentLink struct {
	expected            bool
	stream              atomic.Pointer[stream] // nil while the agent is disconnected; replaced under the server's mu
	credentialsAddedSeq atomic.Uint64          // the agent has all credentials up to this fleet seq
	ackedSeq            atomic.Uint64          // like credentialsAddedSeq, but the agent has also applied the deletions
	routesSeq           atomic.Uint64          // Envoy has all routes up to this fleet seq
	// isHeld means that the agent's stream sends no changes, because this replica may be behind the agent.
	isHeld atomic.Bool

	queries atomic.Pointer[queryQueue] // nil if the agent accepts no queries

	// The remaining fields hold the state as of the last call to planAgent.
	lags             bool      // the agent has not acknowledged some change
	lacksCredentials bool      // the agent may be missing credentials, and not only a deletion
	floor            uint64    // while the agent lags, the highest log index that it can be up to date with
	lagSince         time.Time // when the agent began to lag, or was first able to catch up
	// replicaWasBehind means that this replica's resources may have been outdated, so that it sent the agent no
	// changes.
	replicaWasBehind bool
	isLost           bool // the agent has not reconnected, so the proxy was sent to another replica
}

func hasAgent(g grpc.ServerStream) bool {
	return len(metadata.ValueFromIncomingContext(g.Context(), agentHeader)) > 0
}

// sds implements the Secret Discovery Service for agents.
type sds struct {
	secretv3.UnimplementedSecretDiscoveryServiceServer
	server *Server
}

// deltaSecrets returns the SDS service description with only the DeltaSecrets method. The other methods are omitted,
// because gRPC would read the request of the unary one before the client is authenticated.
func deltaSecrets() *grpc.ServiceDesc {
	out := secretv3.SecretDiscoveryService_ServiceDesc
	out.Methods, out.Streams = nil, slices.DeleteFunc(slices.Clone(out.Streams),
		func(s grpc.StreamDesc) bool { return s.StreamName != "DeltaSecrets" })
	return &out
}

// DeltaSecrets serves one agent. The response headers tell the agent that it was accepted.
func (a sds) DeltaSecrets(g secretv3.SecretDiscoveryService_DeltaSecretsServer) error {
	id, err := a.server.identify(g.Context())
	if err != nil {
		return err
	}
	st := a.server.attachAgent(id, g)
	if st == nil {
		return errWrongReplica
	}
	_ = g.SendHeader(metadata.MD{}) // If the connection is broken, serve notices it.
	return a.server.serve(st)
}

// attachAgent creates an agent's stream, and ends the agent's previous stream. It returns nil if the agent's proxy is
// not connected.
func (s *Server) attachAgent(id Identity, g grpc.ServerStream) *stream {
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
		agent.end(errWrongReplica)
	}
}

// reportToProxy records which credentials an agent has acknowledged, and wakes its proxy's stream if there is progress.
// An agent's stream calls this method instead of stream.report.
func (s *stream) reportToProxy() {
	sub, link := &s.types[resource.Secret], &s.agentOf.agent
	wasHeld := link.isHeld.Swap(s.behind())
	if wasHeld != s.behind() {
		s.agentOf.notify()
	}
	deleted := s.additive() || sub.late.empty() && len(sub.stray.names) == 0
	if deleted {
		s.deleting = time.Time{}
	}
	if !sub.started || !sub.idle() || len(sub.rejected) > 0 {
		return
	}
	moved := link.credentialsAddedSeq.Swap(sub.sent) < sub.sent
	if deleted && sub.sent > link.ackedSeq.Load() {
		link.ackedSeq.Store(sub.sent)
		moved = true
	}
	if moved {
		s.agentOf.notify()
	}
}

// reportToAgent tells the agent's stream which routes Envoy has acknowledged.
func (s *stream) reportToAgent() {
	sub, link := &s.types[resource.Route], &s.agent
	if !link.expected || !sub.started || !sub.idle() || s.behind() {
		return
	}
	before := link.routesSeq.Swap(sub.sent)
	if agent := link.stream.Load(); agent != nil && link.lags && before < sub.sent {
		agent.notify()
	}
}

// mayDelete reports whether a deletion of credentials, made at the fleet's sequence number seq, may be sent to an
// agent. The deletion waits until Envoy has the routes that no longer use those credentials. The wait is limited to
// Config.GateTimeout, so that delayed routes cannot keep revoked credentials valid.
func (s *stream) mayDelete(seq uint64, now time.Time) bool {
	if s.deleting.IsZero() {
		s.deleting = now
	}
	end := s.deleting.Add(s.srv.cfg.GateTimeout)
	if s.agentOf.agent.routesSeq.Load() >= seq || !now.Before(end) {
		return true
	}
	s.wakeAt(end)
	return false
}

// planAgent determines which changes a proxy's agent is missing, and wakes the agent's stream. The caller must hold the
// fleet's mu.
func (s *stream) planAgent(now time.Time) {
	link, secrets := &s.agent, &s.fleet.tables[resource.Secret]
	acked := link.ackedSeq.Load()
	link.lags = link.expected && acked < secrets.credentials
	if !link.lags {
		link.lagSince = time.Time{}
		return
	}
	behind := s.behind() || link.stream.Load() != nil && link.isHeld.Load()
	if link.lagSince.IsZero() || link.replicaWasBehind && !behind {
		link.lagSince = now
	}
	link.floor, link.replicaWasBehind, link.lacksCredentials = noFloor, behind,
		link.credentialsAddedSeq.Load() < secrets.credentials
	if acked == 0 || !secrets.since(acked, func(c change) {
		if resource.IsCredentials(secrets.items[c.id].name) {
			link.floor = min(link.floor, c.floor)
		}
	}) {
		link.floor = 0
	}
	if agent := link.stream.Load(); agent != nil {
		agent.notify()
	} else if link.credentialsAddedSeq.Load() > 0 && !link.isLost {
		s.handOverIfAgentLost(now)
	}
}

// handOverIfAgentLost sends a proxy to another replica if its agent has disconnected from this replica and has lacked a
// change for Config.GateTimeout. The agent may be unable to reconnect here, for example because of an expired
// certificate, while the proxy's open connection keeps working. The proxy has to move, because only the replica that
// serves the proxy accepts its agent.
//
// The caller skips proxies whose agent never connected during this stream. So an agent that has stopped for good causes
// at most one move.
func (s *stream) handOverIfAgentLost(now time.Time) {
	if end := s.agent.lagSince.Add(s.srv.cfg.GateTimeout); now.Before(end) {
		s.wakeAt(end)
	} else if !s.srv.cfg.Stays(s.id) {
		s.agent.isLost = true
		s.end(s.srv.referToOtherReplica(s.grpc.Context(), s.id,
			Referral{Reason: "the agent beside Envoy has lost this one"}))
	}
}

// agentTimeoutFactor is how long a starting proxy waits for its agent, as a multiple of Config.GateTimeout.
const agentTimeoutFactor = 5

// awaitsAgent reports whether resources of type t must wait until the proxy's agent has received its missing
// credentials. Routes wait: if this replica stopped after sending the routes but before sending the credentials,
// requests to those routes would fail. A starting proxy's first listeners also wait, because receiving listeners makes
// the proxy ready.
func (s *stream) awaitsAgent(t resource.Type, now time.Time) bool {
	var patience time.Duration
	switch {
	case !s.agent.lags || !s.agent.lacksCredentials:
		return false
	case s.agent.isLost:
		return true
	case t == resource.Route && s.srv.cfg.Gate:
		// The quorum can be lost between the checks of the two streams. The agent's lag is then the replica's fault,
		// and an Envoy that already serves keeps its routes.
		if s.agent.replicaWasBehind && !s.behind() && (s.listening || s.types[t].resumed) {
			return true
		}
		patience = s.srv.cfg.GateTimeout
	case t == resource.Listener && !s.listening && !s.types[t].resumed && s.agent.credentialsAddedSeq.Load() == 0:
		patience = agentTimeoutFactor * s.srv.cfg.GateTimeout
	}
	end := s.agent.lagSince.Add(patience)
	if now.Before(end) {
		s.wakeAt(end)
	}
	return now.Before(end)
}

// lateAgent returns the Exception to report if the proxy's agent has lagged for at least Config.GateTimeout, and
// otherwise nil.
func (s *stream) lateAgent(now time.Time) *Exception {
	if !s.agent.lags {
		return nil
	}
	if late := s.agent.lagSince.Add(s.srv.cfg.GateTimeout); now.Before(late) {
		s.wakeAt(late)
		return nil
	}
	return &Exception{Type: resource.URLs[resource.Secret], Name: "credentials", Index: max(s.agent.floor, s.acked) + 1,
		Why: "the agent beside Envoy has not acknowledged them: see the log of the pod"}
}
