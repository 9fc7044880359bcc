// SPDX-License-Identifier: Apache-2.0

package proxy

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"
)

const routeToTest = `---
{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {namespace: shop, name: web},
 spec: {parentRefs: [{name: gw}], rules: [{matches: [{path: {value: /web}}], backendRefs: [{name: web, port: 80}]}]}}
---
{apiVersion: v1, kind: Service, metadata: {namespace: shop, name: web}, spec: {ports: [{port: 80}]}}
---
{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4, ports: [{port: %d}],
 metadata: {namespace: shop, name: web, labels: {kubernetes.io/service-name: web}},
 endpoints: [{addresses: [127.0.0.1]}]}
`

// countingClient returns a client with one protocol, and the number of connections that it has opened.
func countingClient(t *testing.T, isHTTP2 bool) (*http.Client, *atomic.Int32) {
	dials, transport := &atomic.Int32{}, &http.Transport{Protocols: &http.Protocols{}}
	transport.Protocols.SetHTTP1(!isHTTP2)
	transport.Protocols.SetUnencryptedHTTP2(isHTTP2)
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		dials.Add(1)
		return (&net.Dialer{}).DialContext(ctx, network, address)
	}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}, dials
}

func TestClientsReconnectAndRunningRequestsEnd(t *testing.T) {
	finish := make(chan struct{})
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/web/long" {
			_ = http.NewResponseController(w).Flush()
			select {
			case <-finish:
			case <-r.Context().Done():
			}
		}
		fmt.Fprint(w, "whole")
	}))
	t.Cleanup(backend.Close)
	s := onLoopback
	s.manifests = fmt.Sprintf(routeToTest, backend.Listener.Addr().(*net.TCPAddr).Port)
	p := s.startFleetPod(t, 0)
	await(t, "the backend", "http://"+p.listener+"/web", http.StatusOK)
	begin := func(c *http.Client, path string) (end func()) {
		resp, err := c.Get("http://" + p.listener + path)
		if err != nil {
			t.Fatal(err)
		}
		return func() {
			defer resp.Body.Close()
			if body, err := io.ReadAll(resp.Body); string(body) != "whole" || err != nil {
				t.Fatalf("%s %s got %q, %v", resp.Proto, path, body, err)
			}
		}
	}
	w, log := &watch{admin: adminClient(filepath.Join(p.StateDir, adminSocket))}, slog.New(slog.DiscardHandler)
	var running []func()
	for _, isHTTP2 := range []bool{false, true} {
		c, dials := countingClient(t, isHTTP2)
		reconnects := func() bool {
			before := dials.Load()
			for range 20 {
				begin(c, "/web")()
			}
			return dials.Load() > before
		}
		running = append(running, begin(c, "/web/long"))
		eventually(t, "the client keeps its connection", func() bool { return !reconnects() })
		w.askToReconnect(time.Hour, log)
		eventually(t, "the client reconnects", reconnects)
		if status, state, err := w.probeEnvoy(t.Context()); status != http.StatusOK {
			t.Errorf("the pod is not ready: %s %v", state, err)
		}
		w.askToReconnect(time.Millisecond, log)
		eventually(t, "keep-alive returns", func() bool { return !w.reconnecting.Load() && !reconnects() })
	}
	time.Sleep(6 * time.Second) // The requests must outlast Envoy's drain_timeout of 5 s, whose end is not observable.
	close(finish)
	for _, end := range running {
		end()
	}
	p.stop()
	p.ends(t, "a client")
}

func TestKeepAliveCannotUndoADrain(t *testing.T) {
	var last atomic.Value
	w, log, done := &watch{}, slog.New(slog.DiscardHandler), make(chan struct{})
	w.admin = &http.Client{Transport: transportFunc(func(r *http.Request) (*http.Response, error) {
		switch r.URL.Path {
		case "/healthcheck/ok": // The drain begins while this request is under way.
			go func() {
				defer close(done)
				w.drain(0, 0, log)
			}()
			select {
			case <-done:
			case <-time.After(200 * time.Millisecond): // Nothing shows that the drain waits.
			}
			last.Store(r.URL.Path)
		case "/healthcheck/fail":
			last.Store(r.URL.Path)
		}
		return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
	})}
	w.keepAlive(log)
	<-done
	if got := last.Load(); got != "/healthcheck/fail" {
		t.Errorf("Envoy has last got %v", got)
	}
}

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }
