// SPDX-License-Identifier: Apache-2.0

package modelname

import (
	"cmp"
	"regexp"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"

	"github.com/fleetgate/fleetgate/translate/envoy"
)

// Reads reports whether a virtual host, which may be nil, reads the names of models.
func Reads(config *routev3.RouteConfiguration, host *routev3.VirtualHost) bool {
	slot := cmp.Or(host.GetTypedPerFilterConfig()[envoy.ModelNameSlot],
		config.GetTypedPerFilterConfig()[envoy.ModelNameSlot])
	return host != nil && slot.MessageIs(&compositev3.CompositePerRoute{})
}

var (
	streamType = regexp.MustCompile(`^(?i)application/(grpc|connect\+)`)
	methodPath = regexp.MustCompile(`^/([A-Z]|[\w.]*[A-Za-z0-9]\.[A-Za-z])[\w.]*/\w+$`)
)

// Stream reports whether a request is a stream, whose body is not read, or else why it gets 415 for claiming to be one.
// It mirrors isStream in the script. target is the path with the query.
func Stream(upgrade, contentType, target string) (stream bool, refusal string) {
	if upgrade == "" && streamType.MatchString(contentType) && !methodPath.MatchString(target) {
		return false, "the listener routes by model, and the path is not that of a gRPC method"
	}
	return upgrade != "" || streamType.MatchString(contentType), ""
}
