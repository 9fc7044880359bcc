package envoy

import (
	"cmp"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	bodyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/body_size_limit/v3"
	codecv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/upstream_codec/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// Envoy streams a request's body to the backend and to its mirrors at once, and stops reading from the client whenever
// one of them has fallen behind by a full buffer. No setting drops a copy instead. A mirror therefore has a cluster of
// its own, with larger buffers, that gives up on a copy early.
const (
	// MirrorBuffer is how many bytes of a body a mirror may fall behind before the client has to wait.
	MirrorBuffer = 1 << 20
	// mirrorPatience is how long a mirror may take to accept a connection, or to take more data.
	mirrorPatience = time.Second
	// maxCopies is the number of requests that a mirror may have in progress, and mirrorDuration how long each may
	// take. Together they bound the memory that a mirror occupies if it never answers.
	maxCopies      = 512
	mirrorDuration = 5 * time.Minute
)

// ForMirror changes the cluster of an HTTP backend into one that only receives copies of requests.
func ForMirror(c *clusterv3.Cluster, protocol Protocol) error {
	c.ConnectTimeout = durationpb.New(mirrorPatience)
	c.PerConnectionBufferLimitBytes = wrapperspb.UInt32(MirrorBuffer)
	c.UpstreamBindConfig = &corev3.BindConfig{SocketOptions: []*corev3.SocketOption{{
		Description: "TCP_USER_TIMEOUT", Level: 6, Name: 18,
		Value: &corev3.SocketOption_IntValue{IntValue: mirrorPatience.Milliseconds()},
	}}}
	limits, most := c.CircuitBreakers.Thresholds[0], wrapperspb.UInt32(maxCopies)
	limits.MaxConnections, limits.MaxPendingRequests, limits.MaxRequests = most, most, most

	http := httpOptions(protocol)
	http.CommonHttpProtocolOptions.MaxStreamDuration = durationpb.New(mirrorDuration)
	if protocol != HTTP1 {
		// An HTTP/2 server can stall one stream on a healthy connection, which no timeout of Envoy detects. The copy
		// therefore ends before it can fill the stream's buffer, whose size is that of the window.
		window := cmp.Or(http.GetExplicitHttpConfig().GetHttp2ProtocolOptions(),
			http.GetAutoConfig().GetHttp2ProtocolOptions())
		window.InitialStreamWindowSize = wrapperspb.UInt32(MirrorBuffer)
		http.HttpFilters = shortBodies
	}
	return setOptions(c, http)
}

// shortBodies are the upstream filters that end a request whose body exceeds MirrorBuffer.
var shortBodies = []*hcmv3.HttpFilter{
	{Name: "envoy.filters.http.body_size_limit", ConfigType: &hcmv3.HttpFilter_TypedConfig{
		TypedConfig: mustAny(&bodyv3.BodySizeLimit{MaxRequestBytes: wrapperspb.UInt64(MirrorBuffer)})}},
	upstreamCodec,
}

// upstreamCodec is the last of a cluster's filters.
var upstreamCodec = &hcmv3.HttpFilter{Name: "envoy.filters.http.upstream_codec",
	ConfigType: &hcmv3.HttpFilter_TypedConfig{TypedConfig: mustAny(&codecv3.UpstreamCodec{})}}
