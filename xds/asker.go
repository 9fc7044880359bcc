package xds

import (
	_ "embed"
	"fmt"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// This file has the asker of the bootstrap: see resource.Asker.

//go:embed asker.lua
var askerScript string

// askerLua names the script. It is not the name of a filter of a server's cluster, which a route would disable too.
const askerLua = "fleetgate.asker"

func askerListener() object {
	filters := []any{
		object{"name": askerLua, "typed_config": object{
			"@type": typeExtensions + "filters.http.lua.v3.Lua", "default_source_code": object{"inline_string": askerScript}}},
		object{"name": "envoy.filters.http.router", "typed_config": object{
			"@type": typeExtensions + "filters.http.router.v3.Router", "suppress_envoy_headers": true}},
	}
	ask := object{"match": object{"prefix": ""},
		"route":                     object{"cluster_header": resource.AskerCluster, "timeout": "0s"}, // ext_authz has one
		"request_headers_to_remove": []any{resource.AskerCluster, resource.AskerHost, resource.AskerSignIn}}
	plain, grpc := relay(resource.AskerRelay, "x-forwarded-proto"), relay(resource.AskerRelay, "x-forwarded-proto")
	// The status of a gRPC call is a trailer, which HTTP/1.1 carries only in a response without a length.
	grpc["match"].(object)["grpc"], grpc["response_headers_to_remove"] = object{}, []any{"content-length"}
	routes := []any{grpc, plain, relay(resource.AskerRelayProto), ask}
	return ownListener(resource.Asker, exclusive, filters, routes, withoutAddresses())
}

// relay returns the route for the checks with a value of resource.AskerCluster. It also removes the given headers.
func relay(value string, removed ...any) object {
	marked := object{"name": resource.AskerCluster, "string_match": object{"exact": value}}
	return object{
		"match": object{"prefix": "", "headers": []any{marked}},
		"route": object{"cluster_header": resource.AskerServer,
			"timeout": fmt.Sprintf("%.0fs", resource.AskerTimeout.Seconds())},
		"request_headers_to_remove": append(removed, resource.AskerCluster, resource.AskerServer),
		"typed_per_filter_config":   object{askerLua: object{"@type": typeFilterConfig, "disabled": true}},
	}
}

// withoutAddresses returns a network filter that hides the addresses of an internal connection from the PROXY protocol,
// because they are no IP addresses. A server then gets the same header as for a call by a filter.
func withoutAddresses() object {
	return object{"name": "envoy.filters.network.set_filter_state", "typed_config": object{
		"@type": typeExtensions + "filters.network.set_filter_state.v3.Config",
		"on_new_connection": []any{object{"object_key": "envoy.network.proxy_protocol_options",
			"factory_key":   "envoy.string",
			"format_string": object{"text_format_source": object{"inline_string": "-"}}}},
	}}
}
