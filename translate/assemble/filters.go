package assemble

import (
	"fmt"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
	"github.com/fleetgate/fleetgate/translate/record"
)

// listenerFilters holds the filters (GEP-5224) and the policies of a listener, which run before the routes of its
// hosts. Adding or changing them does not change the Envoy listener, because they are part of its RouteConfiguration
// (see envoy.ListenerSlots), so no connection is drained.
type listenerFilters struct {
	policies listenerPolicies
	passed   inheritance // to each route
	filters  envoy.Filters
	owners   [2]ownerChecks     // the Gateway's, if the listener is of a ListenerSet, and those of its own object
	checks   []headerplan.Check // of both owners
	refs     []record.Key       // the backends and credentials that they use
	reroutes bool               // the listener has filters of its own, which may change the route
	closed   bool               // some filter cannot run: requests answer 500, whatever the routes say
	crowded  bool               // the policies that only report are left out, for lack of slots
	problems []record.Problem
}

func (g *listenerFilters) close(why record.Problem) {
	g.closed, g.problems = true, append(g.problems, why)
}

// runs returns the filters that Envoy runs, nil = none.
func (g *listenerFilters) runs() envoy.Filters {
	if g == nil || g.closed {
		return nil
	}
	return g.filters
}

// uses returns the records of a kind that the filters refer to.
func (g *listenerFilters) uses(kind record.Kind) []record.Key {
	if g == nil {
		return nil
	}
	return ofKind(g.refs, kind)
}

// setFilters sets the filters of a listener, if it has any. If a filter has a problem, the listener reports it, but
// keeps its connections and its hosts: otherwise another listener, without filters, might get the requests for these
// hosts.
func (l *listener) setFilters(s *State, g *gateway) {
	policies := g.policiesFor(l)
	switch {
	case l.Protocol == protocolEastWest:
	case l.streams():
		l.guard = g.addressing.closeListener(policies.forStreams(l.Protocol))
	case l.Filters == nil && policies.equal(g.policiesFor(nil)):
		l.guard, l.inherits = g.inherited, true
	default:
		l.guard = g.addressing.closeListener(policies.filters(l.Filters))
	}
	if l.guard != nil {
		l.notes = append(l.notes, l.guard.problems...)
	}
	if l.Filters == nil || l.guard == nil {
		return
	}
	l.notes = append(l.notes, l.Filters.Problems...)
	for i, f := range l.Filters.Run {
		if _, there := g.cluster(s)(f.Backend); there {
			continue
		}
		l.guard.closed = true
		if b := liveAs[record.Backend](s.entries[f.Backend].forFleet(g.fleet)); b != nil {
			l.notes = append(l.notes, g.unusable(i, f.Backend, b))
		}
	}
}

// unusable returns the problem of a filter whose backend exists but is not served, which is known only from the
// backend's record.
func (g *gateway) unusable(filter int, k record.Key, b *record.Backend) record.Problem {
	why := whyUnserved(k, b)
	if g.refusesHostname(k, b) {
		why = g.hostnameRefusal(k).Message
	}
	return causedByBackend(record.Problem{
		Condition: string(gatewayv1.ListenerConditionResolvedRefs), Reason: "InvalidListenerFilterRef", Rule: -1,
		Message: fmt.Sprintf("filters.requests[%d]: %s", filter, why),
	}, b)
}

// whyUnserved returns why a backend has no cluster.
func whyUnserved(k record.Key, b *record.Backend) string {
	if b.Problem != nil {
		return b.Problem.Message
	}
	return fmt.Sprintf("backend %s of %s is not served; see its policies", k.Name, k.Namespace)
}

// guardOf returns a function that returns the filters of a domain in the configuration of a listener, nil = none. On a
// plaintext port, these are the filters of the most specific listener that covers the domain, or else the Gateway's. On
// an HTTPS port, TLS has already selected the listener, so they are the listener's own, except for hosts of other
// listeners, which answer 421.
func (g *gateway) guardOf(l *listener) func(domain string) *listenerFilters {
	return func(domain string) *listenerFilters {
		owner := l.port.owner(anyHost(domain))
		switch {
		case l.Protocol == protocolHTTPS && (owner == nil || owner == l):
			return l.guard
		case l.Protocol == protocolHTTPS:
			return nil
		case owner == nil || !owner.served():
			return g.inherited
		}
		return owner.guard
	}
}

// protect makes the configuration of a listener run the listener's filters, and those of the neighbours that share the
// configuration. The listener's own filters are set for the whole configuration, because Envoy instantiates filters
// once for each place where they appear; hosts of neighbours override them.
func (c *config) protect(l *listener) {
	sharing := []*listener{l}
	if l.Protocol == protocolHTTP && l.port.guarded > 0 {
		sharing = []*listener{{verdict: verdict{guard: c.gateway.inherited, inherits: true}}}
		for hostname := range l.port.byHost {
			sharing = append(sharing, l.port.holder(hostname))
		}
	}
	for _, m := range sharing {
		if m == nil || m.guard == nil || !m.served() {
			continue
		}
		c.guard, c.guardOf, c.gateway.filtered = l.guard, c.gateway.guardOf(l), true
		if m.set != nil && !m.inherits {
			c.own(m.set.part, m.set.live)
		}
		if m.guard.closed {
			continue
		}
		for _, backend := range m.guard.uses(record.KindBackend) {
			c.use(backend)
			c.markUse(backend)
		}
	}
}

// guards sets the filters of a host if they differ from those of its configuration. The directory answers for other
// listeners, so no filter runs before it.
func (c *config) guards(h *host) {
	if c.guardOf == nil {
		return
	}
	if h.guard, h.filters = nil, nil; h.detour == nil {
		h.guard = c.guardOf(h.domain)
	}
	h.filters = h.guard.runs().OfHost(c.guard.runs())
}

// filterBackends returns the backends of the filters of some listeners.
func filterBackends(listeners []*listener) (out []record.Key) {
	for _, l := range listeners {
		out = append(out, l.guard.uses(record.KindBackend)...)
	}
	return out
}

// mayChangeRoute reports whether a request may get another route after Envoy has decided which filters run.
func (g *listenerFilters) mayChangeRoute() bool {
	return g != nil && (g.reroutes || g.policies.modelBody > 0)
}
