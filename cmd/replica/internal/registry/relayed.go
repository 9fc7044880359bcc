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

// The leader passes these calls to the writer of a cluster, since it may not read that itself.
const (
	noticeCall      call.Call[noticeRequest, call.Empty] = "cluster-notice"
	connectionsCall call.Call[string, []api.CheckPoint]  = "cluster-connections"
	answersCall     call.Call[string, bool]              = "cluster-answers"
	// registrationsCall returns once a replica follows the registrations up to an index.
	registrationsCall call.Call[uint64, call.Empty] = "cluster-registrations"
)

// relayTimeout is longer than the leader takes to replace a writer that is silent.
const relayTimeout = 5 * time.Second

type noticeRequest struct {
	Cluster string
	Notice  member.Notice
}

// Handle registers the handlers for the calls that the leader passes on.
func (r *Registry) Handle(m call.Mux) {
	noticeCall.Handle(m, func(_ context.Context, q noticeRequest) (call.Empty, error) {
		r.notifyHere(q.Cluster, q.Notice)
		return call.Empty{}, nil
	})
	connectionsCall.Handle(m, func(ctx context.Context, cluster string) ([]api.CheckPoint, error) {
		return r.checkConnections(ctx, cluster), nil
	})
	answersCall.Handle(m, func(ctx context.Context, cluster string) (bool, error) {
		asked := time.Now()
		return !r.Heard(ctx, cluster).Before(asked), nil
	})
	registrationsCall.Handle(m, func(ctx context.Context, index uint64) (call.Empty, error) {
		err := r.Store.WaitApplied(ctx, index)
		r.openRegistered()
		return call.Empty{}, err
	})
}

// Notify sends an event about an object of a cluster, on the leader. It does not block.
func (r *Registry) Notify(cluster string, n member.Notice) {
	if r.Relay == nil || r.Relay.Reader(cluster) == r.Relay.Self {
		r.notifyHere(cluster, n)
		return
	}
	go contain.Do(r.Log, "passing an event on", func() {
		ctx, cancel := context.WithTimeout(context.Background(), relayTimeout)
		defer cancel()
		if _, err := relay.Ask(ctx, r.Relay, noticeCall, cluster, noticeRequest{cluster, n}); err != nil {
			r.Log.Warn("an event was not sent", "cluster", cluster, "reason", n.Reason, "err", err)
		}
	})
}

func (r *Registry) notifyHere(cluster string, n member.Notice) {
	if to, ok := r.Source(cluster).(member.Notifier); ok {
		to.Notify(n)
	}
}

// askConnections has the writer of a cluster check its Envoys, since only that one knows their pods.
func (r *Registry) askConnections(ctx context.Context, cluster string) []api.CheckPoint {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout+dialTimeout+relayTimeout)
	defer cancel()
	points, err := relay.Ask(ctx, r.Relay, connectionsCall, cluster, cluster)
	if err != nil {
		return []api.CheckPoint{{What: "Envoy connections", Detail: err.Error(), Remedy: "try again"}}
	}
	return points
}

// Answered returns a time after which the API server of a cluster has answered its writer, and has it asked again. It
// does not block.
func (r *Registry) Answered(cluster string) time.Time {
	c := r.Get(cluster)
	if c == nil {
		return time.Time{}
	}
	if c.asking.CompareAndSwap(false, true) {
		go contain.Do(r.Log, "asking whether a member cluster answers", func() {
			defer c.asking.Store(false)
			ctx, cancel := context.WithTimeout(context.Background(), relayTimeout)
			defer cancel()
			asked := time.Now()
			if answers, err := relay.Ask(ctx, r.Relay, answersCall, cluster, cluster); err == nil && answers {
				c.answered.Store(&asked)
			}
		})
	}
	if at := c.answered.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

// stopWriting returns once this replica, and the former writer of a cluster, follow the committed registrations. What
// the leader writes afterwards is final. A writer that does not answer has been replaced, and cannot write.
func (r *Registry) stopWriting(ctx context.Context, writer string) {
	r.openRegistered()
	if writer == r.Relay.Self {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, relayTimeout)
	defer cancel()
	if _, err := registrationsCall.Ask(ctx, r.Relay.Group, writer, r.Store.Applied()); err != nil {
		r.Log.Debug("a writer has not confirmed a registration", "replica", writer, "err", err)
	}
}
