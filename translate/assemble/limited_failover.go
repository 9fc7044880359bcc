// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/internal/upstream"
	"github.com/fleetgate/fleetgate/translate/record"
)

// failoverNotices returns a notice for each import of a route that can lose requests although another cluster has
// healthy pods, or that loses its weight. Envoy cannot fix these cases without a cost to healthy traffic.
// TestMeasureCells checks that every loss has a notice, and that every such notice is true.
func (s *State) failoverNotices(m routeOnGateway) (out []record.Problem) {
	splits := slices.ContainsFunc(m.route.Rules, func(r record.Rule) bool { return len(r.Stream) > 1 })
	behind := map[string]int{} // the number of backends behind the east-west Gateway of each cluster
	for _, b := range m.backends {
		name, _ := backendref.Parse(b.key.Name)
		if b.Import == nil || upstream.RoleOf(name) != upstream.Route {
			continue
		}
		if b.Import.Protocol == protocolUDP {
			if b.detour != "" {
				out = append(out, record.Limited(-1, describe(b.key)+": the pods of cluster "+b.detour+" get no "+
					"datagrams, because east-west Gateways carry no UDP: keep pods in this cluster"))
			}
			continue
		}
		members := s.members(b.key, b.Import)
		local := slices.ContainsFunc(members, func(e exporter) bool { return e.Cluster == b.key.Cluster })
		add := func(applies bool, text string) {
			if applies && len(members) > 1 {
				p := record.Limited(-1, describe(b.key)+": "+text)
				p.Cause = backendCause(b.key, "")
				out = append(out, p)
			}
		}
		stream, hashes := b.Import.Stream, b.hashBalancingPolicy != nil
		add(!stream && hashes && local, "ConsistentHash limits failover: if all ready pods of this cluster accept no "+
			"connections, requests fail for up to 4 s: let clients retry, or use another loadBalancing")
		add(stream && splits && local, "having several backendRefs limits failover: if the ready pods of the preferred "+
			"cluster, or during a drain those of the others, accept no connections, no other cluster is tried. The "+
			"connections go to another backendRef, or fail: use one backendRef, or a quick readiness probe")
		for _, e := range filter(members, func(e exporter) bool { return splits && e.through != nil }) {
			behind[e.Cluster]++
			if behind[e.Cluster] == 2 {
				out = append(out, record.Limited(-1, "the weights of backendRefs have no effect behind the east-west "+
					"Gateway of cluster "+e.Cluster+", where one of them gets all connections: use one backendRef"))
			}
		}
		add(stream && b.detour != "", "the east-west Gateway of cluster "+b.detour+" limits failover: connections fail "+
			"while none of the ready pods behind it accepts them: give the pods a quick readiness probe")
	}
	return out
}
