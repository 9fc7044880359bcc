// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/statuses"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// source gives a Publisher read access to the replicated state.
type source interface {
	objectKeys() []record.Key
	routeHosts(route record.Key) []assemble.DNSHost
	newReader(now time.Time) *hostnames.Reader
	// servedIndex returns the log index that this replica serves. Every record that the other methods have read so far
	// was written at or before that index.
	servedIndex() uint64
	fleet(name string) fleetState
	// lastAPIResponse returns when a cluster's API server last responded. It also probes the server again, without
	// waiting for the result.
	lastAPIResponse(cluster string) time.Time
}

// fleetState holds the facts about a Gateway that affect the DNS records of all its hostnames.
type fleetState struct {
	health
	addresses      []string
	envoys         int      // the ready pods; 0 if Fleetgate does not provision them
	policies       []string // the global policies that refuse clients by default, sorted
	runningIndex   uint64   // all the Gateway's Envoys are known to run the configuration up to this log index
	parameters     string   // the JSON of its EnvoyFleet
	globalFailures string   // changes whenever its global policies fail other requests
	drainIndex     uint64   // the log index of the last change to the cluster's drain
}

type health struct {
	isMember         bool // The Gateway's cluster is a member cluster.
	routesComplete   bool // All the Gateway's routes are known, so a route that is missing does not exist.
	addressesUnknown bool // The Gateway's addresses are not known yet.
	hasEnvoy         bool // At least one of the Gateway's Envoys is connected.
	down             bool // The cluster reports no ready Envoy, or is being removed.
	silent           bool // The Gateway has had no connected Envoy for silenceTimeout. The table sets this field.
	limitsHostnames  bool // The Gateway's owner has said which namespaces may use which hostnames.
	proxyProtocol    bool // The Gateway's Envoys require the PROXY protocol.
	forced           bool // The cluster is fully drained, even if the others lack its checks.
	standby          bool
	drainedPercent   int    // how far the cluster is drained, from 0 to 100
	regionLabel      string // the value of the cluster's label for its region, which may be invalid
}

// replicaSource implements source with the same state from which statuses are computed.
type replicaSource struct {
	*statuses.Reader
	certificates *problems.CertificateCache
}

func (s replicaSource) objectKeys() []record.Key { return s.Pipeline.Objects() }

func (s replicaSource) routeHosts(route record.Key) []assemble.DNSHost {
	return s.Pipeline.Assembled().DNSHosts(route)
}

func (s replicaSource) newReader(now time.Time) *hostnames.Reader {
	state := s.Pipeline.Assembled()
	return &hostnames.Reader{State: state, Certificates: s.certificates.Reader(state), Now: now,
		// Errors that agents see in clients' requests change no DNS record: a client could provoke them, and a Gateway
		// without clients could not show its recovery.
		Observed: func(fleet string) hostnames.Observed {
			return hostnames.Observed{Firewall: s.Globals.DeadFirewall(fleet)}
		}}
}

func (s replicaSource) servedIndex() uint64 { return s.Pipeline.ServedIndex() }

func (s replicaSource) lastAPIResponse(cluster string) time.Time {
	return s.Registry.LastAnswer(cluster)
}

func (s replicaSource) fleet(name string) (out fleetState) {
	k := hostnames.GatewayOf(name)
	cluster, stored := s.Store.Cluster(k.Cluster)
	pods, _ := s.Store.Fleet(name)
	opened := s.Registry.Get(k.Cluster) != nil
	// Below the format level format.Draining, as after restoring an old backup, the stored records do not say whether a
	// Gateway takes part in DNS.
	out.routesComplete = s.Pipeline.IsFleetComplete(name) && s.Store.Level() >= format.Draining
	served, _ := s.Pipeline.Assembled().InEffect(name, k)
	// A Gateway record that was compiled below format.Draining also does not say whether the Gateway takes part in DNS.
	if g, ok := served.Value.(*record.Gateway); ok && g.Level < format.Draining {
		out.routesComplete = false
	}
	own := record.AsGateway(served.Value)
	out.limitsHostnames, out.standby = own.AllowedHostnames != nil, own.Standby
	if own.Infrastructure != nil && pods.Provisioned {
		out.parameters = own.Infrastructure.Parameters
	}
	if own.Infrastructure != nil && own.Infrastructure.Edge != nil {
		out.proxyProtocol = own.Infrastructure.Edge.ProxyProtocol == "Required"
	}
	out.globalFailures = hostnames.GlobalRules(s.Pipeline.Assembled(), k)
	if f := s.Globals.DeadFirewall(name); f != nil {
		out.globalFailures += f.Message
	}
	out.isMember = stored || opened || s.Pipeline.IsComplete(k.Cluster)
	out.down = cluster.Removing || pods.Provisioned && len(pods.Proxies) == 0
	out.drainedPercent, out.drainIndex, out.forced = cluster.Drained, cluster.DrainIndex, cluster.DrainForced
	out.envoys = len(pods.Proxies)
	out.regionLabel = cluster.Labels[corev1.LabelTopologyRegion]
	out.policies = hostnames.GlobalPolicies(s.Pipeline.Assembled(), k)
	out.runningIndex, out.hasEnvoy = s.Progress.RunningIndex(name)
	gateway, exists := s.Gateway(k)
	reach := s.Addresses(k)
	out.addressesUnknown = !exists || reach.Unknown || !opened && !reach.Provisioned
	shown := status.Gateway(gateway, reach, status.Convergence{}, metav1.Time{}, gatewayv1.GatewayStatus{})
	for _, a := range shown.Addresses {
		out.addresses = append(out.addresses, a.Value)
	}
	unfit := usableAddresses(slices.Concat(reach.ClusterIPs, pods.UDPAddresses))
	out.addresses = slices.DeleteFunc(usableAddresses(out.addresses),
		func(a string) bool { return slices.Contains(unfit, a) })
	return out
}

func clusterOf(fleet string) string {
	cluster, _, _ := record.SplitName(fleet)
	return cluster
}
