package envoy

import (
	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	uuidv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/request_id/uuid/v3"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// Applications that used to run behind nginx read the client's address and the requested URL from headers such as
// X-Real-IP and X-Scheme. Envoy removes incoming headers with these names before anything reads the request.
// HeadersFilter sets them in a later step, when Envoy has determined the client's address and the scheme.

// gatewayOnlyHeaderPattern matches the forwarding headers that only the Gateway may set if Edge.SetForwarded is on.
// They are removed even from the requests of a trusted proxy.
const gatewayOnlyHeaderPattern = "x" + sep + "(real" + sep + "ip|scheme|forwarded" + sep + "scheme|original" + sep +
	"forwarded" + sep + "(for|host))"

// underscoreForwardedPattern matches the X-Forwarded headers with an underscore in their prefix. Envoy does not read
// these spellings.
const underscoreForwardedPattern = "x_forwarded" + sep + ".+|x-forwarded_.+"

// originHeadersExceptXFF matches the headers in originHeaders, except X-Forwarded-For and the spellings that
// underscoreForwardedPattern matches. The pattern is long because RE2 has no negation.
const originHeadersExceptXFF = "x-forwarded-([!-eg-~][!-~]*|f([!-np-~][!-~]*)?|fo([!-qs-~][!-~]*)?|for[!-~]+)|" +
	"x" + sep + "real" + sep + "ip|forwarded"

// forwardedHeaderValues lists the headers that HeadersFilter adds unless the request has them. So an X-Forwarded-Host
// or X-Forwarded-Port from a trusted proxy is kept.
var forwardedHeaderValues = []*corev3.HeaderValue{
	{Key: "x-real-ip", Value: "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%"},
	{Key: "x-forwarded-host", Value: "%REQ(:authority)%"},
	// With the PROXY protocol, the port comes from the PROXY header.
	{Key: "x-forwarded-port", Value: "%DOWNSTREAM_LOCAL_PORT%"},
	{Key: "x-forwarded-scheme", Value: "%REQ(x-forwarded-proto)%"},
	{Key: "x-scheme", Value: "%REQ(x-forwarded-proto)%"},
}

// trustsPeer reports whether the Gateway is configured to trust proxies in front of it, by address range or by number
// of hops.
func (e Edge) trustsPeer() bool { return len(e.TrustedRanges) > 0 || e.TrustedHops > 0 }

func removeMatching(names string) *mutationv3.HeaderMutation {
	return &mutationv3.HeaderMutation{Action: &mutationv3.HeaderMutation_RemoveOnMatch_{
		RemoveOnMatch: &mutationv3.HeaderMutation_RemoveOnMatch{KeyMatcher: regexMatch(names)}}}
}

// addIfAbsent returns a mutation that adds a header unless the request has it. Envoy does not add an empty value.
func addIfAbsent(h *corev3.HeaderValue) *mutationv3.HeaderMutation {
	return appendChange(&corev3.HeaderValueOption{Header: h, AppendAction: corev3.HeaderValueOption_ADD_IF_ABSENT})
}

// screenOrigin returns the early header mutations for OnlyAddress and SetForwarded. They remove forwarding headers, and
// copy X-Forwarded-For and X-Forwarded-Host to X-Original-Forwarded-*. The forwarding headers of untrusted clients have
// been removed by then, so only values from trusted proxies are copied. Each regular expression has its own mutation,
// because Envoy limits the size of an expression.
func (e Edge) screenOrigin() (out []*mutationv3.HeaderMutation) {
	if e.trustsPeer() && (e.OnlyAddress || e.SetForwarded) {
		out = append(out, removeMatching(underscoreForwardedPattern))
	}
	if e.trustsPeer() && e.OnlyAddress {
		out = append(out, removeMatching(originHeadersExceptXFF))
		if !e.KeepRequestID { // Envoy would keep the request ID from a proxy in TrustedRanges.
			out = append(out, removeMatching("x-request-id"))
		}
	}
	if e.SetForwarded {
		out = append(out, removeMatching(gatewayOnlyHeaderPattern))
	}
	if e.SetForwarded && e.trustsPeer() {
		out = append(out,
			addIfAbsent(&corev3.HeaderValue{Key: "x-original-forwarded-for", Value: "%REQ(x-forwarded-for)%"}),
			addIfAbsent(&corev3.HeaderValue{Key: "x-original-forwarded-host", Value: "%REQ(x-forwarded-host)%"}))
	}
	return out
}

// settingForwarded returns the configuration of HeadersFilter that also adds the headers in forwardedHeaderValues.
func settingForwarded() *anypb.Any {
	config := headersFilterConfig()
	for _, h := range forwardedHeaderValues {
		config.Mutations.RequestMutations = append(config.Mutations.RequestMutations, addIfAbsent(h))
	}
	return mustAny(config)
}

// describeRequests makes a connection manager keep the incoming X-Request-Id if KeepRequestID is set.
func (e Edge) describeRequests(m *hcmv3.HttpConnectionManager) {
	if e.KeepRequestID {
		// By default, Envoy writes its sampling decision into the request ID, and reads it from there.
		m.PreserveExternalRequestId = true
		m.RequestIdExtension = &hcmv3.RequestIDExtension{TypedConfig: mustAny(&uuidv3.UuidRequestIdConfig{
			PackTraceReason: wrapperspb.Bool(false), UseRequestIdForTraceSampling: wrapperspb.Bool(false)})}
	}
}
