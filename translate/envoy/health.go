// SPDX-License-Identifier: Apache-2.0

package envoy

import (
	"cmp"
	"net"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	predicatev3 "github.com/envoyproxy/go-control-plane/envoy/config/common/matcher/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/upstream"
)

// This file has all outlier detection and all health checks. The table of package upstream says which cluster gets
// which.

// watchByDefault configures a new cluster to detect the signs of a dead pod that do not depend on its protocol.
func watchByDefault(c *clusterv3.Cluster, u *upstream.Cluster, signs upstream.Sign) {
	if signs&upstream.Silence != 0 {
		ejectSilent(c)
	}
	if signs&upstream.Refusals != 0 {
		EjectRefusing(c)
	}
	if signs&upstream.Errors != 0 {
		ejectFailing(c)
	}
	if signs&upstream.Call != 0 {
		WatchPicker(c, u.CheckHost)
	}
	if u.Path == upstream.Import && !u.Allows(format.Draining) { // Only tiers need the low threshold.
		c.CommonLbConfig.HealthyPanicThreshold = nil
	}
}

// watch configures a cluster to detect the remaining signs of a dead pod and those of its policies, and removes the
// detection that the policies replace.
func watch(m *upstream.Message, u *upstream.Cluster, row upstream.Row) {
	signs := u.Signs(row)
	replaced := row.Signs &^ signs
	if u.Stored != nil && u.Path != upstream.Import { // The record has the signs that its own format level allowed.
		signs &^= row.Signs
	}
	if replaced&upstream.Silence != 0 {
		m.OutlierDetection, m.CommonLbConfig = nil, nil
	}
	if signs&upstream.UnsentAnswers != 0 {
		countUnsent(m)
	}
	if u.Settings.Outliers != nil {
		m.OutlierDetection = u.Settings.Outliers
		avoidUnhealthyEndpoints(m.Cluster)
	}
	if u.Settings.Check != nil {
		setHealthCheck(m, u)
	}
	if signs&upstream.Probe != 0 {
		m.HealthChecks = []*corev3.HealthCheck{probe()}
	}
	if replaced&upstream.Refusals != 0 {
		m.OutlierDetection.EnforcingConsecutiveLocalOriginFailure = wrapperspb.UInt32(0)
	}
}

// ejectSilent makes a cluster avoid the pods of a lost node for 30 s. While more than half are ejected, Envoy uses them
// all.
//
// Envoy counts timeouts and closed WebSockets as failed connections, so a client could eject a busy pod if consecutive
// failures were enough. But each request that gets a connection counts as a success. So a pod is ejected only if
// nothing has succeeded for a whole interval. That can also happen to a healthy pod that gets no requests, which is
// harmless as long as no client depends on that particular pod.
func ejectSilent(c *clusterv3.Cluster) {
	off, all := wrapperspb.UInt32(0), wrapperspb.UInt32(100)
	c.OutlierDetection = &clusterv3.OutlierDetection{
		SplitExternalLocalOriginErrors:        true,
		Interval:                              durationpb.New(5 * time.Second), // this timer runs even without requests
		MaxEjectionTime:                       durationpb.New(30 * time.Second),
		MaxEjectionPercent:                    all,
		FailurePercentageThreshold:            all,
		FailurePercentageMinimumHosts:         wrapperspb.UInt32(1),
		FailurePercentageRequestVolume:        wrapperspb.UInt32(2),
		EnforcingFailurePercentageLocalOrigin: all,

		EnforcingConsecutive_5Xx:               off,
		EnforcingConsecutiveLocalOriginFailure: off,
		EnforcingSuccessRate:                   off,
		EnforcingLocalOriginSuccessRate:        off,
	}
	keepSessions(c)
}

// keepSessions keeps persistent sessions on an ejected endpoint, which may still be healthy. If it is not, the request
// is retried on another endpoint.
func keepSessions(c *clusterv3.Cluster) {
	c.CommonLbConfig = cmp.Or(c.CommonLbConfig, &clusterv3.Cluster_CommonLbConfig{})
	c.CommonLbConfig.OverrideHostStatus = &corev3.HealthStatusSet{Statuses: []corev3.HealthStatus{
		corev3.HealthStatus_UNKNOWN, corev3.HealthStatus_HEALTHY, corev3.HealthStatus_DEGRADED,
		corev3.HealthStatus_UNHEALTHY}}
}

const (
	ejectAfter = 2
	// ejection is the duration of the first ejection; each further one is longer by the same amount. When the ejections
	// of a dead cluster end, some requests wait for a connection until its endpoints are ejected again. They are few,
	// because the jitter makes the endpoints return one by one, and Envoy sends each priority a share of the requests
	// in proportion to its healthy endpoints.
	ejection       = 5 * time.Second
	ejectionJitter = 5 * time.Second
	maxEjection    = 30 * time.Second
)

// EjectRefusing makes a cluster avoid the endpoints that accept no connections, even if its load balancer prefers them.
func EjectRefusing(c *clusterv3.Cluster) {
	off := wrapperspb.UInt32(0)
	c.OutlierDetection = &clusterv3.OutlierDetection{
		SplitExternalLocalOriginErrors: true,
		ConsecutiveLocalOriginFailure:  wrapperspb.UInt32(ejectAfter),
		Interval:                       durationpb.New(time.Second), // after which ejections may end
		BaseEjectionTime:               durationpb.New(ejection),
		MaxEjectionTimeJitter:          durationpb.New(ejectionJitter),
		MaxEjectionTime:                durationpb.New(maxEjection),
		MaxEjectionPercent:             wrapperspb.UInt32(100),
		// Only connection failures count: a response with any status is a success.
		EnforcingConsecutive_5Xx:           off,
		EnforcingConsecutiveGatewayFailure: off,
		EnforcingSuccessRate:               off,
		EnforcingLocalOriginSuccessRate:    off,
	}
	avoidUnhealthyEndpoints(c)
}

// countUnsent ejects an east-west Gateway that reports that it cannot reach its pods. Outlier detection counts only
// these responses as 5xx.
func countUnsent(m *upstream.Message) {
	m.HTTP.OutlierDetection = &httpv3.HttpProtocolOptions_OutlierDetection{ErrorMatcher: &predicatev3.MatchPredicate{
		Rule: &predicatev3.MatchPredicate_HttpResponseHeadersMatch{
			HttpResponseHeadersMatch: &predicatev3.HttpHeadersMatch{Headers: []*routev3.HeaderMatcher{isUnsent()}}}}}
	m.OutlierDetection = cmp.Or(m.OutlierDetection, &clusterv3.OutlierDetection{})
	m.OutlierDetection.Consecutive_5Xx = wrapperspb.UInt32(ejectAfter)
	m.OutlierDetection.EnforcingConsecutive_5Xx = wrapperspb.UInt32(100)
}

// ejectFailing makes a cluster avoid an address after five failures in a row, even if no other is left. Without
// ejection, each request would wait for a service that hangs.
func ejectFailing(c *clusterv3.Cluster) {
	c.OutlierDetection = &clusterv3.OutlierDetection{Interval: durationpb.New(time.Second),
		BaseEjectionTime: durationpb.New(ejection), MaxEjectionTime: durationpb.New(ejection),
		MaxEjectionPercent: wrapperspb.UInt32(100), EnforcingSuccessRate: wrapperspb.UInt32(0)}
	c.CommonLbConfig = &clusterv3.Cluster_CommonLbConfig{HealthyPanicThreshold: &typev3.Percent{}}
	// After an ejection, the next request gets a new connection, in case the network has dropped the old connection.
	c.CloseConnectionsOnHostHealthFailure = true
}

// avoidUnhealthyEndpoints makes Envoy avoid an unhealthy endpoint at once, and for as long as any endpoint is healthy.
// By default, Envoy ignores health if half of the endpoints fail. If no endpoint is healthy, Envoy still uses them all,
// so new endpoints serve even before their first check.
//
// The tiers of an import need that too. They use a low overprovisioning factor, so a few ejections bring the total
// health of all priorities below 100%. A priority that has lost half of its endpoints would then use them again.
func avoidUnhealthyEndpoints(c *clusterv3.Cluster) {
	c.CommonLbConfig = cmp.Or(c.CommonLbConfig, &clusterv3.Cluster_CommonLbConfig{})
	c.CommonLbConfig.HealthyPanicThreshold = &typev3.Percent{Value: 1}
	c.CommonLbConfig.UpdateMergeWindow = durationpb.New(0)
}

// probe returns a health check that detects lost HTTP/2 endpoints. Their requests share one connection, so no
// connection attempt would fail, and gRPC servers refuse frequent pings. The check only opens a TCP connection, without
// TLS, which the kernel accepts however busy the pod is. It needs no traffic, and fails no request: Envoy uses all
// endpoints while none is healthy.
func probe() *corev3.HealthCheck {
	const interval = 2 * time.Second
	return &corev3.HealthCheck{
		HealthChecker:         &corev3.HealthCheck_TcpHealthCheck_{TcpHealthCheck: &corev3.HealthCheck_TcpHealthCheck{}},
		Timeout:               durationpb.New(upstream.Distant),
		Interval:              durationpb.New(interval),
		NoTrafficInterval:     durationpb.New(interval), // the default would delay the first probes under traffic
		UnhealthyEdgeInterval: durationpb.New(interval / 8),
		UnhealthyThreshold:    wrapperspb.UInt32(ejectAfter),
		HealthyThreshold:      wrapperspb.UInt32(1),
		ReuseConnection:       wrapperspb.Bool(false),
		TransportSocketMatchCriteria: &structpb.Struct{Fields: map[string]*structpb.Value{ // matches no socket
			"probe": structpb.NewBoolValue(true)}},
	}
}

// WatchPicker makes a picker's cluster avoid dead or frozen pods, even if no other pod is left. A call then fails
// before it has consumed the request's body. Only at that point can a request continue without the picker.
//
// Pickers serve gRPC's health service on another port. So the check calls a method that does not exist, and accepts
// any answer.
func WatchPicker(c *clusterv3.Cluster, authority string) {
	const interval, timeout = time.Second, 2 * time.Second
	EjectRefusing(c)
	c.CommonLbConfig.HealthyPanicThreshold = &typev3.Percent{}
	c.HealthChecks = []*corev3.HealthCheck{{
		HealthChecker: &corev3.HealthCheck_HttpHealthCheck_{HttpHealthCheck: &corev3.HealthCheck_HttpHealthCheck{
			Host: authority, Path: "/fleetgate.Probe/Alive", Method: corev3.RequestMethod_POST,
			CodecClientType: typev3.CodecClientType_HTTP2, ExpectedStatuses: []*typev3.Int64Range{{Start: 200, End: 600}},
			RequestHeadersToAdd: []*corev3.HeaderValueOption{setHeader("content-type", "application/grpc"),
				setHeader("te", "trailers")},
		}},
		Interval: durationpb.New(interval), NoTrafficInterval: durationpb.New(interval), Timeout: durationpb.New(timeout),
		UnhealthyEdgeInterval: durationpb.New(interval / 10),
		UnhealthyThreshold:    wrapperspb.UInt32(ejectAfter), HealthyThreshold: wrapperspb.UInt32(1),
	}}
}

// setHealthCheck gives a cluster the health check of its policy, in the protocol of its endpoints. A stream gets HTTP
// options for a gRPC check. Envoy rejects a gRPC check on an HTTP/1 cluster, so that cluster gets a TCP check instead.
func setHealthCheck(m *upstream.Message, u *upstream.Cluster) {
	check, protocol := u.Settings.Check, u.Protocol
	web, grpc := check.GetHttpHealthCheck(), check.GetGrpcHealthCheck()
	if grpc != nil && !protocol.IsHTTP() {
		protocol, m.HTTP = upstream.HTTP2, httpOptions(upstream.HTTP2, nil)
	}
	switch {
	case web != nil && protocol == upstream.HTTP2:
		web.Host, web.CodecClientType = cmp.Or(web.Host, u.CheckHost), typev3.CodecClientType_HTTP2
	case web != nil:
		web.Host = cmp.Or(web.Host, u.CheckHost)
		check.TlsOptions = &corev3.HealthCheck_TlsOptions{AlpnProtocols: []string{"http/1.1"}}
	case grpc != nil && protocol != upstream.HTTP1:
		grpc.Authority = cmp.Or(grpc.Authority, u.CheckHost)
		check.TlsOptions = &corev3.HealthCheck_TlsOptions{AlpnProtocols: []string{"h2"}}
	default:
		check.HealthChecker = &corev3.HealthCheck_TcpHealthCheck_{TcpHealthCheck: &corev3.HealthCheck_TcpHealthCheck{}}
	}
	m.HealthChecks = []*corev3.HealthCheck{check}
	avoidUnhealthyEndpoints(m.Cluster)
}

// healthCheckSocketName is the name of the transport socket match for health checks. The cluster's other matches are
// named after backends, whose names contain a slash, so this name cannot collide with them.
const healthCheckSocketName = "health-check"

// checkOverTLS makes the HTTP or gRPC health check of a stream use TLS, although the cluster passes connections through
// unchanged. Like the kubelet, the check does not verify the certificate: it sends nothing secret, and clients verify
// for themselves. proxy may be nil.
func checkOverTLS(c *clusterv3.Cluster, proxy *corev3.ProxyProtocolConfig) error {
	if len(c.HealthChecks) == 0 || c.HealthChecks[0].GetTcpHealthCheck() != nil {
		return nil
	}
	check := c.HealthChecks[0]
	name := cmp.Or(check.GetHttpHealthCheck().GetHost(), check.GetGrpcHealthCheck().GetAuthority())
	if host, _, err := net.SplitHostPort(name); err == nil {
		name = host
	}
	params := &tlsv3.TlsParameters{TlsMinimumProtocolVersion: tlsv3.TlsParameters_TLSv1_2,
		TlsMaximumProtocolVersion: tlsv3.TlsParameters_TLSv1_3}
	acceptAllKeys(params)
	tls, err := Any(&tlsv3.UpstreamTlsContext{Sni: name, CommonTlsContext: &tlsv3.CommonTlsContext{TlsParams: params}})
	if err != nil {
		return err
	}
	check.TransportSocketMatchCriteria = partOf(healthCheckSocketName)
	addMember(c, upstream.Member{Name: healthCheckSocketName, TLS: transportSocket(tlsSocket, tls), Proxy: proxy})
	return nil
}
