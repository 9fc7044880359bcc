package proxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync"
	"time"
)

// A ready Envoy that does not answer a probe within readyTimeout still counts as ready for up to maxBusyTime. Envoy's
// admin interface runs on the thread that loads configuration. Loading a large listener blocks that thread for seconds,
// while the worker threads keep serving. All Envoys of a fleet load at the same time, so if a timeout made them
// unready, the load balancer would lose the whole fleet at once.
const (
	readyTimeout = 2 * time.Second // less than the timeout of the kubelet's probe
	maxBusyTime  = time.Minute
)

// readiness records whether an Envoy was ready before it stopped answering.
type readiness struct {
	socket  string        // path of the admin socket; each new Envoy process recreates it
	timeout time.Duration // 0 means readyTimeout

	mu              sync.Mutex
	lastReadyAt     time.Time // when Envoy last answered a probe; zero if the last probe did not find it ready
	socketCreatedAt time.Time // creation time of the admin socket at that probe, which identifies the Envoy process
}

// serveReady answers a readiness probe. An Envoy that is too busy to respond stays ready for up to maxBusyTime.
func (w *watch) serveReady(out http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), cmp.Or(w.ready.timeout, readyTimeout))
	defer cancel()
	created := w.ready.readSocketCreationTime()
	status, state, err := w.probeEnvoy(ctx)
	switch busy := ctx.Err() != nil; {
	case err != nil && busy && w.ready.wasRecentlyReady(time.Now()):
		status, state = http.StatusOK, "LIVE, and busy\n"
	case err != nil:
		status, state = http.StatusServiceUnavailable, "Envoy does not answer: "+err.Error()+"\n"
		fallthrough
	default:
		w.ready.recordProbe(status == http.StatusOK, created)
	}
	out.Header().Set("Content-Type", "text/plain; charset=utf-8")
	out.WriteHeader(status)
	_, _ = fmt.Fprint(out, state)
}

func (w *watch) probeEnvoy(ctx context.Context) (status int, state string, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://envoy/ready", nil)
	if err != nil {
		return 0, "", err
	}
	wasReconnecting := w.reconnecting.Load()
	resp, err := w.admin.Do(req)
	if err != nil {
		return 0, "", err
	}
	body, err := io.ReadAll(resp.Body)
	if string(body) == "DRAINING\n" && (wasReconnecting || w.reconnecting.Load()) { // It serves as before.
		resp.StatusCode = http.StatusOK
	}
	return resp.StatusCode, string(body), errors.Join(err, resp.Body.Close())
}

func (r *readiness) recordProbe(ready bool, created time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lastReadyAt, r.socketCreatedAt = (time.Time{}), created
	if ready {
		r.lastReadyAt = time.Now()
	}
}

// wasRecentlyReady reports whether the current Envoy process reported ready within the last maxBusyTime.
func (r *readiness) wasRecentlyReady(now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return now.Sub(r.lastReadyAt) < maxBusyTime && !r.socketCreatedAt.IsZero() &&
		r.socketCreatedAt.Equal(r.readSocketCreationTime())
}

func (r *readiness) readSocketCreationTime() time.Time {
	info, err := os.Stat(r.socket)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}
