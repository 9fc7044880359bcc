package filterkind

import (
	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/feature"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
)

// table has a row for each kind of filter. ExtensionRef has no row, because its kind depends on the referenced object.
var table = []Kind{
	{Name: "RequestHeaderModifier", Source: GatewayAPI, Access: Harmless, Slot: routerSlot,
		Routes: HTTPRoute | GRPCRoute, Places: Rule | BackendRef},
	{Name: "ResponseHeaderModifier", Source: GatewayAPI, Access: Harmless, Slot: envoy.HeadersFilter,
		Routes: HTTPRoute | GRPCRoute, Places: Rule | BackendRef},
	{Name: "RequestRedirect", Source: GatewayAPI, Access: Harmless, Slot: envoy.LocationFilter,
		Routes: HTTPRoute, Places: Rule | BackendRef},
	{Name: "URLRewrite", Source: GatewayAPI, Access: Harmless, Slot: routerSlot,
		Routes: HTTPRoute, Places: Rule | BackendRef},
	{Name: "RequestMirror", Source: GatewayAPI, Access: Harmless, Slot: routerSlot,
		Routes: HTTPRoute | GRPCRoute, Places: Rule | BackendRef},
	{Name: "CORS", Source: GatewayAPI, Access: Harmless, Slot: envoy.CORSFilter,
		Routes: HTTPRoute, Places: Rule | BackendRef},
	{Name: "ExternalAuth", Source: GatewayAPI, Access: Restricts, Slot: RouteSlot, Runs: &authzv3.ExtAuthz{},
		Headers: &Headers{Sets: externalAuthHeaders, InSlot: headerplan.ExternalAuthCheck},
		Routes:  HTTPRoute, Places: Rule | BackendRef},

	{Name: "AccessPolicy", Source: Policy, Access: Restricts, Slot: policySlots,
		Routes: HTTPRoute | GRPCRoute, Places: Rule},

	// A RouteFilter should set only one field. If it sets several, the first row wins, so restricting filters go first.
	{Name: "directResponse", Source: RouteFilter, Access: Responds, Slot: routerSlot,
		Routes: HTTPRoute | GRPCRoute, Places: Rule | BackendRef,
		IsSet:   func(s *v1alpha1.RouteFilterSpec) bool { return s.DirectResponse != nil },
		Compile: feature.Extension.DirectResponse},
	{Name: "regexRewrite", Source: RouteFilter, Access: Harmless, Slot: routerSlot,
		Routes: HTTPRoute | GRPCRoute, Places: Rule | BackendRef,
		IsSet:   func(s *v1alpha1.RouteFilterSpec) bool { return s.RegexRewrite != nil },
		Compile: feature.Extension.RegexRewrite},
	{Name: "cors", Source: RouteFilter, Access: Harmless, Slot: envoy.CORSFilter,
		Routes: HTTPRoute | GRPCRoute, Places: Rule | BackendRef,
		IsSet:   func(s *v1alpha1.RouteFilterSpec) bool { return s.CORS != nil },
		Compile: feature.Extension.CORS},
}

// externalAuthHeaders returns the headers that an ExternalAuth filter copies from the authorization server's response.
func externalAuthHeaders(s Spec) []string {
	if auth := s.ExternalAuth; auth != nil && auth.HTTPAuthConfig != nil {
		return auth.HTTPAuthConfig.AllowedResponseHeaders
	}
	return nil
}
