package envoy

import (
	"cmp"
	"runtime"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	bodyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/body_size_limit/v3"
	codecv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/upstream_codec/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/internal/upstream"
)

// Envoy streams a request's body to the backend and to its mirrors at the same time. It stops reading from the client
// whenever one of them falls behind by a full buffer, and Envoy has no setting to drop the mirrored request instead. A
// mirror therefore has its own cluster, which has larger buffers and abandons a mirrored request early.
const (
	// MirrorBuffer is how many bytes of a body a mirror may fall behind before the client has to wait.
	MirrorBuffer = 1 << 20
	// mirrorStallTimeout is how long a mirror may take to accept more data.
	mirrorStallTimeout = time.Second
	// maxMirrorRequests is the number of requests that a mirror may have in progress, and maxMirrorDuration is how long
	// each request may take. Together they bound the memory that a mirror occupies if it never answers.
	maxMirrorRequests = 512
	maxMirrorDuration = 5 * time.Minute
)

// limitMirror gives the cluster of a mirror its limits, and returns its HTTP options.
func limitMirror(c *clusterv3.Cluster, protocol upstream.Protocol) *httpv3.HttpProtocolOptions {
	c.PerConnectionBufferLimitBytes = wrapperspb.UInt32(MirrorBuffer)
	c.UpstreamBindConfig = stallLimit(runtime.GOOS, mirrorStallTimeout)
	limits, most := c.CircuitBreakers.Thresholds[0], wrapperspb.UInt32(maxMirrorRequests)
	limits.MaxConnections, limits.MaxPendingRequests, limits.MaxRequests = most, most, most

	http := httpOptions(protocol, nil)
	http.CommonHttpProtocolOptions.MaxStreamDuration = durationpb.New(maxMirrorDuration)
	if protocol == upstream.HTTP2 || protocol == upstream.Negotiated {
		// An HTTP/2 server can stall one stream on a healthy connection, and no Envoy timeout detects that. So end the
		// mirrored request before it can fill the stream's buffer, which is as large as the flow-control window.
		window := cmp.Or(http.GetExplicitHttpConfig().GetHttp2ProtocolOptions(),
			http.GetAutoConfig().GetHttp2ProtocolOptions())
		window.InitialStreamWindowSize = wrapperspb.UInt32(MirrorBuffer)
		http.HttpFilters = bodyLimitFilters
	}
	return http
}

// bodyLimitFilters are the upstream filters that end a request whose body exceeds MirrorBuffer.
var bodyLimitFilters = []*hcmv3.HttpFilter{
	{Name: "envoy.filters.http.body_size_limit", ConfigType: &hcmv3.HttpFilter_TypedConfig{
		TypedConfig: mustAny(&bodyv3.BodySizeLimit{MaxRequestBytes: wrapperspb.UInt64(MirrorBuffer)})}},
	upstreamCodec,
}

// upstreamCodec is the filter that must come last among a cluster's upstream HTTP filters.
var upstreamCodec = &hcmv3.HttpFilter{Name: "envoy.filters.http.upstream_codec",
	ConfigType: &hcmv3.HttpFilter_TypedConfig{TypedConfig: mustAny(&codecv3.UpstreamCodec{})}}
