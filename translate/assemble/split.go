package assemble

import (
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// defaultSplit returns the key that the Gateway's loadBalancing hashes, as an envoy.SplitKey, or nil if there is none.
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

// splitByKey makes a marshalled Route choose among its weighted backends by the Gateway's hash key. It does nothing if
// the policies of the backends have already decided how to choose.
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

// hashSplitNotices returns a notice for each backend of a rule that hashes a key, if requests with the same key can
// also go to the rule's other backends. actions holds the rule's route actions.
func (m routeOnGateway) hashSplitNotices(rule int, backends []routeBackend, actions []*routev3.RouteAction) (
	out []record.Problem) {
	for _, b := range backends {
		scatters := func(a *routev3.RouteAction) bool {
			if m.gateway.split != nil {
				envoy.Split(a, m.gateway.split)
			}
			return !envoy.SplitsBy(a, b.hashKey)
		}
		if b.hashKey != nil && len(backends) > 1 && slices.ContainsFunc(actions, scatters) {
			out = append(out, limitedSettingNotice(rule, record.FieldLoadBalancing, b.hashedBy,
				"loadBalancing of TrafficPolicy "+
					b.hashedBy.Name+" keeps a key on one endpoint only within each backend, because weight does not choose "+
					"among the backendRefs by that key: give all of them the same key, and no filters but header modifiers"))
		}
	}
	return out
}
