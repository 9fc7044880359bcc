package proxy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// watch serves the health endpoints of an Envoy, and drains it.
type watch struct {
	cluster  string // the member cluster of this pod
	admin    *http.Client
	ready    readiness
	draining atomic.Bool
	delaying atomic.Bool          // Envoy was ready when the drain began, and the delay has not ended
	absent   traffic.AbsentClaims // the agent counts them
	logins   traffic.Logins       // the agent counts them

	mu           sync.Mutex  // keeps the changes of Envoy's health in order
	reconnecting atomic.Bool // askToReconnect is in effect
	reconnectEnd *time.Timer
}

// handler serves the kubelet and Prometheus. /live covers only this process: an Envoy that is still starting, or
// restarts, is no reason to kill the pod.
func (w *watch) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /live", func(out http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprintln(out, "ok") })
	mux.HandleFunc("GET /ready", func(out http.ResponseWriter, r *http.Request) {
		switch {
		case w.delaying.Load() && strings.HasPrefix(r.UserAgent(), "kube-probe/"):
			// Kubernetes already tells load balancers that a terminating pod is leaving. Until they notice, a node
			// with externalTrafficPolicy Local passes connections to that pod only if it is ready (KEP-1669).
			_, _ = fmt.Fprintln(out, "draining, and serving")
		case w.draining.Load():
			http.Error(out, "draining", http.StatusServiceUnavailable)
		default:
			w.serveReady(out, r)
		}
	})
	mux.HandleFunc("GET /stats/prometheus", func(out http.ResponseWriter,
		r *http.Request) {
		w.pass(out, r, "/stats/prometheus")
	})
	goroutines := prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "go_goroutines", Help: "Goroutines of the agent."},
		func() float64 { return float64(runtime.NumGoroutine()) })
	mux.Handle("GET /metrics",
		traffic.Handler(w.admin.Transport, "http://envoy", w.cluster, &w.absent, &w.logins, goroutines))
	return mux
}

// pass forwards a request to Envoy's admin interface.
func (w *watch) pass(out http.ResponseWriter, r *http.Request, path string) {
	req, err := http.NewRequestWithContext(r.Context(), http.MethodGet, "http://envoy"+path, nil)
	if err != nil {
		http.Error(out, err.Error(), http.StatusInternalServerError)
		return
	}
	resp, err := w.admin.Do(req)
	if err != nil {
		http.Error(out, "Envoy does not answer: "+err.Error(), http.StatusServiceUnavailable)
		return
	}
	defer func() { _ = resp.Body.Close() }()
	out.Header().Set("Content-Type", resp.Header.Get("Content-Type"))
	out.WriteHeader(resp.StatusCode)
	_, _ = io.Copy(out, resp.Body)
}

// quiet is how long a drained Envoy must be idle before it stops. This gives clients that were just told to close their
// connections time to do so.
const quiet = time.Second

// drain takes Envoy out of service. For delay, Envoy fails the health checks of load balancers but still serves,
// because they notice late. Then its listeners drain, and active requests have until timeout. An Envoy without
// listeners, as after the deletion of its Gateway, gets no traffic from load balancers, and skips the delay.
//
// drain does not wait for idle connections. Envoy tells a client to close its connection only in the response to its
// next request, which an idle client, such as an unused HTTP/2 connection in a pool, may never send.
func (w *watch) drain(delay, timeout time.Duration, log *slog.Logger) {
	w.delaying.Store(w.ready.wasRecentlyReady(time.Now()))
	w.draining.Store(true)
	w.mu.Lock() // A running keepAlive must not undo the drain.
	w.post("/healthcheck/fail", log)
	w.mu.Unlock()
	for serving := time.Now().Add(delay); time.Now().Before(serving); time.Sleep(100 * time.Millisecond) {
		if n, err := w.listeners(); n == 0 && err == nil {
			break
		}
	}
	w.delaying.Store(false)
	w.post("/drain_listeners?graceful&skip_exit", log)
	busy := time.Now()
	for deadline := busy.Add(timeout); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
		n, err := w.underway()
		switch {
		case errors.Is(err, syscall.ECONNREFUSED) || err == nil && n == 0 && time.Since(busy) >= quiet:
			return
		case err != nil || n > 0: // an Envoy that is too busy to answer is not idle
			busy = time.Now()
		}
	}
}

// reconnectTime is longer than the interval at which the leader repeats its request to reconnect. Without a leader,
// keep-alive resumes after this time.
const reconnectTime = 15 * time.Second

// askToReconnect makes Envoy ask each HTTP client to reconnect, for the duration d. While its health check fails, Envoy
// sends "Connection: close" or a graceful GOAWAY with each response. Unlike a listener drain, this has no deadline and
// can be undone.
func (w *watch) askToReconnect(d time.Duration, log *slog.Logger) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.reconnectEnd != nil {
		w.reconnectEnd.Stop()
	}
	w.reconnecting.Store(true)
	w.post("/healthcheck/fail", log)
	w.reconnectEnd = time.AfterFunc(d, func() { contain.Do(log, "ending reconnections", func() { w.keepAlive(log) }) })
}

// keepAlive ends askToReconnect. It tries until Envoy answers, because a busy Envoy may miss a request.
func (w *watch) keepAlive(log *slog.Logger) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reconnecting.Store(!w.draining.Load() && !w.post("/healthcheck/ok", log))
	if w.reconnecting.Load() {
		w.reconnectEnd.Reset(time.Second)
	}
}

func (w *watch) post(path string, log *slog.Logger) (answered bool) {
	resp, err := w.admin.Post("http://envoy"+path, "", nil)
	if err != nil {
		log.Warn("cannot reach Envoy's admin interface", "path", path, "err", err)
		return false
	}
	_ = resp.Body.Close()
	return true
}

// listeners returns the number of active and warming listeners (Envoy: "Listener manager statistics"), without those
// that every bootstrap has.
func (w *watch) listeners() (int64, error) {
	stats, err := w.stats(`^listener_manager\.total_listeners_(active|warming)$`)
	var n int64
	for _, s := range stats {
		n += s.Value
	}
	return max(0, n-resource.BootstrapListeners), err
}

// underway returns the number of requests, upgraded connections and non-HTTP connections that clients wait for.
func (w *watch) underway() (int64, error) {
	stats, err := w.stats(underwayStats)
	return underway(stats), err
}

// stats returns Envoy's gauges whose names match a regular expression.
func (w *watch) stats(names string) ([]stat, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://envoy/stats?format=json&type=Gauges&filter="+
		url.QueryEscape(names), nil)
	if err != nil {
		return nil, err
	}
	resp, err := w.admin.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	var got struct{ Stats []stat }
	if err := json.NewDecoder(resp.Body).Decode(&got); err != nil {
		return nil, fmt.Errorf("reading statistics of Envoy: %w", err)
	}
	return got.Stats, nil
}

type stat struct {
	Name  string
	Value int64
}

// underwayStats matches the gauges of listeners, and of the HTTP connection managers behind them (Envoy: "Listener
// stats", "HTTP connection manager statistics").
const underwayStats = `^(listener\..*\.downstream_cx_active|http\..*\.downstream_(cx|rq)_active)$`

// underway returns the number of requests, plus that of the listeners' connections that do not belong to an HTTP
// connection manager. It ignores the admin interface, and the gauges of workers, which the listener's gauge already
// includes.
func underway(stats []stat) int64 {
	var requests, connections int64
	for _, s := range stats {
		switch {
		case strings.HasPrefix(s.Name, "listener.admin.") || strings.HasPrefix(s.Name, "http.admin.") ||
			strings.Contains(s.Name, ".worker_"):
		case strings.HasSuffix(s.Name, "_rq_active"):
			requests += s.Value
		case strings.HasPrefix(s.Name, "listener."):
			connections += s.Value
		default:
			connections -= s.Value
		}
	}
	return requests + max(0, connections)
}
