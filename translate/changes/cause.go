package changes

import (
	"encoding/json"
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// causeOf compares two versions of a record, and returns what caused the change, such as an edited field or a policy,
// instead of the many effects on Envoy's configuration. It returns nil if the records do not reveal the cause.
func causeOf(kind record.Kind, before, after []byte) []Difference {
	switch kind {
	case record.KindRoute:
		var a, b record.Route
		if record.Unmarshal(before, &a) == nil && record.Unmarshal(after, &b) == nil {
			return routeChangeCause(a, b)
		}
	case record.KindBackend:
		var a, b record.Backend
		if record.Unmarshal(before, &a) == nil && record.Unmarshal(after, &b) == nil {
			return backendChangeCause(a, b)
		}
	case record.KindGateway, record.KindListenerSet:
		var a, b listenerOwner
		if record.Unmarshal(before, &a) == nil && record.Unmarshal(after, &b) == nil && a.Object == b.Object {
			return listenerOwnerChangeCause(a, b)
		}
	}
	return nil
}

// listenerOwner holds the fields that the records of Gateways and ListenerSets have in common.
type listenerOwner struct {
	Object   record.Object
	Problems []record.Problem
	Policies []record.Attached
	// Infrastructure and AllowedHostnames are nil for a ListenerSet.
	Infrastructure   *record.Infrastructure
	AllowedHostnames *record.AllowedHostnames
}

// listenerOwnerChangeCause returns the policies and EnvoyFleet settings that changed a Gateway or a ListenerSet, and
// the problems that they cause.
func listenerOwnerChangeCause(a, b listenerOwner) []Difference {
	out := policyChanges(a.Policies, b.Policies)
	invalid := a.Infrastructure != nil && a.Infrastructure.Invalid || b.Infrastructure != nil && b.Infrastructure.Invalid
	if !invalid { // The record of an invalid EnvoyFleet lacks the requested settings.
		out = append(out, differences("envoyFleet", fleetTree(a.Infrastructure), fleetTree(b.Infrastructure))...)
	}
	out = append(out, differences("envoyFleet.allowedHostnames", hostnamesTree(a.AllowedHostnames),
		hostnamesTree(b.AllowedHostnames))...)
	if len(out) == 0 {
		return nil
	}
	return append(out, differingSets("problems", distinctProblemMessages(a.allProblems()),
		distinctProblemMessages(b.allProblems()))...)
}

// fleetTree returns the merged spec of a Gateway's EnvoyFleets as decoded JSON, or nil if there is none.
func fleetTree(i *record.Infrastructure) any {
	var fields map[string]any
	if i == nil || json.Unmarshal([]byte(i.Parameters), &fields) != nil || len(fields) == 0 {
		return nil
	}
	return stringifyZeroValues(fields)
}

// hostnamesTree returns the allowed hostnames of a Gateway as decoded JSON, or nil if there is no restriction.
func hostnamesTree(h *record.AllowedHostnames) (tree any) {
	if h != nil { // Maps of strings always encode and decode.
		text, _ := json.Marshal(map[string]any{"byNamespace": h.ByNamespace, "bySelector": h.BySelector})
		_ = json.Unmarshal(text, &tree)
	}
	return tree
}

func (l listenerOwner) allProblems() []record.Problem {
	out := slices.Clone(l.Problems)
	for _, a := range l.Policies {
		if a.Guard != nil && a.Guard.Problem != nil {
			out = append(out, *a.Guard.Problem)
		}
	}
	return out
}

// routeChangeCause returns the edits to a route's spec between two versions. If there are none, it returns the route's
// problems that appeared or disappeared because another object changed. In both cases it also names the policies that
// changed.
func routeChangeCause(a, b record.Route) []Difference {
	policies := policyChanges(a.Policies, b.Policies)
	var specA, specB any
	if json.Unmarshal(a.Spec, &specA) == nil && json.Unmarshal(b.Spec, &specB) == nil {
		if edits := differences("", specA, specB); len(edits) > 0 {
			return append(edits, policies...)
		}
	}
	if a.Object != b.Object {
		return nil
	}
	return append(policies, differingSets("problems", distinctProblemMessages(a.Problems),
		distinctProblemMessages(b.Problems))...)
}

func distinctProblemMessages(problems []record.Problem) (out []any) {
	seen := map[string]bool{}
	for _, p := range problems {
		if !seen[p.Message] {
			seen[p.Message], out = true, append(out, p.Message)
		}
	}
	return out
}

func backendChangeCause(a, b record.Backend) []Difference {
	switch {
	case a.Missing == b.Missing:
		return policyChanges(a.Policies, b.Policies)
	case a.Missing:
		return []Difference{{Text: "can be used again"}}
	case b.Problem != nil:
		return []Difference{{Text: "cannot be used: " + b.Problem.Message}}
	}
	return []Difference{{Text: "deleted, or its port cannot be used any more"}}
}
