package status

import (
	"encoding/json"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/translate/record"
)

// commonStatus holds what the statuses of all kinds have in common: the conditions of the object and of its parts.
type commonStatus struct {
	Conditions []metav1.Condition `json:"conditions"`
	Listeners  []struct {
		Name       string             `json:"name"`
		Conditions []metav1.Condition `json:"conditions"`
	} `json:"listeners"`
	Parents []struct {
		Ref        gatewayv1.ParentReference   `json:"parentRef"`
		Controller gatewayv1.GatewayController `json:"controllerName"`
		Conditions []metav1.Condition          `json:"conditions"`
	} `json:"parents"`
	Ancestors []struct {
		Ref        gatewayv1.ParentReference   `json:"ancestorRef"`
		Controller gatewayv1.GatewayController `json:"controllerName"`
		Conditions []metav1.Condition          `json:"conditions"`
	} `json:"ancestors"`
}

// part identifies a place in a status that has its own conditions.
type part struct {
	path  string // in the notation of an event's field path, "" = the object
	label string // in messages, "" = the object
}

// parts returns the conditions of a status by part, except those of other controllers.
func (s commonStatus) parts(ours func(gatewayv1.GatewayController) bool) map[part][]metav1.Condition {
	out := map[part][]metav1.Condition{{}: s.Conditions}
	for _, l := range s.Listeners {
		out[part{"spec.listeners{" + l.Name + "}", "listener " + l.Name + ": "}] = l.Conditions
	}
	for _, p := range s.Parents {
		if ours(p.Controller) {
			name := refName(p.Ref)
			out[part{"spec.parentRefs{" + name + "}", "parent " + name + ": "}] = p.Conditions
		}
	}
	for _, a := range s.Ancestors {
		if ours(a.Controller) {
			name := refName(a.Ref)
			out[part{"status.ancestors{" + name + "}", "ancestor " + name + ": "}] = a.Conditions
		}
	}
	return out
}

func refName(r gatewayv1.ParentReference) string {
	name := string(r.Name)
	if r.Namespace != nil {
		name = string(*r.Namespace) + "/" + name
	}
	if r.SectionName != nil {
		name += "/" + string(*r.SectionName)
	}
	if r.Port != nil {
		name += fmt.Sprintf(":%d", *r.Port)
	}
	return name
}

// notices returns what is new in a changed status: each condition that has turned bad, or is bad for another reason,
// and each that has recovered. A condition that was never bad is not news, so a healthy object has no events of ours.
// Neither is one that is only pending.
func notices(o record.Object, before, after []byte, ours func(gatewayv1.GatewayController) bool) ([]member.Notice,
	error) {
	var was, is commonStatus
	for _, s := range []struct {
		raw  []byte
		into *commonStatus
	}{{before, &was}, {after, &is}} {
		if err := json.Unmarshal(s.raw, s.into); err != nil {
			return nil, fmt.Errorf("decoding a status: %w", err)
		}
	}
	old := was.parts(ours)
	var out []member.Notice
	for at, conditions := range is.parts(ours) {
		for _, n := range transitions(old[at], conditions) {
			n.Kind, n.Namespace, n.Name, n.UID, n.Part, n.Text = o.Kind, o.Namespace, o.Name, o.UID, at.path,
				at.label+n.Text
			out = append(out, n)
		}
	}
	return out, nil
}

// transitions returns the notices about the conditions of one part.
func transitions(was, is []metav1.Condition) []member.Notice {
	var out []member.Notice
	for _, c := range is {
		if n, ok := transition(conditionOf(was, c.Type), c); ok && !foreign(c.Type) {
			out = append(out, n)
		}
	}
	for _, c := range was { // some conditions exist only while something is wrong
		if isProblem(c) && !foreign(c.Type) && conditionOf(is, c.Type).Type == "" {
			out = append(out, member.Notice{Reason: "Resolved", Text: c.Type + " no longer applies"})
		}
	}
	return out
}

func conditionOf(conditions []metav1.Condition, kind string) metav1.Condition {
	for _, c := range conditions {
		if c.Type == kind {
			return c
		}
	}
	return metav1.Condition{}
}

// transition returns the notice about a changed condition, or false if the change is not news.
func transition(was, is metav1.Condition) (member.Notice, bool) {
	switch {
	case isProblem(is) && (!isProblem(was) || was.Reason != is.Reason):
		return member.Notice{Warning: true, Reason: is.Reason, Text: fmt.Sprintf("%s is %s: %s", is.Type, is.Status,
			is.Message)}, true
	case isProblem(was) && is.Status == healthyStatus(is.Type):
		return member.Notice{Reason: is.Reason, Text: fmt.Sprintf("%s is %s again", is.Type, is.Status)}, true
	}
	return member.Notice{}, false
}

// isProblem reports whether a condition indicates a problem. Pending is not a problem, but unfinished work.
func isProblem(c metav1.Condition) bool {
	switch c.Status {
	case metav1.ConditionTrue, metav1.ConditionFalse:
		return c.Status != healthyStatus(c.Type) && c.Reason != "Pending"
	}
	return false
}

// healthyStatus returns the status of a condition of this type in a healthy object: the Gateway API has types of both
// polarities.
func healthyStatus(kind string) metav1.ConditionStatus {
	switch kind {
	case "Conflicted", "PartiallyInvalid", "OverlappingTLSConfig", record.ConditionSettingsLimited:
		return metav1.ConditionFalse
	}
	return metav1.ConditionTrue
}
