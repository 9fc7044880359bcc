// SPDX-License-Identifier: Apache-2.0

// Package lua makes Envoy's HTTP filter for a script.
package lua

import (
	"regexp"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	luav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/lua/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

var commentsAndIndents = regexp.MustCompile(`(?m)^\s*(?:--.*\n\s*)*`)

// Filter returns the filter that runs a script, which cannot change the route of a request. Many routes or listeners
// hold a copy, so Filter strips comments and indentation, and all copies share their Lua VMs.
func Filter(source string) *luav3.Lua {
	return &luav3.Lua{SharedVmId: "fleetgate", ClearRouteCache: wrapperspb.Bool(false),
		DefaultSourceCode: &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{
			InlineString: commentsAndIndents.ReplaceAllString(source, "")}}}
}
