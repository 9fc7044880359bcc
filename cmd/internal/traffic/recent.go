// SPDX-License-Identifier: Apache-2.0

package traffic

import (
	"context"
	"crypto/rand"
	"net/http"
	"slices"
	"sync"
	"time"
)

const (
	// maxAnswerPeriod is the longest period that an Answer covers.
	maxAnswerPeriod = 5 * time.Minute
	// spanLength is the granularity at which RecentCounter drops old counts. RecentCounter groups its counts into spans
	// of time, and starts a new span only when the newest one is longer than spanLength. This bounds the number of
	// spans.
	spanLength = 30 * time.Second
	// After reading Envoy's counters, RecentCounter pauses for pauseFactor times as long as the reading took, but for
	// at least shortestPause and at most longestPause. Without the pause, readings would delay configuration updates,
	// because Envoy lists its statistics on the thread that applies its configuration.
	shortestPause, longestPause, pauseFactor = 2 * time.Second, time.Minute, 20
	// maxWaitForReading is how long RecentCounter.Answer waits for a reading of Envoy's counters to finish.
	maxWaitForReading = 500 * time.Millisecond
)

// Query is the JSON request for request counts that a replica sends to the agent next to an Envoy. The two may run
// different releases, so Query and Answer may only gain optional fields.
type Query struct {
	Keys []Key `json:"keys"`
	// SentTo names a member cluster that is being drained, to ask how many requests Envoy has sent to that cluster. If
	// SentTo is set, Keys is ignored, and only Answer.Totals is filled in.
	SentTo string `json:"sentTo,omitempty"`
	// Policy names an AccessPolicy as NAMESPACE/NAME. If it is set, only Answer.Policy is filled in.
	Policy string `json:"policy,omitempty"`
	// Firewall asks only for PolicyCount.FirewallDown of Policy. An earlier agent answers with the counts instead.
	Firewall bool `json:"firewall,omitempty"`
	// Providers asks for the identity providers that fail, and whether Envoy sheds load. If it is set, only
	// Answer.Providers is filled in.
	Providers bool `json:"providers,omitempty"`
	// Fresh asks that the errors of backends in that answer include the latest requests.
	Fresh bool `json:"fresh,omitempty"`
	// Reconnect says that the Gateway has left DNS, so that Envoy should ask its clients to reconnect for a while.
	Reconnect bool `json:"reconnect,omitempty"`
}

// Answer is the reply to a Query. It holds the numbers of HTTP responses that one Envoy has counted recently.
type Answer struct {
	Seconds float64       `json:"seconds"`          // the period covered, or 0 if there is no data
	Counts  map[Key]Count `json:"counts,omitempty"` // only the queried keys that had requests
	Totals  *Totals       `json:"totals,omitempty"` // nil if not requested, or unknown
	Policy  *PolicyCount  `json:"policy,omitempty"` // nil if not requested, or unknown

	Providers []ProviderFailure `json:"providers,omitempty"`
}

// RecentCounter counts an Envoy's recent responses for as long as it receives queries. It reads Envoy's counters only
// when a query arrives, and answers all queries from the same readings. It discards its data after five minutes without
// a reading.
type RecentCounter struct {
	client   *http.Client
	adminURL string
	id       string // see PolicyCount.Agent

	overloads overloads

	mu           sync.Mutex
	readDone     chan struct{} // closed when the current reading ends; nil if none is running
	nextReadAt   time.Time     // when the next reading may begin
	lastReading  envoyCounters // nil if there is no reading to compare with
	lastReadAt   time.Time
	spans        []span // oldest first; each span ends where the next begins, and the last ends at lastReadAt
	discardTimer *time.Timer
}

// span holds the responses that were counted from its start time until the next span.
type span struct {
	start time.Time
	countsByKey
}

// NewRecentCounter returns a RecentCounter for the Envoy whose admin interface is at the URL admin.
func NewRecentCounter(transport http.RoundTripper, admin string) *RecentCounter {
	return &RecentCounter{client: &http.Client{Transport: transport, Timeout: spanLength}, adminURL: admin,
		id: rand.Text(), overloads: overloads{seen: map[ProviderCause]time.Time{}}}
}

// Answer returns the counts that the query asks for. The result is empty until Envoy's counters have been read twice,
// because a count is the difference between readings.
func (r *RecentCounter) Answer(q Query) Answer {
	if q.SentTo != "" {
		return r.answerDrainQuery(q)
	}
	if q.Firewall {
		return Answer{Policy: r.readFirewallHealth(q.Policy)}
	}
	if q.Policy != "" {
		return Answer{Policy: r.readPolicyCount(q.Policy)}
	}
	if done := r.startReadingIfDue(); done != nil {
		select {
		case <-done:
		case <-time.After(maxWaitForReading):
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.spans) == 0 {
		return Answer{}
	}
	out := countsByKey{}
	for _, k := range slices.Compact(slices.Sorted(slices.Values(q.Keys))) {
		for _, s := range r.spans {
			if n, ok := s.countsByKey[k]; ok {
				out.add(k, n)
			}
		}
	}
	for _, s := range r.spans {
		if n, ok := out[Refusals]; ok {
			out[Refusals] = Count{Requests: n.Requests - min(n.Requests, s.countsByKey[shadowRefusals].Requests)}
		}
	}
	return Answer{Seconds: r.lastReadAt.Sub(r.spans[0].start).Seconds(), Counts: out}
}

// answerDrainQuery reads the counters that show the progress of a member cluster's drain.
func (r *RecentCounter) answerDrainQuery(q Query) Answer {
	ctx, cancel := context.WithTimeout(context.Background(), 2*maxWaitForReading)
	defer cancel()
	sent, err := readSentCounts(ctx, r.client, r.adminURL, q.SentTo)
	if err != nil {
		return Answer{}
	}
	totals, err := readServedTotals(ctx, r.client, r.adminURL)
	if err != nil {
		return Answer{}
	}
	totals.Sent = sent
	return Answer{Totals: &totals}
}

// startReadingIfDue starts to read Envoy's counters in the background, if a reading is due. It returns a channel that
// is closed when that reading ends, or nil if it started none.
func (r *RecentCounter) startReadingIfDue() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.readDone != nil || time.Now().Before(r.nextReadAt) {
		return nil
	}
	r.readDone = make(chan struct{})
	go r.takeReading()
	return r.readDone
}

func (r *RecentCounter) takeReading() {
	began := time.Now()
	all, err := readCounters(context.Background(), r.client, r.adminURL)
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.readDone)
	r.readDone, r.nextReadAt = nil, now.Add(min(max(shortestPause, pauseFactor*now.Sub(began)), longestPause))
	if err != nil { // Drop the old data, so that it is not mistaken for current data.
		r.lastReading, r.spans = nil, nil
		return
	}
	r.addReading(all, now)
	if r.discardTimer == nil {
		r.discardTimer = time.AfterFunc(maxAnswerPeriod, r.discardIfStale)
	}
	r.discardTimer.Reset(maxAnswerPeriod)
}

// addReading adds the increase of Envoy's counters since the last reading to the newest span, and drops expired spans.
// The caller holds mu.
func (r *RecentCounter) addReading(all envoyCounters, now time.Time) {
	if r.lastReading != nil {
		if len(r.spans) == 0 || now.Sub(r.spans[len(r.spans)-1].start) > spanLength {
			r.spans = append(r.spans, span{r.lastReadAt, countsByKey{}})
		}
		r.spans[len(r.spans)-1].addIncrease(r.lastReading, all)
	}
	r.lastReading, r.lastReadAt = all, now
	r.spans = slices.DeleteFunc(r.spans, func(s span) bool { return now.Sub(s.start) > maxAnswerPeriod })
}

func (r *RecentCounter) discardIfStale() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.lastReadAt) >= maxAnswerPeriod {
		r.lastReading, r.spans = nil, nil
	}
}
