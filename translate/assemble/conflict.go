package assemble

import (
	"fmt"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// findConflicts marks the listeners of one owner, a Gateway or a ListenerSet, that conflict with other listeners. It
// follows Gateway API v1.7. If listeners of the same owner conflict, none of them is accepted. If listeners of
// different owners conflict, the Gateway wins over its ListenerSets, and an older ListenerSet wins over a newer one. So
// the caller must first add all listeners with higher precedence to their ports.
//
// A listener that has lost to another owner's listener causes no conflict for the other listeners of its own
// ListenerSet. Listeners with unsupported protocols are ignored. An invalid listener that still reserves its hostname
// does conflict with other listeners for that hostname.
func findConflicts(own []*listener) {
	for _, l := range own {
		l.eligible = l.valid()
		l.conflict = worstConflict(l, l.conflictCandidates())
	}
	remaining := filter(own, (*listener).valid)
	for _, l := range remaining {
		l.conflict = worstConflict(l, append(slices.Clip(remaining),
			filter(own, func(m *listener) bool { return !m.eligible && m.reservesHostOf(l) })...))
	}
	for _, l := range own {
		l.markIfWrongProtocol()
		l.contends = l.valid()
	}
}

// conflictCandidates returns the listeners of higher precedence that the receiver may conflict with: those on its port
// that have the same hostname, and the port's first listener, which determines the port's protocol.
func (l *listener) conflictCandidates() []*listener {
	return filter(append(slices.Clip(l.port.byHost[l.hostname]), l.port.highestPrecedenceListener),
		func(m *listener) bool {
			return m != nil && (m.contends || m.reservesHostOf(l)) && comparePrecedence(m, l) < 0
		})
}

// worstConflict returns the conflict between one listener and the others, or nil if there is none. If there are
// several, it returns a protocol conflict rather than a hostname conflict.
func worstConflict(a *listener, others []*listener) *record.Problem {
	var worst *record.Problem
	for _, b := range others {
		if a == b || a.port != b.port || !a.eligible {
			continue
		}
		if p := conflictBetween(a, b); p != nil &&
			(worst == nil || p.Reason == string(gatewayv1.ListenerReasonProtocolConflict)) {
			worst = p
		}
	}
	return worst
}

func conflictBetween(a, b *listener) *record.Problem {
	p := &record.Problem{Condition: string(gatewayv1.ListenerConditionConflicted), Rule: -1}
	switch {
	case a.tls() && b.tls() && a.hostname != b.hostname:
		return nil // distinguished by server name
	case a.Protocol != b.Protocol:
		p.Reason = string(gatewayv1.ListenerReasonProtocolConflict)
		p.Message = fmt.Sprintf("%s has protocol %s on the same port %d; give one of them another port",
			b.nameInStatusOf(a), b.Protocol, a.Port)
	case a.hostname == b.hostname:
		p.Reason = string(gatewayv1.ListenerReasonHostnameConflict)
		p.Message = fmt.Sprintf("%s has the same port %d and hostname %q; change one of them", b.nameInStatusOf(a), a.Port,
			domain(a.hostname))
	default:
		return nil
	}
	return p
}

// nameInStatusOf returns a description of the receiver for use in the other listener's status. It omits the name and
// namespace of another ListenerSet, which may belong to a different tenant.
func (l *listener) nameInStatusOf(other *listener) string {
	switch l.set {
	case other.set:
		return fmt.Sprintf("listener %q", l.Name)
	case nil:
		return fmt.Sprintf("listener %q of the Gateway", l.Name)
	}
	return fmt.Sprintf("listener %q of an older ListenerSet", l.Name)
}

// protocolFamily returns the listener's protocol, with HTTPS counted as TLS. Listeners of the same family can share a
// port.
func (l *listener) protocolFamily() string {
	if l.tls() {
		return protocolTLS
	}
	return l.Protocol
}
