package envoy

import (
	"slices"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/internal/upstream"
)

// This file reads properties back from compiled Envoy configuration, so that callers can detect when one feature limits
// the effect of another.

// Hashes reports whether a cluster patch chooses endpoints by consistent hashing.
func Hashes(patch []byte) bool {
	s, _ := upstream.DecodeSettings(patch)
	return s.Balancing.GetLbPolicy() == clusterv3.Cluster_MAGLEV
}

// HashKey returns the key that a cluster patch hashes to choose endpoints, or nil if there is none.
func HashKey(patch []byte) *routev3.RouteAction_HashPolicy {
	if s, _ := upstream.DecodeSettings(patch); s.Hash != nil {
		return s.Hash[0]
	}
	return nil
}

// ProtocolOf returns the HTTP version of a marshalled cluster.
func ProtocolOf(cluster []byte) Protocol {
	if m, err := upstream.Decode(cluster); err == nil && m.Protocol().IsHTTP() {
		return Protocol(m.Protocol())
	}
	return HTTP1
}

// Destinations returns the clusters that receive a nonzero share of an action's requests.
func Destinations(a *routev3.RouteAction) (out []string) {
	if name := a.GetCluster(); name != "" {
		return []string{name}
	}
	for _, c := range a.GetWeightedClusters().GetClusters() {
		if c.GetWeight().GetValue() > 0 {
			out = append(out, c.Name)
		}
	}
	return out
}

// RequestChanges returns the headers that a route removes from the requests for a cluster, and the headers that it then
// sets.
func RequestChanges(r *routev3.Route, cluster string) (removed, set []string) {
	removed, added := r.RequestHeadersToRemove, r.RequestHeadersToAdd
	for _, c := range r.GetRoute().GetWeightedClusters().GetClusters() {
		if c.Name == cluster {
			removed = slices.Concat(removed, c.RequestHeadersToRemove)
			added = slices.Concat(added, c.RequestHeadersToAdd)
		}
	}
	for _, h := range added {
		set = append(set, h.Header.Key)
	}
	return removed, set
}

// AllowsUpgrades reports whether the actions allow any protocol in Upgrades. The first action that configures upgrades
// decides.
func AllowsUpgrades(actions ...*routev3.RouteAction) bool {
	for _, a := range actions {
		if all := a.GetUpgradeConfigs(); len(all) > 0 {
			return slices.ContainsFunc(all, func(u *routev3.RouteAction_UpgradeConfig) bool {
				return u.GetEnabled().GetValue()
			})
		}
	}
	return false
}

// ForwardsBody reports whether a marshalled route or filter contains an auth check that waits for the request body.
func ForwardsBody(config []byte) bool {
	route := compiled.Read(config)
	return compiled.ReadSlot(compiled.Filter(config)).ForwardsBody() || route.ForwardsBody()
}
