package assemble

import (
	"iter"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/smallset"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// port holds the listeners of a Gateway and its ListenerSets that share a socket. It finds the neighbours of a listener
// by hostname, so that the cost of a listener does not depend on the number of the others.
type port struct {
	name    string // name of the Envoy listener
	number  int32
	udp     bool
	clients *clients // validation of client certificates, nil = none

	byHost map[string][]*listener         // all listeners
	below  smallset.Index[string, string] // by wildcard or "": the other hostnames that it covers
	first  *listener                      // the first contending listener, which decides the port's protocol
	// elected is the kind of listener that the port is for, "" = that of the first one: see election.go.
	elected  string
	ballot   ballot
	unserved map[*listener]struct{} // listeners that may hold a hostname, but are not served
	// The next five fields count listeners.
	outvoted   int
	kinds      map[string]int // eligible listeners, by kind
	serving    map[string]int // served listeners, by protocol
	forwarding int
	guarded    int // plaintext listeners with filters or policies of their own

	shared    []*config // RouteConfigurations of the plaintext listeners
	directory directory
	chains    portChains
	quic      portChains // chains of the listeners that have HTTP/3
	http3     http3Verdict
}

func (g *gateway) portOf(s *State, l *listener) *port {
	name := l.socket(g.fleet)
	p := g.ports[name]
	if p == nil {
		p = &port{name: name, number: l.Port, udp: l.Protocol == protocolUDP, clients: s.clientsOf(g, l.Port),
			byHost: map[string][]*listener{}, below: smallset.Index[string, string]{}, kinds: map[string]int{},
			serving: map[string]int{}, unserved: map[*listener]struct{}{}, elected: g.elected[name]}
		p.directory.name = resource.DirectoryName(name)
		g.ports[name] = p
	}
	return p
}

// enter adds a listener that has been judged.
func (p *port) enter(l *listener) {
	if len(p.byHost[l.hostname]) == 0 {
		for w := range wider(l.hostname) {
			p.below.Add(w, l.hostname)
		}
	}
	p.byHost[l.hostname] = append(p.byHost[l.hostname], l)
	if l.contends && (p.first == nil || comparePrecedence(l, p.first) < 0) {
		p.first = l
	}
	if !l.served() && l.holds() {
		p.unserved[l] = struct{}{}
	}
	p.count(l, 1)
}

// leave undoes enter. If the listener was the first, the port has none until the caller finds it.
func (p *port) leave(l *listener) {
	p.byHost[l.hostname] = slices.DeleteFunc(p.byHost[l.hostname], func(m *listener) bool { return m == l })
	if len(p.byHost[l.hostname]) == 0 {
		delete(p.byHost, l.hostname)
		for w := range wider(l.hostname) {
			p.below.Remove(w, l.hostname)
		}
	}
	if p.first == l {
		p.first = nil
	}
	delete(p.unserved, l)
	p.count(l, -1)
}

func (p *port) count(l *listener, more int) {
	p.ballot.count(l, more)
	if l.outvoted {
		p.outvoted += more
	}
	if l.eligible {
		tally(p.kinds, l.kind(), more)
	}
	if l.served() {
		tally(p.serving, l.Protocol, more)
	}
	if l.forwards() {
		p.forwarding += more
	}
	if l.guard != nil && !l.inherits && l.Protocol == protocolHTTP {
		p.guarded += more
	}
}

// tally adds to a count, and keeps no count of zero.
func tally[K comparable](counts map[K]int, k K, more int) {
	counts[k] += more
	if counts[k] == 0 {
		delete(counts, k)
	}
}

// served reports whether Envoy listens on the port.
func (p *port) served() bool { return len(p.serving) > 0 }

// mixed reports whether some listeners of the port cannot share it with others, whatever their hostnames are.
func (p *port) mixed() bool { return len(p.kinds) > 1 }

// wider returns the other hostnames that cover one, the most specific first.
func wider(hostname string) iter.Seq[string] {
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

// holder returns the listener that has exactly this hostname: the valid one, or else the first that claims it; nil =
// none. A claim on all hosts is left out, because no wider listener could take them.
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

// owner returns the most specific holder that covers a host, nil = none.
func (p *port) owner(host string) *listener {
	if l := p.holder(host); l != nil {
		return l
	}
	for w := range wider(host) {
		if l := p.holder(w); l != nil {
			return l
		}
	}
	return nil
}

// ownedByOther reports whether a host that a served listener covers belongs to a more specific listener of the same
// port (listener isolation). That one need not be served.
func (l *listener) ownedByOther(host string) bool {
	if l.port.below[l.hostname].Len() == 0 {
		return false
	}
	owner := l.port.owner(host)
	return owner != nil && moreSpecific(owner.hostname, l.hostname)
}

// secures reports whether an HTTPS listener has this hostname.
func (p *port) secures(hostname string) bool {
	return slices.ContainsFunc(p.byHost[hostname], func(l *listener) bool { return l.Protocol == protocolHTTPS })
}

// overlaps reports whether another HTTPS listener of the port has a hostname that overlaps with that of an HTTPS
// listener: a client may then reuse a connection for a host of the other listener, which answers 421.
func (l *listener) overlaps() bool {
	if l.Protocol != protocolHTTPS {
		return false
	}
	p := l.port
	if slices.ContainsFunc(p.byHost[l.hostname], func(m *listener) bool { return m != l && m.Protocol == l.Protocol }) {
		return true
	}
	for _, hostnames := range []iter.Seq[string]{wider(l.hostname), p.below[l.hostname].All()} {
		for h := range hostnames {
			if p.secures(h) {
				return true
			}
		}
	}
	return false
}
