// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"context"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/relay"
)

// The leader forwards these calls to a cluster's writer, because the leader itself may not be reading the cluster.
const (
	emitEventCall        call.Call[emitEventRequest, call.Empty] = "cluster-notice"
	checkConnectionsCall call.Call[string, []api.CheckPoint]     = "cluster-connections"
	probeAPIServerCall   call.Call[string, bool]                 = "cluster-answers"
	// awaitRegistrationsCall returns once the called replica has applied all registrations up to an index.
	awaitRegistrationsCall call.Call[uint64, call.Empty] = "cluster-registrations"
)

// writerCallTimeout limits a call to a cluster's writer. The leader replaces an unresponsive writer in less time, so a
// replica that has not answered within writerCallTimeout is no longer the writer.
const writerCallTimeout = 5 * time.Second

type emitEventRequest struct {
	Cluster string
	Notice  member.Notice
}

// Handle registers the handlers for the calls that the leader forwards.
func (r *Registry) Handle(m call.Mux) {
	emitEventCall.Handle(m, func(_ context.Context, q emitEventRequest) (call.Empty, error) {
		r.notifyLocally(q.Cluster, q.Notice)
		return call.Empty{}, nil
	})
	checkConnectionsCall.Handle(m, func(ctx context.Context, cluster string) ([]api.CheckPoint, error) {
		return r.checkEnvoyConnections(ctx, cluster), nil
	})
	probeAPIServerCall.Handle(m, func(ctx context.Context, cluster string) (bool, error) {
		asked := time.Now()
		return !r.Heard(ctx, cluster).Before(asked), nil
	})
	awaitRegistrationsCall.Handle(m, func(ctx context.Context, index uint64) (call.Empty, error) {
		err := r.Store.WaitApplied(ctx, index)
		r.syncRegisteredClusters()
		return call.Empty{}, err
	})
}

// Notify emits a Kubernetes event on an object in a cluster. It is called on the leader, and does not block.
func (r *Registry) Notify(cluster string, n member.Notice) {
	if r.Relay == nil || r.Relay.Reader(cluster) == r.Relay.Self {
		r.notifyLocally(cluster, n)
		return
	}
	go contain.Do(r.Log, "passing an event on", func() {
		ctx, cancel := context.WithTimeout(context.Background(), writerCallTimeout)
		defer cancel()
		if _, err := relay.Ask(ctx, r.Relay, emitEventCall, cluster, emitEventRequest{cluster, n}); err != nil {
			r.Log.Warn("an event was not sent", "cluster", cluster, "reason", n.Reason, "err", err)
		}
	})
}

func (r *Registry) notifyLocally(cluster string, n member.Notice) {
	if to, ok := r.Source(cluster).(member.Notifier); ok {
		to.Notify(n)
	}
}

// checkConnectionsOnWriter asks a cluster's writer to check the cluster's Envoys, because only the writer knows their
// pods.
func (r *Registry) checkConnectionsOnWriter(ctx context.Context, cluster string) []api.CheckPoint {
	ctx, cancel := context.WithTimeout(ctx, envoyConnectTimeout+xdsDialTimeout+writerCallTimeout)
	defer cancel()
	points, err := relay.Ask(ctx, r.Relay, checkConnectionsCall, cluster, cluster)
	if err != nil {
		return []api.CheckPoint{{What: "Envoy connections", Detail: err.Error(), Remedy: "try again"}}
	}
	return points
}

// LastAnswer returns the start time of the last probe that a cluster's API server answered, or the zero time. It also
// asks the cluster's writer for a new probe in the background. It does not block.
func (r *Registry) LastAnswer(cluster string) time.Time {
	c := r.Get(cluster)
	if c == nil {
		return time.Time{}
	}
	if c.probeInFlight.CompareAndSwap(false, true) {
		go contain.Do(r.Log, "asking whether a member cluster answers", func() {
			defer c.probeInFlight.Store(false)
			ctx, cancel := context.WithTimeout(context.Background(), writerCallTimeout)
			defer cancel()
			asked := time.Now()
			if answers, err := relay.Ask(ctx, r.Relay, probeAPIServerCall, cluster, cluster); err == nil && answers {
				c.lastAnsweredProbeAt.Store(&asked)
			}
		})
	}
	if at := c.lastAnsweredProbeAt.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

// awaitRegistrationsOnWriter waits until this replica and the given writer replica have applied the committed
// registrations. From then on, the writer leaves objects outside the registered scope alone, so it cannot overwrite the
// final statuses that the leader writes. If the writer does not answer in time, the leader has replaced it, and it can
// no longer write.
func (r *Registry) awaitRegistrationsOnWriter(ctx context.Context, writer string) {
	r.syncRegisteredClusters()
	if writer == r.Relay.Self {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, writerCallTimeout)
	defer cancel()
	if _, err := awaitRegistrationsCall.Ask(ctx, r.Relay.Group, writer, r.Store.Applied()); err != nil {
		r.Log.Debug("a writer has not confirmed a registration", "replica", writer, "err", err)
	}
}
