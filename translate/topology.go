package translate

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// Kubernetes turns the trafficDistribution of a Service into hints in its EndpointSlices. Like kube-proxy, the compiler
// routes by the hints alone. Endpoints carry them to the xDS server, which knows where each proxy runs.

// isUnhinted reports whether Kubernetes writes the EndpointSlices of a Service, and is not asked for hints.
func isUnhinted(s *corev1.Service) bool {
	return len(s.Spec.Selector) > 0 && s.Spec.TrafficDistribution == nil &&
		s.Annotations[corev1.AnnotationTopologyMode] == "" &&
		s.Annotations[corev1.DeprecatedAnnotationTopologyAwareHints] == ""
}

// hasOnePriority reports whether the cluster of a Service may rely on endpoints without hints.
func (v *view) hasOnePriority(k record.Key) bool {
	s := fact[serviceFact](v, "Service", k.Namespace, serviceOfKey(k))
	return s != nil && s.unhinted && v.c.cfg.Allows(format.DefaultEjection) // That level changes these clusters anyway.
}

// noteHints records the topology hints of an endpoint, if it has any.
func (s *sliceFact) noteHints(e *discoveryv1.Endpoint) {
	if e.Hints == nil {
		return
	}
	if s.hints == nil {
		s.hints = map[string]*discoveryv1.EndpointHints{}
	}
	for _, a := range e.Addresses {
		s.hints[a] = e.Hints
	}
}

// addHints sets the topology hints of a port's ready endpoints. It uses zone hints only if every endpoint has them, and
// likewise node hints. If only some endpoints have hints, Kubernetes is still adding or removing them.
func (v *view) addHints(endpoints []envoy.Endpoint, from []*sliceFact, port servicePort) {
	if !slices.ContainsFunc(from, func(s *sliceFact) bool { return s.hints != nil }) ||
		!v.c.cfg.Allows(format.Policies) {
		return
	}
	hints := map[envoy.Endpoint]discoveryv1.EndpointHints{}
	for _, s := range from {
		for _, e := range s.endpoints(port) {
			if h := s.hints[e.Address]; h != nil {
				hints[e] = *h
			}
		}
	}
	byZone := !slices.ContainsFunc(endpoints, func(e envoy.Endpoint) bool { return len(hints[e].ForZones) == 0 })
	byNode := !slices.ContainsFunc(endpoints, func(e envoy.Endpoint) bool { return len(hints[e].ForNodes) == 0 })
	for i, e := range endpoints {
		var all []string
		for _, zone := range hints[e].ForZones {
			if byZone {
				all = append(all, resource.ZoneHint(v.c.cfg.Cluster, zone.Name))
			}
		}
		for _, node := range hints[e].ForNodes {
			if byNode {
				all = append(all, resource.NodeHint(v.c.cfg.Cluster, node.Name))
			}
		}
		endpoints[i].Hints = strings.Join(all, " ")
	}
}
