package envoy

import (
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// Envoy picks one of an action's weighted clusters at random, before that cluster hashes a key. So a key stays on its
// endpoint only if the action hashes the key too.

// SplitKey returns the hash policy that makes an action hash the same key as a cluster, or nil if key is nil. The
// policy never sets a cookie, because the cluster does that.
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

// SplitsBy reports whether an action chooses among its clusters by key, which is the hash key of one of these clusters.
func SplitsBy(a *routev3.RouteAction, key *routev3.RouteAction_HashPolicy) bool {
	return len(a.GetHashPolicy()) > 0 && proto.Equal(a.HashPolicy[0], SplitKey(key)[0])
}
