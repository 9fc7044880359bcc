package assemble

import (
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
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
		Limit(fmt.Sprintf("listener %q is closed: %s", listeners[at].Name, why.Message)), generation))
}

// closedBy returns the message for a route of which some listener is barred, "" = none is. The reason is left to the
// listener, since it may change without the attachment being recomputed.
func closedBy(bindings []binding) string {
	for _, b := range bindings {
		if b.listener.barred() {
			return fmt.Sprintf("listener %q admits nobody, because an AccessPolicy cannot be enforced; see the "+
				"conditions of that listener", b.listener.Name)
		}
	}
	return ""
}
