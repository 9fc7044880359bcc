package assemble

import (
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// defaultSplit returns the key that the Gateway's loadBalancing hashes, as an envoy.SplitKey; nil = none.
func (g *gateway) defaultSplit() []*routev3.RouteAction_HashPolicy {
	for _, a := range g.record.Policies {
		for _, s := range a.Settings {
			if s.Field == record.FieldLoadBalancing && g.applies(format.SplittingByKey) {
				return envoy.SplitKey(envoy.HashKey(s.Cluster))
			}
		}
	}
	return nil
}

// splitByKey makes the weights of a marshalled Route divide the keys of the Gateway's hash, unless the policies of its
// backends have decided that.
func (g *gateway) splitByKey(b []byte, s *served) []byte {
	var route routev3.Route
	if g.split == nil || len(s.backends()) < 2 || proto.Unmarshal(b, &route) != nil {
		return b
	}
	envoy.Split(route.GetRoute(), g.split)
	if changed, err := (proto.MarshalOptions{Deterministic: true}).Marshal(&route); err == nil {
		return changed
	}
	return b
}

// scatteredKeys reports the backends of a rule whose keys are also sent to the others. actions are those of the rule.
func (m meeting) scatteredKeys(rule int, backends []routeBackend, actions []*routev3.RouteAction) (
	out []record.Problem) {
	for _, b := range backends {
		scatters := func(a *routev3.RouteAction) bool {
			if m.gateway.split != nil {
				envoy.Split(a, m.gateway.split)
			}
			return !envoy.SplitsBy(a, b.hash)
		}
		if b.hash != nil && len(backends) > 1 && slices.ContainsFunc(actions, scatters) {
			out = append(out, limited(rule, record.FieldLoadBalancing, b.hashed, "loadBalancing of TrafficPolicy "+
				b.hashed.Name+" keeps a key on one endpoint only within each backend, because weight does not choose "+
				"among the backendRefs by that key: give all of them the same key, and no filters but header modifiers"))
		}
	}
	return out
}
