// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/model"
)

const largePrompt = 2 << 20

// completion is a request that has ended.
type completion struct {
	model.Response
	request      model.Request
	began, ended time.Time
	err          error
	mayFail      bool // The step expects an error, and checks it.
}

func (c *completion) String() string {
	return fmt.Sprintf("%+v, sent at %s, got %d from %q after %v: %v", c.request, c.began.Format(time.StampMilli),
		c.Status, c.Pod, c.ended.Sub(c.began), c.err)
}

// isFrom reports whether a pod, or any pod of a cluster, has answered.
func (c *completion) isFrom(name string) bool { return strings.HasPrefix(c.Pod+"-", name+"-") }

// mixedRequest returns request i of a sequence in which every fourth is large, and every third is not streamed.
func mixedRequest(i int) model.Request {
	request := model.Request{PromptBytes: 1024, Tokens: 5, Buffered: i%3 == 2}
	if i%4 == 1 {
		request.PromptBytes = largePrompt
	}
	return request
}

func (l *inferenceLab) newID() string { return fmt.Sprint("request-", l.lastID.Add(1)) }

// sends sends a request to a cluster's Gateway, and keeps it for the judgement at the end of the step.
func (l *inferenceLab) sends(entry *modelPool, request model.Request) *completion {
	ctx, cancel := context.WithTimeout(l.Context(), bound)
	defer cancel()
	if request.ID == "" {
		request.ID = l.newID()
	}
	c := &completion{request: request, began: time.Now()}
	c.Response, c.err = entry.gateway.Complete(ctx, request)
	c.ended = time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sent = append(l.sent, c)
	return c
}

// expects sends a request that a certain pod or cluster must answer.
func (l *inferenceLab) expects(entry *modelPool, request model.Request, from string) {
	l.Helper()
	if c := l.sends(entry, request); !c.isFrom(from) {
		l.Errorf("%v; want an answer from %s", c, from)
	}
}

// allGo sends mixed requests to one cluster's Gateway, and expects that one pool answers all.
func (l *inferenceLab) allGo(entry, to *modelPool) {
	l.Helper()
	for i := range 24 {
		l.expects(entry, mixedRequest(i), to.c.Name)
	}
}

// comeBack waits until the near pool answers so many requests in a row that every Envoy has probably had one.
func (l *inferenceLab) comeBack() {
	l.Helper()
	l.until("requests are back in their cluster", func() bool {
		for range 60 {
			if !l.sends(l.near, model.Request{Tokens: 1}).isFrom(l.near.c.Name) {
				return false
			}
		}
		return true
	})
}

// keepsSending lets two clients send mixed requests to the near Gateway. They are too few to fill a server.
func (l *inferenceLab) keepsSending() (stop func()) {
	ctx, cancel := context.WithCancel(l.Context())
	var clients sync.WaitGroup
	for first := range 2 {
		clients.Go(func() {
			for i, pace := first, time.Tick(100*time.Millisecond); ctx.Err() == nil; i++ {
				l.sends(l.near, mixedRequest(i))
				<-pace
			}
		})
	}
	return func() { cancel(); clients.Wait() }
}

// startsEndlessRequest returns when a near server has a request that it will not answer, so that an Envoy could
// retry it.
func (l *inferenceLab) startsEndlessRequest() <-chan *completion {
	request, ended := model.Request{ID: l.newID(), Tokens: endlessTokens, Buffered: true}, make(chan *completion, 1)
	go func() { ended <- l.sends(l.near, request) }()
	l.until("a model has the request", func() bool { return l.near.received()[request.ID] > 0 })
	return ended
}

// startsUpload sends half of a large request, which then waits at the picker. finish sends the rest.
func (l *inferenceLab) startsUpload() (finish func()) {
	paused, reached := context.WithCancel(l.Context())
	resumed, resume := context.WithCancel(l.Context())
	var client sync.WaitGroup
	client.Go(func() {
		defer reached()
		l.sends(l.near, model.Request{PromptBytes: largePrompt, Tokens: 1, Pause: func() { reached(); <-resumed.Done() }})
	})
	<-paused.Done()
	return func() { resume(); client.Wait() }
}

// step runs a step, judges its requests by the logs of the model servers, and prints a row of a table.
func (l *inferenceLab) step(name string, do func()) {
	l.sent, l.signalled, l.dead = nil, time.Time{}, time.Time{}
	do()
	near, far := l.near.received(), l.far.received()
	var large, moved, failed, failedAtModel int
	var slowest time.Duration
	for _, c := range l.sent {
		id := c.request.ID
		if problem := l.judge(c, near[id], far[id]); problem != "" {
			l.Errorf("%s: %s: %v", name, problem, c)
		} else if c.err != nil && !c.mayFail {
			l.Logf("lost, and sent %.2f s after the signal: %v", c.began.Sub(l.signalled).Seconds(), c)
		}
		large, moved = large+c.request.PromptBytes/largePrompt, moved+far[id]
		if c.request.Pause == nil {
			slowest = max(slowest, c.FirstEvent)
		}
		if c.err != nil {
			failed, failedAtModel = failed+1, failedAtModel+near[id]
		}
	}
	l.Logf("| %s | %d requests, %d of 2 MiB | %d in the far pool | %d errors, %d after a model had the request | "+
		"slowest first event %.2f s |", name, len(l.sent), large, moved, failed, failedAtModel, slowest.Seconds())
}

// judge returns what is wrong with a request that the servers of each cluster have received so often. A request that
// was in progress during a kill may fail even if no server logged it, because it may have been in a victim's socket.
func (l *inferenceLab) judge(c *completion, near, far int) string {
	duringKill := c.began.Before(l.dead) && c.ended.After(l.signalled)
	switch {
	case near+far > 1:
		return "model servers have received it more than once"
	case near+far == 0 && c.Pod != "":
		return "the server that answered has not logged it"
	case errors.Is(c.err, model.ErrDamaged) || c.Status == http.StatusBadRequest:
		return "its body was damaged"
	case c.err == nil || c.mayFail || duringKill && far == 0:
		return ""
	default:
		return "it has failed"
	}
}
