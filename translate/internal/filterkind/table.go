package filterkind

import (
	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/feature"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
)

// table has a row for each kind of filter. ExtensionRef has none, because the object that it names decides.
var table = []Kind{
	{Name: "RequestHeaderModifier", Source: GatewayAPI, Access: Harmless, Slot: router,
		Routes: HTTPRoute | GRPCRoute, Places: Rule | BackendRef},
	{Name: "ResponseHeaderModifier", Source: GatewayAPI, Access: Harmless, Slot: envoy.HeadersFilter,
		Routes: HTTPRoute | GRPCRoute, Places: Rule | BackendRef},
	{Name: "RequestRedirect", Source: GatewayAPI, Access: Harmless, Slot: envoy.LocationFilter,
		Routes: HTTPRoute, Places: Rule | BackendRef},
	{Name: "URLRewrite", Source: GatewayAPI, Access: Harmless, Slot: router,
		Routes: HTTPRoute, Places: Rule | BackendRef},
	{Name: "RequestMirror", Source: GatewayAPI, Access: Harmless, Slot: router,
		Routes: HTTPRoute | GRPCRoute, Places: Rule | BackendRef},
	{Name: "CORS", Source: GatewayAPI, Access: Harmless, Slot: envoy.CORSFilter,
		Routes: HTTPRoute, Places: Rule | BackendRef},
	{Name: "ExternalAuth", Source: GatewayAPI, Access: Restricts, Slot: RouteSlot, Runs: &authzv3.ExtAuthz{},
		Headers: &Headers{Sets: copiedFromServer, InSlot: headerplan.OfAuthorization},
		Routes:  HTTPRoute, Places: Rule | BackendRef},

	{Name: "AccessPolicy", Source: Policy, Access: Restricts, Slot: policySlots,
		Routes: HTTPRoute | GRPCRoute, Places: Rule},

	// A RouteFilter has one member. If it has several anyway, the first row wins, so restrictions go first.
	{Name: "directResponse", Source: RouteFilter, Access: Responds, Slot: router,
		Routes: HTTPRoute | GRPCRoute, Places: Rule | BackendRef,
		IsSet:   func(s *v1alpha1.RouteFilterSpec) bool { return s.DirectResponse != nil },
		Compile: feature.Extension.DirectResponse},
	{Name: "regexRewrite", Source: RouteFilter, Access: Harmless, Slot: router,
		Routes: HTTPRoute | GRPCRoute, Places: Rule | BackendRef,
		IsSet:   func(s *v1alpha1.RouteFilterSpec) bool { return s.RegexRewrite != nil },
		Compile: feature.Extension.RegexRewrite},
	{Name: "cors", Source: RouteFilter, Access: Harmless, Slot: envoy.CORSFilter,
		Routes: HTTPRoute | GRPCRoute, Places: Rule | BackendRef,
		IsSet:   func(s *v1alpha1.RouteFilterSpec) bool { return s.CORS != nil },
		Compile: feature.Extension.CORS},
}

// copiedFromServer returns the headers that an ExternalAuth filter copies from the response of its server.
func copiedFromServer(s Spec) []string {
	if auth := s.ExternalAuth; auth != nil && auth.HTTPAuthConfig != nil {
		return auth.HTTPAuthConfig.AllowedResponseHeaders
	}
	return nil
}
