package translate

import (
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// division describes how a rule chooses among its weighted backends.
type division struct {
	key []*routev3.RouteAction_HashPolicy // nil means a random choice
}

// splitOf returns how a rule chooses among weighted backends. If some backend balances load by a hash key, the choice
// uses the key of the first such backend. Otherwise, if some backend has no loadBalancing setting, splitOf returns nil
// and leaves the decision to package assemble, which alone knows the Gateway's default setting. In the remaining case,
// the choice is random.
func (r *ruleCompiler) splitOf(shares []share) *division {
	shares = slices.DeleteFunc(slices.Clone(shares), func(s share) bool {
		return s.weight == 0 || s.cluster == InvalidCluster
	})
	if len(shares) < 2 || !r.view.c.cfg.Allows(format.SplittingByKey) {
		return nil
	}
	out := &division{}
	for _, s := range shares {
		patch := loadBalancingPatch(backendPolicies(r.view, s.key))
		if patch == nil {
			out = nil
		} else if key := envoy.HashKey(patch); key != nil {
			return &division{envoy.SplitKey(key)}
		}
	}
	return out
}

// loadBalancingPatch returns the cluster patch of the most specific loadBalancing setting among a backend's policies,
// or nil if there is none.
func loadBalancingPatch(policies []record.Attached) (patch []byte) {
	for _, a := range policies {
		for _, s := range a.Settings {
			if s.Field == record.FieldLoadBalancing {
				patch = s.Cluster
			}
		}
	}
	return patch
}
