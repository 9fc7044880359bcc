package assemble

import (
	"fmt"
	"maps"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A port speaks one protocol, and the Gateway API lets the port's first listener determine it. On a port that only
// ListenerSets use, a wrong protocol in the oldest ListenerSet would then make the listeners of all other ListenerSets
// conflict. Such a port therefore gets the protocol that the most namespaces use. A tie goes to the well-known protocol
// of the port number, or else to the oldest listener's protocol.

// wellKnownProtocols maps port numbers to the protocol family that clients expect there.
var wellKnownProtocols = map[int32]string{80: protocolHTTP, 443: protocolTLS, 8443: protocolTLS}

// protocolCounts counts the listeners of a port by protocol family.
type protocolCounts struct {
	gatewayListeners int // number of the Gateway's own listeners; if there are any, they determine the port's protocol
	listeners        map[namespaceProtocol]int
	namespaces       map[string]int // number of namespaces, by protocol family
}

type namespaceProtocol struct{ namespace, family string }

// adjustForListener adds a listener to the counts if delta is 1, and removes it if delta is -1. It reads only the
// listener's record, so it can run before the listener is validated.
func (b *protocolCounts) adjustForListener(l *listener, delta int) {
	_, _, refused := summary(l.Problems, string(gatewayv1.ListenerConditionAccepted))
	switch {
	case refused || !slices.Contains(protocols, l.Protocol):
		return
	case l.set == nil:
		b.gatewayListeners += delta
		return
	case b.listeners == nil:
		b.listeners, b.namespaces = map[namespaceProtocol]int{}, map[string]int{}
	}
	v := namespaceProtocol{l.set.key.Namespace, l.protocolFamily()}
	before := b.listeners[v]
	tally(b.listeners, v, delta)
	if before == 0 || b.listeners[v] == 0 {
		tally(b.namespaces, v.family, delta)
	}
}

// winningProtocol returns the protocol family that a port gets, or "" if the port's first listener decides.
func (b *protocolCounts) winningProtocol(port int32) string {
	if b.gatewayListeners > 0 || len(b.namespaces) < 2 {
		return ""
	}
	counts := slices.Collect(maps.Values(b.namespaces))
	most := slices.Max(counts)
	if usual := wellKnownProtocols[port]; b.namespaces[usual] == most {
		return usual
	}
	for _, k := range []string{protocolTLS, protocolHTTP, protocolTCP} {
		if b.namespaces[k] == most && most > slices.Min(counts) {
			return k
		}
	}
	return ""
}

// choosePortProtocols returns the winning protocol family of each port of a Gateway. It runs before the listeners are
// validated.
func (g *gateway) choosePortProtocols(owners []*listenerSet) map[string]string {
	if !g.applies(format.SharedPorts) {
		return nil
	}
	ballots, elected := map[string]*protocolCounts{}, map[string]string{}
	for _, owner := range owners {
		records := g.recordsOf(owner)
		for i := range records {
			l := &listener{Listener: &records[i], set: owner}
			name := l.socket(g.fleet)
			if ballots[name] == nil {
				ballots[name] = &protocolCounts{}
			}
			ballots[name].adjustForListener(l, 1)
			elected[name] = ballots[name].winningProtocol(l.Port)
		}
	}
	return elected
}

// updatePortProtocol recomputes the winning protocol family of a port. It returns false if the new winner may change
// which of the port's listeners are conflicted.
func (g *gateway) updatePortProtocol(p *port) bool {
	if !g.applies(format.SharedPorts) {
		return true
	}
	before := p.electedProtocolFamily
	p.electedProtocolFamily = p.protocolUsage.winningProtocol(p.number)
	return p.electedProtocolFamily == before ||
		p.numWrongProtocol == 0 && (p.electedProtocolFamily == "" || p.highestPrecedenceListener != nil &&
			p.highestPrecedenceListener.protocolFamily() == p.electedProtocolFamily)
}

// markIfWrongProtocol marks a listener as conflicted if another protocol family has won its port.
func (l *listener) markIfWrongProtocol() {
	if !l.valid() || l.port.electedProtocolFamily == "" || l.port.electedProtocolFamily == l.protocolFamily() {
		return
	}
	name := l.port.electedProtocolFamily
	if name == protocolTLS {
		name = "HTTPS and TLS"
	}
	l.outvoted, l.conflict = true, &record.Problem{Condition: string(gatewayv1.ListenerConditionConflicted), Rule: -1,
		Reason: string(gatewayv1.ListenerReasonProtocolConflict),
		Message: fmt.Sprintf("port %d serves %s for other listeners; use that protocol, or another port", l.Port,
			name)}
}
