package xds

import (
	"math"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// internalProtocol configures the HTTP version between an internal listener and its cluster (see ownCluster).
type internalProtocol struct {
	codec, optionsField string
	listenerOptions     object
	clusterOptions      object
}

var (
	// multiplexed uses HTTP/2, so one connection serves a whole worker thread, and a header value cannot inject further
	// headers. Use it only for a listener that responds immediately: Envoy closes a connection on which many streams
	// are reset before their response.
	multiplexed = internalProtocol{"HTTP2", "http2_protocol_options",
		object{"override_stream_error_on_invalid_http_message": true,
			// Lift the limit on stream resets. Each client that disconnects may reset a stream, and by default 1,000
			// resets close the connection.
			"stream_reset_burst": math.MaxInt32, "stream_reset_rate": math.MaxInt32},
		object{}}
	// exclusive uses HTTP/1.1, so each request has its own connection, and a client that disconnects affects no other
	// request.
	exclusive = internalProtocol{"HTTP1", "http_protocol_options",
		object{"allow_custom_methods": true, "enable_trailers": true}, object{"enable_trailers": true}}
)

// ownCluster returns the cluster that leads to the internal listener with the given name.
func ownCluster(name string, c internalProtocol) object {
	address := object{"envoy_internal_address": object{"server_listener_name": name}}
	const unlimited = math.MaxUint32 // Each client request causes at most one request to this cluster.
	return object{
		"name": name, "type": "STATIC", "connect_timeout": "10s",
		"load_assignment": object{"cluster_name": name,
			"endpoints": []any{object{"lb_endpoints": []any{object{"endpoint": object{"address": address}}}}}},
		"circuit_breakers": object{"thresholds": []any{object{"max_connections": uint32(unlimited),
			"max_pending_requests": uint32(unlimited), "max_requests": uint32(unlimited)}}},
		"typed_extension_protocol_options": object{"envoy.extensions.upstreams.http.v3.HttpProtocolOptions": object{
			"@type": typeHTTPOptions, "explicit_http_config": object{c.optionsField: c.clusterOptions},
			"common_http_protocol_options": object{"idle_timeout": "60s", "max_headers_count": 1000}}},
	}
}

// internalListener returns an internal listener that receives requests from the filters of other listeners. filters are
// its HTTP filters. The optional network filters run before its connection manager.
func internalListener(name string, c internalProtocol, filters, routes []any, network ...any) object {
	manager := object{
		"@type":       extensionTypePrefix + "filters.network.http_connection_manager.v3.HttpConnectionManager",
		"stat_prefix": name, "codec_type": c.codec, "http_filters": filters,
		"generate_request_id": false, "max_request_headers_kb": 256,
		// Leave the client certificate and Server headers unchanged. The listener that accepted the client's request
		// has already handled them.
		"forward_client_cert_details": "ALWAYS_FORWARD_ONLY", "server_header_transformation": "PASS_THROUGH",
		// Only the cluster closes idle connections, so no request is sent on a connection that is closing.
		"common_http_protocol_options": object{"idle_timeout": "0s"},
		c.optionsField:                 c.listenerOptions,
		"route_config": object{"virtual_hosts": []any{
			object{"name": name, "domains": []any{"*"}, "routes": routes}}},
	}
	return object{
		"name": name, "internal_listener": object{}, "stat_prefix": name,
		// Exempt this listener from shutdown draining, overload actions and the connection limit. Each request here is
		// part of a client request that another listener has already accepted.
		"drain_type": "MODIFY_ONLY", "bypass_overload_manager": true, "ignore_global_conn_limit": true,
		"filter_chains": []any{object{"filters": append(network,
			object{"name": "envoy.filters.network.http_connection_manager", "typed_config": manager})}},
	}
}

// refuserListener returns the listener resource.Refuser. Its chain has no filters, so Envoy closes each connection. To
// the caller, a connection that closes at once looks like a failed attempt. So a listener filter first waits for data.
func refuserListener() object {
	return object{
		"name": resource.Refuser, "internal_listener": object{}, "stat_prefix": resource.Refuser,
		"drain_type": "MODIFY_ONLY", "bypass_overload_manager": true, "ignore_global_conn_limit": true,
		"listener_filters_timeout": "0.01s",
		"listener_filters": []any{object{"name": "envoy.filters.listener.tls_inspector", "typed_config": object{
			"@type": extensionTypePrefix + "filters.listener.tls_inspector.v3.TlsInspector"}}},
		"filter_chains": []any{object{"filters": []any{}}},
	}
}
