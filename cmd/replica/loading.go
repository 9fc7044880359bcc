package replica

import (
	"context"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
)

// A replica joins the Raft group and serves proxies while it is still loading the records of member clusters from its
// disk. Code that looks at all clusters must wait until the last cluster is loaded, or the unloaded clusters would seem
// not to exist. This applies to the admin port, most calls from other replicas, and most of the leader's tasks.

// openOnceLoaded waits until all clusters are loaded, and then enables the admin endpoints, including the readiness
// probe.
func (r *replica) openOnceLoaded(ctx context.Context, port *admin.Server) error {
	if err := r.pipe.Await(ctx, 0); err != nil {
		return err
	}
	servesProxies.Store(true)
	setGCPercent()
	port.Open(r.adminTable(), r.journal)
	return nil
}

// afterAssembly returns a wrapper that delays a task until the pipeline has processed every log entry that the store
// had applied when the task started. Without the delay, a new leader would act on older state than its predecessor.
func afterAssembly(pipe *serving.Pipeline, db *store.Store) func(func(context.Context)) func(context.Context) {
	return func(task func(context.Context)) func(context.Context) {
		return func(ctx context.Context) {
			if pipe.Await(ctx, db.Applied()) == nil {
				task(ctx)
			}
		}
	}
}

// loadedMux is a call.Mux that delays each call until this replica has loaded all member clusters from its disk.
type loadedMux struct {
	mux  call.Mux
	pipe *serving.Pipeline
}

// Handle implements call.Mux.
func (m loadedMux) Handle(name string, h group.Handler) { m.mux.Handle(name, m.afterLoad(h)) }

// HandleAction implements call.Mux.
func (m loadedMux) HandleAction(name string, h group.Handler) {
	m.mux.HandleAction(name, m.afterLoad(h))
}

func (m loadedMux) afterLoad(h group.Handler) group.Handler {
	return func(ctx context.Context, from string, body []byte) ([]byte, error) {
		if err := m.pipe.Await(ctx, 0); err != nil {
			return nil, err
		}
		return h(ctx, from, body)
	}
}
