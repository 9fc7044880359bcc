package assemble

import (
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/httpfilter"
	"github.com/fleetgate/fleetgate/translate/record"
)

func (d draft) redirectsBeforeLogin() bool {
	if !d.Redirects || !d.gateway.applies(format.RedirectFirst) {
		return false
	}
	ofListener, ofRule := d.listener.hasPlaintextAuth(d.served.route, d.rule)
	return ofListener || ofRule
}

// redirectFirst adapts a redirect to a plaintext listener. If the rule only redirects to the same path over HTTPS, the
// route skips the AccessPolicies that would ask for credentials in clear text, and all checks of the rule. There is one
// exception: a listener with filters of its own still runs its policies, because such a filter may choose another route
// after the policies were skipped.
func (d draft) redirectFirst(route *routev3.Route) (bool, error) {
	if !d.RedirectsToHTTPS() {
		return false, nil
	}
	ofListener, _ := d.listener.hasPlaintextAuth(d.served.route, d.rule)
	for i := envoy.SlotsBeforeCORS; ofListener && i < envoy.ListenerSlots; i++ {
		if d.guard.filters[envoy.ListenerSlot(i)] != nil {
			envoy.Skip(route, envoy.ListenerSlot(i))
		}
	}
	// A server could read the credentials of a request that has skipped the listener's policies, or answer it.
	for slot := range route.TypedPerFilterConfig {
		if _, f := httpfilter.Find(slot); f.Has(httpfilter.OfRoutes | httpfilter.CallsServer) {
			envoy.Skip(route, slot)
		}
	}
	return true, nil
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
