// SPDX-License-Identifier: Apache-2.0

package kubeclient

import (
	"context"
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

// hangingDials is a transport whose server accepts connections and completes no handshake.
type hangingDials struct{ atomic.Int32 }

func (h *hangingDials) RoundTrip(r *http.Request) (*http.Response, error) {
	h.Add(1)
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestAServerThatIsSlowToStartGetsTenDialsASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var dials hangingDials
		transport := dialOnce(&dials)
		for range 1000 {
			go func() {
				if resp, err := transport.RoundTrip(httptest.NewRequestWithContext(ctx, "GET", "/", nil)); err == nil {
					_ = resp.Body.Close()
				}
			}()
		}
		time.Sleep(5*time.Second - time.Millisecond)
		if n := dials.Load(); n != 50 {
			t.Errorf("%d dials in 5 s, want 50", n)
		}
	})
}
