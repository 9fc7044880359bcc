// SPDX-License-Identifier: Apache-2.0

package kubeclient

import (
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/rest"
)

func TestWatchesThatBeginTogetherShareOneHandshake(t *testing.T) {
	const watches = 50
	defer func(usual time.Duration) { maxDialWait = usual }(maxDialWait)
	maxDialWait = time.Minute // A handshake on a busy machine may take longer than a second.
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
