package replica

import (
	"context"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
)

// A replica joins the group and serves proxies while it still loads the member clusters on its disk. Whatever looks at
// all clusters waits for the last one, because it would take the others for absent: the admin port, most calls of other
// replicas, and most tasks of the leader.

// openOnceLoaded opens the endpoints of the admin port, and with them the readiness, once all clusters are loaded.
func (r *replica) openOnceLoaded(ctx context.Context, port *admin.Server) error {
	if err := r.pipe.Await(ctx, 0); err != nil {
		return err
	}
	servesProxies.Store(true)
	setGCPercent()
	port.Open(r.adminTable(), r.journal)
	return nil
}

// afterAssembly returns a wrapper for tasks that begin when all that is in the store has been assembled. Until then, a
// new leader would act on an older state than its predecessor.
func afterAssembly(pipe *serving.Pipeline, db *store.Store) func(func(context.Context)) func(context.Context) {
	return func(task func(context.Context)) func(context.Context) {
		return func(ctx context.Context) {
			if pipe.Await(ctx, db.Applied()) == nil {
				task(ctx)
			}
		}
	}
}

// loadedMux registers handlers that wait until all clusters are loaded.
type loadedMux struct {
	mux  call.Mux
	pipe *serving.Pipeline
}

// Handle implements call.Mux.
func (m loadedMux) Handle(name string, h group.Handler) { m.mux.Handle(name, m.waiting(h)) }

// HandleAction implements call.Mux.
func (m loadedMux) HandleAction(name string, h group.Handler) { m.mux.HandleAction(name, m.waiting(h)) }

func (m loadedMux) waiting(h group.Handler) group.Handler {
	return func(ctx context.Context, from string, body []byte) ([]byte, error) {
		if err := m.pipe.Await(ctx, 0); err != nil {
			return nil, err
		}
		return h(ctx, from, body)
	}
}
