// SPDX-License-Identifier: Apache-2.0

// Package drains answers an operator who drains a member cluster: what the drain cannot move, and how far it has come.
package drains

import (
	"context"

	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The calls that the leader answers.
const (
	DrainCall    call.Call[api.ClusterDrainRequest, api.DrainResult] = "drain-cluster"
	ProgressCall call.Call[api.ClusterRequest, api.DrainProgress]    = "drain-progress"
)

// Calls answers the calls about drains.
type Calls struct {
	Store    *store.Store
	Pipeline *serving.Pipeline
	// Set stores a drain, as registry.Registry.Drain does.
	Set func(ctx context.Context, cluster string, percent int) error
	// Converged returns how many proxies of a fleet have ACKed everything up to an index.
	Converged func(fleet string, index uint64, part record.Key) status.Convergence
	// HasReports reports whether every live replica has reported its proxies.
	HasReports func() bool
	// Sent returns the sum of what the proxies of some fleets have sent to a cluster, and how many have answered.
	Sent func(ctx context.Context, fleets []string, cluster string) (traffic.Sent, int)
}

// Handle registers the handlers.
func (c Calls) Handle(m call.Mux) {
	DrainCall.HandleAction(m, c.drain)
	ProgressCall.Handle(m, c.progress)
}

func (c Calls) drain(ctx context.Context, q api.ClusterDrainRequest) (api.DrainResult, error) {
	out := api.DrainResult{Cluster: q.Cluster, Percent: q.Percent}
	if err := c.Set(ctx, q.Cluster, q.Percent); err != nil || q.Percent == 0 {
		return out, err
	}
	out.OnlyHosts, out.OnlyServices = c.Pipeline.Assembled().OnlyIn(q.Cluster)
	return out, nil
}

func (c Calls) progress(ctx context.Context, q api.ClusterRequest) (api.DrainProgress, error) {
	entry, _ := c.Store.Cluster(q.Cluster)
	out := api.DrainProgress{Percent: entry.Drained, Early: !c.HasReports()}
	if err := c.Pipeline.Await(ctx, entry.DrainIndex); err != nil { // before that, no fleet has anything to ACK
		return out, err
	}
	fleets := c.Pipeline.Assembled().Importers(q.Cluster)
	for _, fleet := range fleets {
		proxies := c.Converged(fleet, entry.DrainIndex, record.Key{})
		out.Proxies.Good += proxies.Acked
		out.Proxies.Total += proxies.Counted
		out.Early = out.Early || proxies.Early
	}
	sent, counting := c.Sent(ctx, fleets, q.Cluster)
	out.Requests, out.Arrived, out.Counting = sent.Requests, sent.Arrived, counting
	return out, nil
}
