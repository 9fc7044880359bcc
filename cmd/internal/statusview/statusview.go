// Package statusview prepares the status of an object for display. The console and the commands, including `fleetgate
// translate` and `fleetgate plan`, all use it, so they name parents and choose conditions in the same way. Its
// functions are pure.
package statusview

import (
	"cmp"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// FullyConvergedFleet describes a fleet whose proxies have acknowledged all changes. A status that is built with it
// shows only the problems of the object itself.
var FullyConvergedFleet = status.Convergence{Counted: 1, Acked: 1}

// Parent returns the status entry for a route's parent or a policy's ancestor. namespace is the namespace of the route
// or policy.
func Parent(ref gatewayv1.ParentReference, namespace string, conditions []metav1.Condition) api.Parent {
	if ref.Namespace != nil {
		namespace = string(*ref.Namespace)
	}
	out := api.Parent{Parent: namespace + "/" + string(ref.Name), Conditions: api.Conditions(conditions)}
	if ref.SectionName != nil {
		out.Parent += "/" + string(*ref.SectionName)
	}
	if ref.Port != nil {
		out.Port = *ref.Port
	}
	return out
}

// MissingParent returns the entry for a parent that does not exist, which no controller can report in a status.
// name has the form namespace/name.
func MissingParent(name string, generation int64) api.Parent {
	c := api.Condition{Type: "Accepted", Status: "False", Reason: "NoMatchingParent", ObservedGeneration: generation,
		Code: record.CodeParentNotFound, Message: "Gateway or ListenerSet " + name + " does not exist, or Fleetgate " +
			"does not manage its class; create it or correct parentRefs, where a ListenerSet needs its kind"}
	c.Cause.Namespace, c.Cause.Name, _ = strings.Cut(name, "/")
	return api.Parent{Parent: name, Conditions: []api.Condition{c.Graded()}}
}

// Parents returns an entry for each parent in a route's Kubernetes status, followed by entries for the parents that do
// not exist. The function ours reports whether a controller name belongs to Fleetgate.
func Parents(s assemble.RouteStatus, written gatewayv1.RouteStatus,
	ours func(gatewayv1.GatewayController) bool) []api.Parent {
	out := []api.Parent{}
	for _, p := range written.Parents {
		parent := Parent(p.ParentRef, s.Object.Namespace, p.Conditions)
		if !ours(p.ControllerName) {
			parent.Controller = string(p.ControllerName)
		}
		for _, own := range s.Parents {
			if len(own.Problems) > 0 && parent.Controller == "" &&
				Parent(own.Ref, s.Object.Namespace, nil).Name() == parent.Name() {
				addConditionCauses(parent.Conditions, own.Problems)
			}
		}
		out = append(out, parent)
	}
	for _, name := range s.MissingParents {
		out = append(out, MissingParent(name, s.Object.Generation))
	}
	return out
}

// ParentsFromComputedStatus is like Parents, but computes the route's Kubernetes status, as the status writer would,
// instead of taking it as an argument.
func ParentsFromComputedStatus(s assemble.RouteStatus, converge func(fleet string) status.Convergence) []api.Parent {
	return Parents(s, status.Route(s, converge, metav1.Time{}, gatewayv1.RouteStatus{}, nil),
		func(gatewayv1.GatewayController) bool { return true })
}

// ParentWithoutProxies returns the entry for a route's parent without considering the state of any proxy. The entry has
// an api.ConditionProgrammed condition only if that is certain to be False: another route is served instead, or the
// listener fails closed.
func ParentWithoutProxies(p assemble.ParentStatus, route record.Object) api.Parent {
	out := Parent(p.Ref, route.Namespace, p.Conditions)
	never := func(reason, message string) {
		out.Conditions = append(out.Conditions, api.Condition{Type: api.ConditionProgrammed, Status: "False",
			Reason: reason, Message: message, ObservedGeneration: route.Generation}.Graded())
	}
	if p.Overruled != "" && !p.Attached {
		never("Overruled", p.Overruled)
	} else if p.Closed != "" {
		never(cmp.Or(p.ClosedReason, record.ReasonNotEnforced), p.Closed)
	}
	addConditionCauses(out.Conditions, p.Problems)
	return out
}

// Ancestors returns the entries of a policy's status. If an ancestor is not a Gateway, its name is prefixed with its
// kind.
func Ancestors(s assemble.PolicyStatus, written gatewayv1.PolicyStatus,
	ours func(gatewayv1.GatewayController) bool) []api.Parent {
	out := []api.Parent{}
	for _, a := range written.Ancestors {
		ancestor := Parent(a.AncestorRef, s.Object.Namespace, a.Conditions)
		problems := problemsAtAncestor(s, ancestor.Parent)
		if kind := a.AncestorRef.Kind; kind != nil && *kind != "Gateway" {
			ancestor.Parent = string(*kind) + " " + ancestor.Parent
		}
		if !ours(a.ControllerName) {
			ancestor.Controller = string(a.ControllerName)
		} else {
			addConditionCauses(ancestor.Conditions, problems)
		}
		out = append(out, ancestor)
	}
	return out
}

// problemsAtAncestor returns a policy's problems at one ancestor. The ancestor's name has the format of
// api.Parent.Parent.
func problemsAtAncestor(s assemble.PolicyStatus, ancestor string) []record.Problem {
	if s.Unserved != nil {
		return s.Unserved.Problems
	}
	for _, a := range s.Ancestors {
		if a.Gateway.Namespace+"/"+a.Gateway.Name == ancestor {
			return a.Problems
		}
	}
	return nil
}

// PolicyConditions returns a policy's conditions at the first ancestor that has a problem. If no ancestor has one, it
// returns the policy's own conditions.
func PolicyConditions(s assemble.PolicyStatus) []api.Condition {
	if s.Unserved != nil {
		return Conditions(s.Unserved.Conditions, s.Unserved.Problems)
	}
	for _, a := range s.Ancestors {
		if out := Conditions(a.Conditions, a.Problems); api.FirstBad(out) != nil {
			return out
		}
	}
	if s.Export != nil {
		return Conditions(slices.Concat(s.Conditions, s.Export.Conditions), s.Problems)
	}
	return Conditions(s.Conditions, s.Problems)
}
