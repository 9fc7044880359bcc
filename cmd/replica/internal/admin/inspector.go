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

// Inspector answers questions about what this replica stores and serves.
type Inspector struct {
	Store   *store.Store
	Serving Serving
	// Liveness reports when changes went live; nil = that is unknown.
	Liveness func(context.Context, []propagation.Change) []api.Liveness
	// Open decrypts a Secret, so that the history can describe its certificate; nil = it does not.
	Open func(sealed, additional []byte) ([]byte, error)
}

// Serving is what an Inspector needs of a *serving.Pipeline.
type Serving interface {
	Assembled() *assemble.State
	Await(ctx context.Context, index uint64) error
	Due(fleet string, index uint64) uint64
}

// Drift returns the objects that member clusters do not serve alike.
func (r Inspector) Drift(ctx context.Context, q api.HistoryQuery) ([]api.Drift, error) {
	found, err := drift(ctx, r.Serving.Assembled(), r.Store.Get, q)
	if err != nil {
		return nil, fmt.Errorf("comparing the clusters: %w", err)
	}
	return found, nil
}

// Hash returns the hash of the store.
func (r Inspector) Hash(context.Context) (h api.StoreHash, _ error) {
	h.Index, h.Hash = r.Store.StateHash()
	return h, nil
}

// IndexParameter is the parameter of CaughtUp.
var IndexParameter = Parameter{Name: "index", Type: Integer, About: "wait until this replica serves this index"}

// CaughtUp passes a request on once this replica serves the index that its parameter "index" names, if any. Clients
// send that of the leader's view, so that a follower that lags does not answer from the past.
func (r Inspector) CaughtUp(h Handler) Handler {
	serve := h.serve
	h.serve = func(c *call) error {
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
