package envoy

import (
	"fmt"
	"math"
	"slices"

	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	routerv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/router/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	sniclusterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/sni_cluster/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/early_header_mutation/header_mutation/v3"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/internal/upstream"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// An east-west Gateway forwards requests from the proxies of other clusters to the exported Services of its own
// cluster. The server name (SNI) selects the Service, because it is also the name of an Envoy cluster. A new Service
// therefore does not change the listener, which would drop connections.
//
// HTTP requests are forwarded one by one, not connection by connection as in Istio. The requests of one gRPC connection
// are therefore spread over all pods, and a connection survives the pods behind it. The connection manager does not
// modify requests, because the proxy that sent them has already done so.

// exportDomain is the suffix of the names of all exported Services (KEP-1645). It prevents clients from reaching other
// Envoy clusters of the proxy, such as that of the control plane.
const exportDomain = resource.ExportDomain

// ExportName returns the server name by which an east-west Gateway knows a port of an exported Service. With plain, the
// Gateway does not use TLS towards the pods, even if a policy requires it, because the client itself does.
func ExportName(namespace, service string, port int32, plain bool) string {
	kind := "svc"
	if plain {
		kind = "plain"
	}
	return fmt.Sprintf("%d.%s.%s.%s.%s", port, service, namespace, kind, exportDomain)
}

// exportHeader carries the server name to the route, which selects the cluster by a header.
const exportHeader = "x-fleetgate-export"

// failedHeader marks the responses that an east-west Gateway creates itself because no pod has answered. unsent means
// that no pod has received the request, so that any request can be sent to another cluster.
const (
	failedHeader = upstream.FailedHeader
	unsent       = "unsent"
	noResponse   = "no-response"
)

func isUnsent() *routev3.HeaderMatcher {
	return &routev3.HeaderMatcher{Name: failedHeader,
		HeaderMatchSpecifier: &routev3.HeaderMatcher_StringMatch{StringMatch: exactMatch(unsent)}}
}

// RetryElsewhere makes a policy retry requests that failed behind an east-west Gateway: those that no pod has received
// or, if all is true, also those without a response.
func RetryElsewhere(p *routev3.RetryPolicy, all bool) {
	matcher := isUnsent()
	if all {
		matcher.HeaderMatchSpecifier = &routev3.HeaderMatcher_PresentMatch{PresentMatch: true}
	}
	p.RetryOn += ",retriable-headers"
	p.RetriableHeaders = append(p.RetriableHeaders, matcher)
}

// EastWestChains returns the filter chains of an east-west Gateway: one for HTTP, which clients announce by ALPN, and
// one for streams. identity is the SDS name of its certificate, and trust that of the authority that signs its clients'
// certificates.
func EastWestChains(identity, trust string, accessLog AccessLog) ([]*listenerv3.FilterChain, error) {
	requests, err := eastWestHTTP(accessLog)
	if err != nil {
		return nil, err
	}
	streams, err := eastWestStreams(accessLog)
	if err != nil {
		return nil, err
	}
	requests.FilterChainMatch = &listenerv3.FilterChainMatch{ApplicationProtocols: []string{"h2", "http/1.1"}}
	streams.FilterChainMatch = &listenerv3.FilterChainMatch{}
	chains := []*listenerv3.FilterChain{requests, streams}
	for _, c := range chains {
		tls, err := Any(DownstreamTLS([]string{identity}, &Clients{Trust: trust},
			c.FilterChainMatch.ApplicationProtocols...))
		if err != nil {
			return nil, err
		}
		terminate(c, tls)
		c.FilterChainMatch.ServerNames = []string{"*." + exportDomain}
	}
	return chains, nil
}

func eastWestStreams(accessLog AccessLog) (*listenerv3.FilterChain, error) {
	logs, err := streamLogs(accessLog)
	if err != nil {
		return nil, err
	}
	chain, err := proxyChain("streams", "by-server-name", logs)
	if err != nil {
		return nil, err
	}
	selector, err := Any(&sniclusterv3.SniCluster{})
	if err != nil {
		return nil, err
	}
	chain.Filters = slices.Insert(chain.Filters, 0, &listenerv3.Filter{Name: "envoy.filters.network.sni_cluster",
		ConfigType: &listenerv3.Filter_TypedConfig{TypedConfig: selector}})
	return chain, nil
}

func eastWestHTTP(accessLog AccessLog) (*listenerv3.FilterChain, error) {
	if accessLog.HidesQueries { // Only the Gateway of another cluster knows the policies of a request.
		accessLog = accessLog.withoutQuery(true)
	}
	logs, err := accessLogs(accessLog, accessFormat)
	if err != nil {
		return nil, err
	}
	router, err := Any(&routerv3.Router{SuppressEnvoyHeaders: true})
	if err != nil {
		return nil, err
	}
	selectCluster, err := extensions("envoy.http.early_header_mutation.header_mutation",
		&headermutationv3.HeaderMutation{Mutations: []*mutationv3.HeaderMutation{{
			Action: &mutationv3.HeaderMutation_Append{Append: setHeader(exportHeader, "%REQUESTED_SERVER_NAME%")}}}})
	if err != nil {
		return nil, err
	}
	never := durationpb.New(0)
	var upgrades []*hcmv3.HttpConnectionManager_UpgradeConfig
	for _, name := range append([]string{websocket}, Upgrades...) { // The first Gateway has decided which are allowed.
		upgrades = append(upgrades, &hcmv3.HttpConnectionManager_UpgradeConfig{UpgradeType: name})
	}
	return HTTPChain("requests", &hcmv3.HttpConnectionManager{
		StatPrefix:     "east-west",
		RouteSpecifier: &hcmv3.HttpConnectionManager_RouteConfig{RouteConfig: eastWestRoutes()},
		HttpFilters: []*hcmv3.HttpFilter{{Name: "envoy.filters.http.router",
			ConfigType: &hcmv3.HttpFilter_TypedConfig{TypedConfig: router}}},
		AccessLog:                     logs,
		EarlyHeaderMutationExtensions: selectCluster,
		LocalReplyConfig:              failedReplies(),
		UpgradeConfigs:                upgrades,

		ForwardClientCertDetails:   hcmv3.HttpConnectionManager_FORWARD_ONLY,
		SkipXffAppend:              true,
		GenerateRequestId:          wrapperspb.Bool(false),
		PreserveExternalRequestId:  true,
		ServerHeaderTransformation: hcmv3.HttpConnectionManager_PASS_THROUGH,
		Proxy_100Continue:          true,

		// The clients close idle connections and end silent requests.
		StreamIdleTimeout:   never,
		MaxRequestHeadersKb: wrapperspb.UInt32(2 * maxHeadersKiB),
		CommonHttpProtocolOptions: &corev3.HttpProtocolOptions{IdleTimeout: never,
			MaxHeadersCount: wrapperspb.UInt32(2 * maxHeaders)},
		HttpProtocolOptions: &corev3.Http1ProtocolOptions{AllowCustomMethods: true},
		Http2ProtocolOptions: &corev3.Http2ProtocolOptions{
			MaxConcurrentStreams:        wrapperspb.UInt32(maxStreams),
			InitialStreamWindowSize:     wrapperspb.UInt32(streamWindow),
			InitialConnectionWindowSize: wrapperspb.UInt32(sharedWindow),
			// A connection carries the requests of many clients, so what one of them does must not close it.
			OverrideStreamErrorOnInvalidHttpMessage: wrapperspb.Bool(true),
			AllowConnect:                            true,
			MaxHeaderFieldSizeKb:                    wrapperspb.UInt32(2 * maxHeadersKiB),
			StreamResetBurst:                        wrapperspb.UInt64(math.MaxInt32),
			StreamResetRate:                         wrapperspb.UInt64(math.MaxInt32),
		},
	})
}

func setHeader(name, value string) *corev3.HeaderValueOption {
	return &corev3.HeaderValueOption{Header: &corev3.HeaderValue{Key: name, Value: value},
		AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD}
}

// eastWestRoutes returns the routes of all exported Services. A request is sent to another pod if the first one cannot
// be reached.
func eastWestRoutes() *routev3.RouteConfiguration {
	return &routev3.RouteConfiguration{Name: "east-west", VirtualHosts: []*routev3.VirtualHost{{
		Name: "all", Domains: []string{"*"},
		Routes: []*routev3.Route{{
			Match: PrefixPath("/"),
			Action: &routev3.Route_Route{Route: &routev3.RouteAction{
				ClusterSpecifier: &routev3.RouteAction_ClusterHeader{ClusterHeader: exportHeader},
				Timeout:          durationpb.New(0),
				RetryPolicy: &routev3.RetryPolicy{RetryOn: "connect-failure,refused-stream",
					NumRetries: wrapperspb.UInt32(2), RetryHostPredicate: avoidFailedHosts,
					HostSelectionRetryMaxAttempts: hostAttempts},
			}},
			RequestHeadersToRemove: []string{exportHeader},
			RequestBodyBufferLimit: wrapperspb.UInt64(RetryBuffer),
		}},
	}}}
}

// failedReplies marks the responses of the proxy itself with failedHeader.
func failedReplies() *hcmv3.LocalReplyConfig {
	out := &hcmv3.LocalReplyConfig{}
	for _, m := range []struct {
		value string
		flags []string
	}{
		{noResponse, []string{"UC", "UR", "LR", "UPE"}},
		{unsent, []string{"UH", "UF", "UO", "NC"}},
	} {
		out.Mappers = append(out.Mappers, &hcmv3.ResponseMapper{
			Filter: &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_ResponseFlagFilter{
				ResponseFlagFilter: &accesslogv3.ResponseFlagFilter{Flags: m.flags}}},
			HeadersToAdd: []*corev3.HeaderValueOption{setHeader(failedHeader, m.value)},
		})
	}
	return out
}

// Renamed returns a marshalled load assignment under another name.
func Renamed(name string, assignment []byte) []byte {
	out := appendBytes(nil, assignmentName, name)
	if group, ok := endpointGroup(assignment); ok {
		out = appendBytes(out, assignmentEndpoints, group)
	}
	return out
}

// Through returns a load assignment that leads to endpoints through an east-west Gateway. It is empty if there are no
// endpoints. The Gateway's addresses together have the weight of the endpoints behind them.
func Through(gateway []Endpoint, assignment []byte) ([]byte, error) {
	behind := countEndpoints(assignment)
	if behind == 0 || len(gateway) == 0 {
		return nil, nil
	}
	out := LoadAssignment("gateway", gateway)
	each := max(1, (behind+len(gateway)/2)/len(gateway))
	for _, e := range out.Endpoints[0].LbEndpoints {
		e.LoadBalancingWeight = wrapperspb.UInt32(uint32(each))
	}
	return Marshal(out)
}

// HasEndpoints reports whether a marshalled load assignment has endpoints.
func HasEndpoints(assignment []byte) bool {
	group, _ := endpointGroup(assignment)
	return len(group) > 0
}

// countEndpoints returns the number of endpoints in a marshalled load assignment.
func countEndpoints(assignment []byte) (n int) {
	group, _ := endpointGroup(assignment)
	for len(group) > 0 {
		number, _, size := protowire.ConsumeField(group)
		if size < 0 {
			return n // not expected: LoadAssignment made the group
		}
		if number == localityEndpoints {
			n++
		}
		group = group[size:]
	}
	return n
}
