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
	{Name: "RequestHeaderModifier", Source: GatewayAPI, Access: DoesNotRestrict, Slot: routerSlot,
		AllowedRoutes: HTTPRoute | GRPCRoute, AllowedPositions: Rule | BackendRef},
	{Name: "ResponseHeaderModifier", Source: GatewayAPI, Access: DoesNotRestrict, Slot: envoy.HeadersFilter,
		AllowedRoutes: HTTPRoute | GRPCRoute, AllowedPositions: Rule | BackendRef},
	{Name: "RequestRedirect", Source: GatewayAPI, Access: DoesNotRestrict, Slot: envoy.LocationFilter,
		AllowedRoutes: HTTPRoute, AllowedPositions: Rule | BackendRef},
	{Name: "URLRewrite", Source: GatewayAPI, Access: DoesNotRestrict, Slot: routerSlot,
		AllowedRoutes: HTTPRoute, AllowedPositions: Rule | BackendRef},
	{Name: "RequestMirror", Source: GatewayAPI, Access: DoesNotRestrict, Slot: routerSlot,
		AllowedRoutes: HTTPRoute | GRPCRoute, AllowedPositions: Rule | BackendRef},
	{Name: "CORS", Source: GatewayAPI, Access: DoesNotRestrict, Slot: envoy.CORSFilter,
		AllowedRoutes: HTTPRoute, AllowedPositions: Rule | BackendRef},
	{Name: "ExternalAuth", Source: GatewayAPI, Access: Restricts, Slot: RouteSlot, EnvoyConfigType: &authzv3.ExtAuthz{},
		Headers:       &Headers{HeadersSetBySpec: externalAuthHeaders, CheckFromSlot: headerplan.ExternalAuthCheck},
		AllowedRoutes: HTTPRoute, AllowedPositions: Rule | BackendRef},

	{Name: "AccessPolicy", Source: Policy, Access: Restricts, Slot: policySlots,
		AllowedRoutes: HTTPRoute | GRPCRoute, AllowedPositions: Rule},

	// A RouteFilter should set only one field. If it sets several, the first row wins, so restricting filters go first.
	{Name: "directResponse", Source: RouteFilter, Access: Responds, Slot: routerSlot,
		AllowedRoutes: HTTPRoute | GRPCRoute, AllowedPositions: Rule | BackendRef,
		IsSet:   func(s *v1alpha1.RouteFilterSpec) bool { return s.DirectResponse != nil },
		Compile: feature.RouteFilterCompiler.DirectResponse},
	{Name: "regexRewrite", Source: RouteFilter, Access: DoesNotRestrict, Slot: routerSlot,
		AllowedRoutes: HTTPRoute | GRPCRoute, AllowedPositions: Rule | BackendRef,
		IsSet:   func(s *v1alpha1.RouteFilterSpec) bool { return s.RegexRewrite != nil },
		Compile: feature.RouteFilterCompiler.RegexRewrite},
	{Name: "cors", Source: RouteFilter, Access: DoesNotRestrict, Slot: envoy.CORSFilter,
		AllowedRoutes: HTTPRoute | GRPCRoute, AllowedPositions: Rule | BackendRef,
		IsSet:   func(s *v1alpha1.RouteFilterSpec) bool { return s.CORS != nil },
		Compile: feature.RouteFilterCompiler.CORS},
	{Name: "externalProcessor", Source: RouteFilter, Access: DoesNotRestrict, Slot: envoy.ProcessorSlot,
		AllowedRoutes: HTTPRoute | GRPCRoute, AllowedPositions: Rule,
		IsSet:   func(s *v1alpha1.RouteFilterSpec) bool { return s.ExternalProcessor != nil },
		Compile: feature.RouteFilterCompiler.ExternalProcessor},
}

// externalAuthHeaders returns the headers that an ExternalAuth filter copies from the authorization server's response.
func externalAuthHeaders(s Spec) []string {
	if auth := s.ExternalAuth; auth != nil && auth.HTTPAuthConfig != nil {
		return auth.HTTPAuthConfig.AllowedResponseHeaders
	}
	return nil
}
