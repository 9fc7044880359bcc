package assemble

import (
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// routeRedirect is the field number of envoy.config.route.v3.Route.redirect.
const routeRedirect = 3

// redirectFirst returns the Envoy route of a rule on a listener. If the listener is plaintext, and the rule only leads
// to the same path over HTTPS, it skips the AccessPolicies that would ask for credentials in clear text. Those of a
// listener with filters of its own stay, because a filter may choose another route after them.
func (g *gateway) redirectFirst(l *listener, r *record.Route, rule int, b []byte) []byte {
	ofListener, ofRule := l.loginsInClear(r, rule)
	if !ofListener && !ofRule || !g.applies(format.RedirectFirst) {
		return b
	}
	route := upgradeToHTTPS(b)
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

// loginsInClear reports whether a plaintext listener has a login that a route can skip, and whether a rule has one.
func (l *listener) loginsInClear(r *record.Route, rule int) (ofListener, ofRule bool) {
	if l.Protocol != protocolHTTP {
		return false, false
	}
	return l.guard != nil && !l.guard.reroutes && slices.ContainsFunc(l.guard.policies.access, authenticates),
		slices.ContainsFunc(r.Policies, func(a record.Attached) bool {
			return authenticates(&a) && slices.Contains(a.Rules, rule)
		})
}

func authenticates(a *record.Attached) bool { return a.Guard != nil && a.Guard.Authenticates }

// upgradeToHTTPS decodes an Envoy route that redirects to the same path over HTTPS. It returns nil for any other.
func upgradeToHTTPS(b []byte) *routev3.Route {
	for number := range fieldsOf(b) {
		if route := new(routev3.Route); number == routeRedirect && proto.Unmarshal(b, route) == nil &&
			route.GetRedirect().GetSchemeRedirect() == "https" && route.GetRedirect().GetPathRewriteSpecifier() == nil {
			return route
		}
	}
	return nil
}
