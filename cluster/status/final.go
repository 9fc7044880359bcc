package status

import (
	"encoding/json"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Ending describes why Fleetgate stops writing the statuses of objects. It is used to write one final status for each
// object. Otherwise the objects would show an outdated state forever.
type Ending struct {
	// Served means that proxies still serve the objects. The objects then keep their addresses and their Accepted
	// condition, from which other controllers derive DNS records.
	Served      bool
	Message     string
	Controllers []string
	Now         metav1.Time
}

// Final returns the last status to write for an object, given the object's present status. Both are JSON. It keeps the
// entries and conditions of other controllers, and returns nil if the status needs no change.
func (e Ending) Final(kind string, generation int64, present []byte) ([]byte, error) {
	end := func(conditions *[]metav1.Condition) { e.setFinalConditions(conditions, generation) }
	switch kind {
	case "Gateway":
		return editStatus(present, func(s *gatewayv1.GatewayStatus) {
			end(&s.Conditions)
			if !e.Served {
				s.Addresses, s.Listeners, s.AttachedListenerSets = nil, nil, nil
			}
			for i := range s.Listeners {
				end(&s.Listeners[i].Conditions)
			}
		})
	case "ListenerSet":
		return editStatus(present, func(s *gatewayv1.ListenerSetStatus) {
			end(&s.Conditions)
			if !e.Served {
				s.Listeners = nil
			}
			for i := range s.Listeners {
				end(&s.Listeners[i].Conditions)
			}
		})
	case "GatewayClass":
		return editStatus(present, func(s *gatewayv1.GatewayClassStatus) { end(&s.Conditions) })
	case mcsv1beta1.ServiceExportKindName:
		return editStatus(present, func(s *mcsv1beta1.ServiceExportStatus) { end(&s.Conditions) })
	case record.InferencePool:
		return editStatus(present, func(s *poolStatus) {
			s.Parents = slices.DeleteFunc(s.Parents, func(p poolParent) bool {
				return !e.Served && slices.Contains(e.Controllers, string(p.ControllerName))
			})
		})
	case "HTTPRoute", "GRPCRoute", "TLSRoute", "TCPRoute", "UDPRoute":
		return editStatus(present, func(s *gatewayv1.RouteStatus) {
			for i, p := range s.Parents {
				if slices.Contains(e.Controllers, string(p.ControllerName)) {
					end(&s.Parents[i].Conditions)
				}
			}
		})
	}
	return editStatus(present, func(s *gatewayv1.PolicyStatus) {
		for i, a := range s.Ancestors {
			if slices.Contains(e.Controllers, string(a.ControllerName)) {
				end(&s.Ancestors[i].Conditions)
			}
		}
	})
}

// editStatus decodes a JSON status, applies change, and encodes the result. It returns nil if nothing changed.
func editStatus[T any](present []byte, change func(*T)) ([]byte, error) {
	if len(present) == 0 {
		return nil, nil
	}
	var s T
	if err := json.Unmarshal(present, &s); err != nil {
		return nil, err
	}
	before := asJSON(s)
	change(&s)
	if asJSON(s) == before {
		return nil, nil
	}
	return json.Marshal(s)
}

// setFinalConditions sets the Programmed conditions to Unknown if the object is still served. Otherwise it sets
// Programmed, Accepted and Ready to False, and deletes Fleetgate's other conditions. It never adds a condition.
func (e Ending) setFinalConditions(conditions *[]metav1.Condition, generation int64) {
	last := metav1.Condition{Status: metav1.ConditionUnknown, Reason: "NotReported", Message: e.Message,
		ObservedGeneration: generation, LastTransitionTime: e.Now}
	types := []string{"Programmed", ConditionRouteProgrammed}
	if !e.Served {
		last.Status, last.Reason = metav1.ConditionFalse, "NotServed"
		types = append(types, "Accepted", string(mcsv1beta1.ServiceExportConditionReady))
		*conditions = slices.DeleteFunc(*conditions, func(c metav1.Condition) bool {
			return !foreign(c.Type) && !slices.Contains(types, c.Type)
		})
	}
	for _, last.Type = range types {
		if meta.FindStatusCondition(*conditions, last.Type) != nil {
			meta.SetStatusCondition(conditions, last)
		}
	}
}
