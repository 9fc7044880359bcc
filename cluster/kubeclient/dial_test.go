// SPDX-License-Identifier: Apache-2.0

package kubeclient

import (
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/rest"
)

func TestWatchesThatBeginTogetherShareOneHandshake(t *testing.T) {
	const watches = 50
	defer func(usual time.Duration) { maxDialWait = usual }(maxDialWait)
	maxDialWait = time.Minute // A handshake on a busy machine may take longer than usual.
	var connections atomic.Int32
	var arrived sync.WaitGroup
	arrived.Add(watches)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		arrived.Done()
		arrived.Wait() // No request may wait for the answer to another.
	}))
	server.EnableHTTP2 = true
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	server.StartTLS()
	defer server.Close()
	config := &rest.Config{Host: server.URL, TLSClientConfig: rest.TLSClientConfig{Insecure: true}}
	client, err := rest.HTTPClientFor(Prepare(config, "test"))
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	for range watches {
		running.Go(func() {
			if resp, err := client.Get(server.URL + "/api"); err != nil {
				t.Error(err)
				arrived.Done()
			} else {
				_ = resp.Body.Close()
			}
		})
	}
	running.Wait()
	if n := connections.Load(); n != 1 {
		t.Errorf("%d watches have opened %d connections", watches, n)
	}
}

// slowDials is a transport that delays each request, as if it had to connect.
type slowDials struct {
	takes   time.Duration
	version int // of HTTP
	begun   atomic.Int32
}

func (s *slowDials) RoundTrip(r *http.Request) (*http.Response, error) {
	s.begun.Add(1)
	select {
	case <-time.After(s.takes):
		return &http.Response{ProtoMajor: s.version, Body: http.NoBody}, nil
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

func TestOnlyReadsThatCanShareAConnectionArePaced(t *testing.T) {
	const requests = 1000
	for name, c := range map[string]struct {
		method string
		server *slowDials
		want   int32
	}{
		"a server that is slow to start": {http.MethodGet, &slowDials{takes: time.Hour}, 50},
		"a distant proxy with HTTP/1":    {http.MethodGet, &slowDials{takes: 300 * time.Millisecond, version: 1}, requests},
		"writes":                         {http.MethodPatch, &slowDials{takes: time.Hour}, requests},
	} {
		synctest.Test(t, func(t *testing.T) {
			transport := dialOnce(c.server)
			for range requests {
				go func() {
					resp, err := transport.RoundTrip(httptest.NewRequestWithContext(t.Context(), c.method, "/", nil))
					if err == nil {
						_ = resp.Body.Close()
					}
				}()
			}
			time.Sleep(5*time.Second - time.Millisecond)
			if n := c.server.begun.Load(); n != c.want {
				t.Errorf("%s: %d dials in 5 s, want %d", name, n, c.want)
			}
		})
	}
}
