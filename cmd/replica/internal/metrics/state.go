package metrics

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
)

// objectState summarizes the status of an object. If several states apply, the one with the highest value is used.
type objectState uint8

const (
	stateLive       objectState = iota
	stateUnattached             // the object has no Gateway of this installation as parent or ancestor
	stateOverruled              // another route or policy takes precedence
	statePending                // proxies, their ACKs, an address or a referenced object are still missing
	stateInvalid                // the object, or an object that it refers to, has an invalid configuration
	stateRejected
	stateRolledBack
	numStates
)

var stateNames = [numStates]string{"live", "unattached", "overruled", "pending", "invalid", "rejected", "rolled_back"}

// objectKind is the category under which an object is counted.
type objectKind uint8

const (
	kindGateway objectKind = iota
	kindListenerSet
	kindRoute
	kindPolicy
	numKinds
)

var kindNames = [numKinds]string{"Gateway", "ListenerSet", "Route", "Policy"}

// classify returns the kind and the state of a status, and false for the kinds that are not counted.
func classify(status any) (k objectKind, s objectState, counted bool) {
	switch status := status.(type) {
	case gatewayv1.GatewayStatus:
		s = stateOf(status.Conditions)
		for _, l := range status.Listeners {
			s = max(s, stateOf(l.Conditions))
		}
		return kindGateway, s, true
	case gatewayv1.ListenerSetStatus:
		s = stateOf(status.Conditions)
		for _, l := range status.Listeners {
			s = max(s, stateOf(l.Conditions))
		}
		return kindListenerSet, s, true
	case gatewayv1.RouteStatus:
		return kindRoute, worstState(status.Parents,
			func(p gatewayv1.RouteParentStatus) objectState { return stateOf(p.Conditions) }), true
	case gatewayv1.PolicyStatus:
		return kindPolicy, worstState(status.Ancestors,
			func(a gatewayv1.PolicyAncestorStatus) objectState { return stateOf(a.Conditions) }), true
	}
	return 0, 0, false
}

// worstState returns the highest state among the parents of a route or the ancestors of a policy.
func worstState[T any](parents []T, stateAt func(T) objectState) (out objectState) {
	if len(parents) == 0 {
		return stateUnattached
	}
	for _, p := range parents {
		out = max(out, stateAt(p))
	}
	return out
}

func stateOf(conditions []metav1.Condition) (out objectState) {
	for _, c := range api.Conditions(conditions) {
		out = max(out, stateOfCondition(c))
	}
	return out
}

func stateOfCondition(c api.Condition) objectState {
	switch c.Type {
	case record.ConditionHeadersEffective, record.ConditionHTTP3, record.ConditionDNS,
		string(gatewayv1.GatewayConditionAddressesAssigned):
		return stateLive // Either the object is served anyway, or its Programmed condition reports the problem.
	}
	if !c.Bad() {
		return stateLive
	}
	switch c.Reason {
	case api.RolledBack:
		return stateRolledBack
	case "Rejected":
		return stateRejected
	case "Pending", string(gatewayv1.GatewayReasonAddressNotAssigned), string(gatewayv1.GatewayReasonNoResources):
		return statePending
	case "Overruled", "Overridden", string(gatewayv1.PolicyReasonConflicted):
		return stateOverruled
	}
	return stateInvalid
}
