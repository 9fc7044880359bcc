package envoy

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	caresv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/network/dns_resolver/cares/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/internal/upstream"
)

// ConnectTimeout is how long Envoy waits for a TCP connection to a backend.
const ConnectTimeout = upstream.Patient

// backendIdle is how long Envoy keeps an idle connection to a backend. Envoy must close it before the backend does, or
// a request may meet a closing connection, which results in a 503 unless the request is retried.
// Gunicorn closes after 2 s; Node.js, uvicorn and Apache after 5 s. HTTP/2 servers announce that they are closing a
// connection; the earliest is nginx, after 75 s.
const backendIdle, backendIdleHTTP2 = 1500 * time.Millisecond, time.Minute

// requestsPerConnection makes Envoy replace an HTTP/2 connection before its server does. Hypercorn closes one at its
// 1,000th request, and loses those that it has not answered.
const requestsPerConnection = 900

// maxRetries is the maximum number of concurrent retries; Envoy's default of 3 makes retries fail under any load.
const maxRetries = 1024

// HostEndpoint returns an endpoint whose hostname the proxies resolve. The trailing dot prevents the proxy's DNS search
// domains from turning the name into that of a Service in another namespace.
func HostEndpoint(hostname string, port uint32) Endpoint {
	return Endpoint{Address: hostname + ".", Port: port}
}

// resolveByDNS replaces EDS with DNS: proxies resolve the endpoints of the cluster, and refresh them according to the
// TTL. They use IPv6 only if there is no IPv4 address, because a proxy without IPv6 connectivity would otherwise fail
// on some of the addresses. Endpoints that are IP addresses stay as they are.
//
// Envoy waits for the first lookup, even if that delays other changes: otherwise a new or changed cluster would answer
// 503 until then.
func resolveByDNS(c *clusterv3.Cluster) {
	c.ClusterDiscoveryType, c.EdsClusterConfig = &clusterv3.Cluster_Type{Type: clusterv3.Cluster_STRICT_DNS}, nil
	c.DnsLookupFamily, c.RespectDnsTtl = clusterv3.Cluster_V4_PREFERRED, true
}

// systemResolver uses the system's DNS servers and search domains, which is safe for names that an operator chose.
var systemResolver = &corev3.TypedExtensionConfig{Name: "envoy.network.dns_resolver.cares",
	TypedConfig: mustAny(&caresv3.CaresDnsResolverConfig{})}

func setOptions(c *clusterv3.Cluster, http *httpv3.HttpProtocolOptions) error {
	options, err := Any(http)
	if err != nil {
		return err
	}
	c.TypedExtensionProtocolOptions = map[string]*anypb.Any{upstream.HTTPOptions: options}
	return nil
}

// edsCluster returns the settings that all our clusters share. It lifts the default circuit breakers (1,024 of each),
// because limits should come from a policy, not by accident.
func edsCluster(name string, policy clusterv3.Cluster_LbPolicy) *clusterv3.Cluster {
	return &clusterv3.Cluster{
		Name:                      name,
		ClusterDiscoveryType:      &clusterv3.Cluster_Type{Type: clusterv3.Cluster_EDS},
		EdsClusterConfig:          &clusterv3.Cluster_EdsClusterConfig{EdsConfig: ads(), ServiceName: name},
		ConnectTimeout:            durationpb.New(ConnectTimeout),
		LbPolicy:                  policy,
		CircuitBreakers:           unlimited(),
		IgnoreHealthOnHostRemoval: true,

		PerConnectionBufferLimitBytes: wrapperspb.UInt32(bufferLimit),
		UpstreamConnectionOptions:     &clusterv3.UpstreamConnectionOptions{TcpKeepalive: keepalive()},
	}
}

func unlimited() *clusterv3.CircuitBreakers {
	most := wrapperspb.UInt32(math.MaxUint32)
	return &clusterv3.CircuitBreakers{Thresholds: []*clusterv3.CircuitBreakers_Thresholds{{
		MaxConnections:     most,
		MaxPendingRequests: most,
		MaxRequests:        most,
		MaxRetries:         wrapperspb.UInt32(maxRetries),
	}}}
}

// RetryBudget limits the share of retries among a cluster's requests. It replaces all other limits on retries.
type RetryBudget struct {
	Percent        float64       // maximum share of retries among the requests of the last Interval, 0 to 100
	Interval       time.Duration // how long a request counts, from its start
	MinConcurrency uint32        // number of concurrent retries that are always allowed
}

// LimitRetries sets the retry budget of a cluster. Envoy does not retry requests beyond it.
func LimitRetries(c *clusterv3.Cluster, b RetryBudget) {
	c.CircuitBreakers.Thresholds[0].RetryBudget = &clusterv3.CircuitBreakers_Thresholds_RetryBudget{
		BudgetPercent:       &typev3.Percent{Value: b.Percent},
		BudgetInterval:      durationpb.New(b.Interval),
		MinRetryConcurrency: wrapperspb.UInt32(b.MinConcurrency),
	}
}

// Protocol is the HTTP version that Envoy uses towards a backend.
type Protocol int

// The versions of HTTP.
const (
	HTTP1      Protocol = iota
	HTTP2               // with prior knowledge, also within TLS
	Negotiated          // by ALPN: the cluster must have TLS that offers both
)

// httpOptions returns the HTTP options of a cluster. retry may be nil. If set, it overrides a route's retry policy.
func httpOptions(protocol upstream.Protocol, retry *routev3.RetryPolicy) *httpv3.HttpProtocolOptions {
	common := &corev3.HttpProtocolOptions{
		IdleTimeout:              durationpb.New(backendIdle),
		MaxHeadersCount:          wrapperspb.UInt32(maxHeaders),
		MaxRequestsPerConnection: wrapperspb.UInt32(requestsPerConnection),
	}
	explicit := &httpv3.HttpProtocolOptions_ExplicitHttpConfig{}
	out := &httpv3.HttpProtocolOptions{CommonHttpProtocolOptions: common, RetryPolicy: retry,
		UpstreamProtocolOptions: &httpv3.HttpProtocolOptions_ExplicitHttpConfig_{ExplicitHttpConfig: explicit}}
	switch protocol {
	case upstream.Negotiated:
		out.UpstreamProtocolOptions = &httpv3.HttpProtocolOptions_AutoConfig{
			AutoConfig: &httpv3.HttpProtocolOptions_AutoHttpConfig{Http2ProtocolOptions: http2ToBackends()}}
	case upstream.AsClient:
		out.UpstreamProtocolOptions = &httpv3.HttpProtocolOptions_UseDownstreamProtocolConfig{
			UseDownstreamProtocolConfig: &httpv3.HttpProtocolOptions_UseDownstreamHttpConfig{
				HttpProtocolOptions: &corev3.Http1ProtocolOptions{}, Http2ProtocolOptions: http2ToBackends()}}
	case upstream.HTTP2:
		common.IdleTimeout = durationpb.New(backendIdleHTTP2)
		explicit.ProtocolConfig = &httpv3.HttpProtocolOptions_ExplicitHttpConfig_Http2ProtocolOptions{
			Http2ProtocolOptions: http2ToBackends()}
	default:
		common.MaxRequestsPerConnection = nil
		explicit.ProtocolConfig = &httpv3.HttpProtocolOptions_ExplicitHttpConfig_HttpProtocolOptions{
			HttpProtocolOptions: &corev3.Http1ProtocolOptions{}}
	}
	return out
}

// http2ToBackends limits how much Envoy must buffer for a client that reads slowly: by default a backend may send 16
// MiB ahead. A connection carries the requests of many clients, so one bad response must not close it.
func http2ToBackends() *corev3.Http2ProtocolOptions {
	return &corev3.Http2ProtocolOptions{
		InitialStreamWindowSize:                 wrapperspb.UInt32(streamWindow),
		InitialConnectionWindowSize:             wrapperspb.UInt32(sharedWindow),
		OverrideStreamErrorOnInvalidHttpMessage: wrapperspb.Bool(true),
		MaxHeaderFieldSizeKb:                    wrapperspb.UInt32(2 * maxHeadersKiB),
		// Envoy sends a burst before it has read the server's limit, and servers close a connection that exceeds it.
		// RFC 9113 recommends a limit of at least 100.
		MaxConcurrentStreams: wrapperspb.UInt32(100),
	}
}

// Endpoint is one address of a backend.
type Endpoint struct {
	Address string // IP address, or a DNS name in a HostEndpoint
	Port    uint32
	Hints   string // keys for its metadata, separated by spaces: they name the proxies that should prefer it
}

// metadata returns the metadata with the hints of an endpoint, nil = it has none.
func (e Endpoint) metadata() *corev3.Metadata {
	if e.Hints == "" {
		return nil
	}
	hints := &structpb.Struct{Fields: map[string]*structpb.Value{}}
	for hint := range strings.FieldsSeq(e.Hints) {
		hints.Fields[hint] = structpb.NewBoolValue(true)
	}
	return &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{"hints": hints}}
}

// LoadAssignment returns the endpoints of a cluster, sorted and without duplicates. With an empty set, Envoy answers
// 503.
func LoadAssignment(cluster string, endpoints []Endpoint) *endpointv3.ClusterLoadAssignment {
	sorted := slices.Clone(endpoints)
	slices.SortFunc(sorted, func(a, b Endpoint) int {
		return cmp.Or(cmp.Compare(a.Address, b.Address), cmp.Compare(a.Port, b.Port))
	})
	sorted = slices.Compact(sorted)
	out := &endpointv3.ClusterLoadAssignment{ClusterName: cluster}
	if len(sorted) == 0 {
		return out
	}
	all := &endpointv3.LocalityLbEndpoints{}
	for _, e := range sorted {
		all.LbEndpoints = append(all.LbEndpoints, &endpointv3.LbEndpoint{
			HostIdentifier: &endpointv3.LbEndpoint_Endpoint{Endpoint: &endpointv3.Endpoint{Address: socket(e.Address,
				e.Port)}},
			Metadata: e.metadata(),
		})
	}
	out.Endpoints = []*endpointv3.LocalityLbEndpoints{all}
	return out
}

// TLSSecret returns the secret for a certificate chain with its private key, in PEM.
func TLSSecret(name string, chain, key []byte) *tlsv3.Secret {
	return &tlsv3.Secret{
		Name: name,
		Type: &tlsv3.Secret_TlsCertificate{TlsCertificate: &tlsv3.TlsCertificate{
			CertificateChain: inline(chain),
			PrivateKey:       inline(key),
		}},
	}
}

func inline(b []byte) *corev3.DataSource {
	return &corev3.DataSource{Specifier: &corev3.DataSource_InlineBytes{InlineBytes: b}}
}
