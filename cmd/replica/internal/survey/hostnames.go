// SPDX-License-Identifier: Apache-2.0

package survey

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/internal/hostview"
	"github.com/fleetgate/fleetgate/translate/record"
)

// eachRouteHostname calls visit once for each hostname of each route. It skips the kinds of routes that have no
// hostnames. The function visit must not call methods of the State.
func (s *Survey) eachRouteHostname(visit func(route record.Key, hostname string)) {
	var route record.Key
	var seen []string
	for k, hostname := range s.State().Hostnames() {
		if k != route {
			route, seen = k, seen[:0]
		}
		if k.Kind != record.KindRoute || slices.Contains(seen, hostname) {
			continue
		}
		seen = append(seen, hostname)
		if hostname != "" || refOf(k).Kind != "TCPRoute" && refOf(k).Kind != "UDPRoute" {
			visit(k, hostname)
		}
	}
}

// Hostnames returns the hostnames of all routes, sorted, without their DNS state. It scans the routes only if one has
// changed since the last call. The caller must not modify the result.
func (s *Survey) Hostnames() []hostview.Summary {
	_, version := s.currentFindings()
	return s.hostnameList.get(version, func() []hostview.Summary {
		all := map[string]*hostview.Summary{}
		s.eachRouteHostname(func(route record.Key, hostname string) {
			h := all[hostname]
			if h == nil {
				h = &hostview.Summary{Hostname: cmp.Or(hostname, hostview.AnyHost)}
				all[hostname] = h
			}
			h.Routes++
			if i, found := slices.BinarySearch(h.Clusters, route.Cluster); !found {
				h.Clusters = slices.Insert(h.Clusters, i, route.Cluster)
			}
		})
		out := make([]hostview.Summary, 0, len(all))
		for h := range maps.Values(all) {
			out = append(out, *h)
		}
		slices.SortFunc(out, func(a, b hostview.Summary) int { return strings.Compare(a.Hostname, b.Hostname) })
		return out
	})
}

// RoutesCovering returns the routes of a hostname, of the wildcards that include it, and of "", each sorted. The caller
// must not modify the result.
func (s *Survey) RoutesCovering(hostname string) map[string][]record.Key {
	_, version := s.currentFindings()
	return s.coveringRoutes.get(version, hostname, func() map[string][]record.Key {
		names, out := slices.Collect(hostnames.Covering(hostname)), map[string][]record.Key{}
		s.eachRouteHostname(func(route record.Key, name string) {
			if slices.Contains(names, name) {
				out[name] = append(out[name], route)
			}
		})
		for _, routes := range out {
			slices.SortFunc(routes, record.Key.Compare)
		}
		return out
	})
}

// DescribeRoute names a route that RoutesCovering has returned, with its problem, if any.
func (s *Survey) DescribeRoute(k record.Key) hostview.Route {
	return hostview.Route{Ref: refOf(k), Finding: s.routeFinding(k)}
}

// dnsFinding returns a warning if k is a route with a hostname that cannot be published, and otherwise nil. The caller
// holds s.examineMu.
func (s *Survey) dnsFinding(k record.Key) *finding {
	if k.Kind != record.KindRoute || s.DNSRefusal == nil {
		return nil
	}
	reason, message := s.DNSRefusal(k)
	if reason == "" {
		return nil
	}
	status, _ := s.state.RouteStatus(k)
	return &finding{key: k, subjectChangeIndex: status.Index, gateways: gatewaysOf(k, status),
		Finding: api.Finding{Severity: api.SeverityWarning, Subject: refOf(k), Graph: new(refOf(k)), Reason: reason,
			Message: truncateText("not in DNS: " + message)}}
}
