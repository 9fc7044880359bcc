package assemble

import (
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/httpfilter"
	"github.com/fleetgate/fleetgate/translate/record"
)

// routeRedirectField is the field number of envoy.config.route.v3.Route.redirect.
const routeRedirectField = 3

// redirectFirst adapts a rule's marshalled Envoy route to a listener. If the listener is plaintext and the rule only
// redirects to the same path over HTTPS, the returned route skips the AccessPolicies that would ask for credentials in
// clear text, and all checks of the rule. There is one exception: a listener with filters of its own still runs
// its policies, because such a filter may choose another route after the policies were skipped.
func (g *gateway) redirectFirst(l *listener, r *record.Route, rule int, b []byte) []byte {
	ofListener, ofRule := l.hasPlaintextAuth(r, rule)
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
	// A server could read the credentials of a request that has skipped the listener's policies, or answer it.
	for slot := range route.TypedPerFilterConfig {
		if _, f := httpfilter.Find(slot); f.Has(httpfilter.OfRoutes | httpfilter.CallsServer) {
			envoy.Skip(route, slot)
		}
	}
	if changed, err := (proto.MarshalOptions{Deterministic: true}).Marshal(route); err == nil {
		return changed
	}
	return b
}

// hasPlaintextAuth reports whether a plaintext listener has authentication that a route can skip (ofListener), and
// whether the given rule has authentication (ofRule). Both are false for any other listener.
func (l *listener) hasPlaintextAuth(r *record.Route, rule int) (ofListener, ofRule bool) {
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
