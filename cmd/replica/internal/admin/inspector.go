package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/propagation"
	"github.com/fleetgate/fleetgate/translate/assemble"
)

// Inspector answers queries about the configuration that this replica stores and serves.
type Inspector struct {
	Store   *store.Store
	Serving Serving
	// PropagationOf reports whether and when each change reached the proxies. If it is nil, the history omits that
	// information.
	PropagationOf func(context.Context, []propagation.Change) []api.Liveness
	// Decrypt decrypts a Secret, so that the history can describe its certificate. If it is nil, certificates are not
	// described.
	Decrypt func(sealed, additional []byte) ([]byte, error)
}

// Serving is the part of *serving.Pipeline that an Inspector uses.
type Serving interface {
	Assembled() *assemble.State
	Await(ctx context.Context, index uint64) error
	Due(fleet string, index uint64) uint64
}

// Drift returns the objects that are served differently in different member clusters.
func (r Inspector) Drift(ctx context.Context, q api.HistoryQuery) ([]api.Drift, error) {
	found, err := findDrift(ctx, r.Serving.Assembled(), r.Store.Get, q)
	if err != nil {
		return nil, fmt.Errorf("comparing the clusters: %w", err)
	}
	return found, nil
}

// Hash returns a hash of this replica's store, and the log index at which the store had that hash.
func (r Inspector) Hash(context.Context) (h api.StoreHash, _ error) {
	h.Index, h.Hash = r.Store.StateHash()
	return h, nil
}

// IndexParameter describes the query parameter that WaitForIndex reads.
var IndexParameter = Parameter{Name: "index", Type: Integer, Doc: "wait until this replica serves this index"}

// WaitForIndex returns a handler that waits until this replica serves the log index in the query parameter "index", if
// that is given, and then calls h. Clients send the index from the leader's view, so that a lagging follower does not
// respond with stale data.
func (r Inspector) WaitForIndex(h Handler) Handler {
	serve := h.serve
	h.serve = func(c *endpointCall) error {
		index, err := strconv.ParseUint(cmp.Or(c.req.URL.Query().Get("index"), "0"), 10, 64)
		if err != nil {
			return Errorf(http.StatusBadRequest, "index: want a number")
		}
		ctx, cancel := context.WithTimeout(c.req.Context(), 4*time.Second)
		defer cancel()
		if err := r.Serving.Await(ctx, index); err != nil {
			return Errorf(http.StatusServiceUnavailable, "this replica lags behind the leader: %w", err)
		}
		return serve(c)
	}
	return h
}
