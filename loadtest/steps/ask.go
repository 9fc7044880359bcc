// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/load"
	"github.com/fleetgate/fleetgate/loadtest/probe"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

// probeResult summarizes the responses of a route up to the first one from the expected version.
type probeResult struct {
	first           time.Time // when that response was complete; zero = there was none
	requests, wrong int
	last, lastWrong string
}

// probeUntilServed sends requests to a route until it returns a 200 from the expected version. A new route, which has
// no version, may return 404 until then. All other responses except 200 are wrong.
func probeUntilServed(ctx context.Context, client *probe.Client, route load.Route, every time.Duration) probeResult {
	var o probeResult
	client.Probe(ctx, every, func() string { return route.Host }, func(a probe.Answer) bool {
		o.requests++
		o.last = fmt.Sprint(a.Code, " ", a.Error)
		switch {
		case a.Code == http.StatusOK:
			if o.first.IsZero() && a.Headers.Get(load.VersionHeader) == route.Version {
				o.first = a.End
			}
		case a.Code != http.StatusNotFound || route.Version != "":
			o.wrong, o.lastWrong = o.wrong+1, o.last
		}
		return o.first.IsZero()
	})
	return o
}

// tally counts responses.
type tally struct {
	mu              sync.Mutex
	requests, wrong int
	last            string // the last wrong response
}

func (t *tally) add(requests, wrong int, last string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.requests, t.wrong = t.requests+requests, t.wrong+wrong
	if wrong > 0 {
		t.last = last
	}
}

// mistakes returns the number of wrong responses that are not recorded yet, and the last of them.
func (t *tally) mistakes() (int, string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.wrong, t.last
}

// record records the counts since the last call, and returns the number of requests.
func (t *tally) record(b *study.Bench, size map[string]int) (requests int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	requests = t.requests
	b.Record("requests", size, float64(requests))
	b.Record("wrong-answers", size, float64(t.wrong))
	if t.wrong > 0 {
		b.Note("%s returned wrong responses, such as %s", b.Subject.Name, t.last)
	}
	t.requests, t.wrong = 0, 0
	return requests
}

// measureWrite writes a route to the API server, and returns the time from the completion of the write to the first
// response that reflects it. It starts to send requests before the write, so that it observes every response.
func measureWrite(ctx context.Context, client *probe.Client, route load.Route, every time.Duration, t *tally,
	send func(context.Context, load.Route) error,
) (time.Duration, error) {
	asking, stop := context.WithTimeout(ctx, stepTimeout)
	defer stop()
	answered := make(chan probeResult, 1)
	go func() { answered <- probeUntilServed(asking, client, route, every) }()
	err := send(ctx, route)
	written := time.Now()
	if err != nil {
		stop()
	}
	o := <-answered
	t.add(o.requests, o.wrong, o.lastWrong)
	if err != nil || ctx.Err() != nil {
		return 0, err
	}
	if o.first.IsZero() {
		return 0, fmt.Errorf("route %s did not respond as configured within %v: the last response was %s", route.Host,
			stepTimeout,
			o.last)
	}
	// The change can take effect before the API server's reply arrives here.
	return max(0, o.first.Sub(written)), nil
}

// traffic sends requests to one route continuously, and counts wrong responses.
type traffic struct {
	bench  *study.Bench
	client *probe.Client
	route  load.Route
	stop   context.CancelFunc
	ended  chan struct{}

	tally   tally
	mu      sync.Mutex
	version int
	awaited map[string]chan time.Time // by version: receives the time of its first response
	failing bool                      // the last response was wrong
	// recovered receives the time of the first correct response after a wrong one. It is nil unless somebody waits for it.
	recovered chan time.Time
}

// underTraffic creates a route to a backend, sends it continuous requests while do runs, and deletes the route.
func underTraffic(ctx context.Context, b *study.Bench, backend load.Backend, every time.Duration,
	do func(*traffic) error) error {
	t, err := startTraffic(ctx, b, backend, every)
	if err != nil {
		return err
	}
	err = do(t)
	t.stop()
	<-t.ended
	t.client.Close()
	if ctx.Err() != nil {
		return err // the run deletes all remaining routes
	}
	return errors.Join(err, b.Subject.Load.Delete(ctx, t.route))
}

func startTraffic(ctx context.Context, b *study.Bench, backend load.Backend, every time.Duration) (*traffic, error) {
	t := &traffic{
		bench: b, client: probe.New(b.Subject.Address, b.Subject.Dial), ended: make(chan struct{}),
		route:   b.Subject.Load.NewRouteTo(b.Subject.Load.Target.Namespace, backend),
		awaited: map[string]chan time.Time{},
	}
	if err := b.Subject.Load.Create(ctx, t.route); err != nil {
		return nil, err
	}
	// Some control planes take long to reconnect after an outage of the API server, which an earlier step, or the same
	// step for another subject, may have caused.
	const limit = 3 * stepTimeout
	opening, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if o := probeUntilServed(opening, t.client, t.route, every); o.first.IsZero() {
		return nil, fmt.Errorf("route %s did not respond within %v: the last response was %s", t.route.Host, limit, o.last)
	}
	// A connection keeps the form of the routes with which it began, so use only connections that are newer than these.
	t.client.Close()
	ctx, t.stop = context.WithCancel(ctx)
	go func() {
		defer close(t.ended)
		t.client.Probe(ctx, every, func() string { return t.route.Host }, t.observe)
	}()
	return t, nil
}

func (t *traffic) observe(a probe.Answer) bool {
	if a.Code != http.StatusOK {
		t.tally.add(1, 1, fmt.Sprint(a.Code, " ", a.Error))
		t.mu.Lock()
		defer t.mu.Unlock()
		t.failing = true
		return true
	}
	t.tally.add(1, 0, "")
	t.mu.Lock()
	defer t.mu.Unlock()
	version := a.Headers.Get(load.VersionHeader)
	if c := t.awaited[version]; c != nil {
		c <- a.End
		delete(t.awaited, version)
	}
	if t.recovered != nil && t.failing {
		t.recovered <- a.End
		t.recovered = nil
	}
	t.failing = false
	return true
}

// change writes a new version of the route, with the given backend, and waits for the first response from it.
func (t *traffic) change(ctx context.Context, backend load.Backend) (written, seen time.Time, err error) {
	answer := make(chan time.Time, 1)
	t.mu.Lock()
	t.version++
	route := t.route
	route.Version, route.Backend = strconv.Itoa(t.version), backend
	t.awaited[route.Version] = answer
	t.mu.Unlock()
	if err := t.bench.Subject.Load.Change(ctx, route); err != nil {
		return written, seen, err
	}
	written = time.Now()
	seen, err = wait(ctx, answer, "the change of "+route.Host+" to be live")
	return written, seen, err
}

// restored returns a channel that receives the time of the next correct response after a wrong one.
func (t *traffic) restored() <-chan time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.recovered = make(chan time.Time, 1)
	return t.recovered
}

func wait(ctx context.Context, answer <-chan time.Time, what string) (time.Time, error) {
	select {
	case at := <-answer:
		return at, nil
	case <-ctx.Done():
		return time.Time{}, ctx.Err()
	case <-time.After(stepTimeout):
		return time.Time{}, fmt.Errorf("waited %v for %s", stepTimeout, what)
	}
}
