// SPDX-License-Identifier: Apache-2.0

// Package querymark marks the requests whose query an access log may have to hide.
//
// A log reads the metadata of the virtual host to decide, which takes a CEL expression. The filter of a log cannot read
// that metadata, but it can read this mark, and so spare all other requests the expression.
//
// A request is marked unless its RouteConfiguration says otherwise. So nothing is revealed if it has no route, or if
// its routes are still those of a release without the mark.
package querymark

import (
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/translate/internal/refusal"
)

// Name is the name of the HTTP filter, and the namespace of the dynamic metadata in which it sets refusal.MarkerKey.
const Name = "fleetgate.query"

// OffInConfiguration is the part of a marshalled RouteConfiguration that turns marking off. OnInHost is the part of a
// marshalled VirtualHost that turns it on again.
var (
	OffInConfiguration = must(proto.Marshal(&routev3.RouteConfiguration{
		TypedPerFilterConfig: setting(&routev3.FilterConfig{Disabled: true})}))
	OnInHost = must(proto.Marshal(&routev3.VirtualHost{
		TypedPerFilterConfig: setting(&routev3.FilterConfig{Config: &anypb.Any{}})}))
)

// Config is the configuration of the filter in a connection manager.
var Config = func() *anypb.Any {
	mark := refusal.Marker("")
	mark.Metadata[0].MetadataNamespace = Name
	return must(anypb.New(mark))
}()

func setting(c *routev3.FilterConfig) map[string]*anypb.Any {
	return map[string]*anypb.Any{Name: must(anypb.New(c))}
}

// must is for constants, whose marshalling cannot fail.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
