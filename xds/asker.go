package xds

import (
	_ "embed"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// This file has the asker of the bootstrap: see resource.Asker.

//go:embed asker.lua
var askerScript string

func askerListener() object {
	filters := []any{
		object{"name": "envoy.filters.http.lua", "typed_config": object{
			"@type": typeExtensions + "filters.http.lua.v3.Lua", "default_source_code": object{"inline_string": askerScript}}},
		object{"name": "envoy.filters.http.router", "typed_config": object{
			"@type": typeExtensions + "filters.http.router.v3.Router", "suppress_envoy_headers": true}},
	}
	ask := object{"match": object{"prefix": ""},
		"route":                     object{"cluster_header": resource.AskerCluster, "timeout": "0s"}, // ext_authz has one
		"request_headers_to_remove": []any{resource.AskerCluster, resource.AskerHost, resource.AskerSignIn}}
	return ownListener(resource.Asker, exclusive, filters, []any{ask})
}
