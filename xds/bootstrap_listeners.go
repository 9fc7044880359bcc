package xds

import "math"

// ownProtocol is the version of HTTP between an ownCluster and its ownListener.
type ownProtocol struct {
	name, options string
	settings      object // the listener's settings
	client        object // the cluster's settings
}

var (
	// multiplexed lets one connection serve a worker, and no value can break out of its header. It is only for a
	// listener that answers at once: Envoy closes a connection on which many streams are reset before their answer.
	multiplexed = ownProtocol{"HTTP2", "http2_protocol_options",
		object{"override_stream_error_on_invalid_http_message": true,
			// Each client that leaves may reset a stream, and by default 1,000 of them close the connection.
			"stream_reset_burst": math.MaxInt32, "stream_reset_rate": math.MaxInt32},
		object{}}
	// exclusive gives each request a connection to itself, so a client that leaves ends only its own.
	exclusive = ownProtocol{"HTTP1", "http_protocol_options",
		object{"allow_custom_methods": true, "enable_trailers": true}, object{"enable_trailers": true}}
)

// ownCluster returns the cluster of an ownListener.
func ownCluster(name string, c ownProtocol) object {
	address := object{"envoy_internal_address": object{"server_listener_name": name}}
	const unlimited = math.MaxUint32 // a client's request has at most one request here
	return object{
		"name": name, "type": "STATIC", "connect_timeout": "10s",
		"load_assignment": object{"cluster_name": name,
			"endpoints": []any{object{"lb_endpoints": []any{object{"endpoint": object{"address": address}}}}}},
		"circuit_breakers": object{"thresholds": []any{object{"max_connections": uint32(unlimited),
			"max_pending_requests": uint32(unlimited), "max_requests": uint32(unlimited)}}},
		"typed_extension_protocol_options": object{"envoy.extensions.upstreams.http.v3.HttpProtocolOptions": object{
			"@type": typeHTTPOptions, "explicit_http_config": object{c.options: c.client},
			"common_http_protocol_options": object{"idle_timeout": "60s", "max_headers_count": 1000}}},
	}
}

// ownListener returns an internal listener that filters of the other listeners send requests to. The network
// filters precede its connection manager.
func ownListener(name string, c ownProtocol, filters, routes []any, network ...any) object {
	manager := object{
		"@type":       typeExtensions + "filters.network.http_connection_manager.v3.HttpConnectionManager",
		"stat_prefix": name, "codec_type": c.name, "http_filters": filters,
		"generate_request_id": false, "max_request_headers_kb": 256,
		// The listener that has accepted the client's request decides about these headers.
		"forward_client_cert_details": "ALWAYS_FORWARD_ONLY", "server_header_transformation": "PASS_THROUGH",
		// Only the cluster closes an idle connection, so no request meets one that is closing.
		"common_http_protocol_options": object{"idle_timeout": "0s"},
		c.options:                      c.settings,
		"route_config": object{"virtual_hosts": []any{
			object{"name": name, "domains": []any{"*"}, "routes": routes}}},
	}
	return object{
		"name": name, "internal_listener": object{}, "stat_prefix": name,
		// Its requests belong to those that another listener has accepted already.
		"drain_type": "MODIFY_ONLY", "bypass_overload_manager": true, "ignore_global_conn_limit": true,
		"filter_chains": []any{object{"filters": append(network,
			object{"name": "envoy.filters.network.http_connection_manager", "typed_config": manager})}},
	}
}
