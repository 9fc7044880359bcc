package assemble

import (
	"cmp"
	"fmt"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// With HTTP/3, an HTTPS port has a second Envoy listener, whose chains lead to the same RouteConfigurations. It has the
// name of the UDP port's listener: if one of the two takes the place of the other, Envoy would reject a second name for
// the same address.

// http3UpTo is the number of a port's HTTPS listeners up to which those of ListenerSets have HTTP/3. A QUIC chain must
// contain its connection manager (see envoy.DiscoveredChain for the cost). With more, the first ones keep their chains,
// and so their connections, but no longer advertise them.
const http3UpTo = 200

const reasonTooMany = "TooManyListeners"

// transport is what carries the connections of a filter chain.
type transport int

const (
	overTCP transport = iota
	overQUIC
)

// http3Verdict says which HTTPS listeners of a port have HTTP/3. The zero value: the fleet asks for none.
type http3Verdict struct {
	own, sets       bool   // the Gateway's listeners have it, and those of ListenerSets
	reason, message string // why the others have not
}

// http3 returns the settings of HTTP/3, nil = the fleet has none.
func (g *gateway) http3() *record.HTTP3 {
	if i := g.record.Infrastructure; i != nil && i.Edge != nil {
		return i.Edge.HTTP3
	}
	return nil
}

// http3Of decides on HTTP/3 for a port whose listeners have been judged.
func (g *gateway) http3Of(p *port) http3Verdict {
	if g.http3() == nil || p.udp {
		return http3Verdict{}
	}
	udp := g.ports[p.name+udpSuffix]
	switch v := g.http3Settings(p.clients); {
	case !v.own:
		return v
	case udp != nil && udp.served():
		return http3Verdict{reason: "PortInUse", message: "a UDP listener has the same port; give it another one"}
	case g.yieldsToTLS(p):
		return http3Verdict{reason: "TLSListener",
			message: "QUIC cannot reach the TLS listeners of this port; give them another one"}
	case p.serving[protocolHTTPS] > g.http3UpTo:
		return http3Verdict{own: true, reason: reasonTooMany, message: fmt.Sprintf(
			"the port has more than %d HTTPS listeners, so only the Gateway's own listeners have HTTP/3", g.http3UpTo)}
	default:
		return v
	}
}

// yieldsToTLS reports whether a port has a TLS listener for whose sake it has no HTTP/3. That of a ListenerSet does not
// count, or one tenant could close the QUIC connections of all.
func (g *gateway) yieldsToTLS(p *port) bool {
	if !g.applies(format.SharedPorts) {
		return p.serving[protocolTLS] > 0
	}
	return slices.ContainsFunc(g.listeners, func(l *listener) bool {
		return l.port == p && l.Protocol == protocolTLS && l.served()
	})
}

// http3Settings is the part of http3Of that depends on the Gateway's record alone.
func (g *gateway) http3Settings(c *clients) http3Verdict {
	switch edge := g.edge(); {
	case c != nil:
		return http3Verdict{reason: "ClientCertificates",
			message: "the port validates client certificates, which Fleetgate does only over TCP"}
	case edge.ProxyProtocol != envoy.ProxyProtocolNone:
		return http3Verdict{reason: "BehindProxy",
			message: "the fleet has proxyProtocol, and QUIC cannot carry the address of a client that way"}
	case edge.TrustedHops > 0 && !g.http3().BypassProxies:
		return http3Verdict{reason: "BehindProxy",
			message: "the fleet has numTrustedHops, and QUIC clients would bypass these proxies; " +
				"use trustedCIDRs, or set http3.bypassProxies"}
	}
	return http3Verdict{own: true, sets: true}
}

// hasHTTP3 reports whether a listener is served over QUIC too.
func (l *listener) hasHTTP3() bool {
	v := l.port.http3
	return l.Protocol == protocolHTTPS && l.served() && (v.sets || v.own && l.set == nil)
}

// yieldToHTTP3 refuses a ListenerSet's UDP listener on a port where the Gateway itself asks for HTTP/3.
func (g *gateway) yieldToHTTP3(s *State, l *listener) {
	if g.http3() == nil || l.set == nil || l.Protocol != protocolUDP || !g.http3Settings(s.clientsOf(g, l.Port)).own {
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

// tcpPort returns the TCP port with the number of a port, nil = none.
func (g *gateway) tcpPort(p *port) *port {
	if p.udp {
		return g.ports[portName(g.fleet, p.number)]
	}
	return p
}

// settleHTTP3 decides on HTTP/3 for the ports that an update touched. It reports false if that changes for listeners
// that were served before, since these have it in their routes and statuses.
func (u *update) settleHTTP3() bool {
	if u.g.http3() == nil {
		return true
	}
	ok := true
	for touched := range u.ports {
		p := u.g.tcpPort(touched)
		if p == nil {
			continue
		}
		served := p.serving[protocolHTTPS] > 0
		if before, known := u.ports[p]; known {
			served = slices.Contains(before.protocols, protocolHTTPS)
		}
		next := u.g.http3Of(p)
		p.http3, ok = next, ok && (!served || next == p.http3)
	}
	return ok
}

// altSvc returns what advertises HTTP/3 in the RouteConfigurations of a listener, nil = it has none.
func (g *gateway) altSvc(l *listener) []byte {
	if !l.hasHTTP3() {
		return nil
	}
	return envoy.AdvertiseHTTP3(cmp.Or(g.http3().Advertised[l.Port], l.Port))
}

// ownQUIC returns the QUIC chains of the Gateway's own listeners of a port, by form.
func (g *gateway) ownQUIC(p *port, own []*listener) map[resource.Type]block {
	if !p.http3.own {
		return nil
	}
	out := map[resource.Type]block{}
	for _, t := range g.forms.listeners() {
		b := block{index: g.index, parts: g.parts[0], uses: g.usedBy(p)}
		for _, l := range filter(own, (*listener).hasHTTP3) {
			b.uses = append(b.uses, l.secretNames()...)
			_ = g.addInline(&b, l, t, overQUIC) // check has built their like before
		}
		out[t] = b
	}
	return out
}

// serveQUIC puts the QUIC chains of a ListenerSet's listener into its port.
func (g *gateway) serveQUIC(l *listener) {
	if l.hasHTTP3() {
		g.putQUIC(l)
	} else {
		l.port.quic.remove(l.id) // keepFirstQUIC builds it again if it is among the first
	}
}

func (g *gateway) putQUIC(l *listener) {
	b := block{index: l.block.index, parts: l.block.parts}
	_ = g.addInline(&b, l, resource.Listener, overQUIC) // as in ownQUIC
	l.port.quic.put(l.id, b)
}

// keepFirstQUIC gives a port with too many HTTPS listeners the QUIC chains of the first ones, and of no others.
func (g *gateway) keepFirstQUIC(p *port) {
	missing := map[string]*listener{}
	for l := range g.all() {
		if len(missing) == g.http3UpTo {
			break
		}
		if l.port == p && l.set != nil && l.Protocol == protocolHTTPS && l.served() {
			missing[l.id] = l
		}
	}
	for _, b := range p.quic.buckets {
		for id := range b.blocks {
			if missing[id] == nil {
				p.quic.remove(id)
			}
			delete(missing, id)
		}
	}
	for _, l := range missing {
		g.putQUIC(l)
	}
}

// flushQUIC updates the QUIC listener of a TCP port, which may be nil.
func (g *gateway) flushQUIC(p *port) {
	if p == nil || g.http3() == nil {
		return
	}
	name := p.name + udpSuffix
	if udp := g.ports[name]; udp != nil && udp.served() {
		return
	}
	for _, t := range listenerForms {
		g.withdraw(t, name)
	}
	if p.http3.reason == reasonTooMany {
		g.keepFirstQUIC(p)
	}
	if !p.hasQUIC() {
		return
	}
	head, tail, err := envoy.AroundChains(envoy.QUICListener(name, g.config.ListenAddress, p.number))
	if err == nil { // check has built the TCP listener with the same address
		g.offerSocket(name, head, &p.quic, tail)
	}
}

// hasQUIC reports whether a port has QUIC chains.
func (p *port) hasQUIC() bool {
	return p.quic.own[resource.Listener].chains > 0 || len(p.quic.buckets) > 0
}

// withHTTP3 adds the UDP ports of HTTP/3. Like other ports, they exist while their listeners wait for a certificate.
func (g *gateway) withHTTP3(out Infrastructure) Infrastructure {
	for _, tcp := range out.Ports {
		p, udp := g.ports[portName(g.fleet, tcp.Number)], Port{Number: tcp.Number, UDP: true}
		if tcp.UDP || !p.http3.own || p.kinds[protocolTLS] == 0 {
			continue
		}
		if !slices.Contains(out.Ports, udp) {
			out.Ports = append(out.Ports, udp)
		}
		out.Closed = slices.DeleteFunc(out.Closed, func(c Port) bool { return c == udp })
		if !p.hasQUIC() {
			out.Closed = append(out.Closed, udp)
		}
	}
	return out
}
