package envoy

import (
	"fmt"
	"slices"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	predicatev3 "github.com/envoyproxy/go-control-plane/envoy/config/common/matcher/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	previousprioritiesv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/retry/priority/previous_priorities/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/internal/outlier"
)

// The cluster of a ServiceImport has an endpoint group for each member cluster: those of the proxy's own cluster with
// priority 0, all others with priority 1. Envoy uses the others if there are no endpoints with priority 0, or if it has
// ejected them.
//
// Endpoints disappear from the load assignment as soon as their API server reports that they are not ready. But if a
// whole cluster fails, its API server reports nothing. Proxies therefore detect the failure themselves: connection
// attempts time out early, and an endpoint that fails twice in a row is ejected for a while. The clusters of ordinary
// Services are more patient: see package outlier.
const (
	// importConnectTimeout allows for two round trips (TCP and TLS 1.3) between distant regions.
	importConnectTimeout = 750 * time.Millisecond
	// probeInterval is how often a proxy opens a connection to each endpoint that it speaks HTTP/2 with.
	probeInterval = 2 * time.Second

	ejectAfter = 2
	// ejection is the duration of the first ejection; each further one is longer by the same amount. When the ejections of
	// a dead cluster end, some requests wait for a connection until its endpoints are ejected again. There are few of
	// them, because the jitter makes the endpoints return one by one, and Envoy sends each priority a share of the
	// requests in proportion to its healthy endpoints.
	ejection       = 5 * time.Second
	ejectionJitter = 5 * time.Second
	maxEjection    = 30 * time.Second
)

// ImportCluster returns the cluster of a ServiceImport, without its protocol (see ClusterProtocol).
func ImportCluster(name string) *clusterv3.Cluster {
	c := edsCluster(name, clusterv3.Cluster_LEAST_REQUEST)
	failOver(c)
	return c
}

func ejectUnreachable() *clusterv3.OutlierDetection {
	off := wrapperspb.UInt32(0)
	return &clusterv3.OutlierDetection{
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
}

func failOver(c *clusterv3.Cluster) {
	c.ConnectTimeout, c.OutlierDetection = durationpb.New(importConnectTimeout), ejectUnreachable()
	c.CommonLbConfig = &clusterv3.Cluster_CommonLbConfig{
		UpdateMergeWindow: durationpb.New(0), // by default, ejections take effect after a second
	}
}

// probe detects lost endpoints of HTTP/2. All requests share one connection there, so no connection attempt would fail.
// gRPC servers refuse frequent pings. A probe only opens a TCP connection, without TLS, which the kernel accepts
// however busy the pod is.
func probe() *corev3.HealthCheck {
	return &corev3.HealthCheck{
		HealthChecker:         &corev3.HealthCheck_TcpHealthCheck_{TcpHealthCheck: &corev3.HealthCheck_TcpHealthCheck{}},
		Timeout:               durationpb.New(importConnectTimeout),
		Interval:              durationpb.New(probeInterval),
		NoTrafficInterval:     durationpb.New(probeInterval), // the default would delay the first probes under traffic
		UnhealthyEdgeInterval: durationpb.New(probeInterval / 8),
		UnhealthyThreshold:    wrapperspb.UInt32(ejectAfter),
		HealthyThreshold:      wrapperspb.UInt32(1),
		ReuseConnection:       wrapperspb.Bool(false),
		TransportSocketMatchCriteria: &structpb.Struct{Fields: map[string]*structpb.Value{ // that no socket has
			"probe": structpb.NewBoolValue(true)}},
	}
}

// probeInstead makes an ImportCluster find lost endpoints only by probes. Envoy also counts timeouts and closed
// WebSockets as failures, and an ejection would move all clients that a hash ties to the endpoint.
func probeInstead(c *clusterv3.Cluster) {
	c.OutlierDetection.EnforcingConsecutiveLocalOriginFailure = wrapperspb.UInt32(0)
	c.HealthChecks = []*corev3.HealthCheck{probe()}
}

// OtherPriority makes a retry use endpoints with another priority than the previous attempts, if there are any.
var OtherPriority = &routev3.RetryPolicy_RetryPriority{
	Name: "envoy.retry_priorities.previous_priorities",
	ConfigType: &routev3.RetryPolicy_RetryPriority_TypedConfig{TypedConfig: mustAny(
		&previousprioritiesv3.PreviousPrioritiesConfig{UpdateFrequency: 1})},
}

// FailOver returns the policy that sends a request to another cluster if it was not sent, or, if unanswered is true,
// whenever there was no response.
func FailOver(unanswered bool) *routev3.RetryPolicy {
	on := unsentFailures
	if unanswered {
		on = "connect-failure,reset"
	}
	p := &routev3.RetryPolicy{RetryOn: on, NumRetries: wrapperspb.UInt32(2), RetryPriority: OtherPriority,
		RetryHostPredicate: avoidFailedHosts, HostSelectionRetryMaxAttempts: hostAttempts}
	RetryElsewhere(p, unanswered)
	return p
}

// Field numbers in Locality and LocalityLbEndpoints; TestImportAssignment checks them against the protos.
const localityRegion, localityPriority = 1, 5

// ClusterProtocol returns bytes that set the protocol of a marshalled ImportCluster when they are appended to it.
func ClusterProtocol(protocol Protocol) ([]byte, error) {
	var c clusterv3.Cluster
	http := httpOptions(protocol)
	outlier.KeepSessions(&c)
	if protocol == HTTP2 { // Envoy would also count the errors of gRPC as 5xx.
		return importProtocol(&c, protocol, http)
	}
	// An east-west Gateway answers for the pods that it cannot reach. Envoy counts only these responses as 5xx.
	http.OutlierDetection = &httpv3.HttpProtocolOptions_OutlierDetection{ErrorMatcher: &predicatev3.MatchPredicate{
		Rule: &predicatev3.MatchPredicate_HttpResponseHeadersMatch{
			HttpResponseHeadersMatch: &predicatev3.HttpHeadersMatch{Headers: []*routev3.HeaderMatcher{isUnsent()}}}}}
	c.OutlierDetection = &clusterv3.OutlierDetection{Consecutive_5Xx: wrapperspb.UInt32(ejectAfter),
		EnforcingConsecutive_5Xx: wrapperspb.UInt32(100)}
	return importProtocol(&c, protocol, http)
}

func importProtocol(c *clusterv3.Cluster, protocol Protocol, http *httpv3.HttpProtocolOptions) ([]byte, error) {
	if err := setOptions(c, http); err != nil {
		return nil, err
	}
	if protocol == HTTP2 {
		c.HealthChecks = []*corev3.HealthCheck{probe()}
	}
	return marshalPartial(c)
}

// marshalPartial marshals a Cluster that is appended to another one, and therefore lacks required fields.
func marshalPartial(c *clusterv3.Cluster) ([]byte, error) {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(c)
	if err != nil {
		return nil, fmt.Errorf("envoy: marshal a part of a Cluster: %w", err)
	}
	return b, nil
}

// MemberTLS returns bytes that make a marshalled Cluster use TLS with the endpoints of one member (see ImportMember)
// when they are appended to it.
func MemberTLS(member string, t BackendTLS) ([]byte, error) {
	var c clusterv3.Cluster
	if err := StreamTLS(&c, member, t); err != nil {
		return nil, err
	}
	return marshalPartial(&c)
}

// ImportMember holds the endpoints that one member cluster contributes to a ServiceImport.
type ImportMember struct {
	Cluster    string
	Name       string // distinguishes the member; see MemberTLS
	Own        bool   // the proxies run in the same cluster
	TLS        bool   // MemberTLS or StreamTLS says how to speak with the endpoints
	Assignment []byte // marshalled ClusterLoadAssignment
	Drained    int    // percentage of its requests that other members take, if they can; see tiers.go
	NotReady   int    // number of its pods that Assignment lacks because they are not ready
}

// locality returns a group of the member's endpoints as a LocalityLbEndpoints.
func (m ImportMember) locality(group []byte, priority int) []byte {
	b := appendBytes(nil, localityLocality, appendBytes(nil, localityRegion, m.Cluster))
	b = append(b, group...)
	b = appendBytes(b, localityMetadata, partMetadata(m.Name))
	if priority > 0 {
		b = protowire.AppendVarint(protowire.AppendTag(b, localityPriority, protowire.VarintType), uint64(priority))
	}
	return b
}

// marked returns a group of the member's endpoints as a stream cluster needs it.
func (m ImportMember) marked(group []byte) []byte {
	if m.TLS {
		return markEndpoints(group, m.Name)
	}
	return group
}

// ImportAssignment returns the load assignment of a ServiceImport, spliced from those of its members. If the proxy's
// own cluster is not a member, the others have priority 0, which Envoy requires to exist.
func ImportAssignment(name string, members []ImportMember) []byte {
	if tiers := tiersOf(members); tiers != nil {
		return assignmentForRetries(name, tiers)
	}
	own := false
	for _, m := range members {
		own = own || m.Own
	}
	out := appendBytes(nil, assignmentName, name)
	for _, m := range members {
		group, _ := endpointGroup(m.Assignment)
		if len(group) == 0 && !m.Own {
			continue
		}
		priority := 0
		if own && !m.Own {
			priority = 1
		}
		out = appendBytes(out, assignmentEndpoints, m.locality(group, priority))
	}
	return out
}

// HashedImportAssignment is like ImportAssignment, for a cluster that chooses endpoints by consistent hashing. That
// load balancer never chooses a degraded endpoint, and keeps a retry in the same priority. So the completely drained
// members keep the last priority.
func HashedImportAssignment(name string, members []ImportMember) []byte {
	if tiers := tiersOf(members); tiers != nil {
		return tieredAssignment(name, tiers)
	}
	return ImportAssignment(name, members)
}

// Field numbers in LocalityLbEndpoints and LbEndpoint; TestStreamOfImport checks them against the protos.
const localityEndpoints, endpointMetadata = 2, 3

// StreamOfImport returns the load assignment of a ServiceImport as a part of a stream cluster (see StreamPart): the
// endpoints of the proxy's own cluster or, if there are none or Envoy has ejected them all, those of all others.
// Priorities cannot express this, because the weights of a stream cluster apply only within one priority. So the others
// are degraded.
func StreamOfImport(members []ImportMember) []byte {
	if tiers := tiersOf(members); tiers != nil {
		return tieredStream(tiers)
	}
	local := slices.ContainsFunc(members, func(m ImportMember) bool { return m.Own && HasEndpoints(m.Assignment) })
	var all, policy []byte
	for _, m := range members {
		group, _ := endpointGroup(m.Assignment)
		if local && !m.Own && len(group) > 0 {
			group, policy = m.degradedEndpoints(), degradedLast
		}
		all = append(all, m.marked(group)...)
	}
	return append(appendBytes(nil, assignmentEndpoints, all), policy...)
}

// markEndpoints adds metadata to each endpoint of a group, by which StreamTLS recognizes it.
func markEndpoints(group []byte, name string) (out []byte) {
	metadata := appendBytes(nil, endpointMetadata, partMetadata(name))
	for rest := group; len(rest) > 0; {
		number, _, n := protowire.ConsumeTag(rest)
		endpoint, size := protowire.ConsumeBytes(rest[max(n, 0):])
		if n < 0 || size < 0 || number != localityEndpoints {
			return out // not expected: LoadAssignment made the group
		}
		out = appendBytes(out, localityEndpoints, slices.Concat(endpoint, metadata))
		rest = rest[n+size:]
	}
	return out
}
