// SPDX-License-Identifier: Apache-2.0

// Package drains answers an operator who drains a member cluster: what the drain cannot move, and how far it has come.
package drains

import (
	"context"
	"fmt"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/rates"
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
	// Totals returns the counters of each fleet, as rates.Meter.Totals does.
	Totals func(ctx context.Context, fleets []string, cluster string) []rates.Totals
	// DNS returns how far the DNSEndpoints of a cluster's hostnames have come.
	DNS func(cluster string) dns.Progress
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
	records := c.DNS(q.Cluster)
	if records.Enabled && !records.Known && group.IsDryRun(ctx) {
		return out, fmt.Errorf("cannot tell which hostnames only %s has in DNS (%s): try again", q.Cluster,
			pending(records, q.Percent))
	}
	// The route of another cluster does not help if DNS sends nobody there.
	out.OnlyHosts = union(out.OnlyHosts, records.OnlyHosts)
	return out, nil
}

func (c Calls) progress(ctx context.Context, q api.ClusterRequest) (api.DrainProgress, error) {
	entry, _ := c.Store.Cluster(q.Cluster)
	out := api.DrainProgress{Percent: entry.Drained, Early: !c.HasReports(), Shares: map[int]api.DrainShare{}}
	if err := c.Pipeline.Await(ctx, entry.DrainIndex); err != nil { // before that, no fleet has anything to ACK
		return out, err
	}
	state, records := c.Pipeline.Assembled(), c.DNS(q.Cluster)
	if len(records.Fleets) > 0 || records.Enabled && !records.Known {
		out.DNS = &api.DrainDNS{Pending: pending(records, entry.Drained), Kept: records.Kept,
			TTLSeconds: int(records.TTL.Seconds())}
	}
	fleets := union(state.Importers(q.Cluster), records.Fleets)
	for i, totals := range c.Totals(ctx, fleets, q.Cluster) {
		proxies := c.Converged(fleets[i], entry.DrainIndex, record.Key{})
		out.Proxies.Good += proxies.Acked
		out.Proxies.Total += proxies.Counted
		out.Early = out.Early || proxies.Early
		// A pod that is leaving one fleet must not stand in for a silent proxy of another.
		out.Counting += min(totals.Proxies, proxies.Counted)
		addSent(&out, totals, state.SharesOf(q.Cluster, fleets[i]))
		if slices.Contains(records.Fleets, fleets[i]) {
			out.DNS.Served += totals.Served
			if fleet, _ := c.Store.Fleet(fleets[i]); !fleet.Provisioned && proxies.Counted == 0 {
				out.Proxies.Total++ // Envoys that others run may serve without being connected.
			}
		}
	}
	return out, nil
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// addSent adds the requests of one fleet. shares has the percentage that the drained cluster should get of each import.
func addSent(to *api.DrainProgress, totals rates.Totals, shares map[string]int) {
	for name, percent := range shares {
		sent, sum := totals.Sent[name], to.Shares[percent]
		to.Shares[percent] = api.DrainShare{Requests: sum.Requests + sent.Requests, Arrived: sum.Arrived + sent.Arrived}
		to.Requests += sent.Requests
		to.Arrived += sent.Arrived
	}
}

// pending returns what the records of a cluster that is drained by a percentage still wait for, or "".
func pending(p dns.Progress, percent int) string {
	switch {
	case p.Problem != "" && (!p.Known || p.Waiting > 0):
		return p.Problem
	case !p.Known:
		return "the leader has not read the DNSEndpoints yet"
	case p.Waiting > 0:
		return fmt.Sprintf("the leader has yet to write %d of its hostnames", p.Waiting)
	case p.Missing > 0 && percent == 0:
		return fmt.Sprintf("its Envoys are not ready for %d of its hostnames", p.Missing)
	case p.Unread > 0:
		return fmt.Sprintf("external-dns has yet to read %d of its hostnames", p.Unread)
	}
	return ""
}
