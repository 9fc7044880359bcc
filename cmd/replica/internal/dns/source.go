// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/statuses"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// source is what a Publisher reads of the group.
type source interface {
	objects() []record.Key
	hosts(route record.Key) []assemble.DNSHost
	recertified(owner record.Key, known string) (version string, routes []record.Key)
	// served returns an index that includes all that the other methods have returned.
	served() uint64
	fleet(name string) fleetState
	// answered returns when the API server of a cluster has last answered, and asks it again. It does not block.
	answered(cluster string) time.Time
}

// fleetState is what all hostnames of a Gateway depend on.
type fleetState struct {
	health
	addresses  []string
	running    uint64 // running is the index up to which all its Envoys are known to run everything.
	drainIndex uint64 // drainIndex is that of the last change of its cluster's drain.
}

type health struct {
	member     bool // member means that the group has its cluster.
	complete   bool // complete means that a route which the group lacks does not exist.
	unassigned bool // unassigned means that its addresses are not known yet.
	heard      bool // heard means that one of its Envoys is connected.
	down       bool // down means that its cluster reports no ready Envoy, or is being removed.
	drained    int  // drained is a percentage.
}

// replicaSource reads the state from which statuses are made too.
type replicaSource struct{ *statuses.Reader }

func (s replicaSource) objects() []record.Key { return s.Pipeline.Objects() }

func (s replicaSource) hosts(route record.Key) []assemble.DNSHost {
	return s.Pipeline.Assembled().DNSHosts(route)
}

func (s replicaSource) recertified(owner record.Key, known string) (string, []record.Key) {
	return s.Pipeline.Assembled().Recertified(owner, known)
}

func (s replicaSource) served() uint64 { return s.Pipeline.ServedIndex() }

func (s replicaSource) answered(cluster string) time.Time { return s.Registry.Answered(cluster) }

func (s replicaSource) fleet(name string) (out fleetState) {
	k := record.Key{Kind: record.KindGateway}
	k.Cluster, k.Namespace, k.Name = record.SplitName(name)
	cluster, stored := s.Store.Cluster(k.Cluster)
	pods, _ := s.Store.Fleet(name)
	opened := s.Registry.Get(k.Cluster) != nil
	// At a lower level, as after the restore of an old backup, no record says that its Gateway takes part.
	out.complete = s.Pipeline.IsFleetComplete(name) && s.Store.Level() >= format.Draining
	served, _ := s.Pipeline.Assembled().InEffect(name, k)
	if g, ok := served.Value.(*record.Gateway); ok && g.Level < format.Draining { // It is not compiled again yet.
		out.complete = false
	}
	out.member = stored || opened || s.Pipeline.IsComplete(k.Cluster)
	out.down = cluster.Removing || pods.Provisioned && len(pods.Proxies) == 0
	out.drained, out.drainIndex = cluster.Drained, cluster.DrainIndex
	out.running, out.heard = s.Progress.Running(name)
	gateway, exists := s.Gateway(k)
	reach := s.Addresses(k)
	out.unassigned = !exists || reach.Unknown || !opened && !reach.Provisioned
	shown := status.Gateway(gateway, reach, status.Convergence{}, metav1.Time{}, gatewayv1.GatewayStatus{})
	for _, a := range shown.Addresses {
		out.addresses = append(out.addresses, a.Value)
	}
	inside := usable(reach.ClusterIPs)
	out.addresses = slices.DeleteFunc(usable(out.addresses), func(a string) bool { return slices.Contains(inside, a) })
	return out
}

func clusterOf(fleet string) string {
	cluster, _, _ := record.SplitName(fleet)
	return cluster
}
