// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

func TestAKindThatLagsIsListedOnceAndProbedUntilItWorks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*perKindProbeInterval+probeInterval/2)
		defer cancel()
		var probed, listed []time.Duration
		began := time.Now()
		scheduleKindProbes(ctx, func(k *kind) bool {
			if k != kinds[0] {
				return false
			}
			probed = append(probed, time.Since(began))
			return time.Since(began) < perKindProbeInterval+probeInterval*3/2
		}, func(*kind) { listed = append(listed, time.Since(began)) })
		if got, want := fmt.Sprint(probed, listed), "[2m0s 2m10s 2m20s 4m0s] [2m0s]"; got != want {
			t.Errorf("it is probed and listed at %s, want %s", got, want)
		}
	})
}

var cacheIsBehind = reaction{delay: 3 * time.Second, code: http.StatusGatewayTimeout,
	status: `{"apiVersion": "v1", "kind": "Status", "reason": "Timeout",
		"details": {"causes": [{"reason": "ResourceVersionTooLarge"}], "retryAfterSeconds": 1}}`}

// TestStreamedListsThatNeverWorkAreNoLag: if etcd sends no watch progress notifications, an API server lets each
// streamed list time out, and also each watch without a resourceVersion. That indicates lag only on a server that has
// answered a streamed list before.
func TestStreamedListsThatNeverWorkAreNoLag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		timeOut := hitting(func(q request) bool {
			return q.streamed || q.verb == "watch" && q.isAboutCluster() && !q.cached
		}, 1, 0, cacheIsBehind)
		p := newReplica(t)
		p.set(timeOut)
		p.restart()
		p.replacePod()
		time.Sleep(10 * time.Second)
		for range 45 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			heard := p.source.Heard(ctx)
			cancel()
			p.checkHealthy("without streamed lists")
			if t.Failed() || time.Since(heard) > 0 {
				t.Fatalf("it was last heard %v ago", time.Since(heard))
			}
			time.Sleep(4 * time.Second)
		}
		p.set(nil)
		time.Sleep(2 * probeInterval)
		p.set(timeOut)
		time.Sleep(2 * probeInterval)
		if p.source.Connected() {
			t.Error("streamed lists have stopped working, but no lag is reported")
		}
	})
}

func TestASlowServerGetsNoMoreRequestsThanAQuickOne(t *testing.T) {
	requests := func(f fault, lasts time.Duration) (byLine map[string]int) {
		synctest.Test(t, func(t *testing.T) {
			p := newReplica(t)
			p.restart()
			time.Sleep(time.Minute + probeInterval/2)
			p.set(f)
			p.resume()
			p.remove("HTTPRoute", "shop", "brief")
			time.Sleep(lasts)
			byLine = map[string]int{}
			for _, q := range p.set(nil) {
				q.id = key{} // A kind is probed with any of its objects.
				byLine[q.line()]++
			}
		})
		return byLine
	}
	isProbe := func(q request) bool { return q.streamed && q.isAboutCluster() }
	for name, c := range map[string]struct {
		fault
		lasts time.Duration
	}{
		"all requests take 1 s": {hitting(anyRequest, 1, 0, reaction{delay: time.Second}), 3 * time.Minute},
		"all requests take 3 s": {hitting(anyRequest, 1, 0, reaction{delay: 3 * time.Second}), 3 * time.Minute},
		"a fifth take 8 s":      {hitting(anyRequest, 0.2, 0, reaction{delay: 8 * time.Second}), 3 * time.Minute},
		// This ends before the audit, which lists a kind whose cache has stalled.
		"probes time out": {hitting(isProbe, 1, 0, cacheIsBehind), 50 * time.Second},
	} {
		quick := requests(nil, c.lasts)
		for line, n := range requests(c.fault, c.lasts) {
			if n > quick[line] {
				t.Errorf("%s: %d times %s, and %d times on a quick server", name, n, line, quick[line])
			}
		}
	}
}

// A busy API server lets new requests wait in a queue, while its open watches deliver at once.
func TestAProbeThatWaitsIsNoLagWhileChangesArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newReplica(t)
		p.restart()
		time.Sleep(time.Minute)
		p.set(hitting(func(q request) bool { return q.streamed }, 1, 0, reaction{delay: 15 * time.Second}))
		for range 90 {
			p.replacePod()
			time.Sleep(2 * time.Second)
			p.checkHealthy("while probes wait")
			if t.Failed() {
				return
			}
		}
		time.Sleep(30 * time.Second)
		for waited := 0; p.source.Connected(); waited++ {
			if waited > 20 {
				t.Fatal("nothing arrives any more, but no lag is reported")
			}
			time.Sleep(time.Second)
		}
	})
}

// An API server whose etcd fails still answers from its cache. A server that rejects the request does not support
// streamed lists, as can happen behind a load balancer during an upgrade.
func TestTheCacheAnswersAProbeOnlyIfStreamedListsAreRejected(t *testing.T) {
	for code, want := range map[int]bool{http.StatusInternalServerError: false, http.StatusServiceUnavailable: false,
		http.StatusBadRequest: true, http.StatusUnprocessableEntity: true} {
		synctest.Test(t, func(t *testing.T) {
			p := newReplica(t)
			p.restart()
			time.Sleep(time.Minute + probeInterval/2)
			p.set(hitting(func(q request) bool { return q.streamed }, 1, 0,
				reaction{code: code, status: fmt.Sprintf(`{"apiVersion": "v1", "kind": "Status", "code": %d}`, code)}))
			ctx, cancel := context.WithTimeout(t.Context(), probeInterval)
			defer cancel()
			if began := time.Now(); p.source.Heard(ctx).Before(began) == want {
				t.Errorf("with status %d the server is heard: %t", code, !want)
			}
		})
	}
}

// The requests on a silent connection fail when the client, or a load balancer in between, closes the connection.
func TestAProbeThatFailsEndsNoLag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newReplica(t)
		p.restart()
		time.Sleep(time.Minute)
		p.set(hitting(func(q request) bool { return q.streamed }, 1, 0, reaction{delay: 8 * time.Second,
			code: http.StatusBadGateway, status: `{"apiVersion": "v1", "kind": "Status", "code": 502}`}))
		time.Sleep(2 * probeInterval)
		for range 100 {
			if p.source.Connected() {
				t.Fatal("no probe succeeds, but the cluster counts as connected")
			}
			time.Sleep(time.Second / 2)
		}
		for range probeInterval / time.Second {
			p.replacePod()
			time.Sleep(2 * time.Second)
		}
		if !p.source.Connected() {
			t.Errorf("changes arrive, but the cluster counts as lost: %v", p.source.Problems())
		}
	})
}
