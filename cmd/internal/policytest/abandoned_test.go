// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
)

// TestAHangingBackendFailsAllRequests checks that the requests count as failed although Envoy has no timeout, and only
// the clients give up.
func TestAHangingBackendFailsAllRequests(t *testing.T) {
	t.Parallel()
	r, arrived := start(t, routeToService("hangs", "hangs")), make(chan struct{}, 1)
	r.apply(r.service("hangs", http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		if req.URL.Path != "/" {
			arrived <- struct{}{}
			<-req.Context().Done()
		}
	})))
	r.becomes("200", "GET hangs.example/")
	counter := traffic.NewRecentCounter(http.DefaultTransport, fmt.Sprint("http://127.0.0.1:", r.admin))
	now := time.Now()
	counter.Refresh(now)
	r.until("all requests count as failed", func() bool {
		c := r.rawClient(r.port)
		fmt.Fprint(c, "GET /hang HTTP/1.1\r\nHost: hangs.example\r\n\r\n")
		<-arrived
		c.Close()
		now = now.Add(time.Second)
		counter.Refresh(now)
		for _, count := range traffic.ErrorsByBackend(counter.Overloads(now), 1) {
			return count.AllFail()
		}
		return false
	})
}

// Envoy closes the connection of an ended WebSocket as it does that of an abandoned request.
func TestAnEndedWebSocketIsNoFailure(t *testing.T) {
	t.Parallel()
	r, ended := start(t, routeToService("chat", "chat")), make(chan struct{})
	r.apply(r.service("chat", http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.Header.Get("Upgrade") == "" {
			return
		}
		c, _, _ := http.NewResponseController(w).Hijack()
		defer c.Close()
		fmt.Fprint(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
		io.Copy(io.Discard, c)
		ended <- struct{}{}
	})))
	r.becomes("200", "GET chat.example/")
	counter := traffic.NewRecentCounter(http.DefaultTransport, fmt.Sprint("http://127.0.0.1:", r.admin))
	counter.Refresh(time.Now())
	for range 12 {
		c := r.rawClient(r.port)
		fmt.Fprint(c, "GET / HTTP/1.1\r\nHost: chat.example\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
		if resp, err := http.ReadResponse(c.in, nil); err != nil || resp.StatusCode != http.StatusSwitchingProtocols {
			t.Fatal(resp, err)
		}
		c.Close()
		<-ended
	}
	counter.Refresh(time.Now())
	if failed := traffic.ErrorsByBackend(counter.Overloads(time.Now()), 1); len(failed) > 0 {
		t.Error(failed)
	}
}
