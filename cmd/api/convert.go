package api

import (
	"encoding/json"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// SpecHash returns a hash of the spec of a typed object. It does not depend on where the object was read.
func SpecHash(o any) string {
	var parts struct {
		Spec json.RawMessage `json:"spec"`
	}
	b, err := json.Marshal(o)
	if err == nil {
		err = json.Unmarshal(b, &parts)
	}
	if err != nil {
		return ""
	}
	return record.Hash(parts.Spec)
}

// ListenersOfEntries converts the listener statuses of a ListenerSet to those of a Gateway.
func ListenersOfEntries(in []gatewayv1.ListenerEntryStatus) []gatewayv1.ListenerStatus {
	out := make([]gatewayv1.ListenerStatus, len(in))
	for i, l := range in {
		out[i] = gatewayv1.ListenerStatus(l)
	}
	return out
}

// Listeners combines listeners with their facts, which are in the same order, and with the conditions in written, the
// status that the cluster has.
func Listeners(listeners []gatewayv1.ListenerStatus, facts []assemble.ListenerFacts,
	written []gatewayv1.ListenerStatus) []Listener {
	out := []Listener{}
	for i, l := range listeners {
		v := Listener{Name: string(l.Name), Port: facts[i].Port, Protocol: facts[i].Protocol,
			Hostname: facts[i].Hostname, AttachedRoutes: l.AttachedRoutes, Conditions: []Condition{}}
		for _, w := range written {
			if w.Name == l.Name {
				v.Conditions = Conditions(w.Conditions)
			}
		}
		out = append(out, v)
	}
	return out
}

// Conditions converts Kubernetes conditions.
func Conditions(in []metav1.Condition) []Condition {
	out := make([]Condition, 0, len(in))
	for _, c := range in {
		out = append(out, Condition{Type: c.Type, Status: string(c.Status), Reason: c.Reason, Message: c.Message,
			ObservedGeneration: c.ObservedGeneration}.Graded())
	}
	return out
}
