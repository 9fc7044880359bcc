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

// failsClosed reports whether a listener denies all requests because its policies cannot be enforced.
func (l *listener) failsClosed() bool { return l.guard != nil && len(l.guard.problems) > 0 }

// withBarred adds a condition for the first listener that fails closed to the conditions of its Gateway or ListenerSet.
func withBarred(conditions []metav1.Condition, listeners []*listener, generation int64) []metav1.Condition {
	kind := string(gatewayv1.GatewayConditionResolvedRefs)
	at := slices.IndexFunc(listeners, (*listener).failsClosed)
	if at < 0 || slices.ContainsFunc(conditions, func(c metav1.Condition) bool { return c.Type == kind }) {
		return conditions
	}
	why := listeners[at].guard.problems[0]
	return append(conditions, condition(kind, false, why.Reason,
		Limit(fmt.Sprintf("listener %q fails closed: %s", listeners[at].Name, why.Message)), generation))
}

// closing returns why the listeners of a route deny its requests, or nil if they do not. The message omits why a
// listener fails closed, because that reason can change without the attachment being recomputed. The listener's own
// status has the reason.
func (g *gateway) closing(route record.Key, bindings []binding) *record.Problem {
	if p := g.globals.denialProblem(bindings); p != nil {
		return p
	}
	for _, b := range bindings {
		if l := b.listener; l.failsClosed() {
			p := routeDeniedProblem(record.ReasonNotEnforced,
				fmt.Sprintf("listener %q denies all requests, because an AccessPolicy cannot be enforced; see the "+
					"conditions of that listener", l.Name))
			return new(p.CausedBy(record.CodeListenerClosed, g.causeOf(l.set, l.Name)))
		}
	}
	if why := g.whyDeniedByRanges(bindings); why != "" {
		return new(routeDeniedProblem(record.ReasonNotEnforced, why))
	}
	if why := g.whyDeniedByBudget(route, bindings); why != "" {
		return new(routeDeniedProblem("OverBudget", why))
	}
	return nil
}
