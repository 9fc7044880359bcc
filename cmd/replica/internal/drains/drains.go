// SPDX-License-Identifier: Apache-2.0

// Package drains handles an operator's requests to drain a member cluster. It reports the traffic that the drain cannot
// move, and the drain's progress.
package drains

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/rates"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The leader answers these calls.
const (
	DrainCall    call.Call[api.ClusterDrainRequest, api.DrainResult] = "drain-cluster"
	ProgressCall call.Call[api.ClusterRequest, api.DrainProgress]    = "drain-progress"
)

// Calls handles the calls that start a drain and report its progress.
type Calls struct {
	Store    *store.Store
	Pipeline *serving.Pipeline
	// Set stores the percentage by which a cluster is drained, as registry.Registry.Drain does.
	Set func(ctx context.Context, cluster string, percent int, force bool) error
	// Converged returns how many proxies of a fleet have ACKed everything up to an index.
	Converged func(fleet string, index uint64, part record.Key) status.Convergence
	// Lagging returns how many proxies of a fleet are connected, but have not ACKed everything up to an index.
	Lagging func(fleet string, index uint64) int
	// HasReports reports whether every live replica has told the leader about its proxies.
	HasReports func() bool
	// Totals returns the request counts of each fleet, as rates.Meter.Totals does.
	Totals func(ctx context.Context, fleets []string, cluster string) []rates.Totals
	// DNS returns how far the DNSEndpoints of a cluster's hostnames reflect its drain.
	DNS func(cluster string) dns.Progress
	// Destinations is dns.Publisher.Destinations, and Failures is rates.Meter.FreshFailures without the probes.
	Destinations func(cluster string) map[string]dns.Destination
	Failures     func(ctx context.Context, fleets []string) map[string][]traffic.ProviderFailure
	// Observed is as in hostnames.Reader.
	Observed func(fleet string) hostnames.Observed
	// Decrypt decrypts a Secret.
	Decrypt func(sealed, additional []byte) ([]byte, error)
}

// Handle registers the handlers.
func (c Calls) Handle(m call.Mux) {
	DrainCall.HandleAction(m, c.drain)
	ProgressCall.Handle(m, c.progress)
}

func (c Calls) drain(ctx context.Context, q api.ClusterDrainRequest) (api.DrainResult, error) {
	out := api.DrainResult{Cluster: q.Cluster, Percent: q.Percent}
	if entry, _ := c.Store.Cluster(q.Cluster); q.Percent > entry.Drained && !q.Force {
		unknown, err := c.checkDestinations(group.WithDryRun(ctx, false), q.Cluster)
		if err != nil {
			return out, err
		}
		out.Unknown = unknown
	}
	if q.Force && q.Percent == 100 && c.Store.Level() >= format.ForcedDrains {
		before := c.DNS(q.Cluster) // Afterwards, the records may already have moved.
		out.Unprotected = slices.Sorted(slices.Values(before.MovedByForce))
		if before.Enabled && !before.Known {
			out.Unknown = append(out.Unknown, "the leader cannot tell yet which hostnames lose their access checks")
		}
	}
	if err := c.Set(ctx, q.Cluster, q.Percent, q.Force); err != nil || q.Percent == 0 {
		return out, err
	}
	records := c.DNS(q.Cluster)
	out.Unknown = append(out.Unknown, c.incompleteViewReasons(q.Cluster, records)...)
	_, out.OnlyServices = c.Pipeline.Assembled().OnlyIn(q.Cluster)
	out.Networks = c.networkFindings(q.Cluster)
	if records.Enabled && !records.Known && group.IsDryRun(ctx) {
		if records.Problem == "" {
			return out, fmt.Errorf("cannot tell which hostnames only %s has in DNS (%s): try again", q.Cluster,
				dnsPendingReason(records, q.Percent))
		}
		out.Unknown = append(out.Unknown, "the leader cannot read the DNSEndpoints, so "+records.Problem)
	}
	// Add the hostnames whose DNS records would still need the drained cluster. A route in another cluster can take
	// over a hostname only if DNS points to that cluster.
	out.Gaps = c.hostnamesOnlyIn(q.Cluster)
	for hostname, why := range records.HostsWithoutFallback {
		out.Gaps[hostname] = cmp.Or(why, out.Gaps[hostname])
	}
	for _, hostname := range out.Unprotected {
		delete(out.Gaps, hostname)
	}
	out.OnlyHosts = slices.Sorted(maps.Keys(out.Gaps))
	maps.DeleteFunc(out.Gaps, func(_, why string) bool { return why == "" })
	return out, nil
}

// networkFindings says what is missing for the clusters that import a cluster's Services to use other clusters' pods.
func (c Calls) networkFindings(cluster string) []string {
	state := c.Pipeline.Assembled()
	unreached, assumed := registry.NetworkFindings(c.Store, state, func(export record.Key, _ string) bool {
		own := export
		own.Cluster = cluster
		return export != own && state.Hash(own) != ""
	})
	if entry, _ := c.Store.Cluster(cluster); !registry.HasAPIServer(entry) { // Directories usually share one machine.
		return unreached
	}
	return append(unreached, assumed...)
}

func (c Calls) reader() *hostnames.Reader {
	state := c.Pipeline.Assembled()
	return &hostnames.Reader{State: state, Certificates: problems.ServedCertificates(state, c.Decrypt), Now: time.Now(),
		Observed: c.Observed}
}

// hostnamesOnlyIn is hostnames.Reader.OnlyIn, with all other clusters that are not completely drained.
func (c Calls) hostnamesOnlyIn(cluster string) map[string]string {
	return c.reader().OnlyIn(cluster, slices.DeleteFunc(c.Pipeline.Assembled().Clusters(), func(other string) bool {
		entry, _ := c.Store.Cluster(other)
		return other == cluster || entry.Drained == 100
	}))
}

// CheckRemoval returns an error if DNS may still send clients to a member cluster.
func (c Calls) CheckRemoval(cluster string) error {
	entry, _ := c.Store.Cluster(cluster)
	switch records := c.DNS(cluster); {
	case entry.Removing || !records.Enabled:
	case !records.Known && c.hasDNSGateway(cluster):
		return fmt.Errorf("cannot tell whether DNS sends clients to %s (%s): try again, or add --force", cluster,
			dnsPendingReason(records, entry.Drained))
	case len(records.InDNS) > 0 && entry.Drained < 100:
		return fmt.Errorf("DNS sends clients of %s to %s: run fleetgate cluster drain %[2]s --wait first, or add --force",
			nameSome(records.InDNS), cluster)
	case len(records.InDNS) > 0:
		return fmt.Errorf("%s is drained, but DNS still sends it clients of %s: see why with fleetgate host show, or "+
			"add --force", cluster, nameSome(records.InDNS))
	case len(records.Unused) > 0:
		return fmt.Errorf("the records of %s have no route any more, but still have an address of %s: run fleetgate "+
			"host prune first, or add --force", nameSome(records.Unused), cluster)
	case records.Unmanaged > 0:
		return fmt.Errorf("DNSEndpoints outside the leader's --dns-domains have an address of %s: add their domains "+
			"again, delete them, or add --force", cluster)
	case records.Cached:
		return fmt.Errorf("%s may have left DNS less than %s ago, so clients may still use its addresses: try again, "+
			"or add --force", cluster, records.TTL)
	}
	return nil
}

// nameSome names the first hostname of a list, and counts the others.
func nameSome(all []string) string {
	if len(all) > 1 {
		return fmt.Sprintf("%s and %d more hostnames", all[0], len(all)-1)
	}
	return all[0]
}

func (c Calls) progress(ctx context.Context, q api.ClusterRequest) (api.DrainProgress, error) {
	entry, _ := c.Store.Cluster(q.Cluster)
	out := api.DrainProgress{Percent: entry.Drained, Early: !c.HasReports(), Shares: map[int]api.DrainShare{}}
	// Wait until this replica serves the log entry that changed the drain. Before that, proxies have nothing to ACK.
	if err := c.Pipeline.Await(ctx, entry.DrainIndex); err != nil {
		return out, err
	}
	state, records := c.Pipeline.Assembled(), c.DNS(q.Cluster)
	out.Unknown = c.incompleteViewReasons(q.Cluster, records)
	if len(records.Fleets) > 0 || records.Enabled && !records.Known {
		out.DNS = &api.DrainDNS{Pending: dnsPendingReason(records, entry.Drained), Kept: records.KeptOnDrainedCluster,
			TTLSeconds: int(records.TTL.Seconds())}
	}
	fleets := union(state.Importers(q.Cluster), records.Fleets)
	peers := slices.DeleteFunc(records.Peers, func(fleet string) bool { return slices.Contains(fleets, fleet) })
	affected := len(fleets)
	fleets = append(fleets, peers...)
	for i, totals := range c.Totals(ctx, fleets, q.Cluster) {
		out.Responses.Proxies += totals.Proxies
		out.Responses.Responses += totals.Responses
		out.Responses.Errors += totals.Errors
		if i >= affected {
			continue
		}
		proxies := c.Converged(fleets[i], entry.DrainIndex, record.Key{})
		out.Proxies.Good += proxies.Acked
		out.Proxies.Total += proxies.Counted
		out.Lagging += c.Lagging(fleets[i], entry.DrainIndex)
		out.Early = out.Early || proxies.Early
		// Cap the count per fleet. Otherwise a terminating pod that still reports request counts would make up for a
		// proxy of another fleet that reports none.
		out.Counting += min(totals.Proxies, proxies.Counted)
		addRequestCounts(&out, totals, state.SharesOf(q.Cluster, fleets[i]))
		if slices.Contains(records.Fleets, fleets[i]) {
			out.DNS.Served += totals.Served
			if fleet, _ := c.Store.Fleet(fleets[i]); !fleet.Provisioned && proxies.Counted == 0 {
				// Count one missing proxy. No Envoy of this fleet is connected, but Envoys that Fleetgate does not
				// provision may serve traffic all the same.
				out.Proxies.Total++
			}
		}
	}
	return out, nil
}

// incompleteViewReasons returns why the leader may not know all routes and hostnames that send requests to a cluster.
// One reason is that some member clusters have not been read. Callers must read assemble.State after this call, so that
// the state has all records of every cluster that the result does not name as unread.
func (c Calls) incompleteViewReasons(cluster string, records dns.Progress) (out []string) {
	if unread := serving.IncompleteClusters(c.Store, c.Pipeline.IsComplete); len(unread) > 0 {
		out = append(out, "these clusters have not been read: "+strings.Join(unread, ", "))
	}
	switch {
	case records.Unmanaged > 0:
		out = append(out, fmt.Sprintf("the leader's --dns-domains lacks %d hostnames that have its address",
			records.Unmanaged))
	case !records.Enabled && c.hasDNSGateway(cluster):
		out = append(out, "its Gateways take part in DNS, but the leader has no --dns-domains")
	}
	return out
}

// hasDNSGateway reports whether any Gateway of a cluster takes part in DNS.
func (c Calls) hasDNSGateway(cluster string) bool {
	return slices.ContainsFunc(c.Pipeline.Gateways(), func(k record.Key) bool {
		served, _ := c.Pipeline.Assembled().InEffect(record.FleetName(k.Cluster, k.Namespace, k.Name), k)
		g, ok := served.Value.(*record.Gateway)
		return ok && g.DNS && k.Cluster == cluster
	})
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// addRequestCounts adds one fleet's request counts to the progress. shares maps each imported Service to the percentage
// of its requests that the drained cluster should get.
func addRequestCounts(to *api.DrainProgress, totals rates.Totals, shares map[string]int) {
	for name, percent := range shares {
		sent, sum := totals.Sent[name], to.Shares[percent]
		to.Shares[percent] = api.DrainShare{Requests: sum.Requests + sent.Requests, Arrived: sum.Arrived + sent.Arrived}
		to.Requests += sent.Requests
		to.Arrived += sent.Arrived
	}
}

// dnsPendingReason returns why the DNS records do not yet reflect a cluster's drain of the given percentage, or "" if
// they do.
func dnsPendingReason(p dns.Progress, percent int) string {
	switch {
	case p.Problem != "" && (!p.Known || p.Waiting > 0):
		return p.Problem
	case !p.Known:
		return "the leader has not read the DNSEndpoints yet"
	case p.Waiting > 0:
		return fmt.Sprintf("the leader has yet to write %d of its hostnames", p.Waiting)
	case p.AwaitingEnvoys > 0 && percent == 0 && p.Unconfirmed:
		return "its API server has not answered since the drain ended"
	case p.AwaitingEnvoys > 0 && percent == 0:
		return fmt.Sprintf("its Envoys are not ready for %d of its hostnames", p.AwaitingEnvoys)
	case p.FleetWithoutAddress != "" && percent == 0:
		return "Gateway " + p.FleetWithoutAddress + " has no address that may be published"
	case p.Unread > 0:
		return fmt.Sprintf("external-dns has yet to read %d of its hostnames", p.Unread)
	case len(p.NotInZone) > 0:
		return "the name servers have yet to follow for " + nameSome(p.NotInZone)
	case len(p.Needed) > 0 && percent == 100:
		return "it stays in the records of " + nameSome(p.Needed) + ", because the other clusters cannot take over"
	case len(p.LeftOut) > 0 && percent == 0:
		return "it is left out of the records of " + nameSome(p.LeftOut) + ": see fleetgate status"
	}
	return ""
}
