package feature

import (
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
)

// idle gives a case a filter that does nothing. For a case without filters, Envoy logs an error with each request.
func idle(c envoy.Case, objects ObjectResolver) envoy.Case {
	if objects.Allows(format.EverydayTraffic) {
		c.Filters = []proto.Message{&headermutationv3.HeaderMutation{}}
	}
	return c
}
