// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"net/http"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// TestMeasureThrottledLists ends all watches with 410, and then refuses half of all requests with 429 for a minute. It
// counts the lists of whole kinds, including refused ones. The clock and the API server are simulated. The short form
// uses one seed.
func TestMeasureThrottledLists(t *testing.T) {
	run := func(share float64, seed uint64) (lists, answered, all int) {
		synctest.Test(t, func(t *testing.T) {
			p := newReplica(t)
			p.set(hitting(anyRequest, share, seed, reaction{code: http.StatusTooManyRequests, retryAfter: 1}))
			p.expire()
			p.replacePod()
			time.Sleep(time.Minute)
			requests := p.set(nil)
			time.Sleep(15 * time.Second)
			p.checkHealthy("after the refusals")
			requests = append(requests, p.set(nil)...)
			lists, all = count(requests, request.isFullList), len(requests)
			answered = count(requests, func(q request) bool { return q.isFullList() && q.code == 0 })
		})
		return lists, answered, all
	}
	needed, _, all := run(0, 0)
	t.Logf("no refusals: %d lists, %d requests", needed, all)
	seeds := uint64(1)
	if os.Getenv("FLEETGATE_MEASURE") == "1" {
		seeds = 20
	}
	for seed := range seeds {
		lists, answered, all := run(0.5, seed)
		t.Logf("half refused, seed %d: %d lists (%.2f times), %d of them answered, %d requests", seed, lists,
			float64(lists)/float64(needed), answered, all)
		if lists > 3*needed || answered != needed {
			t.Errorf("seed %d: want at most %d lists, and %d answered", seed, 3*needed, needed)
		}
	}
}

// TestRefusedRequestsWait: all requests are refused while a Source starts, or needs every kind of request. No request
// is repeated before its Retry-After, and requests without a Retry-After back off.
func TestRefusedRequestsWait(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		for _, retryAfter := range []int{0, 12} {
			synctest.Test(t, func(t *testing.T) {
				p := newReplica(t)
				p.source.Request(secretRefs(sharedWatchThreshold+1), nil)
				synctest.Wait()
				p.set(hitting(anyRequest, 1, 0, reaction{code: http.StatusTooManyRequests, retryAfter: retryAfter}))
				p.remove("HTTPRoute", "shop", "brief")
				p.apply("Secret", "metadata: {namespace: default, name: s0}")
				synctest.Wait()
				if restarts {
					p.restart()
				}
				p.expire()
				time.Sleep(30 * time.Second)
				p.mu.Lock()
				p.requests = nil
				p.mu.Unlock()
				time.Sleep(time.Minute)
				least, last := max(time.Duration(retryAfter), 3)*time.Second, map[string]time.Time{}
				for _, q := range p.set(nil) {
					if gap := q.at.Sub(last[q.line()]); gap < least {
						t.Fatalf("restarts=%t, Retry-After %d: %s is repeated after %v", restarts, retryAfter, q.line(), gap)
					}
					last[q.line()] = q.at
				}
				if len(last) == 0 {
					t.Error("no request is repeated")
				}
			})
		}
	}
}
