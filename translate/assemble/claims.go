package assemble

import (
	"reflect"
	"slices"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/restrict"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Whatever restricts access claims its requests before its validity is judged, so that they never fall to a laxer
// neighbour. A listener claims its hostname, and a route the requests of its matches. A claim takes nothing that its
// object could not have if it were valid.

// applies reports whether the Gateway follows the rules that a format level introduced.
func (g *gateway) applies(level int) bool { return g.record.Level >= level }

// claims reports whether a listener keeps its hostname while it is not valid. From format.Claims on, all do, because
// the restriction may also be in their routes.
func (g *gateway) claims(l *listener) bool {
	if g.applies(format.Claims) || l.port.clients != nil || g.liveOf(l.set).restricts(l.Listener) {
		return true
	}
	return l.set != nil && g.live.restricts(&record.Listener{})
}

// liveOf returns the content of a ListenerSet, or of the Gateway if set is nil.
func (g *gateway) liveOf(set *listenerSet) live {
	if set == nil {
		return g.live
	}
	return set.live
}

// holds reports whether the listener keeps its hostname from wider ones.
func (l *listener) holds() bool { return l.valid() || l.claims }

func (l *listener) claimsHostOf(other *listener) bool {
	return l.claims && l.hostname == other.hostname
}

// listeners returns those in the content of a Gateway or ListenerSet, which may be nil.
func (d *decoded) listeners() []record.Listener {
	if d == nil {
		return nil
	}
	return record.AsGateway(d.value).Listeners
}

// validation returns what the content of a Gateway says about the clients of a port, nil = nothing.
func (d *decoded) validation(port int32) *record.ClientValidation {
	if d != nil {
		if r, ok := d.value.(*record.Gateway); ok {
			return validationOf(r.Frontend, port)
		}
	}
	return nil
}

// restricts reports whether the content of a Gateway or ListenerSet restricts access to one of its listeners.
func (d *decoded) restricts(l *record.Listener) bool {
	access, policies := protectionOf(d)
	return l.Filters != nil || access == record.ReasonNotEnforced || d.validation(l.Port) != nil ||
		slices.ContainsFunc(record.GuardsOf(policies, l.Name), (*record.Attached).Restricts) ||
		slices.ContainsFunc(l.Problems, func(p record.Problem) bool {
			return p.Reason == "InvalidListenerFilter" || p.Reason == "InvalidPolicy" // they replace its Filters
		})
}

// lacksClaims reports whether an earlier content, which may be nil, can leave requests open that the newest one
// restricts. For listeners, lags has the details.
func (d *decoded) lacksClaims(newest *decoded) bool {
	switch r := newest.value.(type) {
	case *record.Route:
		return d != nil && newest.err == nil && restrict.Lacks(d.route(), r)
	case *record.Gateway, *record.ListenerSet:
		return newest.err == nil
	}
	return false
}

func samePlace(a, b *record.Listener) bool {
	return a.Port == b.Port && a.Hostname == b.Hostname && (a.Protocol == protocolUDP) == (b.Protocol == protocolUDP)
}

// lags reports whether the newest version of a listener's owner, which is not served, restricts its requests otherwise.
func (g *gateway) lags(l *listener) bool {
	if want := g.live.stricter.validation(l.Port); want != nil && l.Protocol == protocolHTTPS && g.live.rejected &&
		!reflect.DeepEqual(want, g.live.validation(l.Port)) {
		return true
	}
	owner := g.liveOf(l.set)
	return owner.rejected && slices.ContainsFunc(owner.stricter.listeners(), func(m record.Listener) bool {
		guards := record.GuardsOf(policiesOf(owner.stricter), m.Name)
		return samePlace(&m, l.Listener) && owner.stricter.restricts(&m) &&
			(!reflect.DeepEqual(m.Filters, l.Filters) || !slices.Equal(m.Problems, l.Problems) ||
				!sameGuards(guards, record.GuardsOf(policiesOf(owner.decoded), l.Name)))
	})
}

// withClaims adds to the listeners that are served those that only a rejected version has, if they restrict access.
func (l live) withClaims(served []record.Listener) []record.Listener {
	out := slices.Clip(served)
	for _, m := range l.stricter.listeners() {
		if !l.rejected || !l.stricter.restricts(&m) ||
			slices.ContainsFunc(served, func(s record.Listener) bool { return samePlace(&m, &s) }) {
			continue
		}
		name := m.Name
		for slices.ContainsFunc(out, func(s record.Listener) bool { return s.Name == name }) {
			name += "-new" // the status has one entry for each name
		}
		out = append(out, record.Listener{Name: name, Hostname: m.Hostname, Port: m.Port, Protocol: m.Protocol,
			Filters: &record.Filters{}, Problems: []record.Problem{{Condition: "Accepted", Reason: "UnsupportedValue",
				Rule: -1, Message: "it keeps its hostname, and is not served: " + l.pending}}})
	}
	return out
}

// unservedChain is the name of the filter chain that flushUnserved makes.
const unservedChain = "#unserved"

// flushUnserved closes the connections for the hostnames of listeners that are not served, where a wider TLS listener
// would forward them. A wider HTTPS listener answers 421 instead.
func (p *port) flushUnserved() {
	var names []string
	if p.serving[protocolTLS] > 0 {
		for l := range p.unserved {
			if p.holder(l.hostname) == l && p.fallsToStream(l.hostname) {
				names = append(names, l.hostname)
			}
		}
	}
	had := p.chains.has(unservedChain)
	if len(names) == 0 {
		if had {
			p.chains.remove(unservedChain)
		}
		return
	}
	slices.Sort(names)
	var b block // a chain without filters closes its connections, and hostnames are valid
	_ = b.add([]*listenerv3.FilterChain{{Name: unservedChain,
		FilterChainMatch: &listenerv3.FilterChainMatch{ServerNames: names}}}, nil)
	p.chains.put(unservedChain, b)
}

func (c *portChains) has(name string) bool {
	in := c.buckets[pieceOf(name, pieces)]
	return in != nil && in.blocks[name].chains > 0
}

// fallsToStream reports whether the most specific served listener above a hostname is a TLS listener.
func (p *port) fallsToStream(hostname string) bool {
	for w := range wider(hostname) {
		if l := p.holder(w); l != nil && l.served() {
			return l.Protocol == protocolTLS
		}
	}
	return false
}

// claimHostnames binds the claims of a route where a parent does not accept it. bound has the listeners that do.
func (a *attachment) claimHostnames(k record.Key, r *record.Route, bound []*listener, space map[string]string) {
	for i := 0; a.gateway.applies(format.Claims) && i < len(a.outcomes); i++ {
		all := a.gateway.astray(k, r, a.outcomes[i], space)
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

// astray returns the listeners that a parentRef may be meant for if it leads to none, as after a listener was renamed:
// those that would accept the route without its sectionName and port. It returns none for a route that does not
// restrict access, or that has no hostnames and so says too little about its listener.
func (g *gateway) astray(k record.Key, r *record.Route, o outcome, space map[string]string) []*listener {
	if len(o.taken) > 0 || len(r.Hostnames) == 0 || !restrict.Any(r) {
		return nil
	}
	p := *o.parent
	p.SectionName, p.Port = "", 0
	set, _ := g.owner(k.Cluster, p)
	all, _, _ := matchParent(k, r, p, set, g, space)
	return all
}

// claimOnly returns the Envoy route of a match's claim, and false if it has none.
func claimOnly(m *record.Match) ([]byte, bool) {
	if !restrict.Restricts(m) {
		return nil, false
	}
	return restrict.Close(m).Bytes, true
}

// through returns the route as a binding to a stream serves it.
func (s *served) through(b binding) *served {
	if !b.claims {
		return s
	}
	closed := *s
	closed.live.degraded = true
	return &closed
}
