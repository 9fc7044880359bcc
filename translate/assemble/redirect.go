package assemble

import (
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// routeRedirectField is the field number of envoy.config.route.v3.Route.redirect.
const routeRedirectField = 3

// redirectFirst returns the Envoy route of a rule on a listener. If the listener is plaintext and the rule only
// redirects to the same path over HTTPS, the route skips the AccessPolicies that would ask for credentials in clear
// text. It does not skip the policies of a listener that has filters of its own, because a filter may choose another
// route after the policies have run.
func (g *gateway) redirectFirst(l *listener, r *record.Route, rule int, b []byte) []byte {
	ofListener, ofRule := l.plaintextAuth(r, rule)
	if !ofListener && !ofRule || !g.applies(format.RedirectFirst) {
		return b
	}
	route := decodeHTTPSRedirect(b)
	if route == nil {
		return b
	}
	for i := envoy.SlotsBeforeCORS; ofListener && i < envoy.ListenerSlots; i++ {
		if l.guard.filters[envoy.ListenerSlot(i)] != nil {
			envoy.Skip(route, envoy.ListenerSlot(i))
		}
	}
	steps, _ := r.StepsOf(rule)
	for i := 0; ofRule && i < steps; i++ {
		envoy.Skip(route, envoy.RouteSlot(i))
	}
	if changed, err := (proto.MarshalOptions{Deterministic: true}).Marshal(route); err == nil {
		return changed
	}
	return b
}

// plaintextAuth reports whether a plaintext listener has authentication that a route can skip, and whether a rule on
// that listener has authentication.
func (l *listener) plaintextAuth(r *record.Route, rule int) (ofListener, ofRule bool) {
	if l.Protocol != protocolHTTP {
		return false, false
	}
	return l.guard != nil && !l.guard.reroutes && slices.ContainsFunc(l.guard.policies.access, authenticates),
		slices.ContainsFunc(r.Policies, func(a record.Attached) bool {
			return authenticates(&a) && slices.Contains(a.Rules, rule)
		})
}

func authenticates(a *record.Attached) bool { return a.Guard != nil && a.Guard.Authenticates }

// decodeHTTPSRedirect decodes an Envoy route that redirects to the same path over HTTPS. It returns nil for any other
// route.
func decodeHTTPSRedirect(b []byte) *routev3.Route {
	for number := range fieldsOf(b) {
		if route := new(routev3.Route); number == routeRedirectField && proto.Unmarshal(b, route) == nil &&
			route.GetRedirect().GetSchemeRedirect() == "https" && route.GetRedirect().GetPathRewriteSpecifier() == nil {
			return route
		}
	}
	return nil
}
