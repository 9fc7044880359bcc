package proxy

import (
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"
)

// TestABusyEnvoyStaysReady: silence does not make an Envoy unready, unless it is new, was unready, or stays silent.
func TestABusyEnvoyStaysReady(t *testing.T) {
	dir, err := os.MkdirTemp("", "ready") // the path of a socket must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	socket := filepath.Join(dir, adminSocket)
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	const silent = 0
	var answer atomic.Int32
	envoy := &httptest.Server{Listener: listener, Config: &http.Server{ReadHeaderTimeout: time.Minute,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if status := answer.Load(); status != silent {
				w.WriteHeader(int(status))
				return
			}
			<-r.Context().Done()
		})}}
	envoy.Start()
	defer envoy.Close()
	w := &watch{admin: adminClient(socket), ready: readiness{socket: socket}}
	expect := func(when string, says int32, want int) {
		t.Helper()
		answer.Store(says)
		w.ready.timeout = time.Minute
		if says == silent {
			w.ready.timeout = 10 * time.Millisecond
		}
		got := httptest.NewRecorder()
		w.handler().ServeHTTP(got, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/ready", nil))
		if got.Code != want {
			t.Errorf("%s: %d %s, want %d", when, got.Code, got.Body, want)
		}
	}
	expect("busy with its start", silent, 503)
	expect("ready", 200, 200)
	expect("busy", silent, 200)
	if w.ready.wasRecentlyReady(time.Now().Add(maxBusyTime)) {
		t.Error("an Envoy that hangs stays ready")
	}
	expect("unready", 503, 503)
	expect("busy after that", silent, 503)
	expect("ready again", 200, 200)
	if err := os.Chtimes(socket, time.Time{}, time.Now().Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	expect("started again, and busy", silent, 503)
}
