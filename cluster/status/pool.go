// SPDX-License-Identifier: Apache-2.0

package status

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// PolicyForms decodes the status of any object that has a policy record. An InferencePool has the same entries as a
// policy, under other names.
type PolicyForms struct {
	gatewayv1.PolicyStatus
	poolStatus
}

type poolStatus struct {
	Parents []poolParent `json:"parents,omitempty"`
}

// poolParent is convertible to a gatewayv1.PolicyAncestorStatus.
type poolParent struct {
	AncestorRef    gatewayv1.ParentReference   `json:"parentRef"`
	ControllerName gatewayv1.GatewayController `json:"controllerName,omitempty"`
	Conditions     []metav1.Condition          `json:"conditions,omitempty"`
}

// AsPolicy returns the status in the form of a policy.
func (f PolicyForms) AsPolicy() gatewayv1.PolicyStatus {
	out := gatewayv1.PolicyStatus{Ancestors: slices.Clip(f.Ancestors)}
	for _, p := range f.Parents {
		out.Ancestors = append(out.Ancestors, gatewayv1.PolicyAncestorStatus(p))
	}
	return out
}

// inFormOf returns a status in the form that objects of a kind have.
func inFormOf(kind string, s gatewayv1.PolicyStatus) any {
	if kind != record.InferencePool {
		return s
	}
	var out poolStatus
	for _, a := range s.Ancestors {
		out.Parents = append(out.Parents, poolParent(a))
	}
	return out
}
