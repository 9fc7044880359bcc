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
	maxDuration = 10 * time.Minute
	maxSilence  = 30 * time.Second // of a client that has not sent all of its body
	maxEntry    = 1 << 20          // bytes
)

// Handler answers POST /v1/plan with a plan.Result.
type Handler struct {
	// Live returns the present state of a cluster, or an error of Errorf.
	Live func(ctx context.Context, cluster string) (Live, error)
	// Elsewhere returns the replica that makes the plans for a cluster, or nil for this one. It may be nil.
	Elsewhere func(cluster string) Remote

	turn sync.Mutex // turn lets this replica make one plan at a time, because each can take much memory.
}

// A Remote passes the body of a request to Handler.Plan of another replica.
type Remote func(ctx context.Context, body io.Reader) (json.RawMessage, error)

// ServeHTTP implements http.Handler.
func (h *Handler) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	ctx, cancel := context.WithTimeout(req.Context(), maxDuration)
	defer cancel()
	control := http.NewResponseController(w)
	result, err := h.answer(ctx, &body{from: req.Body, control: control})
	_ = control.SetWriteDeadline(time.Now().Add(maxSilence))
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

// answer has a plan made by a replica that reads its cluster.
func (h *Handler) answer(ctx context.Context, b *body) (any, error) {
	p, err := b.proposal()
	if err != nil {
		return nil, err
	}
	var remote Remote
	if h.Elsewhere != nil {
		remote = h.Elsewhere(p.Cluster)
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

// Plan answers the body of a request that another replica has got.
func (h *Handler) Plan(ctx context.Context, from io.Reader) (json.RawMessage, error) {
	b := &body{from: from}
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

func (h *Handler) plan(ctx context.Context, p plan.Proposal, b *body) (*plan.Result, error) {
	h.turn.Lock()
	defer h.turn.Unlock()
	live, err := h.Live(ctx, p.Cluster)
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

// replay compares the requests in the rest of a body. The largest groups of differences come first.
func (c *comparison) replay(ctx context.Context, gateway string, b *body) error {
	r, err := newReplay(c, gateway)
	for n := 0; err == nil; n++ {
		var e accesslog.Entry
		if more, err := b.next(&e, maxEntry); !more {
			slices.SortStableFunc(c.result.Requests.Items, func(a, b plan.Difference) int { return b.Count - a.Count })
			return err
		}
		if n == accesslog.MaxEntries {
			return Errorf(http.StatusRequestEntityTooLarge, "the log has more than %d different requests", n)
		}
		err = cmp.Or(r.add(e), ctx.Err())
	}
	return err
}

// body reads the JSON values of a request.
type body struct {
	from    io.Reader
	control *http.ResponseController // control is nil if another replica has the request.
	limited io.LimitedReader
	decoder *json.Decoder
}

// Read implements io.Reader. The deadline applies only while it waits: a plan may take longer between two calls.
func (b *body) Read(p []byte) (int, error) {
	if b.control == nil {
		return b.from.Read(p)
	}
	_ = b.control.SetReadDeadline(time.Now().Add(maxSilence))
	n, err := b.from.Read(p)
	if err == nil || errors.Is(err, io.EOF) {
		_ = b.control.SetReadDeadline(time.Time{})
	}
	return n, err
}

// proposal decodes the first value.
func (b *body) proposal() (p plan.Proposal, err error) {
	if more, err := b.next(&p, plan.MaxBytes+plan.MaxBytes/4); !more {
		return p, cmp.Or(err, Errorf(http.StatusBadRequest, "the request has no body"))
	}
	return p, nil
}

// next decodes a value of at most about limit bytes, and reports whether there was one.
func (b *body) next(into any, limit int64) (bool, error) {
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
