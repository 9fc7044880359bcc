// SPDX-License-Identifier: Apache-2.0

package survey

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
)

// defaultOverprovisioning is Envoy's default overprovisioning factor, in percent.
const defaultOverprovisioning = 140

// clusterShares returns how a fleet divides the requests to an imported Service among member clusters, the largest
// share first. It returns nil for any other backend.
func clusterShares(state *assemble.State, fleet string, backend record.Key) []api.GraphCluster {
	var assignment endpointv3.ClusterLoadAssignment
	if !kinds.Named(explain.BackendOf(backend).Kind).Is(kinds.Imported) ||
		proto.Unmarshal(state.Assignment(fleet, backend), &assignment) != nil {
		return nil
	}
	return sharesInAssignment(&assignment)
}

// sharesInAssignment divides requests as Envoy does while it has ejected no endpoint. Each priority in turn gets as
// much as the overprovisioning factor allows, and the endpoints of a priority share that by their weights.
func sharesInAssignment(assignment *endpointv3.ClusterLoadAssignment) (out []api.GraphCluster) {
	endpoints, weights := map[string]int{}, map[uint32]map[string]float64{}
	for _, group := range assignment.Endpoints {
		cluster := group.GetLocality().GetRegion()
		for _, e := range group.LbEndpoints {
			switch e.HealthStatus {
			case corev3.HealthStatus_UNKNOWN, corev3.HealthStatus_HEALTHY:
				if weights[group.Priority] == nil {
					weights[group.Priority] = map[string]float64{}
				}
				weights[group.Priority][cluster] += float64(max(1, e.GetLoadBalancingWeight().GetValue()))
				endpoints[cluster]++
			case corev3.HealthStatus_DEGRADED: // The cluster is completely drained.
				endpoints[cluster]++
			default:
			}
		}
	}
	factor := float64(cmp.Or(assignment.GetPolicy().GetOverprovisioningFactor().GetValue(), defaultOverprovisioning))
	loads, total := map[string]float64{}, 0.0
	for _, priority := range slices.Sorted(maps.Keys(weights)) {
		load, sum := min(factor, 100-total), 0.0
		for _, weight := range weights[priority] {
			sum += weight
		}
		for cluster, weight := range weights[priority] {
			loads[cluster] += load * weight / sum
		}
		total += load
	}
	for cluster, n := range endpoints {
		out = append(out, api.GraphCluster{Name: cluster, Endpoints: n, Percent: 100 * loads[cluster] / max(total, 1)})
	}
	slices.SortFunc(out, func(a, b api.GraphCluster) int {
		return cmp.Or(cmp.Compare(b.Percent, a.Percent), strings.Compare(a.Name, b.Name))
	})
	return out
}

// shareNotes says for each imported Service of an explanation which member clusters get its requests. The caller holds
// s.examineMu.
func (s *Survey) shareNotes(e api.Explanation) (out []string) {
	if e.RouteRef == nil {
		return nil
	}
	for _, k := range s.state.BackendsOf(keyOf(*e.RouteRef)) {
		backend := explain.BackendOf(k).String()
		if !slices.ContainsFunc(e.Outcomes, func(o explain.Outcome) bool {
			return o.Action == explain.Forward && o.Backend.String() == backend
		}) {
			continue
		}
		var parts []string
		for _, c := range clusterShares(s.state, record.FleetName(e.Cluster, e.Namespace, e.Gateway), k) {
			if c.Percent > 0 {
				parts = append(parts, fmt.Sprintf("%.3g%% to cluster %s", c.Percent, c.Name))
			}
		}
		note := truncateText("the requests for " + backend + " go " + strings.Join(parts, ", "))
		if len(parts) > 0 && !slices.Contains(out, note) {
			out = append(out, note)
		}
	}
	return out
}
