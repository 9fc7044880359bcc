// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// endless is a body that counts how much of it has been taken.
type endless struct{ taken *atomic.Int64 }

func (e endless) Read(b []byte) (int, error) {
	e.taken.Add(int64(len(b)))
	return len(b), nil
}

// TestStalledStreamsLeaveTheirConnectionAlone: uploads that no backend reads, and downloads that no client reads, use
// up their own windows. Other requests on the same HTTP/2 connections pass, from clients and to backends.
func TestStalledStreamsLeaveTheirConnectionAlone(t *testing.T) {
	t.Parallel()
	const window = 256 << 10
	var uploaded, downloaded atomic.Int64
	backend := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		switch req.URL.Path {
		case "/upload":
			<-req.Context().Done()
		case "/sloppy":
			w.Header().Set("Grpc-Message", strings.Repeat("~", 80<<10))
		case "/download":
			for chunk := make([]byte, 16<<10); req.Context().Err() == nil; {
				n, _ := w.Write(chunk)
				downloaded.Add(int64(n))
			}
		default:
			echo(w, req)
		}
	}))
	withH2C(backend)
	t.Cleanup(func() { backend.CloseClientConnections(); backend.Close() })
	service := serviceAt("slow", backend.Listener.Addr().(*net.TCPAddr).Port)
	r := start(t, strings.Replace(service, "{port: 80}", "{port: 80, appProtocol: kubernetes.io/h2c}", 1)+route("other")+
		routeOfRules("slow", "timeouts: {request: 0s}, backendRefs: [{name: slow, port: 80}]"))
	client := &http.Transport{Protocols: new(http.Protocols), MaxConnsPerHost: 1,
		HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: 64 << 10}}
	client.Protocols.SetUnencryptedHTTP2(true)
	defer client.CloseIdleConnections()
	passes := func(line string) {
		t.Helper()
		if got := sendThrough(client, r.request(line, strings.Repeat("a", 2000))); !matches(got, "200") {
			t.Fatalf("%s: %s", line, got)
		}
	}
	passes("GET slow.example/")
	random := rand.New(rand.NewPCG(1, 1))
	for _, c := range []struct {
		line, other string
		streams     int
		sent        *atomic.Int64
	}{
		{"POST slow.example/upload", "POST other.example/", 20 + random.IntN(80), &uploaded},
		{"GET slow.example/download", "GET slow.example/", 180 + random.IntN(60), &downloaded},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		var ended atomic.Int64
		for range c.streams {
			req := r.request(c.line, "").WithContext(ctx)
			if req.Method == http.MethodPost {
				req.Body, req.ContentLength = io.NopCloser(endless{c.sent}), -1
			}
			go func() {
				if resp, err := client.RoundTrip(req); err == nil {
					if resp.StatusCode != http.StatusOK {
						ended.Add(1)
					}
					<-ctx.Done()
					_ = resp.Body.Close()
				}
			}()
		}
		r.until(fmt.Sprint(c.streams, " streams of ", c.line, " have filled their windows"), func() bool {
			return c.sent.Load() >= int64(c.streams)*window
		})
		passes(c.other)
		if got := sendThrough(client, r.request("GET slow.example/sloppy", "")); matches(got, "200") || ended.Load() > 0 {
			t.Fatalf("a response that is too large has ended %d other streams, or has passed", ended.Load())
		}
		cancel()
	}
}

// TestNoConnectionReachesItsThousandthRequest: some HTTP/2 servers close a connection at that point, and drop its open
// requests.
func TestNoConnectionReachesItsThousandthRequest(t *testing.T) {
	t.Parallel()
	type key struct{}
	backend := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.Context().Value(key{}).(*atomic.Int64).Add(1) >= 1000 {
			w.WriteHeader(http.StatusGone)
		}
	}))
	backend.Config.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		return context.WithValue(ctx, key{}, new(atomic.Int64))
	}
	withH2C(backend)
	t.Cleanup(backend.Close)
	service := serviceAt("h2", backend.Listener.Addr().(*net.TCPAddr).Port)
	r := start(t, strings.Replace(service, "{port: 80}", "{port: 80, appProtocol: kubernetes.io/h2c}", 1)+
		routeOfRules("a", "backendRefs: [{name: h2, port: 80}]"))
	client := &http.Transport{MaxConnsPerHost: 1}
	defer client.CloseIdleConnections()
	for i := range 1100 {
		if got := sendThrough(client, r.request("POST a.example/", "a")); !matches(got, "200") {
			t.Fatalf("request %d: %s", i, got)
		}
	}
}
