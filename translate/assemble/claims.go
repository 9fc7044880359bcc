package assemble

import (
	"reflect"
	"slices"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/restrict"
	"github.com/fleetgate/fleetgate/translate/record"
)

// An object that restricts access keeps matching its requests even if it is invalid, so that they never reach a less
// restrictive listener or route. A listener reserves its hostname, and a route reserves its matches. Some identifiers
// call such a reservation a claim. A reservation never covers more than the object would serve if it were valid.

// applies reports whether the Gateway's record has at least the given format level, so that the behavior which that
// level introduced is in force.
func (g *gateway) applies(level int) bool { return g.record.Level >= level }

// claims reports whether a listener reserves its hostname while it is invalid. At format.Claims and above, every
// listener does, because its routes may restrict access even if the listener itself does not. Below that level, only a
// listener that restricts access does. No listener reserves a hostname that its namespace may not use.
func (g *gateway) claims(l *listener) bool {
	if l.isNotAllowed() {
		return false
	}
	if g.applies(format.Claims) || l.port.clients != nil || g.servedContentOf(l.set).restrictsListener(l.Listener) {
		return true
	}
	return l.set != nil && g.live.restrictsListener(&record.Listener{})
}

// servedContentOf returns the served content of a ListenerSet, or of the Gateway if set is nil.
func (g *gateway) servedContentOf(set *listenerSet) live {
	if set == nil {
		return g.live
	}
	return set.live
}

// holdsHostname reports whether the listener keeps less specific listeners from serving its hostname.
func (l *listener) holdsHostname() bool { return l.valid() || l.claims }

func (l *listener) reservesHostOf(other *listener) bool {
	return l.claims && l.hostname == other.hostname
}

// listeners returns the listeners in the content of a Gateway or ListenerSet. d may be nil.
func (d *decoded) listeners() []record.Listener {
	if d == nil {
		return nil
	}
	return record.AsGateway(d.value).Listeners
}

// clientValidation returns a Gateway's client certificate validation for a port, or nil if there is none.
func (d *decoded) clientValidation(port int32) *record.ClientValidation {
	if d != nil {
		if r, ok := d.value.(*record.Gateway); ok {
			return validationOf(r.Frontend, port)
		}
	}
	return nil
}

// restrictsListener reports whether the content of a Gateway or ListenerSet restricts access to one of its listeners.
func (d *decoded) restrictsListener(l *record.Listener) bool {
	access, policies := accessHashAndPolicies(d)
	return l.Filters != nil || access == record.ReasonNotEnforced || d.clientValidation(l.Port) != nil ||
		slices.ContainsFunc(record.GuardsOf(policies, l.Name), (*record.Attached).Restricts) ||
		slices.ContainsFunc(l.Problems, func(p record.Problem) bool {
			// A listener with one of these problems has lost its Filters, but is still meant to restrict access.
			return p.Reason == "InvalidListenerFilter" || p.Reason == "InvalidPolicy"
		})
}

// lacksClaims reports whether the receiver, an earlier content that may be nil, might allow requests that the newest
// content restricts. For a Gateway or a ListenerSet it returns true whenever the newest content can be decoded, and
// hasStaleRestrictions then checks each listener.
func (d *decoded) lacksClaims(newest *decoded) bool {
	switch r := newest.value.(type) {
	case *record.Route:
		return d != nil && newest.err == nil && restrict.LacksRestrictions(d.route(), r)
	case *record.Gateway, *record.ListenerSet:
		return newest.err == nil
	}
	return false
}

func samePortAndHost(a, b *record.Listener) bool {
	return a.Port == b.Port && a.Hostname == b.Hostname && (a.Protocol == protocolUDP) == (b.Protocol == protocolUDP)
}

// hasStaleRestrictions reports whether the listener's Gateway or ListenerSet has a newer version that proxies have
// rejected, and that restricts the listener's requests differently.
func (g *gateway) hasStaleRestrictions(l *listener) bool {
	if want := g.live.stricter.clientValidation(l.Port); want != nil && l.Protocol == protocolHTTPS && g.live.rejected &&
		!reflect.DeepEqual(want, g.live.clientValidation(l.Port)) {
		return true
	}
	owner := g.servedContentOf(l.set)
	return owner.rejected && slices.ContainsFunc(owner.stricter.listeners(), func(m record.Listener) bool {
		guards := record.GuardsOf(policiesOf(owner.stricter), m.Name)
		return samePortAndHost(&m, l.Listener) && owner.stricter.restrictsListener(&m) &&
			(!reflect.DeepEqual(m.Filters, l.Filters) || !slices.Equal(m.Problems, l.Problems) ||
				!sameAccessPolicies(guards, record.GuardsOf(policiesOf(owner.decoded), l.Name)))
	})
}

// withClaims returns the served listeners, plus a placeholder for each listener that restricts access but exists only
// in a rejected version. The placeholder reserves the hostname.
func (l live) withClaims(served []record.Listener) []record.Listener {
	out := slices.Clip(served)
	for _, m := range l.stricter.listeners() {
		if !l.rejected || !l.stricter.restrictsListener(&m) ||
			slices.ContainsFunc(served, func(s record.Listener) bool { return samePortAndHost(&m, &s) }) {
			continue
		}
		name := m.Name
		for slices.ContainsFunc(out, func(s record.Listener) bool { return s.Name == name }) {
			name += "-new" // Listener names must be unique in the status.
		}
		out = append(out, record.Listener{Name: name, Hostname: m.Hostname, Port: m.Port, Protocol: m.Protocol,
			Filters: &record.Filters{}, Problems: []record.Problem{{Condition: "Accepted", Reason: "UnsupportedValue",
				Rule: -1, Message: "it keeps its hostname, and is not served: " + l.pending}}})
	}
	return out
}

// unservedChainName is the name of the filter chain that flushUnservedChain builds.
const unservedChainName = "#unserved"

// flushUnservedChain updates the filter chain that closes connections for the hostnames of unserved listeners. The
// chain is needed only where a less specific TLS listener would otherwise forward the connections. If the less specific
// listener is HTTPS, it responds with 421, so no such chain is needed.
func (p *port) flushUnservedChain() {
	var names []string
	if p.servedByProtocol[protocolTLS] > 0 {
		for l := range p.unservedListeners {
			if p.holder(l.hostname) == l && p.fallsBackToTLS(l.hostname) {
				names = append(names, l.hostname)
			}
		}
	}
	had := p.chains.has(unservedChainName)
	if len(names) == 0 {
		if had {
			p.chains.remove(unservedChainName)
		}
		return
	}
	slices.Sort(names)
	var b block // A chain without filters closes its connections. The hostnames are valid, so add cannot fail.
	_ = b.add([]*listenerv3.FilterChain{{Name: unservedChainName,
		FilterChainMatch: &listenerv3.FilterChainMatch{ServerNames: names}}}, nil)
	p.chains.put(unservedChainName, b)
}

func (c *portChains) has(name string) bool {
	in := c.buckets[pieceOf(name, pieces)]
	return in != nil && in.blocks[name].numChains > 0
}

// fallsBackToTLS reports whether the most specific served listener whose wildcard covers a hostname is a TLS listener.
func (p *port) fallsBackToTLS(hostname string) bool {
	for w := range coveringHostnames(hostname) {
		if l := p.holder(w); l != nil && l.served() {
			return l.Protocol == protocolTLS
		}
	}
	return false
}

// claimHostnames reserves a route's matches for each parentRef that selects no listener. It reserves them on the
// listeners that the parentRef may have meant (see fallbackListeners). It skips the listeners in bound, which already
// accept the route.
func (a *attachment) claimHostnames(k record.Key, r *record.Route, bound []*listener,
	namespaceLabels map[string]string) {
	for i := 0; a.gateway.applies(format.Claims) && i < len(a.outcomes); i++ {
		all := a.gateway.fallbackListeners(k, r, a.outcomes[i], namespaceLabels)
		if len(all) > 0 {
			a.outcomes[i].message += "; until then, the requests that it restricts are refused on the other listeners"
		}
		for _, l := range all {
			if !slices.Contains(bound, l) {
				bound = append(slices.Clip(bound), l)
				a.bind(r, l, true)
			}
		}
	}
}

// fallbackListeners returns the listeners that a parentRef may have meant if it selects no listener, for example after
// a listener was renamed. They are the listeners that would accept the route if the parentRef had no sectionName and no
// port. It returns nil for a route that does not restrict access. It also returns nil for a route without hostnames,
// which gives too little information about its intended listener.
func (g *gateway) fallbackListeners(k record.Key, r *record.Route, o outcome,
	namespaceLabels map[string]string) []*listener {
	if len(o.taken) > 0 || len(r.Hostnames) == 0 || !restrict.Any(r) {
		return nil
	}
	p := *o.parent
	p.SectionName, p.Port = "", 0
	set, _ := g.owner(k.Cluster, p)
	return matchParent(k, r, p, set, g, namespaceLabels, g.allowanceOf(k.Namespace, namespaceLabels)).taken
}

// through returns the L4 route in the form in which a binding serves it. If the binding only reserves the hostname,
// that form closes all connections.
func (s *served) through(b binding) *served {
	if !b.claims {
		return s
	}
	closed := *s
	closed.live.degraded = true
	return &closed
}
