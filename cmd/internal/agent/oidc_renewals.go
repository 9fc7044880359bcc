package agent

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"
)

const (
	// renewalLifetime is how long requests with a session get its successor after the browser has shown that it has it.
	// They were on their way, and their refresh token may be valid only once.
	renewalLifetime = time.Minute
	maxRenewals     = 4096
)

// renewals holds the latest refreshes of a proxy by the IDs of the sessions that were refreshed. A successor is kept
// until the browser has it, since the response with its cookies may be late or lost.
type renewals struct {
	now     func() time.Time
	mu      sync.Mutex // guards all entries too
	entries *sharedCache[renewal]
}

// renewal is the refresh of one session.
type renewal struct {
	outcome
	running  chan struct{} // closed when the refresh ends; nil = none runs
	tried    time.Time     // when the last refresh ended
	received time.Time     // when a request first had the successor
}

// outcome is what the last refresh of a session has brought.
type outcome struct {
	next    *session // may come with an error: see oidcClient.refresh
	err     error
	refused int64 // since when the provider refuses the session, in Unix milliseconds; 0 = it does not
}

func newRenewals(now func() time.Time) *renewals {
	return &renewals{now: now, entries: newSharedCache[renewal](maxRenewals)}
}

// find returns the entry of a session, or nil. The caller holds mu.
func (r *renewals) find(policy, id string) *renewal {
	e := r.entries.get(policy, id)
	if e != nil && !e.received.IsZero() && r.now().Sub(e.received) >= renewalLifetime {
		r.entries.remove(policy, id)
		return nil
	}
	return e
}

// newest returns the last successor of the session that a browser has sent, or else that session.
func (r *renewals) newest(policy string, held *session) *session {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.find(policy, held.Parent); e != nil && e.received.IsZero() {
		e.received = r.now()
	}
	s, first := held, r.find(policy, held.ID)
	for e := first; e != nil && e.next != nil; e = r.find(policy, s.ID) {
		s, first.outcome = e.next, e.outcome // the chain stays short, however many responses are lost
	}
	return s
}

// forget removes the entries that lead to a session and away from it.
func (r *renewals) forget(policy string, s *session) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.entries.remove(policy, s.Parent)
	r.entries.remove(policy, s.ID)
}

// begin refreshes a session, unless that is done, under way, or has just failed. The refresh outlives the request.
func (r *renewals) begin(policy, id string, refresh func(context.Context) (*session, error)) (e *renewal,
	began bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e = r.find(policy, id)
	if e == nil {
		e = &renewal{}
		r.entries.put(policy, id, e)
	}
	if e.next != nil || e.running != nil || r.now().Sub(e.tried) < refetchDelay {
		return e, false
	}
	e.running = make(chan struct{})
	go r.run(policy, e, refresh)
	return e, true
}

func (r *renewals) run(policy string, e *renewal, refresh func(context.Context) (*session, error)) {
	next, err := fetchSafely(refresh)
	r.mu.Lock()
	defer r.mu.Unlock()
	result := outcome{next: next, err: err}
	if next == nil && errors.Is(err, errRefused) {
		result.refused = cmp.Or(e.refused, r.now().UnixMilli())
	}
	e.outcome, e.tried = result, r.now()
	if next != nil && err != nil { // the successor is due, but not at once
		r.entries.put(policy, next.ID, &renewal{outcome: outcome{err: err}, tried: e.tried})
	}
	close(e.running)
	e.running = nil
}

// await returns the outcome of a refresh once it has ended.
func (r *renewals) await(ctx context.Context, e *renewal) outcome {
	r.mu.Lock()
	running := e.running
	r.mu.Unlock()
	if running != nil {
		select {
		case <-running:
		case <-ctx.Done():
			return outcome{err: errLate}
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return e.outcome
}
