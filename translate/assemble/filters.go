package assemble

import (
	"bytes"
	"fmt"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
)

// listenerFilters holds the filters of a listener (GEP-5224), which run before the routes of its hosts. Adding or
// changing them does not change the Envoy listener, because they are part of its RouteConfiguration (see
// envoy.ListenerSlots), so no connection is drained.
type listenerFilters struct {
	filters [][]byte
	closed  bool // some filter cannot run: requests answer 500, whatever the routes say
}

// runs returns the filters that Envoy runs, nil = none.
func (g *listenerFilters) runs() [][]byte {
	if g == nil || g.closed {
		return nil
	}
	return g.filters
}

// setFilters sets the filters of a listener, if it has any. If a filter has a problem, the listener reports it, but
// keeps its connections and its hosts: otherwise another listener, without filters, might get the requests for these
// hosts.
func (l *listener) setFilters(s *State, fleet string) {
	if l.Filters == nil {
		return
	}
	l.guard = &listenerFilters{closed: len(l.Filters.Run) == 0}
	l.notes = append(l.notes, l.Filters.Problems...)
	for i, f := range l.Filters.Run {
		l.guard.filters = append(l.guard.filters, f.Config)
		if _, there := s.cluster(fleet)(f.Backend); there {
			continue
		}
		l.guard.closed = true
		if b := liveAs[record.Backend](s.entries[f.Backend].forFleet(fleet)); b != nil {
			l.notes = append(l.notes, unusable(i, f.Backend, b))
		}
	}
}

// unusable returns the problem of a filter whose backend exists but is not served, which is known only from the
// backend's record.
func unusable(filter int, k record.Key, b *record.Backend) record.Problem {
	return record.Problem{
		Condition: string(gatewayv1.ListenerConditionResolvedRefs), Reason: "InvalidListenerFilterRef", Rule: -1,
		Message: fmt.Sprintf("filters.requests[%d]: %s", filter, whyUnserved(k, b)),
	}
}

// whyUnserved returns why a backend has no cluster.
func whyUnserved(k record.Key, b *record.Backend) string {
	if b.Problem != nil {
		return b.Problem.Message
	}
	return fmt.Sprintf("backend %s of %s is not served; see its policies", k.Name, k.Namespace)
}

// guardOf returns a function that returns the filters of a domain in the configuration of a listener, nil = none. On a
// plaintext port, these are the filters of the most specific listener that covers the domain. On an HTTPS port, TLS has
// already selected the listener, so they are the listener's own, except for hosts of other listeners, which answer 421.
func guardOf(l *listener) func(domain string) *listenerFilters {
	return func(domain string) *listenerFilters {
		owner := l.port.owner(anyHost(domain))
		if l.Protocol == protocolHTTPS && (owner == nil || owner == l) {
			return l.guard
		}
		if owner == nil || l.Protocol == protocolHTTPS {
			return nil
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
		sharing = nil
		for hostname := range l.port.byHost {
			sharing = append(sharing, l.port.holder(hostname))
		}
	}
	for _, m := range sharing {
		if m == nil || m.guard == nil {
			continue
		}
		c.guard, c.guardOf = l.guard, guardOf(l)
		if m.set != nil {
			c.own(m.set.part, m.set.live)
		}
		if m.guard.closed {
			continue
		}
		for _, f := range m.Filters.Run {
			c.use(f.Backend)
			c.markUse(f.Backend)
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
	if own, shared := h.guard.runs(), c.guard.runs(); !slices.EqualFunc(own, shared, bytes.Equal) {
		h.filters = envoy.HostFilters(own, shared)
	}
}

// filterBackends returns the backends of the filters of some listeners.
func filterBackends(listeners []*listener) (out []record.Key) {
	for _, l := range listeners {
		if l.Filters != nil {
			for _, f := range l.Filters.Run {
				out = append(out, f.Backend)
			}
		}
	}
	return out
}
