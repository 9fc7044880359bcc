package xds

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// QuestionsMethod is the gRPC method of a second stream, which an agent may open once its SDS stream is accepted. The
// replica sends queries on it, and the agent answers them in order. Queries and answers are google.protobuf.BytesValue
// messages. The stream is idle between queries, and ends when the agent's SDS stream ends.
const QuestionsMethod = "/fleetgate.Agent/Questions"

var questionsService = grpc.ServiceDesc{ServiceName: "fleetgate.Agent", HandlerType: (*any)(nil),
	Streams: []grpc.StreamDesc{{StreamName: "Questions", ServerStreams: true, ClientStreams: true,
		Handler: func(s any, g grpc.ServerStream) error { return s.(*Server).serveQueries(g) }}}}

// agentQuery is a query for one agent.
type agentQuery struct {
	body    []byte
	answers chan<- []byte // buffered; receives nil if the agent gives no answer
}

// queryQueue holds the pending queries for one agent. While the queue is full, AskAgents skips that agent.
type queryQueue chan agentQuery

const maxQueuedQueries = 8

// serveQueries serves an agent's query stream: see QuestionsMethod.
func (s *Server) serveQueries(g grpc.ServerStream) error {
	id, err := s.identify(g.Context())
	if err != nil {
		return err
	}
	s.mu.Lock()
	proxy := s.proxies[proxyKey{id.Fleet(), id.Proxy}]
	s.mu.Unlock()
	if proxy == nil {
		return errWrongReplica
	}
	agent := proxy.agent.stream.Load()
	if agent == nil {
		return errWrongReplica
	}
	waiting := make(queryQueue, maxQueuedQueries)
	proxy.agent.queries.Store(&waiting)
	defer proxy.agent.queries.CompareAndSwap(&waiting, nil)
	// A blocked SendMsg or RecvMsg ends only when this handler returns, so these calls need their own goroutine.
	ended := make(chan error, 1)
	go func() { ended <- waiting.forwardAll(g) }()
	select {
	case err := <-ended:
		return err
	case <-agent.grpc.Context().Done():
		return errWrongReplica
	}
}

// forwardAll sends each queued query to the agent, until the stream ends.
func (waiting queryQueue) forwardAll(g grpc.ServerStream) error {
	for {
		select {
		case <-g.Context().Done():
			return nil
		case q := <-waiting:
			if err := q.forward(g); err != nil {
				return err
			}
		}
	}
}

func (q agentQuery) forward(g grpc.ServerStream) error {
	var answer wrapperspb.BytesValue
	err := g.SendMsg(wrapperspb.Bytes(q.body))
	if err == nil {
		err = g.RecvMsg(&answer)
	}
	if err != nil || len(answer.Value) > maxReport {
		answer.Value = nil
	}
	q.answers <- answer.Value
	return err
}

// AskAgents sends a query to the agents of the fleet's proxies that are connected to this replica. It returns the
// answers that arrive before ctx ends. Agents of earlier releases are skipped. The answers come from proxies and are
// not validated.
func (s *Server) AskAgents(ctx context.Context, fleet string, body []byte) (out [][]byte) {
	agents := s.queryQueuesOf(fleet)
	answers, asked := make(chan []byte, len(agents)), 0
	for _, agent := range agents {
		select {
		case agent <- agentQuery{body, answers}:
			asked++
		default:
		}
	}
	for range asked {
		select {
		case answer := <-answers:
			if answer != nil {
				out = append(out, answer)
			}
		case <-ctx.Done():
			return out
		}
	}
	return out
}

func (s *Server) queryQueuesOf(fleet string) (out []queryQueue) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.fleets[fleet]
	if f == nil {
		return nil
	}
	f.mu.RLock()
	defer f.mu.RUnlock()
	for _, st := range f.streams {
		if q := st.agent.queries.Load(); q != nil {
			out = append(out, *q)
		}
	}
	return out
}
