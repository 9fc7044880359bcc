package metrics

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
)

// state summarizes the status of an object. Of several that apply, the highest counts.
type state uint8

const (
	live       state = iota
	unattached       // it names no Gateway of this installation, or no target that one serves
	overruled        // another route or policy takes precedence
	pending          // proxies, their ACKs, an address or an object that it refers to are still missing
	invalid          // its author has to correct it, or something that it refers to
	rejected
	rolledBack
	states
)

var stateNames = [states]string{"live", "unattached", "overruled", "pending", "invalid", "rejected", "rolled_back"}

// kind groups the kinds of objects.
type kind uint8

const (
	gateway kind = iota
	listenerSet
	route
	policy
	kinds
)

var kindNames = [kinds]string{"Gateway", "ListenerSet", "Route", "Policy"}

// classify returns the kind and the state of a status, and false for the kinds that are not counted.
func classify(status any) (k kind, s state, counted bool) {
	switch status := status.(type) {
	case gatewayv1.GatewayStatus:
		s = stateOf(status.Conditions)
		for _, l := range status.Listeners {
			s = max(s, stateOf(l.Conditions))
		}
		return gateway, s, true
	case gatewayv1.ListenerSetStatus:
		s = stateOf(status.Conditions)
		for _, l := range status.Listeners {
			s = max(s, stateOf(l.Conditions))
		}
		return listenerSet, s, true
	case gatewayv1.RouteStatus:
		return route, worst(status.Parents,
			func(p gatewayv1.RouteParentStatus) state { return stateOf(p.Conditions) }), true
	case gatewayv1.PolicyStatus:
		return policy, worst(status.Ancestors,
			func(a gatewayv1.PolicyAncestorStatus) state { return stateOf(a.Conditions) }), true
	}
	return 0, 0, false
}

// worst returns the highest state at any parent of a route or ancestor of a policy.
func worst[T any](parents []T, stateAt func(T) state) (out state) {
	if len(parents) == 0 {
		return unattached
	}
	for _, p := range parents {
		out = max(out, stateAt(p))
	}
	return out
}

func stateOf(conditions []metav1.Condition) (out state) {
	for _, c := range api.Conditions(conditions) {
		out = max(out, stateOfCondition(c))
	}
	return out
}

func stateOfCondition(c api.Condition) state {
	switch c.Type {
	case record.ConditionHeadersEffective, record.ConditionHTTP3, record.ConditionDNS,
		string(gatewayv1.GatewayConditionAddressesAssigned):
		return live // it is served nevertheless, or Programmed says that it is not
	}
	if !c.Bad() {
		return live
	}
	switch c.Reason {
	case api.RolledBack:
		return rolledBack
	case "Rejected":
		return rejected
	case "Pending", string(gatewayv1.GatewayReasonAddressNotAssigned), string(gatewayv1.GatewayReasonNoResources):
		return pending
	case "Overruled", "Overridden", string(gatewayv1.PolicyReasonConflicted):
		return overruled
	}
	return invalid
}
