package assemble

import (
	"fmt"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Preview returns the problems that a route would have if the given content were served now: the route's own problems,
// the problems of its backends, and the rejections by its parents. It does not change the State.
func (s *State) Preview(k record.Key, c record.Content) (problems []string) {
	d := decode(record.KindRoute, &Content{Content: c})
	if d.err != nil {
		return []string{"its record cannot be read: " + d.err.Error()}
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, p := range record.WithoutNotices(d.route().Problems) {
		problems = append(problems, p.Message)
	}
	for _, ref := range d.Refs {
		switch b := liveAs[record.Backend](s.entries[ref]); {
		case !s.exists(ref):
			problems = append(problems, describe(ref)+" has not been compiled, as when it has no EndpointSlice")
		case b != nil && b.Problem != nil:
			problems = append(problems, b.Problem.Message)
		case b != nil && b.Missing:
			problems = append(problems, describe(ref)+" does not exist, or cannot be used")
		}
	}
	problems = append(problems, s.parentRejections(k, d)...)
	slices.Sort(problems)
	return slices.Compact(problems)
}

// parentRejections returns the reasons why a route's parents would not accept the given version of the route.
func (s *State) parentRejections(k record.Key, d *decoded) (out []string) {
	for _, p := range d.route().Parents {
		if parent, ok := parentKey(k.Cluster, p); ok && !s.exists(parent) {
			out = append(out, fmt.Sprintf("%s %s/%s does not exist", p.Kind, p.Namespace, p.Name))
		}
	}
	for _, g := range s.gatewaysOf(k, d) {
		f := s.fleets[g]
		if f == nil {
			continue
		}
		for _, o := range attach(k, d.route(), f.gateway, s.labels(k)).outcomes {
			if o.reason != gatewayv1.RouteReasonAccepted {
				out = append(out, o.message)
			} else if o.partlyRefused != "" {
				out = append(out, o.partlyRefused)
			}
		}
	}
	return out
}
