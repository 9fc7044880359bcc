// SPDX-License-Identifier: Apache-2.0

// Package drains answers an operator who drains a member cluster: what the drain cannot move, and how far it has come.
package drains

import (
	"context"
	"fmt"
	"slices"
	"strings"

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
	// Lagging returns how many are connected, and have not.
	Lagging func(fleet string, index uint64) int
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
	records := c.DNS(q.Cluster)
	out.Unknown = c.unknown(q.Cluster, records)
	out.OnlyHosts, out.OnlyServices = c.Pipeline.Assembled().OnlyIn(q.Cluster)
	if records.Enabled && !records.Known && group.IsDryRun(ctx) {
		if records.Problem == "" {
			return out, fmt.Errorf("cannot tell which hostnames only %s has in DNS (%s): try again", q.Cluster,
				pending(records, q.Percent))
		}
		out.Unknown = append(out.Unknown, "the leader cannot read the DNSEndpoints, so "+records.Problem)
	}
	// The route of another cluster counts only if DNS has that cluster's address.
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
	out.Unknown = c.unknown(q.Cluster, records)
	if len(records.Fleets) > 0 || records.Enabled && !records.Known {
		out.DNS = &api.DrainDNS{Pending: pending(records, entry.Drained), Kept: records.Kept,
			TTLSeconds: int(records.TTL.Seconds())}
	}
	fleets := union(state.Importers(q.Cluster), records.Fleets)
	for i, totals := range c.Totals(ctx, fleets, q.Cluster) {
		proxies := c.Converged(fleets[i], entry.DrainIndex, record.Key{})
		out.Proxies.Good += proxies.Acked
		out.Proxies.Total += proxies.Counted
		out.Lagging += c.Lagging(fleets[i], entry.DrainIndex)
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

// unknown returns why the leader may not see all that sends requests to a cluster. Callers must read the assembled
// state afterwards, so that it has all records of the clusters that are not named.
func (c Calls) unknown(cluster string, records dns.Progress) (out []string) {
	if unread := serving.Unread(c.Store, c.Pipeline.IsComplete); len(unread) > 0 {
		out = append(out, "these clusters have not been read: "+strings.Join(unread, ", "))
	}
	switch {
	case records.Unlisted > 0:
		out = append(out, fmt.Sprintf("the leader's --dns-domains lacks %d hostnames that have its address",
			records.Unlisted))
	case !records.Enabled && c.asksForDNS(cluster):
		out = append(out, "its Gateways take part in DNS, but the leader has no --dns-domains")
	}
	return out
}

// asksForDNS reports whether a Gateway of a cluster takes part in DNS.
func (c Calls) asksForDNS(cluster string) bool {
	return slices.ContainsFunc(c.Pipeline.Gateways(), func(k record.Key) bool {
		served, _ := c.Pipeline.Assembled().InEffect(record.FleetName(k.Cluster, k.Namespace, k.Name), k)
		g, ok := served.Value.(*record.Gateway)
		return ok && g.DNS && k.Cluster == cluster
	})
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
	case p.Missing > 0 && percent == 0 && p.Doubted:
		return "its API server has not answered since the drain ended"
	case p.Missing > 0 && percent == 0:
		return fmt.Sprintf("its Envoys are not ready for %d of its hostnames", p.Missing)
	case p.Unaddressed != "" && percent == 0:
		return "Gateway " + p.Unaddressed + " has no address that may be published"
	case p.Unread > 0:
		return fmt.Sprintf("external-dns has yet to read %d of its hostnames", p.Unread)
	}
	return ""
}
