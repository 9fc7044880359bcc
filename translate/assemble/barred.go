package assemble

import (
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// A listener whose AccessPolicies cannot be enforced denies all requests. The statuses of its owner and its routes
// report this too, because authors check them first.

// barred reports whether a listener is closed because of its policies.
func (l *listener) barred() bool { return l.guard != nil && len(l.guard.problems) > 0 }

// withBarred adds the first barred listener to the conditions of its Gateway or ListenerSet.
func withBarred(conditions []metav1.Condition, listeners []*listener, generation int64) []metav1.Condition {
	kind := string(gatewayv1.GatewayConditionResolvedRefs)
	at := slices.IndexFunc(listeners, (*listener).barred)
	if at < 0 || slices.ContainsFunc(conditions, func(c metav1.Condition) bool { return c.Type == kind }) {
		return conditions
	}
	why := listeners[at].guard.problems[0]
	return append(conditions, condition(kind, false, why.Reason,
		Limit(fmt.Sprintf("listener %q fails closed: %s", listeners[at].Name, why.Message)), generation))
}

// closing returns why the listeners of a route deny its requests, nil = they do not. Why a listener is barred is left
// to that listener, since it may change without the attachment being recomputed.
func (g *gateway) closing(route record.Key, bindings []binding) *record.Problem {
	if p := g.globals.closing(bindings); p != nil {
		return p
	}
	for _, b := range bindings {
		if l := b.listener; l.barred() {
			p := routeClosed(record.ReasonNotEnforced, fmt.Sprintf("listener %q denies all requests, because an "+
				"AccessPolicy cannot be enforced; see the conditions of that listener", l.Name))
			return new(p.CausedBy(record.CodeListenerClosed, g.causeOf(l.set, l.Name)))
		}
	}
	if why := g.closedForRanges(bindings); why != "" {
		return new(routeClosed(record.ReasonNotEnforced, why))
	}
	if why := g.closedForBudgets(route, bindings); why != "" {
		return new(routeClosed("OverBudget", why))
	}
	return nil
}
