package assemble

import (
	"iter"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/smallset"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// port holds the listeners of a Gateway and its ListenerSets that share a socket. It indexes them by hostname, so that
// the cost of updating one listener does not depend on the number of listeners.
type port struct {
	name    string // name of the Envoy listener
	number  int32
	udp     bool
	clients *clients // client certificate validation; nil if there is none

	byHost map[string][]*listener // all listeners, by hostname
	// maps a wildcard, or "" for any host, to the more specific listener hostnames that it covers
	coveredHosts smallset.Index[string, string]
	// highestPrecedenceListener is the listener with the highest precedence among those that are valid on their own and
	// have no conflict. It decides the port's protocol, unless electedProtocolFamily is set.
	highestPrecedenceListener *listener
	// electedProtocolFamily is the protocol family that the port gets if its listeners ask for conflicting families:
	// see election.go. If it is empty, the listener with the highest precedence decides.
	electedProtocolFamily string
	protocolUsage         protocolCounts
	unservedListeners     map[*listener]struct{} // listeners that are not served, but may still reserve their hostname
	// numWrongProtocol counts the listeners whose protocol family is not the elected one.
	numWrongProtocol int
	kinds            map[string]int // number of eligible listeners, by protocol family
	servedByProtocol map[string]int // number of served listeners, by protocol
	forwarding       int
	guarded          int // number of plaintext listeners with filters or policies of their own

	shared     []*config // RouteConfigurations of the plaintext listeners
	directory  hostnameDirectory
	chains     portChains
	quicChains portChains // chains of the listeners that have HTTP/3
	http3      http3Support
}

func (g *gateway) portOf(s *State, l *listener) *port {
	name := l.socket(g.fleet)
	p := g.ports[name]
	if p == nil {
		p = &port{name: name, number: l.Port, udp: l.Protocol == protocolUDP, clients: s.clientsOf(g, l.Port),
			byHost: map[string][]*listener{}, coveredHosts: smallset.Index[string, string]{}, kinds: map[string]int{},
			servedByProtocol: map[string]int{}, unservedListeners: map[*listener]struct{}{},
			electedProtocolFamily: g.elected[name]}
		p.directory.name = resource.DirectoryName(name)
		g.ports[name] = p
	}
	return p
}

// addListener adds a listener that has been validated.
func (p *port) addListener(l *listener) {
	if len(p.byHost[l.hostname]) == 0 {
		for w := range coveringHostnames(l.hostname) {
			p.coveredHosts.Add(w, l.hostname)
		}
	}
	p.byHost[l.hostname] = append(p.byHost[l.hostname], l)
	if l.contends && (p.highestPrecedenceListener == nil || comparePrecedence(l, p.highestPrecedenceListener) < 0) {
		p.highestPrecedenceListener = l
	}
	if !l.served() && l.holdsHostname() {
		p.unservedListeners[l] = struct{}{}
	}
	p.adjustCounts(l, 1)
}

// removeListener undoes addListener. If the listener was p.first, p.first is nil until the caller recomputes it.
func (p *port) removeListener(l *listener) {
	p.byHost[l.hostname] = slices.DeleteFunc(p.byHost[l.hostname], func(m *listener) bool { return m == l })
	if len(p.byHost[l.hostname]) == 0 {
		delete(p.byHost, l.hostname)
		for w := range coveringHostnames(l.hostname) {
			p.coveredHosts.Remove(w, l.hostname)
		}
	}
	if p.highestPrecedenceListener == l {
		p.highestPrecedenceListener = nil
	}
	delete(p.unservedListeners, l)
	p.adjustCounts(l, -1)
}

func (p *port) adjustCounts(l *listener, delta int) {
	p.protocolUsage.adjustForListener(l, delta)
	if l.outvoted {
		p.numWrongProtocol += delta
	}
	if l.eligible {
		tally(p.kinds, l.protocolFamily(), delta)
	}
	if l.served() {
		tally(p.servedByProtocol, l.Protocol, delta)
	}
	if l.forwards() {
		p.forwarding += delta
	}
	if l.guard != nil && !l.inherits && l.Protocol == protocolHTTP {
		p.guarded += delta
	}
}

// tally adjusts the count of a key, and deletes the entry if the count becomes zero.
func tally[K comparable](counts map[K]int, k K, delta int) {
	counts[k] += delta
	if counts[k] == 0 {
		delete(counts, k)
	}
}

// served reports whether Envoy listens on the port.
func (p *port) served() bool { return len(p.servedByProtocol) > 0 }

// hasMixedProtocols reports whether the port has listeners of several protocol families, which cannot share a port
// whatever their hostnames are.
func (p *port) hasMixedProtocols() bool { return len(p.kinds) > 1 }

// coveringHostnames returns the wildcards that cover a hostname, the most specific first. The last is "", which matches
// any host.
func coveringHostnames(hostname string) iter.Seq[string] {
	return func(yield func(string) bool) {
		if hostname == "" {
			return
		}
		for rest := strings.TrimPrefix(hostname, "*."); ; {
			_, parent, found := strings.Cut(rest, ".")
			if !found {
				yield("")
				return
			}
			rest = parent
			if !yield("*." + parent) {
				return
			}
		}
	}
}

// holder returns the listener that has exactly this hostname and is valid. Failing that, it returns the invalid
// listener with the highest precedence that reserves the hostname, or nil. Reserving a hostname keeps its requests from
// less specific listeners. The empty hostname (any host) has no less specific listener, so its reservations are
// ignored.
func (p *port) holder(hostname string) (out *listener) {
	for _, l := range p.byHost[hostname] {
		if l.valid() {
			return l
		}
		if l.claims && hostname != "" && (out == nil || comparePrecedence(l, out) < 0) {
			out = l
		}
	}
	return out
}

// owner returns the listener that holds the most specific hostname that covers a host, or nil if there is none.
func (p *port) owner(host string) *listener {
	if l := p.holder(host); l != nil {
		return l
	}
	for w := range coveringHostnames(host) {
		if l := p.holder(w); l != nil {
			return l
		}
	}
	return nil
}

// ownedByOther reports whether a host belongs to a listener on the same port that is more specific than the receiver
// (listener isolation). The receiver must be served and cover the host. The more specific listener need not be served.
func (l *listener) ownedByOther(host string) bool {
	if l.port.coveredHosts[l.hostname].Len() == 0 {
		return false
	}
	owner := l.port.owner(host)
	return owner != nil && moreSpecific(owner.hostname, l.hostname)
}

// hasHTTPSListener reports whether an HTTPS listener has exactly this hostname.
func (p *port) hasHTTPSListener(hostname string) bool {
	return slices.ContainsFunc(p.byHost[hostname], (*listener).mayOverlap)
}

func (l *listener) mayOverlap() bool { return l.Protocol == protocolHTTPS && !l.isNotAllowed() }

// overlaps reports whether the hostname of an HTTPS listener overlaps with the hostname of another HTTPS listener on
// its port. A client may then reuse a connection for a host of the other listener, and gets 421.
func (l *listener) overlaps() bool {
	if !l.mayOverlap() {
		return false
	}
	p := l.port
	if slices.ContainsFunc(p.byHost[l.hostname], func(m *listener) bool { return m != l && m.mayOverlap() }) {
		return true
	}
	for _, hostnames := range []iter.Seq[string]{coveringHostnames(l.hostname), p.coveredHosts[l.hostname].All()} {
		for h := range hostnames {
			if p.hasHTTPSListener(h) {
				return true
			}
		}
	}
	return false
}
