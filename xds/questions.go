package xds

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// QuestionsMethod is the gRPC method of a second stream that an agent may open once its first one is accepted. On it,
// the replica sends questions, and the agent answers each in turn. Both are a google.protobuf.BytesValue. The stream
// is idle between questions. It ends when the agent's first stream ends.
const QuestionsMethod = "/fleetgate.Agent/Questions"

var questionsService = grpc.ServiceDesc{ServiceName: "fleetgate.Agent", HandlerType: (*any)(nil),
	Streams: []grpc.StreamDesc{{StreamName: "Questions", ServerStreams: true, ClientStreams: true,
		Handler: func(s any, g grpc.ServerStream) error { return s.(*Server).passQuestions(g) }}}}

// question is a question for one agent.
type question struct {
	body    []byte
	answers chan<- []byte // has room for the answer; nil = the agent gave none
}

// questions holds those that wait for one agent. An agent that lets maxQuestions wait is not asked.
type questions chan question

const maxQuestions = 8

// passQuestions serves the second stream of an agent.
func (s *Server) passQuestions(g grpc.ServerStream) error {
	id, err := s.identify(g.Context())
	if err != nil {
		return err
	}
	s.mu.Lock()
	proxy := s.proxies[proxyKey{id.Fleet(), id.Proxy}]
	s.mu.Unlock()
	if proxy == nil {
		return errElsewhere
	}
	agent := proxy.agent.stream.Load()
	if agent == nil {
		return errElsewhere
	}
	waiting := make(questions, maxQuestions)
	proxy.agent.questions.Store(&waiting)
	defer proxy.agent.questions.CompareAndSwap(&waiting, nil)
	// Only the return of this handler interrupts a call that waits for the agent, so the calls need another goroutine.
	ended := make(chan error, 1)
	go func() { ended <- waiting.pass(g) }()
	select {
	case err := <-ended:
		return err
	case <-agent.grpc.Context().Done():
		return errElsewhere
	}
}

// pass passes each question on, until the stream ends.
func (waiting questions) pass(g grpc.ServerStream) error {
	for {
		select {
		case <-g.Context().Done():
			return nil
		case q := <-waiting:
			if err := q.pass(g); err != nil {
				return err
			}
		}
	}
}

func (q question) pass(g grpc.ServerStream) error {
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

// AskAgents sends a question to the agents of a fleet's proxies at this replica, and returns the answers that arrive
// before ctx ends. The agents of earlier releases are not asked. An answer may be anything that a proxy sends.
func (s *Server) AskAgents(ctx context.Context, fleet string, body []byte) (out [][]byte) {
	agents := s.questionsOf(fleet)
	answers, asked := make(chan []byte, len(agents)), 0
	for _, agent := range agents {
		select {
		case agent <- question{body, answers}:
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

func (s *Server) questionsOf(fleet string) (out []questions) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.fleets[fleet]
	if f == nil {
		return nil
	}
	f.mu.RLock()
	defer f.mu.RUnlock()
	for _, st := range f.streams {
		if q := st.agent.questions.Load(); q != nil {
			out = append(out, *q)
		}
	}
	return out
}
