package xds

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// parrot is the second stream of an agent that repeats each question, but hangs at the question "hang".
type parrot struct {
	*pipe
	heard []byte
}

func (p *parrot) SendMsg(m any) error {
	p.heard = m.(*wrapperspb.BytesValue).Value
	return nil
}

func (p *parrot) RecvMsg(m any) error {
	if string(p.heard) == "hang" {
		<-p.ctx.Done()
	}
	m.(*wrapperspb.BytesValue).Value = p.heard
	return p.ctx.Err()
}

func openParrot(t *testing.T, s *Server) *parrot {
	p := &parrot{pipe: newPipe()}
	go func() { defer close(p.ended); defer p.cancel(); p.err = s.serveQueries(p) }()
	t.Cleanup(func() { p.cancel(); <-p.ended })
	synctest.Wait()
	return p
}

func TestAgentsAreAskedOnlyForTheirFleet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := plainServer(Config{})
		ask := func(fleet, question string, answers int, wait time.Duration) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			began := time.Now()
			got := s.AskAgents(ctx, fleet, []byte(question))
			if len(got) != answers || answers > 0 && string(got[0]) != question || time.Since(began) != wait {
				t.Fatalf("%.10s: %.10q after %v, want %d after %v", question, got, time.Since(began), answers, wait)
			}
		}
		put(s, 5, listenerOf("l", "1", "rc", 80))
		if early := openParrot(t, s); !errors.Is(early.err, errWrongReplica) {
			t.Fatalf("without its proxy, the stream gets %v", early.err)
		}
		openWithAgent(t, s).ask(resource.Listener)
		agent := openAgent(t, s, nil)
		ask(fleetName, "an earlier release", 0, 0)

		first := openParrot(t, s)
		ask(fleetName, "hello", 1, 0)
		ask("another/fleet/here", "hello", 0, 0)
		ask(fleetName, strings.Repeat("x", maxReport+1), 0, 0)
		agent.cancel()
		<-first.ended
		ask(fleetName, "gone", 0, 0)

		agent = openAgent(t, s, nil)
		silent := openParrot(t, s)
		for range 1 + maxQueuedQueries {
			ask(fleetName, "hang", 0, time.Second)
		}
		ask(fleetName, "too many", 0, 0)
		agent.cancel()
		synctest.Wait()
		if !errors.Is(silent.err, errWrongReplica) {
			t.Errorf("after the agent's first stream, the one that owes an answer has ended with %v", silent.err)
		}
	})
}
