// SPDX-License-Identifier: Apache-2.0

package envoy

import (
	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"github.com/fleetgate/fleetgate/translate/internal/httpfilter"
)

// These slots hold the body of a request, and read the name of a model from it: see package modelname. Only the
// connection managers that need them have them.
const (
	ModelBodySlot = httpfilter.ModelBody
	ModelNameSlot = httpfilter.ModelName
)

// ModelRead matches the requests that have passed the script of ModelNameSlot.
var ModelRead = &matcherv3.MetadataMatcher{Filter: "fleetgate.model",
	Path: []*matcherv3.MetadataMatcher_PathSegment{{
		Segment: &matcherv3.MetadataMatcher_PathSegment_Key{Key: "done"}}},
	Value: &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_BoolMatch{BoolMatch: true}}}

// IfNoModelAhead is the Case for requests whose body must not be awaited: requests that match ModelRead, upgrades, and
// gRPC and Connect calls that may be streams.
var IfNoModelAhead = func() Case {
	read, _ := metadataPredicate(ModelRead) // This cannot fail for a constant.
	prefix := func(text string) *xdsmatcherv3.StringMatcher {
		return &xdsmatcherv3.StringMatcher{IgnoreCase: true, MatchPattern: &xdsmatcherv3.StringMatcher_Prefix{Prefix: text}}
	}
	return Case{condition: orPredicate(read, IfUpgrade().condition,
		requestHeaderMatches("content-type", prefix(grpcContentTypePrefix), prefix("application/connect+")))}
}()
