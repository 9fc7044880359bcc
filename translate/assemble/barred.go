package assemble

import (
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// A listener whose AccessPolicies cannot be enforced denies all requests. The statuses of its Gateway or ListenerSet
// and of its routes report this too, because users look there first.

// failsClosed reports whether a listener denies all requests because its policies cannot be enforced.
func (l *listener) failsClosed() bool { return l.guard != nil && len(l.guard.problems) > 0 }

// withBarred returns the conditions of a Gateway or ListenerSet, plus a false ResolvedRefs condition that names the
// first listener that fails closed. It adds nothing if no listener fails closed, or if that condition is already
// present.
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

// closing returns why the listeners of a route deny its requests, or nil if they do not. For a listener that fails
// closed, the message refers the reader to the listener's status instead of repeating the reason. A repeated reason
// could become stale, because the listener's reason can change without the route's status being recomputed.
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
