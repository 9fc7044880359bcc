package edge

import (
	"context"
	"time"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The group reads the counters of Envoys by asking their agents. An edge replica relays such questions to the agents
// that it serves. This package interprets neither questions nor answers.

const (
	// maxQuestions is how many questions may wait to be sent to an edge replica. Further ones get no answers.
	maxQuestions = 1024
	// relayTimeout is how long an edge replica waits for its agents. The group waits for a second.
	relayTimeout = 750 * time.Millisecond
)

// question is for the agents of one fleet.
type question struct {
	ID    uint64
	Fleet string
	Body  []byte
}

// replies has the answers of the agents at one edge replica.
type replies struct {
	ID     uint64 // of the question
	Bodies [][]byte
}

// AskAgents is like xds.Server.AskAgents, for the agents at the edge replicas that this replica feeds. Only those of
// the fleet's own cluster are asked.
func (f *Feed) AskAgents(ctx context.Context, fleet string, body []byte) (out [][]byte) {
	answers := make(chan [][]byte, maxFollowers)
	id, asked := f.enqueue(fleet, body, answers)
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

// enqueue gives a question to the sessions that can answer it, and returns them with its ID.
func (f *Feed) enqueue(fleet string, body []byte, answers chan<- [][]byte) (id uint64, asked []*session) {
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

// noteReplies delivers the first replies to a question that this edge replica was asked, and ignores all others.
func (s *session) noteReplies(r *replies) {
	if r == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if asker, ok := s.askers[r.ID]; ok {
		delete(s.askers, r.ID)
		asker <- r.Bodies // it has room for all sessions of a cluster
	}
}

// relay asks the agents, and sends their answers to the group.
func (f *Follower) relay(ctx context.Context, l *link, q question) {
	ctx, cancel := context.WithTimeout(ctx, relayTimeout)
	defer cancel()
	out := replies{ID: q.ID}
	if f.AskAgents != nil {
		out.Bodies = f.AskAgents(ctx, q.Fleet, q.Body)
	}
	_ = l.send(followerMessage{Replies: &out}) // The reader notices a broken link.
}
