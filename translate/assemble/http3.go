package assemble

import (
	"fmt"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// With HTTP/3, an HTTPS port has a second Envoy listener, whose filter chains use the same RouteConfigurations. This
// QUIC listener has the same name as a UDP listener on that port would have. The two must share a name because one may
// replace the other, and Envoy rejects a listener with a new name on an address that is in use.

// http3UpTo is the largest number of HTTPS listeners on a port for which ListenerSets get HTTP/3. The limit exists
// because each QUIC filter chain must inline its connection manager (see envoy.DiscoveredChain for the cost). On a port
// with more listeners, no ListenerSet advertises HTTP/3, but the first http3UpTo of their listeners keep their QUIC
// chains and connections.
const http3UpTo = 200

const reasonTooManyListeners = "TooManyListeners"

// transport is the transport protocol of a filter chain.
type transport int

const (
	overTCP transport = iota
	overQUIC
)

// http3Support describes which HTTPS listeners of a port have HTTP/3. The zero value means that the fleet does not ask
// for HTTP/3.
type http3Support struct {
	forGateway, forListenerSets bool   // whose listeners have HTTP/3
	reason, message             string // why the remaining listeners lack HTTP/3
}

// http3Settings returns the HTTP/3 settings, or nil if the fleet does not use HTTP/3.
func (g *gateway) http3Settings() *record.HTTP3 {
	if i := g.record.Infrastructure; i != nil && i.Edge != nil {
		return i.Edge.HTTP3
	}
	return nil
}

// decideHTTP3 decides which listeners of a port get HTTP/3. The listeners must already be validated.
func (g *gateway) decideHTTP3(p *port) http3Support {
	if g.http3Settings() == nil || p.udp {
		return http3Support{}
	}
	udp := g.ports[p.name+udpSuffix]
	switch v := g.http3AllowedBySettings(p.clients); {
	case !v.forGateway:
		return v
	case udp != nil && udp.served():
		return http3Support{reason: "PortInUse", message: "a UDP listener has the same port; give it another one"}
	case g.tlsBlocksHTTP3(p):
		return http3Support{reason: "TLSListener",
			message: "QUIC cannot reach the TLS listeners of this port; give them another one"}
	case p.servedByProtocol[protocolHTTPS] > g.http3UpTo:
		return http3Support{forGateway: true, reason: reasonTooManyListeners, message: fmt.Sprintf(
			"the port has more than %d HTTPS listeners, so only the Gateway's own listeners have HTTP/3", g.http3UpTo)}
	default:
		return v
	}
}

// tlsBlocksHTTP3 reports whether a TLS listener prevents HTTP/3 on a port. A ListenerSet's TLS listener does not count,
// because one tenant could then close the QUIC connections of all tenants.
func (g *gateway) tlsBlocksHTTP3(p *port) bool {
	if !g.applies(format.SharedPorts) {
		return p.servedByProtocol[protocolTLS] > 0
	}
	return slices.ContainsFunc(g.listeners, func(l *listener) bool {
		return l.port == p && l.Protocol == protocolTLS && l.served()
	})
}

// http3AllowedBySettings is the part of decideHTTP3 that depends only on the Gateway's record.
func (g *gateway) http3AllowedBySettings(c *clients) http3Support {
	switch edge := g.edge(); {
	case c != nil:
		return http3Support{reason: "ClientCertificates",
			message: "the port validates client certificates, which Fleetgate does only over TCP"}
	case edge.ProxyProtocol != envoy.ProxyProtocolNone:
		return http3Support{reason: "BehindProxy",
			message: "the fleet has proxyProtocol, and QUIC cannot carry the address of a client that way"}
	case edge.TrustedHops > 0 && !g.http3Settings().BypassProxies:
		return http3Support{reason: "BehindProxy",
			message: "the fleet has numTrustedHops, and QUIC clients would bypass these proxies; " +
				"use trustedCIDRs, or set http3.bypassProxies"}
	}
	return http3Support{forGateway: true, forListenerSets: true}
}

// hasHTTP3 reports whether a listener is served over QUIC too.
func (l *listener) hasHTTP3() bool {
	v := l.port.http3
	return l.Protocol == protocolHTTPS && l.served() && (v.forListenerSets || v.forGateway && l.set == nil)
}

// yieldToHTTP3 refuses a ListenerSet's UDP listener on a port where the Gateway itself asks for HTTP/3.
func (g *gateway) yieldToHTTP3(s *State, l *listener) {
	if g.http3Settings() == nil || l.set == nil || l.Protocol != protocolUDP ||
		!g.http3AllowedBySettings(s.clientsOf(g, l.Port)).forGateway {
		return
	}
	if slices.ContainsFunc(g.record.Listeners,
		func(r record.Listener) bool { return r.Protocol == protocolHTTPS && r.Port == l.Port }) {
		l.problems = append(l.problems, record.Problem{
			Condition: string(gatewayv1.ListenerConditionAccepted), Rule: -1,
			Reason:  string(gatewayv1.ListenerReasonPortUnavailable),
			Message: fmt.Sprintf("the Gateway uses UDP port %d for HTTP/3; choose another port", l.Port),
		})
	}
}

// tcpPort returns the TCP port with the same number as p, or nil if there is none.
func (g *gateway) tcpPort(p *port) *port {
	if p.udp {
		return g.ports[portName(g.fleet, p.number)]
	}
	return p
}

// updateHTTP3 decides on HTTP/3 for the ports that an incremental update touched. It returns false if the decision
// changes for listeners that were already served. The incremental update is then not enough, because their routes and
// statuses reflect the old decision.
func (u *listenerUpdate) updateHTTP3() bool {
	if u.g.http3Settings() == nil {
		return true
	}
	ok := true
	for touched := range u.portsBefore {
		p := u.g.tcpPort(touched)
		if p == nil {
			continue
		}
		served := p.servedByProtocol[protocolHTTPS] > 0
		if before, known := u.portsBefore[p]; known {
			served = slices.Contains(before.protocols, protocolHTTPS)
		}
		next := u.g.decideHTTP3(p)
		p.http3, ok = next, ok && (!served || next == p.http3)
		ok = u.g.chooseAdvertisers(p) && ok
	}
	return ok
}

// gatewayQUICChains returns the QUIC chains of the Gateway's own listeners on a port, for each form of the Envoy
// listener.
func (g *gateway) gatewayQUICChains(p *port, own []*listener) map[resource.Type]block {
	if !p.http3.forGateway {
		return nil
	}
	out := map[resource.Type]block{}
	for _, t := range g.forms.listeners() {
		b := block{index: g.index, parts: g.parts[0], uses: g.sharedDependencies(p)}
		for _, l := range filter(own, (*listener).hasHTTP3) {
			b.uses = append(b.uses, l.secretNames()...)
			// This cannot fail: equivalent chains were built when the listener was validated.
			_ = g.addInlineChains(&b, l, t, overQUIC)
		}
		out[t] = b
	}
	return out
}

// updateQUICChains adds the QUIC chains of a ListenerSet's listener to its port if the listener has HTTP/3, and removes
// them otherwise.
func (g *gateway) updateQUICChains(l *listener) {
	if l.hasHTTP3() {
		g.addQUICChains(l)
	} else {
		l.port.quicChains.remove(l.id) // limitQUICChains rebuilds the chains if the listener is within the limit.
	}
}

func (g *gateway) addQUICChains(l *listener) {
	b := block{index: l.block.index, parts: l.block.parts}
	_ = g.addInlineChains(&b, l, resource.Listener, overQUIC) // cannot fail; see gatewayQUICChains
	l.port.quicChains.put(l.id, b)
}

// limitQUICChains handles a port with too many HTTPS listeners. It keeps QUIC chains for the first http3UpTo listeners,
// and removes the rest.
func (g *gateway) limitQUICChains(p *port) {
	missing := map[string]*listener{}
	for l := range g.all() {
		if len(missing) == g.http3UpTo {
			break
		}
		if l.port == p && l.set != nil && l.Protocol == protocolHTTPS && l.served() {
			missing[l.id] = l
		}
	}
	for _, b := range p.quicChains.buckets {
		for id := range b.blocks {
			if missing[id] == nil {
				p.quicChains.remove(id)
			}
			delete(missing, id)
		}
	}
	for _, l := range missing {
		g.addQUICChains(l)
	}
}

// flushQUIC updates the QUIC listener of a TCP port, which may be nil.
func (g *gateway) flushQUIC(p *port) {
	if p == nil || g.http3Settings() == nil {
		return
	}
	name := p.name + udpSuffix
	if udp := g.ports[name]; udp != nil && udp.served() {
		return
	}
	for _, t := range listenerForms {
		g.withdraw(t, name)
	}
	if p.http3.reason == reasonTooManyListeners {
		g.limitQUICChains(p)
	}
	if !p.hasQUIC() {
		return
	}
	head, tail, err := envoy.AroundChains(envoy.QUICListener(name, g.config.ListenAddress, p.number))
	if err == nil { // An error is not expected: a TCP listener with the same address was built during validation.
		g.offerEnvoyListener(name, head, &p.quicChains, tail)
	}
}

// hasQUIC reports whether a port has QUIC chains.
func (p *port) hasQUIC() bool {
	return p.quicChains.own[resource.Listener].numChains > 0 || len(p.quicChains.buckets) > 0
}

// withHTTP3 returns the Infrastructure with the UDP ports for HTTP/3 added. Like other ports, they are listed even
// while their listeners wait for a certificate.
func (g *gateway) withHTTP3(out Infrastructure) Infrastructure {
	for _, tcp := range out.Ports {
		p, udp := g.ports[portName(g.fleet, tcp.Number)], Port{Number: tcp.Number, UDP: true}
		if tcp.UDP || !p.http3.forGateway || p.kinds[protocolTLS] == 0 {
			continue
		}
		conflicted := slices.Contains(out.Conflicted, tcp)
		if !slices.Contains(out.Ports, udp) {
			out.Ports = append(out.Ports, udp)
			if conflicted {
				out.Conflicted = append(out.Conflicted, udp)
			}
		} else if !conflicted {
			out.Conflicted = slices.DeleteFunc(out.Conflicted, func(c Port) bool { return c == udp })
		}
		out.Closed = slices.DeleteFunc(out.Closed, func(c Port) bool { return c == udp })
		if !p.hasQUIC() {
			out.Closed = append(out.Closed, udp)
		}
	}
	return out
}
