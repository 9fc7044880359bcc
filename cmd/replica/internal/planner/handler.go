package planner

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/accesslog"
	"github.com/fleetgate/fleetgate/cmd/internal/plan"
)

// The limits of a request.
const (
	maxPlanDuration  = 10 * time.Minute
	bodyIdleTimeout  = 30 * time.Second // the longest pause that a client may make while it sends the body
	maxLogEntryBytes = 1 << 20          // the size of one access log entry
)

// Handler answers POST /v1/plan with a plan.Result.
type Handler struct {
	// LiveState returns the current state of a cluster. Its errors come from Errorf.
	LiveState func(ctx context.Context, cluster string) (Live, error)
	// FindRemote returns a function that forwards a cluster's plan requests to another replica, or nil if this replica
	// computes them. FindRemote itself may be nil.
	FindRemote func(cluster string) Remote

	planMu sync.Mutex // planMu lets this replica compute one plan at a time, because a plan can take much memory.
}

// A Remote forwards the body of a request to Handler.Plan on another replica.
type Remote func(ctx context.Context, body io.Reader) (json.RawMessage, error)

// ServeHTTP implements http.Handler.
func (h *Handler) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	ctx, cancel := context.WithTimeout(req.Context(), maxPlanDuration)
	defer cancel()
	control := http.NewResponseController(w)
	result, err := h.dispatch(ctx, &requestBody{from: req.Body, control: control})
	_ = control.SetWriteDeadline(time.Now().Add(bodyIdleTimeout))
	var refusal statusError
	switch {
	case err == nil:
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(result)
	case ctx.Err() != nil:
		http.Error(w, "the plan took more than 10 minutes: name fewer manifests, or replay a part of the log",
			http.StatusUnprocessableEntity)
	case errors.As(err, &refusal):
		http.Error(w, err.Error(), refusal.status)
	default:
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

// dispatch computes a plan on this replica, or forwards the request to the replica that watches the plan's cluster.
func (h *Handler) dispatch(ctx context.Context, b *requestBody) (any, error) {
	p, err := b.proposal()
	if err != nil {
		return nil, err
	}
	var remote Remote
	if h.FindRemote != nil {
		remote = h.FindRemote(p.Cluster)
	}
	if remote == nil {
		return h.plan(ctx, p, b)
	}
	first, err := json.Marshal(p)
	if err != nil {
		return nil, err
	}
	return remote(ctx, io.MultiReader(bytes.NewReader(first), b.decoder.Buffered(), b))
}

// Plan computes the plan for a request body that another replica has forwarded.
func (h *Handler) Plan(ctx context.Context, from io.Reader) (json.RawMessage, error) {
	b := &requestBody{from: from}
	p, err := b.proposal()
	if err != nil {
		return nil, err
	}
	result, err := h.plan(ctx, p, b)
	if err != nil {
		return nil, err
	}
	return json.Marshal(result)
}

func (h *Handler) plan(ctx context.Context, p plan.Proposal, b *requestBody) (*plan.Result, error) {
	h.planMu.Lock()
	defer h.planMu.Unlock()
	live, err := h.LiveState(ctx, p.Cluster)
	if err != nil {
		return nil, err
	}
	c, err := newComparison(ctx, live, p)
	if err != nil {
		return nil, err
	}
	if p.Replay {
		err = c.replay(ctx, p.Gateway, b)
	}
	return &c.result, err
}

// replay compares how the requests of an access log are handled before and after the change. It reads the log entries
// from the rest of the request body. It then sorts the groups of differences by their number of requests, largest
// first.
func (c *comparison) replay(ctx context.Context, gateway string, b *requestBody) error {
	r, err := newReplay(c, gateway)
	for n := 0; err == nil; n++ {
		var e accesslog.Entry
		if more, err := b.next(&e, maxLogEntryBytes); !more {
			slices.SortStableFunc(c.result.Requests.Items, func(a, b plan.Difference) int { return b.Count - a.Count })
			return err
		}
		if n == accesslog.MaxEntries {
			return Errorf(http.StatusRequestEntityTooLarge, "the log has more than %d different requests", n)
		}
		err = cmp.Or(r.compareEntry(e), ctx.Err())
	}
	return err
}

// requestBody decodes the sequence of JSON values in a request's body.
type requestBody struct {
	from    io.Reader
	control *http.ResponseController // control is nil if another replica forwarded the request.
	limited io.LimitedReader
	decoder *json.Decoder
}

// Read implements io.Reader. It sets the connection's read deadline only for the duration of the call, because planning
// may take longer than bodyIdleTimeout between two calls.
func (b *requestBody) Read(p []byte) (int, error) {
	if b.control == nil {
		return b.from.Read(p)
	}
	_ = b.control.SetReadDeadline(time.Now().Add(bodyIdleTimeout))
	n, err := b.from.Read(p)
	if err == nil || errors.Is(err, io.EOF) {
		_ = b.control.SetReadDeadline(time.Time{})
	}
	return n, err
}

// proposal decodes the first value of the body, which is the proposal.
func (b *requestBody) proposal() (p plan.Proposal, err error) {
	if more, err := b.next(&p, plan.MaxBytes+plan.MaxBytes/4); !more {
		return p, cmp.Or(err, Errorf(http.StatusBadRequest, "the request has no body"))
	}
	return p, nil
}

// next decodes a value of at most about limit bytes, and reports whether there was one.
func (b *requestBody) next(into any, limit int64) (bool, error) {
	b.limited = (io.LimitedReader{R: b, N: limit})
	if b.decoder == nil {
		b.decoder = json.NewDecoder(&b.limited)
		b.decoder.DisallowUnknownFields()
	}
	switch err := b.decoder.Decode(into); {
	case err == nil:
		return true, nil
	case b.limited.N == 0:
		return false, Errorf(http.StatusRequestEntityTooLarge, "a value in the body is larger than %d MiB", limit>>20)
	case errors.Is(err, io.EOF):
		return false, nil
	default:
		return false, Errorf(http.StatusBadRequest, "reading the body: %w", err)
	}
}
