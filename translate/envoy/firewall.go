// SPDX-License-Identifier: Apache-2.0

package envoy

import (
	"encoding/base64"
	"encoding/json"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/internal/refusal"
)

// These constants are the protocol between Envoy and `fleetgate firewall`, which may be of different releases. A
// client's headers travel inside the call's message, so a client cannot set the call's metadata.
const (
	// FirewallSettingsHeader is the gRPC metadata key that holds FirewallSettings, as JSON in base64.
	FirewallSettingsHeader = "fleetgate-firewall"
	// FirewallRouteHeader is the gRPC metadata key that holds the Envoy route's name: KIND/NAMESPACE/NAME/RULE/MATCH.
	FirewallRouteHeader = "fleetgate-route"
	// FirewallClientHeader is the gRPC metadata key that holds the client's address and port, as policies see them.
	FirewallClientHeader = "fleetgate-client"
	// FirewallReasonKey is the key in an answer's dynamic metadata that says why the request is refused.
	FirewallReasonKey = refusal.FirewallKey
	// FirewallMaxBody is the highest value of FirewallSettings.MaxBody.
	FirewallMaxBody = 128 << 10
	// FirewallScoreRule refuses a request for the sum of the scores of other rules. Exempting it would turn all of
	// them off, so logs name those rules instead.
	FirewallScoreRule = 949110
)

// FirewallSettings tells the firewall what a policy asks of it.
type FirewallSettings struct {
	Policy     string `json:"policy"`               // NAMESPACE/NAME
	ReportOnly bool   `json:"reportOnly,omitempty"` // Envoy ignores a refusal.
	// MaxBody is the length of the longest body that is known to be whole. 0 means that Envoy sends no body.
	MaxBody int `json:"maxBody,omitempty"`
	// IgnoreLarger means that a longer body is ignored. Otherwise its request is refused.
	IgnoreLarger bool `json:"ignoreLarger,omitempty"`
	// Exempt holds the IDs of the rules to skip, by KIND/NAMESPACE/NAME of a route. The key "" is for all requests.
	Exempt map[string][]int32 `json:"exempt,omitempty"`
	// ExemptIn holds the IDs of the rules that skip a part of a request, by route as in Exempt, and then by the part:
	// "arguments:NAME", "cookies:NAME" or "headers:NAME". The ID 0 stands for all rules.
	ExemptIn map[string]map[string][]int32 `json:"exemptIn,omitempty"`
	// Peek is how many bytes Envoy waits for in a body that claims a binary type. It is at most the size of the buffer.
	Peek int `json:"-"`
	// MaxDisguised and RefuseDisguised replace MaxBody and IgnoreLarger if such a body turns out to be text. AskFirewall
	// sets them, so that a firewall of an earlier release ignores the body.
	MaxDisguised    int  `json:"maxDisguised,omitempty"`
	RefuseDisguised bool `json:"refuseDisguised,omitempty"`
}

// PassedKey returns the key that the dynamic metadata of an answer has if the request may pass.
func (s FirewallSettings) PassedKey() string { return s.Policy + ":firewall" }

// AskFirewall returns an ext_authz filter that lets a request pass if the firewall allows it. The filter pauses the
// request. If the firewall does not answer, Envoy responds with 503.
func AskFirewall(cluster, authority string, s FirewallSettings) *authzv3.ExtAuthz {
	out := Authorization{Cluster: cluster, Authority: authority, GRPC: true, Relayed: true}.filter()
	out.StatusOnError = &typev3.HttpStatus{Code: typev3.StatusCode_ServiceUnavailable}
	out.DecoderHeaderMutationRules = &mutationv3.HeaderMutationRules{DisallowAll: wrapperspb.Bool(true)}
	out.EncodeRawHeaders = true // Without this and PackAsBytes, Envoy replaces bytes that are invalid UTF-8.
	// For a partial body, ext_authz does not enlarge the connection's buffer. It also double-counts what an earlier
	// filter has buffered, and so may call the server when the buffer is only half full.
	sendBeginning := func(size int) (longestWhole int) {
		out.WithRequestBody = &authzv3.BufferSettings{MaxRequestBytes: uint32(size), PackAsBytes: true,
			AllowPartialMessage: true}
		return min(s.MaxBody, size/2-1)
	}
	switch {
	case s.Peek > 0:
		s.MaxDisguised, s.RefuseDisguised = sendBeginning(min(s.Peek, bufferLimit)), !s.IgnoreLarger
		s.MaxBody, s.IgnoreLarger = 0, true
	case s.IgnoreLarger:
		s.MaxBody = sendBeginning(bufferLimit)
	case s.MaxBody > 0:
		// If an earlier filter has buffered a larger body, ext_authz sends its beginning. The extra byte reveals that.
		out.WithRequestBody = &authzv3.BufferSettings{MaxRequestBytes: uint32(s.MaxBody) + 1, PackAsBytes: true}
	}
	text, _ := json.Marshal(s) // This cannot fail for strings and numbers.
	service := out.GetGrpcService()
	service.InitialMetadata = append(service.InitialMetadata,
		&corev3.HeaderValue{Key: FirewallSettingsHeader, Value: base64.RawURLEncoding.EncodeToString(text)},
		&corev3.HeaderValue{Key: FirewallRouteHeader, Value: "%ROUTE_NAME%"})
	return out
}

// WithPreservedLength surrounds ext_authz filters with filters that keep a gRPC server from changing the length of
// responses.
func WithPreservedLength(filters []proto.Message) []proto.Message {
	restore, save := preserveLength()
	return append(append([]proto.Message{restore}, filters...), save)
}
