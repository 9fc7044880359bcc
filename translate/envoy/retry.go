package envoy

import (
	"cmp"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tcpproxyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/internal/upstream"
)

// This file has the retries that nobody needs to ask for. A pod that has crashed stays among the endpoints until
// Kubernetes notices. Whatever that pod has not received can go to another pod without a risk, as in nginx.

// unsentFailures are the failures that prove that the backend has not begun to process a request.
const unsentFailures = "connect-failure,refused-stream,reset-before-request"

// RetryUnsent retries a request of any method twice if the backend has not received it.
//
// It is the policy of clusters, not of virtual hosts: there it would take up half of the time that Envoy needs to read
// a RouteConfiguration.
var RetryUnsent = AtOnceAnywhere(&routev3.RetryPolicy{
	RetryOn:                       unsentFailures,
	NumRetries:                    wrapperspb.UInt32(2),
	RetryHostPredicate:            avoidFailedHosts,
	HostSelectionRetryMaxAttempts: hostAttempts,
})

// AtOnceAnywhere returns a copy of a policy that also retries beyond the preferred zone or node. Unless the policy has
// a backoff, its first retry has no pause. During one, Envoy goes on reading the body, and gives up once that exceeds
// its buffer.
func AtOnceAnywhere(p *routev3.RetryPolicy) *routev3.RetryPolicy {
	p = proto.CloneOf(p)
	p.RetryPriority = OtherPriority
	p.RetryBackOff = cmp.Or(p.RetryBackOff, &routev3.RetryPolicy_RetryBackOff{
		BaseInterval: durationpb.New(time.Millisecond), MaxInterval: durationpb.New(250 * time.Millisecond)})
	return p
}

// poolRetries lets a request try two other clusters. Between them, Envoy returns to the first priority.
const poolRetries = 3

// retryPolicy returns the retry policy of a cluster, or nil. Endpoints without topology hints have a single priority,
// so Envoy need not prepare each request for a retry at another priority.
func retryPolicy(retry upstream.Retry, unhinted bool) (p *routev3.RetryPolicy) {
	switch retry {
	case upstream.Unsent:
		p = RetryUnsent
		if unhinted {
			p = proto.CloneOf(p)
			p.RetryPriority = nil
		}
	case upstream.Unanswered:
		p = RetryUnanswered
	case upstream.Check:
		p = AskAgain
	case upstream.CheckAnywhere:
		p = AtOnceAnywhere(AskAgain)
	case upstream.OtherClusters: // This overrides a route's policy, which could repeat a request that a model has seen.
		p = AtOnceAnywhere(FailOver(false))
		p.NumRetries = wrapperspb.UInt32(poolRetries)
	}
	return p
}

// RetryOfRule is like AtOnceAnywhere for the policy of a rule, which does not know whether its backends hash.
func RetryOfRule(p *routev3.RetryPolicy) *routev3.RetryPolicy {
	p = AtOnceAnywhere(p)
	p.HostSelectionRetryMaxAttempts = hashedHostAttempts
	return p
}

// HoldBodies is a part of a marshalled VirtualHost. It keeps as much of a body for RetryUnsent as a client of HTTP/2
// can send at once. A refused connection is usually known before more has arrived, so larger uploads survive too.
var HoldBodies = appendBytes(nil, vhostBodyBuffer, mustMarshal(wrapperspb.UInt64(streamWindow)))

// RaiseBodyBuffer lets Envoy hold at least size bytes of a request's body on a route.
func RaiseBodyBuffer(r *routev3.Route, size uint64) {
	r.RequestBodyBufferLimit = wrapperspb.UInt64(max(size, r.RequestBodyBufferLimit.GetValue()))
}

// vhostBodyBuffer is the field number of request_body_buffer_limit in VirtualHost.
const vhostBodyBuffer = 25

// RetrySafeMethods is a part of a marshalled RouteConfiguration. It extends every retry policy to the requests that
// were sent and got no response, if their method is safe. Its expression is expensive, and the connection manager has a
// filter that does the same. So it is used only during upgrades, while connections may still have a manager of v0.5.0.
var RetrySafeMethods = appendBytes(nil, configAddHeaders, mustMarshal(setHeader("x-envoy-retry-on",
	"%CEL(request.method == 'GET' || request.method in ['HEAD', 'OPTIONS'] ? 'reset' : '')%")))

// configAddHeaders is the field number of request_headers_to_add in RouteConfiguration.
const configAddHeaders = 6

// connectAttempts is how often a TCP proxy tries to connect. It is high because a TCP proxy cannot avoid the endpoints
// that have failed until they are ejected: each attempt may choose the same endpoint again.
const connectAttempts = 20

// connectBackoff spreads the attempts of a connection. Its pauses add up to less than 0.2 s, because a client of a
// backend without pods waits for all of them.
var connectBackoff = &corev3.BackoffStrategy{BaseInterval: durationpb.New(time.Millisecond),
	MaxInterval: durationpb.New(10 * time.Millisecond)}

// RetryConnections makes the TCP proxy of a chain, if it has one, try other endpoints until one accepts. The endpoints
// of a stream cluster must then come from ConnectionAssignment. The HTTP chain of an east-west Gateway gets
// RetryUnsent.
func RetryConnections(chain *listenerv3.FilterChain) {
	for _, f := range chain.Filters {
		if proxy := compiled.As[tcpproxyv3.TcpProxy](f.GetTypedConfig()); proxy != nil {
			proxy.MaxConnectAttempts = wrapperspb.UInt32(connectAttempts)
			proxy.BackoffOptions = connectBackoff
			f.ConfigType = &listenerv3.Filter_TypedConfig{TypedConfig: mustAny(proxy)}
		}
		if m := compiled.As[hcmv3.HttpConnectionManager](f.GetTypedConfig()); m.GetRouteConfig() != nil {
			m.GetRouteConfig().VirtualHosts[0].Routes[0].GetRoute().RetryPolicy = RetryUnsent
			f.ConfigType = &listenerv3.Filter_TypedConfig{TypedConfig: mustAny(m)}
		}
	}
}
