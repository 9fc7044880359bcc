package envoy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	proxyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/proxy_protocol/v3"
	rawv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/raw_buffer/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/fleetgate/fleetgate/translate/internal/outlier"
)

// A patch is a marshalled Cluster with only the fields that one setting of a policy changes. It cannot simply be
// appended to a marshalled cluster: protobuf merging would add the patch's circuit breaker thresholds to the existing
// list instead of replacing them, and would merge the durations 0.5 s and 5 s into 5.5 s.

// MarshalPatch marshals a patch, and validates it by applying it to a dummy cluster.
func MarshalPatch(patch *clusterv3.Cluster) ([]byte, error) {
	b, err := marshalPartial(patch)
	if err != nil {
		return nil, err
	}
	c, err := Cluster("trial", HTTP2, nil)
	if err == nil {
		err = Tune(c, "trial", [][]byte{b})
	}
	if err == nil {
		_, err = Marshal(c)
	}
	return b, err
}

// PatchOptions makes a patch set the idle timeout, the hash policy or the upstream HTTP filters. Tune validates them.
func PatchOptions(patch *clusterv3.Cluster, http *httpv3.HttpProtocolOptions) error {
	options := &anypb.Any{}
	patch.TypedExtensionProtocolOptions = map[string]*anypb.Any{httpOptionsName: options}
	return anypb.MarshalFrom(options, http, proto.MarshalOptions{Deterministic: true})
}

// httpOptionsOf returns the HTTP options of a cluster or a patch, or nil if it has none.
func httpOptionsOf(c *clusterv3.Cluster) (*httpv3.HttpProtocolOptions, error) {
	packed := c.TypedExtensionProtocolOptions[httpOptionsName]
	if packed == nil {
		return nil, nil
	}
	out := &httpv3.HttpProtocolOptions{}
	return out, packed.UnmarshalTo(out)
}

// TuneBytes is like Tune, for a marshalled cluster.
func TuneBytes(cluster []byte, host string, patches [][]byte) ([]byte, error) {
	var c clusterv3.Cluster
	if err := proto.Unmarshal(cluster, &c); err != nil {
		return nil, fmt.Errorf("envoy: read a cluster: %w", err)
	}
	if err := Tune(&c, host, patches); err != nil {
		return nil, err
	}
	return marshalPartial(&c)
}

// Tune applies the patches of different settings to a cluster whose TLS is already configured. host is the Host header
// for health checks, unless the check or the cluster has its own hostname.
func Tune(c *clusterv3.Cluster, host string, patches [][]byte) error {
	http, err := httpOptionsOf(c) // nil for an L4 cluster
	if err != nil {
		return err
	}
	imported := c.GetOutlierDetection().GetConsecutiveLocalOriginFailure() != nil
	for _, b := range patches {
		var p clusterv3.Cluster
		if err := proto.Unmarshal(b, &p); err != nil {
			return fmt.Errorf("envoy: read a patch: %w", err)
		}
		if err := applyPatch(c, http, &p); err != nil {
			return err
		}
		if len(p.HealthChecks) > 0 {
			http = setHealthCheck(c, http, p.HealthChecks[0], host)
		}
	}
	if http == nil {
		return nil
	}
	if c.LbPolicy == clusterv3.Cluster_MAGLEV && imported {
		probeInstead(c)
	}
	if c.LbPolicy == clusterv3.Cluster_MAGLEV && http.RetryPolicy != nil {
		http.RetryPolicy.HostSelectionRetryMaxAttempts = hashedHostAttempts
	}
	return setOptions(c, http)
}

func applyPatch(c *clusterv3.Cluster, http *httpv3.HttpProtocolOptions, p *clusterv3.Cluster) error {
	more, err := httpOptionsOf(p)
	if err != nil || more != nil && http == nil { // HTTP options do not apply to an L4 cluster.
		return err
	}
	if hash := more.GetHashPolicy(); hash != nil {
		http.HashPolicy = hash
	}
	if more.GetRetryPolicy() != nil { // A patch can only remove the retry policy, so that those of routes apply.
		http.RetryPolicy = nil
	}
	if filters := more.GetHttpFilters(); filters != nil {
		http.HttpFilters = filters
	}
	if common := more.GetCommonHttpProtocolOptions(); common != nil {
		http.CommonHttpProtocolOptions.IdleTimeout = common.IdleTimeout
	}
	outlier.YieldTo(c, p)
	c.ConnectTimeout = cmp.Or(p.ConnectTimeout, c.ConnectTimeout)
	if p.UpstreamConnectionOptions != nil {
		c.UpstreamConnectionOptions = p.UpstreamConnectionOptions
		c.UpstreamBindConfig = ownKeepalive()
	}
	if p.UpstreamBindConfig != nil { // A patch can only remove the socket options.
		c.UpstreamBindConfig = nil
	}
	if p.LbConfig != nil || p.LbPolicy != clusterv3.Cluster_ROUND_ROBIN { // ROUND_ROBIN is the zero value.
		c.LbPolicy, c.LbConfig = p.LbPolicy, p.LbConfig
	}
	if p.OutlierDetection != nil {
		c.OutlierDetection = p.OutlierDetection
		avoidUnhealthyEndpoints(c)
	}
	for _, limits := range p.GetCircuitBreakers().GetThresholds() {
		own := c.CircuitBreakers.Thresholds[0] // Change it in place, to keep its retry budget.
		own.MaxConnections = cmp.Or(limits.MaxConnections, own.MaxConnections)
		own.MaxPendingRequests = cmp.Or(limits.MaxPendingRequests, own.MaxPendingRequests)
		own.MaxRequests = cmp.Or(limits.MaxRequests, own.MaxRequests)
		own.MaxRetries = cmp.Or(limits.MaxRetries, own.MaxRetries)
		if limits.MaxConnections != nil && http != nil { // One long stream would keep a used-up connection in the count.
			http.CommonHttpProtocolOptions.MaxRequestsPerConnection = nil
		}
	}
	if p.TransportSocket != nil {
		c.TransportSocket, err = wrapInProxySocket(p.TransportSocket, c.TransportSocket)
	}
	return err
}

// avoidUnhealthyEndpoints makes Envoy avoid an unhealthy endpoint at once, and for as long as any endpoint is healthy.
// By default, Envoy ignores health if half of the endpoints fail. If no endpoint is healthy, Envoy still uses them all,
// so new endpoints serve even before their first check.
func avoidUnhealthyEndpoints(c *clusterv3.Cluster) {
	c.CommonLbConfig = cmp.Or(c.CommonLbConfig, &clusterv3.Cluster_CommonLbConfig{})
	c.CommonLbConfig.HealthyPanicThreshold = &typev3.Percent{Value: 1}
	c.CommonLbConfig.UpdateMergeWindow = durationpb.New(0)
}

// setHealthCheck gives a cluster a health check in the protocol of its endpoints. It returns the cluster's HTTP
// options, which an L4 cluster gets only for a gRPC check. Envoy rejects a gRPC check on an HTTP/1 cluster, so that
// cluster gets a TCP check instead.
func setHealthCheck(c *clusterv3.Cluster, http *httpv3.HttpProtocolOptions, check *corev3.HealthCheck,
	host string) *httpv3.HttpProtocolOptions {
	for _, group := range c.GetLoadAssignment().GetEndpoints() { // Only a HostCluster has a load assignment.
		host = strings.TrimSuffix(group.LbEndpoints[0].GetEndpoint().GetAddress().GetSocketAddress().GetAddress(), ".")
	}
	web, grpc := check.GetHttpHealthCheck(), check.GetGrpcHealthCheck()
	if grpc != nil && http == nil {
		http = httpOptions(HTTP2)
	}
	http2 := http.GetExplicitHttpConfig().GetHttp2ProtocolOptions() != nil
	switch {
	case web != nil && http2:
		web.Host, web.CodecClientType = cmp.Or(web.Host, host), typev3.CodecClientType_HTTP2
	case web != nil:
		web.Host = cmp.Or(web.Host, host)
		check.TlsOptions = &corev3.HealthCheck_TlsOptions{AlpnProtocols: []string{"http/1.1"}}
	case grpc != nil && (http2 || http.GetAutoConfig() != nil):
		grpc.Authority = cmp.Or(grpc.Authority, host)
		check.TlsOptions = &corev3.HealthCheck_TlsOptions{AlpnProtocols: []string{"h2"}}
	default:
		check.HealthChecker = &corev3.HealthCheck_TcpHealthCheck_{TcpHealthCheck: &corev3.HealthCheck_TcpHealthCheck{}}
	}
	c.HealthChecks = []*corev3.HealthCheck{check}
	avoidUnhealthyEndpoints(c)
	return http
}

// ProxySocket returns a transport socket that begins each connection with a PROXY protocol header. Envoy then keeps a
// separate connection pool for each client connection.
func ProxySocket(version corev3.ProxyProtocolConfig_Version) *corev3.TransportSocket {
	return transportSocket("envoy.transport_sockets.upstream_proxy_protocol",
		mustAny(&proxyv3.ProxyProtocolUpstreamTransport{Config: &corev3.ProxyProtocolConfig{Version: version},
			TransportSocket: transportSocket("envoy.transport_sockets.raw_buffer", mustAny(&rawv3.RawBuffer{}))}))
}

func transportSocket(name string, config *anypb.Any) *corev3.TransportSocket {
	return &corev3.TransportSocket{Name: name, ConfigType: &corev3.TransportSocket_TypedConfig{TypedConfig: config}}
}

// wrapInProxySocket returns a copy of a PROXY protocol socket (see ProxySocket) that wraps the socket inner. A nil
// inner means plaintext.
func wrapInProxySocket(proxy, inner *corev3.TransportSocket) (*corev3.TransportSocket, error) {
	var config proxyv3.ProxyProtocolUpstreamTransport
	if err := proxy.GetTypedConfig().UnmarshalTo(&config); err != nil {
		return nil, fmt.Errorf("envoy: read the socket of a patch: %w", err)
	}
	config.TransportSocket = cmp.Or(inner, config.TransportSocket)
	packed, err := Any(&config)
	return transportSocket(proxy.Name, packed), err
}

// StreamProxy enables the PROXY protocol for one backend of an L4 cluster, if the patch holds a ProxySocket. The second
// argument is the backend's name. Call StreamProxy after StreamTLS.
func StreamProxy(c *clusterv3.Cluster, part string, patch []byte) (err error) {
	var p clusterv3.Cluster
	if err := proto.Unmarshal(patch, &p); err != nil || p.TransportSocket == nil {
		return err
	}
	at := slices.IndexFunc(c.TransportSocketMatches,
		func(m *clusterv3.Cluster_TransportSocketMatch) bool { return m.Name == part })
	if at < 0 {
		at, c.TransportSocketMatches = len(c.TransportSocketMatches), append(c.TransportSocketMatches,
			&clusterv3.Cluster_TransportSocketMatch{Name: part, Match: partOf(part)})
	}
	match := c.TransportSocketMatches[at]
	match.TransportSocket, err = wrapInProxySocket(p.TransportSocket, match.TransportSocket)
	return err
}
