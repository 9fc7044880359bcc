package edge

import (
	"context"
	"time"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The control plane reads Envoy's counters by sending a query, called a question, to the agent process beside each
// Envoy. An edge replica relays questions to the agents that are connected to it. Questions and answers are opaque to
// this package.

const (
	// maxQuestions is the length of the queue of questions for one edge replica. Questions that do not fit are dropped.
	maxQuestions = 1024
	// agentAnswerTimeout is how long an edge replica waits for its Envoy agents to answer a query. It must be shorter
	// than one second, which is how long the querying replica waits for the edge replica.
	agentAnswerTimeout = 750 * time.Millisecond
)

// question is a query for the agents of one fleet.
type question struct {
	ID    uint64
	Fleet string
	Body  []byte
}

// replies holds the answers to one question from the agents that one edge replica serves.
type replies struct {
	ID     uint64 // ID of the question
	Bodies [][]byte
}

// AskAgents is like xds.Server.AskAgents, but queries the Envoy agents that are connected to edge replicas. The query
// goes to the edge replicas that this Feed serves in the fleet's own cluster.
func (f *Feed) AskAgents(ctx context.Context, fleet string, body []byte) (out [][]byte) {
	answers := make(chan [][]byte, maxFollowers)
	id, asked := f.enqueueQuestion(fleet, body, answers)
	defer func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		for _, s := range asked {
			delete(s.askers, id)
		}
	}()
	for range asked {
		select {
		case bodies := <-answers:
			out = append(out, bodies...)
		case <-ctx.Done():
			return out
		}
	}
	return out
}

// enqueueQuestion queues a question on each session that can answer it. It returns the question's ID and the sessions.
func (f *Feed) enqueueQuestion(fleet string, body []byte, answers chan<- [][]byte) (id uint64, asked []*session) {
	cluster, _, _ := record.SplitName(fleet)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.asked++
	for s := range f.sessions {
		if s.cluster != cluster || s.level < format.Draining {
			continue
		}
		select {
		case s.questions <- question{f.asked, fleet, body}:
			s.askers[f.asked], asked = answers, append(asked, s)
		default:
		}
	}
	return f.asked, asked
}

// noteReplies passes the agents' replies to the AskAgents call that waits for them. It ignores duplicate and
// unsolicited replies.
func (s *session) noteReplies(r *replies) {
	if r == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if asker, ok := s.askers[r.ID]; ok {
		delete(s.askers, r.ID)
		asker <- r.Bodies // The channel has room for a reply from every session of the cluster.
	}
}

// relay passes a query to the Envoy agents, and sends their answers back to the replica that asked.
func (f *Follower) relay(ctx context.Context, l *link, q question) {
	ctx, cancel := context.WithTimeout(ctx, agentAnswerTimeout)
	defer cancel()
	out := replies{ID: q.ID}
	if f.AskAgents != nil {
		out.Bodies = f.AskAgents(ctx, q.Fleet, q.Body)
	}
	_ = l.send(followerMessage{Replies: &out}) // The goroutine that reads the link detects a failure.
}
