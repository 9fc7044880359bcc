package envoy

import (
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// By default, Envoy picks one of a route action's weighted clusters at random, and only then hashes a key to pick an
// endpoint in that cluster. So requests with the same key reach the same endpoint only if the action picks the cluster
// by that key too.

// SplitKey converts a cluster's hash key into the hash policy with which a route action chooses among weighted clusters
// by the same key. It returns nil if key is nil. The result never sets a cookie, because the cluster does that.
func SplitKey(key *routev3.RouteAction_HashPolicy) []*routev3.RouteAction_HashPolicy {
	if key == nil {
		return nil
	}
	if cookie := key.GetCookie(); cookie != nil {
		key = &routev3.RouteAction_HashPolicy{PolicySpecifier: &routev3.RouteAction_HashPolicy_Cookie_{
			Cookie: &routev3.RouteAction_HashPolicy_Cookie{Name: cookie.Name}}}
	}
	return []*routev3.RouteAction_HashPolicy{key}
}

// Split makes an action choose among its clusters by a SplitKey, or at random if key is nil. It does nothing if the
// action has only one destination, or if its way of choosing is already set.
func Split(a *routev3.RouteAction, key []*routev3.RouteAction_HashPolicy) {
	if w := a.GetWeightedClusters(); len(Destinations(a)) > 1 && w.RandomValueSpecifier == nil {
		a.HashPolicy = key
		w.RandomValueSpecifier = &routev3.WeightedCluster_UseHashPolicy{UseHashPolicy: wrapperspb.Bool(key != nil)}
	}
}

// SplitsBy reports whether a route action chooses among its weighted clusters by hashing the given key, which one of
// these clusters uses to choose endpoints.
func SplitsBy(a *routev3.RouteAction, key *routev3.RouteAction_HashPolicy) bool {
	return len(a.GetHashPolicy()) > 0 && proto.Equal(a.HashPolicy[0], SplitKey(key)[0])
}
