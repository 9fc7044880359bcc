package xds

import "math"

// ownCluster returns the cluster of an ownListener. It uses HTTP/2, so that one connection serves a worker, and no
// value can break out of its header.
func ownCluster(name string) object {
	address := object{"envoy_internal_address": object{"server_listener_name": name}}
	const unlimited = math.MaxUint32 // a client's request has at most one request here
	return object{
		"name": name, "type": "STATIC", "connect_timeout": "10s",
		"load_assignment": object{"cluster_name": name,
			"endpoints": []any{object{"lb_endpoints": []any{object{"endpoint": object{"address": address}}}}}},
		"circuit_breakers": object{"thresholds": []any{object{"max_connections": uint32(unlimited),
			"max_pending_requests": uint32(unlimited), "max_requests": uint32(unlimited)}}},
		"typed_extension_protocol_options": object{"envoy.extensions.upstreams.http.v3.HttpProtocolOptions": object{
			"@type": typeHTTPOptions, "explicit_http_config": object{"http2_protocol_options": object{}}}},
	}
}

// ownListener returns an internal listener that filters of the other listeners send requests to.
func ownListener(name string, filters, routes []any) object {
	manager := object{
		"@type":       typeExtensions + "filters.network.http_connection_manager.v3.HttpConnectionManager",
		"stat_prefix": name, "codec_type": "HTTP2", "http_filters": filters,
		"generate_request_id": false, "max_request_headers_kb": 256,
		// The connection is shared by all clients of a worker. Only the cluster closes it, when it is idle.
		"common_http_protocol_options": object{"idle_timeout": "0s"},
		"http2_protocol_options":       object{"override_stream_error_on_invalid_http_message": true},
		"route_config": object{"virtual_hosts": []any{
			object{"name": name, "domains": []any{"*"}, "routes": routes}}},
	}
	return object{
		"name": name, "internal_listener": object{}, "stat_prefix": name,
		// Its requests belong to those that another listener has accepted already.
		"drain_type": "MODIFY_ONLY", "bypass_overload_manager": true, "ignore_global_conn_limit": true,
		"filter_chains": []any{object{"filters": []any{
			object{"name": "envoy.filters.network.http_connection_manager", "typed_config": manager}}}},
	}
}
