package assemble

import (
	"fmt"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// findConflicts marks those listeners of a Gateway or of one ListenerSet that are not distinct. According to Gateway
// API v1.7, if listeners of the same Gateway or ListenerSet conflict, none of them is accepted. If listeners of
// different owners conflict, those of the Gateway win over those of its ListenerSets, and those of an older ListenerSet
// over those of a newer one. So the listeners that precede these must have entered their ports. A listener that lost to
// an earlier one no longer conflicts with others of its own ListenerSet. Listeners with unsupported protocols are
// ignored. A listener that claims its hostname counts for that hostname even if it is not valid.
func findConflicts(own []*listener) {
	for _, l := range own {
		l.eligible = l.valid()
		l.conflict = worstConflict(l, l.rivals())
	}
	standing := filter(own, (*listener).valid)
	for _, l := range standing {
		l.conflict = worstConflict(l, append(slices.Clip(standing),
			filter(own, func(m *listener) bool { return !m.eligible && m.claimsHostOf(l) })...))
	}
	for _, l := range own {
		l.obeyElection()
		l.contends = l.valid()
	}
}

// rivals returns the earlier listeners that a listener may conflict with: the one that has its hostname, and the first
// of the port, which stands for the protocol of all.
func (l *listener) rivals() []*listener {
	return filter(append(slices.Clip(l.port.byHost[l.hostname]), l.port.first), func(m *listener) bool {
		return m != nil && (m.contends || m.claimsHostOf(l)) && comparePrecedence(m, l) < 0
	})
}

// worstConflict returns the conflict of a with the others, nil = none. It prefers a protocol conflict to a hostname
// conflict.
func worstConflict(a *listener, others []*listener) *record.Problem {
	var worst *record.Problem
	for _, b := range others {
		if a == b || a.port != b.port || !a.eligible {
			continue
		}
		if p := conflict(a, b); p != nil &&
			(worst == nil || p.Reason == string(gatewayv1.ListenerReasonProtocolConflict)) {
			worst = p
		}
	}
	return worst
}

func conflict(a, b *listener) *record.Problem {
	p := &record.Problem{Condition: string(gatewayv1.ListenerConditionConflicted), Rule: -1}
	switch {
	case a.tls() && b.tls() && a.hostname != b.hostname:
		return nil // distinguished by server name
	case a.Protocol != b.Protocol:
		p.Reason = string(gatewayv1.ListenerReasonProtocolConflict)
		p.Message = fmt.Sprintf("%s has protocol %s on the same port %d; give one of them another port",
			b.nameFor(a), b.Protocol, a.Port)
	case a.hostname == b.hostname:
		p.Reason = string(gatewayv1.ListenerReasonHostnameConflict)
		p.Message = fmt.Sprintf("%s has the same port %d and hostname %q; change one of them", b.nameFor(a), a.Port,
			domain(a.hostname))
	default:
		return nil
	}
	return p
}

// nameFor names a listener in the status of another one. It does not tell one tenant the namespace of another.
func (l *listener) nameFor(other *listener) string {
	switch l.set {
	case other.set:
		return fmt.Sprintf("listener %q", l.Name)
	case nil:
		return fmt.Sprintf("listener %q of the Gateway", l.Name)
	}
	return fmt.Sprintf("listener %q of an older ListenerSet", l.Name)
}

// kind is the same for listeners that can share a port.
func (l *listener) kind() string {
	if l.tls() {
		return protocolTLS
	}
	return l.Protocol
}
