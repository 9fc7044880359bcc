package assemble

import (
	"fmt"
	"maps"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A port speaks one protocol. The Gateway API gives it to the first listener, so on a port that only ListenerSets use,
// one mistake of the oldest would take all others off it. Such a port therefore elects its protocol: the one that most
// namespaces use. In a tie, it is the customary one of the port's number, or else that of the oldest.

// customary maps ports to the kind of listener that clients expect there.
var customary = map[int32]string{80: protocolHTTP, 443: protocolTLS, 8443: protocolTLS}

// ballot counts the listeners of a port by their kind.
type ballot struct {
	own       int // number of the Gateway's own listeners, which decide alone
	listeners map[voter]int
	votes     map[string]int // number of namespaces, by kind
}

type voter struct{ namespace, kind string }

// count adds a listener or takes it back. It reads only its record, so that it can precede judge.
func (b *ballot) count(l *listener, more int) {
	_, _, refused := summary(l.Problems, string(gatewayv1.ListenerConditionAccepted))
	switch {
	case refused || !slices.Contains(protocols, l.Protocol):
		return
	case l.set == nil:
		b.own += more
		return
	case b.listeners == nil:
		b.listeners, b.votes = map[voter]int{}, map[string]int{}
	}
	v := voter{l.set.key.Namespace, l.kind()}
	before := b.listeners[v]
	tally(b.listeners, v, more)
	if before == 0 || b.listeners[v] == 0 {
		tally(b.votes, v.kind, more)
	}
}

// winner returns the kind that is elected for a port, "" = that of the first listener.
func (b *ballot) winner(port int32) string {
	if b.own > 0 || len(b.votes) < 2 {
		return ""
	}
	counts := slices.Collect(maps.Values(b.votes))
	most := slices.Max(counts)
	if usual := customary[port]; b.votes[usual] == most {
		return usual
	}
	for _, k := range []string{protocolTLS, protocolHTTP, protocolTCP} {
		if b.votes[k] == most && most > slices.Min(counts) {
			return k
		}
	}
	return ""
}

// elect returns the elected kinds of a Gateway whose listeners have not been judged yet, by port.
func (g *gateway) elect(owners []*listenerSet) map[string]string {
	if !g.applies(format.SharedPorts) {
		return nil
	}
	ballots, elected := map[string]*ballot{}, map[string]string{}
	for _, owner := range owners {
		records := g.recordsOf(owner)
		for i := range records {
			l := &listener{Listener: &records[i], set: owner}
			name := l.socket(g.fleet)
			if ballots[name] == nil {
				ballots[name] = &ballot{}
			}
			ballots[name].count(l, 1)
			elected[name] = ballots[name].winner(l.Port)
		}
	}
	return elected
}

// settleElection updates the elected kind of a port, and reports whether its listeners would be judged as before.
func (g *gateway) settleElection(p *port) bool {
	if !g.applies(format.SharedPorts) {
		return true
	}
	before := p.elected
	p.elected = p.ballot.winner(p.number)
	return p.elected == before || p.outvoted == 0 && (p.elected == "" || p.first != nil && p.first.kind() == p.elected)
}

// obeyElection gives a listener a conflict if its port is for another kind.
func (l *listener) obeyElection() {
	if !l.valid() || l.port.elected == "" || l.port.elected == l.kind() {
		return
	}
	name := l.port.elected
	if name == protocolTLS {
		name = "HTTPS and TLS"
	}
	l.outvoted, l.conflict = true, &record.Problem{Condition: string(gatewayv1.ListenerConditionConflicted), Rule: -1,
		Reason: string(gatewayv1.ListenerReasonProtocolConflict),
		Message: fmt.Sprintf("port %d serves %s for other listeners; use that protocol, or another port", l.Port,
			name)}
}
