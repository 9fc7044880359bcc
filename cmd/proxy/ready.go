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

// Envoy's admin interface shares a thread with the loading of configuration, which takes seconds for a listener with
// thousands of tenants. Its workers serve meanwhile. All Envoys of a fleet load at the same time, so if silence made
// them unready, the load balancer would lose them all.
const (
	answerWithin = 2 * time.Second // less than the timeout of the kubelet's probe
	busyAtMost   = time.Minute
)

// readiness records whether an Envoy was ready before it stopped answering.
type readiness struct {
	socket string        // path of the admin socket, which each Envoy creates anew
	within time.Duration // 0 = answerWithin

	mu      sync.Mutex
	readyAt time.Time // time of the last answer; zero if that was not "ready"
	created time.Time // creation time of the socket that gave this answer
}

// serveReady answers whether Envoy is ready.
func (w *watch) serveReady(out http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), cmp.Or(w.ready.within, answerWithin))
	defer cancel()
	created := w.ready.socketCreated()
	status, state, err := w.askReady(ctx)
	switch busy := ctx.Err() != nil; {
	case err != nil && busy && w.ready.wasReady(time.Now()):
		status, state = http.StatusOK, "LIVE, and busy\n"
	case err != nil:
		status, state = http.StatusServiceUnavailable, "Envoy does not answer: "+err.Error()+"\n"
		fallthrough
	default:
		w.ready.note(status == http.StatusOK, created)
	}
	out.Header().Set("Content-Type", "text/plain; charset=utf-8")
	out.WriteHeader(status)
	_, _ = fmt.Fprint(out, state)
}

func (w *watch) askReady(ctx context.Context) (status int, state string, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://envoy/ready", nil)
	if err != nil {
		return 0, "", err
	}
	resp, err := w.admin.Do(req)
	if err != nil {
		return 0, "", err
	}
	body, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(body), errors.Join(err, resp.Body.Close())
}

func (r *readiness) note(ready bool, created time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.readyAt, r.created = (time.Time{}), created
	if ready {
		r.readyAt = time.Now()
	}
}

// wasReady reports whether the Envoy that runs now has said a short while ago that it is ready.
func (r *readiness) wasReady(now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return now.Sub(r.readyAt) < busyAtMost && !r.created.IsZero() && r.created.Equal(r.socketCreated())
}

func (r *readiness) socketCreated() time.Time {
	info, err := os.Stat(r.socket)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}
