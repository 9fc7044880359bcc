// SPDX-License-Identifier: Apache-2.0

// Package fastpath runs the agent's Lua script, which makes most auth checks and calls to the limiter unnecessary.
//
// The compiler puts the script into the slot of the call, and the call reads its result. But Envoy builds all filters
// of a slot before it runs one, which costs nearly as much as the script. So the connection manager has a Lua filter
// before the first slot of routes, and assembly moves the script there.
package fastpath

import (
	"errors"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	luav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/lua/v3"
	setmetadatav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/set_metadata/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/internal/httpfilter"
	"github.com/fleetgate/fleetgate/translate/internal/refusal"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// loader is Lua code that runs the script that the agent provides, if Envoy's environment has the script's path. The
// code catches the script's errors, which would otherwise make Envoy reject the route.
const loader = `local f=os.getenv("` + resource.ShortcutVariable + `") ` +
	`if f then xpcall(dofile,function(e) io.stderr:write(f,": ",e,"\n") end,f) end`

// settingsKey is the key of the script's settings in the context of its filter.
const settingsKey = "settings"

// Filter returns the filter that runs the script with settings.
func Filter(settings string) *luav3.Lua {
	return &luav3.Lua{FilterContext: contextWith(settings), ClearRouteCache: wrapperspb.Bool(false),
		DefaultSourceCode: &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: loader}},
		// All policies share one Lua VM per worker, which survives route changes.
		SharedVmId: "shortcut"}
}

func contextWith(settings string) *structpb.Struct {
	return &structpb.Struct{Fields: map[string]*structpb.Value{settingsKey: structpb.NewStringValue(settings)}}
}

// Config returns the configuration of httpfilter.FastPath in a connection manager. Hoist gives it settings.
func Config() (*anypb.Any, error) {
	script := Filter("")
	script.FilterContext = nil
	return envoy.Any(script)
}

// Hoist makes the first slot of a route run only if the script has not allowed the request. That fails closed: the slot
// runs if the script does not. Hoist changes nothing unless that slot always runs the script, the call and its marker,
// and nothing else.
//
// Hoist is not for listeners that may change the route. The script would miss the requests whose first route lacks it,
// and the limiter would count them in buckets of its own.
func Hoist(route *routev3.Route) (changed bool, err error) {
	first := compiled.ReadSlot(route.TypedPerFilterConfig[envoy.RouteSlot(0)])
	if len(first.Default) != 3 || first.Matcher.MatcherType != nil {
		return false, nil
	}
	marker, script := compiled.First[setmetadatav3.Config](first), compiled.First[luav3.Lua](first)
	call := compiled.First[authzv3.ExtAuthz](first)
	if marker == nil || script == nil || call.GetFilterEnabledMetadata().GetFilter() != resource.ShortcutNamespace {
		return false, nil
	}
	// Users' log formats read the marker of allowed requests too, so the script sets it.
	settings := "check=" + refusal.CheckOf(marker) + " " + script.FilterContext.Fields[settingsKey].GetStringValue()
	early, badScript := envoy.Any(&luav3.LuaPerRoute{FilterContext: contextWith(settings)})
	slot, badSlot := envoy.InSlotIf([]*matcherv3.MetadataMatcher{call.FilterEnabledMetadata}, marker, call)
	route.TypedPerFilterConfig[httpfilter.FastPath], route.TypedPerFilterConfig[envoy.RouteSlot(0)] = early, slot
	return true, errors.Join(badScript, badSlot)
}

// Fields lists the fields of an AccessPolicy that may run the script.
var Fields = []string{"authentication.basic", "authentication.apiKey", "rateLimits"}
