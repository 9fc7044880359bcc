package metrics

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
)

// state summarizes the status of an object. If several states apply, the highest wins.
type state uint8

const (
	live       state = iota
	unattached       // the object names no Gateway of this installation, or no target that such a Gateway serves
	overruled        // another route or policy takes precedence
	pending          // proxies, their ACKs, an address or a referenced object are still missing
	invalid          // the object, or an object that it refers to, has an invalid configuration
	rejected
	rolledBack
	numStates
)

var stateNames = [numStates]string{"live", "unattached", "overruled", "pending", "invalid", "rejected", "rolled_back"}

// kind is the category under which an object is counted.
type kind uint8

const (
	gateway kind = iota
	listenerSet
	route
	policy
	numKinds
)

var kindNames = [numKinds]string{"Gateway", "ListenerSet", "Route", "Policy"}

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
		return route, worstState(status.Parents,
			func(p gatewayv1.RouteParentStatus) state { return stateOf(p.Conditions) }), true
	case gatewayv1.PolicyStatus:
		return policy, worstState(status.Ancestors,
			func(a gatewayv1.PolicyAncestorStatus) state { return stateOf(a.Conditions) }), true
	}
	return 0, 0, false
}

// worstState returns the highest state among the parents of a route or the ancestors of a policy.
func worstState[T any](parents []T, stateAt func(T) state) (out state) {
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
		return live // Either the object is served anyway, or its Programmed condition reports the problem.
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
