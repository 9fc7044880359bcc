// SPDX-License-Identifier: Apache-2.0

package traffic

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"
)

const (
	// window is how far back an Answer reaches at most.
	window = 5 * time.Minute
	// spanLength is the step in which the window moves. Any two spans in a row are longer, which bounds their number.
	spanLength = 30 * time.Second
	// The pause after a reading is pauseFactor times as long as the reading, within these bounds. Envoy lists its
	// statistics on the thread that applies its configuration.
	shortestPause, longestPause, pauseFactor = 2 * time.Second, time.Minute, 20
	// patience is how long an answer waits for a reading.
	patience = 500 * time.Millisecond
)

// Question is what a replica asks an agent, in JSON. Like Answer, it may only gain optional fields.
type Question struct {
	Keys []Key `json:"keys"`
	// SentTo names a member cluster. The question then asks for Answer.Totals, and for nothing else.
	SentTo string `json:"sentTo,omitempty"`
	// Elsewhere means that the Envoy runs outside that cluster, so the answer may leave Totals.Served out.
	Elsewhere bool `json:"elsewhere,omitempty"`
}

// Answer has the responses of one Envoy in the last seconds.
type Answer struct {
	Seconds float64       `json:"seconds"`          // 0 = nothing is known
	Counts  map[Key]Count `json:"counts,omitempty"` // of the keys of the question that had any
	Totals  *Totals       `json:"totals,omitempty"` // nil = not asked for, or unknown
}

// Recent counts the responses of an Envoy while somebody asks for them. It reads Envoy's counters only after a
// question, however many ask, and forgets everything one window after the last reading.
type Recent struct {
	client *http.Client
	admin  string

	mu      sync.Mutex
	reading chan struct{} // is closed when the current reading ends; nil = there is none
	due     time.Time     // when the next reading may begin
	last    counters      // nil = there is no reading to compare with
	lastAt  time.Time
	spans   []span // oldest first; each ends where the next begins, and the last at lastAt
	expiry  *time.Timer
}

// span holds the responses from a time on.
type span struct {
	from time.Time
	counts
}

// NewRecent returns a Recent for the Envoy whose admin interface is at the URL admin.
func NewRecent(transport http.RoundTripper, admin string) *Recent {
	return &Recent{client: &http.Client{Transport: transport, Timeout: spanLength}, admin: admin}
}

// Answer answers a question. It knows nothing until the second reading.
func (r *Recent) Answer(q Question) Answer {
	if q.SentTo != "" {
		return r.totals(q)
	}
	if done := r.refresh(); done != nil {
		select {
		case <-done:
		case <-time.After(patience):
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.spans) == 0 {
		return Answer{}
	}
	out := counts{}
	for _, k := range slices.Compact(slices.Sorted(slices.Values(q.Keys))) {
		for _, s := range r.spans {
			if n, ok := s.counts[k]; ok {
				out.add(k, n)
			}
		}
	}
	return Answer{Seconds: r.lastAt.Sub(r.spans[0].from).Seconds(), Counts: out}
}

// totals reads the counters for the drain of a member cluster.
func (r *Recent) totals(q Question) Answer {
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()
	sent, err := readSent(ctx, r.client, r.admin, q.SentTo)
	var served uint64
	if err == nil && !q.Elsewhere {
		served, err = readServed(ctx, r.client, r.admin)
	}
	if err != nil {
		return Answer{}
	}
	return Answer{Totals: &Totals{Sent: sent, Served: served}}
}

// refresh begins a reading if one is due. It returns the channel of that reading, or nil.
func (r *Recent) refresh() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.reading != nil || time.Now().Before(r.due) {
		return nil
	}
	r.reading = make(chan struct{})
	go r.read()
	return r.reading
}

func (r *Recent) read() {
	began := time.Now()
	all, err := readCounters(context.Background(), r.client, r.admin)
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.reading)
	r.reading, r.due = nil, now.Add(min(max(shortestPause, pauseFactor*now.Sub(began)), longestPause))
	if err != nil { // Earlier numbers must not pass for current ones.
		r.last, r.spans = nil, nil
		return
	}
	r.record(all, now)
	if r.expiry == nil {
		r.expiry = time.AfterFunc(window, r.expire)
	}
	r.expiry.Reset(window)
}

// record adds a reading. The caller holds mu.
func (r *Recent) record(all counters, now time.Time) {
	if r.last != nil {
		if len(r.spans) == 0 || now.Sub(r.spans[len(r.spans)-1].from) > spanLength {
			r.spans = append(r.spans, span{r.lastAt, counts{}})
		}
		r.spans[len(r.spans)-1].addIncrease(r.last, all)
	}
	r.last, r.lastAt = all, now
	r.spans = slices.DeleteFunc(r.spans, func(s span) bool { return now.Sub(s.from) > window })
}

func (r *Recent) expire() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.lastAt) >= window {
		r.last, r.spans = nil, nil
	}
}
