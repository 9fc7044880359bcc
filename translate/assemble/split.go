package assemble

import (
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// defaultSplit returns the hash policy with which routes choose among weighted backends by default. It hashes the same
// key as the loadBalancing setting of the Gateway's policy (see envoy.SplitKey), and is nil if there is no such key.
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

func (d draft) hasDefaultSplit() bool {
	return d.Weighted && d.gateway.split != nil && len(d.served.backends()) > 1
}

// splitByKey makes a route choose among its weighted backends by the Gateway's hash key. It does nothing if the
// policies of the backends have already decided how to choose.
func (d draft) splitByKey(r *routev3.Route) (bool, error) {
	envoy.Split(r.GetRoute(), d.gateway.split)
	return true, nil
}

// hashSplitNotices returns a notice for each backend of a rule that chooses endpoints by a hash key while the rule does
// not choose among its backends by that key. Requests with the same key may then reach different backends. actions
// holds the rule's Envoy route actions.
func (m routeOnGateway) hashSplitNotices(rule int, backends []routeBackend, actions []*routev3.RouteAction) (
	out []record.Problem) {
	for _, b := range backends {
		scatters := func(a *routev3.RouteAction) bool {
			if m.gateway.split != nil {
				a = proto.CloneOf(a) // Other notices read the same action.
				envoy.Split(a, m.gateway.split)
			}
			return !envoy.SplitsBy(a, b.hashKey)
		}
		if b.hashKey != nil && len(backends) > 1 && slices.ContainsFunc(actions, scatters) {
			out = append(out, limitedSettingNotice(rule, record.FieldLoadBalancing, b.hashBalancingPolicy,
				"loadBalancing of TrafficPolicy "+
					b.hashBalancingPolicy.Name+" keeps a key on one endpoint only within each backend, "+
					"because weight does not choose "+
					"among the backendRefs by that key: give all of them the same key, and no filters but header modifiers"))
		} else if b.hashKey.GetCookie().GetTtl() != nil && len(backends) > 1 && m.gateway.applies(format.EverydayTraffic) {
			out = append(out, limitedSettingNotice(rule, record.FieldLoadBalancing, b.hashBalancingPolicy,
				"loadBalancing of TrafficPolicy "+b.hashBalancingPolicy.Name+" sets its cookie after weight has chosen "+
					"a backend, so a browser may change its backend after its first request: hash a key that "+
					"the first request has"))
		}
	}
	return out
}
