package changes

import (
	"encoding/json"
	"reflect"
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// causeOf describes a change by its cause, where the records tell it, and not by its many effects on Envoy's
// configuration. It returns nil if they do not.
func causeOf(kind record.Kind, before, after []byte) []Difference {
	switch kind {
	case record.KindRoute:
		var a, b record.Route
		if record.Unmarshal(before, &a) == nil && record.Unmarshal(after, &b) == nil {
			return routeCause(a, b)
		}
	case record.KindBackend:
		var a, b record.Backend
		if record.Unmarshal(before, &a) == nil && record.Unmarshal(after, &b) == nil {
			return backendCause(a, b)
		}
	case record.KindGateway, record.KindListenerSet:
		var a, b listening
		if record.Unmarshal(before, &a) == nil && record.Unmarshal(after, &b) == nil && a.Object == b.Object {
			return listeningCause(a, b)
		}
	}
	return nil
}

// listening is what the records of Gateways and ListenerSets have in common.
type listening struct {
	Object   record.Object
	Problems []record.Problem
	Policies []record.Attached
	// Infrastructure is nil for a ListenerSet.
	Infrastructure *record.Infrastructure
}

// listeningCause returns the policies and the settings of EnvoyFleets that changed a Gateway or a ListenerSet, with the
// problems that they cause.
func listeningCause(a, b listening) []Difference {
	out := policyCause(a.Policies, b.Policies, false)
	invalid := a.Infrastructure != nil && a.Infrastructure.Invalid || b.Infrastructure != nil && b.Infrastructure.Invalid
	if !invalid { // the record of an invalid one lacks the settings that were asked for
		out = append(out, differences("envoyFleet", fleetTree(a.Infrastructure), fleetTree(b.Infrastructure))...)
	}
	if len(out) == 0 {
		return nil
	}
	return append(out, differingProblems(problemLeaves(a.allProblems()), problemLeaves(b.allProblems()))...)
}

// fleetTree returns the merged spec of the EnvoyFleets of a Gateway, or nil.
func fleetTree(i *record.Infrastructure) any {
	var fields map[string]any
	if i == nil || json.Unmarshal([]byte(i.Parameters), &fields) != nil || len(fields) == 0 {
		return nil
	}
	return keepZeros(fields)
}

func (l listening) allProblems() []record.Problem {
	out := slices.Clone(l.Problems)
	for _, a := range l.Policies {
		if a.Guard != nil && a.Guard.Problem != nil {
			out = append(out, *a.Guard.Problem)
		}
	}
	return out
}

// routeCause returns what the author changed, or else the problems that a change of another object caused or solved.
// With both it names the policies that changed.
func routeCause(a, b record.Route) []Difference {
	policies := policyCause(a.Policies, b.Policies, !reflect.DeepEqual(a.Rules, b.Rules))
	var specA, specB any
	if json.Unmarshal(a.Spec, &specA) == nil && json.Unmarshal(b.Spec, &specB) == nil {
		if edits := differences("", specA, specB); len(edits) > 0 {
			return append(edits, policies...)
		}
	}
	if a.Object != b.Object {
		return nil
	}
	return append(policies, differingProblems(problemLeaves(a.Problems), problemLeaves(b.Problems))...)
}

func backendCause(a, b record.Backend) []Difference {
	switch {
	case a.Missing == b.Missing:
		return policyCause(a.Policies, b.Policies, false)
	case a.Missing:
		return []Difference{{Text: "can be used again"}}
	case b.Problem != nil:
		return []Difference{{Text: "cannot be used: " + b.Problem.Message}}
	}
	return []Difference{{Text: "deleted, or its port cannot be used any more"}}
}
