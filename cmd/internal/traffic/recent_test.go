// SPDX-License-Identifier: Apache-2.0

package traffic

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// fakeEnvoy lists its counters.
type fakeEnvoy struct {
	mu       sync.Mutex
	counters envoyCounters // nil = it is down
	delay    time.Duration
	readings int
}

func (e *fakeEnvoy) RoundTrip(*http.Request) (*http.Response, error) {
	time.Sleep(e.delay)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.readings++
	if e.counters == nil {
		return nil, errors.New("connection refused")
	}
	var text strings.Builder
	for name, n := range e.counters {
		fmt.Fprintf(&text, "%s: %d\n", name, n)
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(text.String()))}, nil
}

const (
	served = "cluster.eu/shop/web/80/auto.upstream_rq_2xx"
	failed = "cluster.eu/shop/web/80/h2.upstream_rq_5xx"
)

var web = BackendKey("Service", "shop", "web", "80")

func TestRecentCountsFromTheFirstQuestion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		envoy := &fakeEnvoy{counters: envoyCounters{served: 1000}}
		r := NewRecentCounter(envoy, "http://envoy")
		cart := RouteKey("HTTPRoute", "shop", "cart")
		want := map[Key]Count{web: {7, 2}, PortKey("HTTPS", "443"): {4, 4}, cart: {4, 1}, RuleKey(cart, "1"): {1, 1},
			BackendKey("XBackend", "shop", "a.b", "443"): {3, 0}}
		q := Query{Keys: []Key{web, PortKey("HTTP", "80")}}
		for k := range want {
			q.Keys = append(q.Keys, k)
		}
		if got := r.Answer(q); got.Seconds != 0 {
			t.Errorf("the first answer is %v", got)
		}
		envoy.counters = envoyCounters{served: 1005, failed: 2, "http.HTTPS_443.downstream_rq_5xx": 4,
			"cluster.eu/shop/XBackend_a.b/0/h2.upstream_rq_4xx":                         3,
			"cluster.eu/other/web/80/auto.upstream_rq_2xx":                              9,
			"routes.requests.route.HTTPRoute/shop/cart/0/0.to_backend.x.code.200.grpc.": 3,
			"routes.requests.route.HTTPRoute/shop/cart/1/0.to_backend..code.500.grpc.":  1}
		time.Sleep(10 * time.Second)
		if got := r.Answer(q); got.Seconds != 10 || !maps.Equal(got.Counts, want) {
			t.Errorf("got %v, want 10 s and %v", got, want)
		}
		envoy.counters = nil
		time.Sleep(10 * time.Second)
		if got := r.Answer(q); got.Seconds != 0 {
			t.Errorf("an Envoy that is down has the answer %v", got)
		}
	})
}

func TestRecentCostsOnlyWhileAsked(t *testing.T) {
	for delay, want := range map[time.Duration]int{0: 300, time.Second: 29} {
		synctest.Test(t, func(t *testing.T) {
			envoy := &fakeEnvoy{counters: envoyCounters{served: 1}, delay: delay}
			r := NewRecentCounter(envoy, "http://envoy")
			for end := time.Now().Add(2 * maxAnswerPeriod); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
				began := time.Now()
				r.Answer(Query{})
				if time.Since(began) > maxWaitForReading {
					t.Fatalf("an answer took %v", time.Since(began))
				}
			}
			time.Sleep(time.Hour)
			r.mu.Lock()
			defer r.mu.Unlock()
			if envoy.readings != want || r.lastReading != nil || r.spans != nil {
				t.Errorf("%d readings of %v, want %d; it keeps %v and %v", envoy.readings, delay, want, r.lastReading, r.spans)
			}
		})
	}
}

// TestRecentNeverExceedsTheTruth lets an Envoy answer 10 requests a second, restart, go down, and lose counters.
func TestRecentNeverExceedsTheTruth(t *testing.T) {
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			random, faulty := rand.New(rand.NewPCG(seed, 0)), seed%2 == 1
			envoy := &fakeEnvoy{counters: envoyCounters{served: 1 << 40, failed: 1 << 30}}
			r, known := NewRecentCounter(envoy, "http://envoy"), 0
			for range 200 {
				seconds := []uint64{2, 2, 2, 2, 2, 7, 31, 290, 400}[random.IntN(9)]
				switch fault := random.IntN(15); {
				case envoy.counters == nil || faulty && fault == 0:
					envoy.counters = envoyCounters{}
				case faulty && fault == 1:
					delete(envoy.counters, failed)
				}
				envoy.counters[served] += 9 * seconds
				envoy.counters[failed] += seconds
				if faulty && random.IntN(20) == 0 {
					envoy.counters = nil
				}
				time.Sleep(time.Duration(seconds) * time.Second)
				got := r.Answer(Query{Keys: []Key{web}})
				r.mu.Lock()
				spans := len(r.spans)
				r.mu.Unlock()
				n, truth := got.Counts[web], Count{10 * uint64(got.Seconds), uint64(got.Seconds)}
				if n.Requests > truth.Requests || n.Errors > truth.Errors || !faulty && n != truth ||
					got.Seconds > maxAnswerPeriod.Seconds() || spans > int(2*maxAnswerPeriod/spanLength) {
					t.Fatalf("seed %d: %v in %d spans, want %v", seed, got, spans, truth)
				}
				if n.Requests > 0 {
					known++
				}
			}
			if known < 100 {
				t.Errorf("seed %d: only %d answers have data", seed, known)
			}
		})
	}
}

// BenchmarkRecent measures an agent whose tenants have all had requests since its last reading.
func BenchmarkRecent(b *testing.B) {
	for _, tenants := range []int{100, 10_000} {
		envoy := &fakeEnvoy{counters: envoyCounters{}}
		for i := range tenants {
			envoy.counters[fmt.Sprintf("cluster.eu/tenant-%d/web/80/auto.upstream_rq_2xx", i)] = 1
		}
		r := NewRecentCounter(envoy, "http://envoy")
		q := Query{Keys: []Key{BackendKey("Service", "tenant-1", "web", "80")}}
		b.Run(fmt.Sprint("reading/", tenants), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				r.lastReading, r.readDone = envoyCounters{}, make(chan struct{})
				r.takeReading()
			}
		})
		r.nextReadAt = time.Now().Add(time.Hour)
		b.Run(fmt.Sprint("answer/", tenants), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				r.Answer(q)
			}
		})
	}
}
