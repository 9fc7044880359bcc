// SPDX-License-Identifier: Apache-2.0

package statusview

import (
	"cmp"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/rootcause"
	"github.com/fleetgate/fleetgate/translate/record"
)

// An api.Condition has a code and a cause, but a Kubernetes condition has neither. The functions in this file copy both
// fields from the problems that package assemble has found, matching a problem to a condition by type and reason. This
// matching also works for conditions that were read back from a cluster.

// Conditions converts Kubernetes conditions to API conditions, and adds the codes and causes of the matching problems.
func Conditions(in []metav1.Condition, problems []record.Problem) []api.Condition {
	return addConditionCauses(api.Conditions(in), problems)
}

// WithCauses adds the codes and the causes to the conditions of listeners, and returns the listeners.
func WithCauses(listeners []api.Listener, problems map[string][]record.Problem) []api.Listener {
	for _, l := range listeners {
		addConditionCauses(l.Conditions, problems[l.Name])
	}
	return listeners
}

func addConditionCauses(conditions []api.Condition, problems []record.Problem) []api.Condition {
	for i, c := range conditions {
		own := slices.DeleteFunc(slices.Clone(problems), func(p record.Problem) bool { return p.Condition != c.Type })
		// If the reasons differ, the condition is outdated or does not stem from these problems.
		if len(own) > 0 && own[0].Reason == c.Reason {
			conditions[i].Code, conditions[i].Cause = commonCause(own)
		}
	}
	return conditions
}

// commonCause returns the code and the cause for a condition that has the given problems. The code is the first code
// among the problems.
//
// Package rootcause merges a condition that has a cause into the finding about that cause, which must not hide a
// problem. The cause is therefore empty unless all problems have the same code and cause, or rootcause.IsSecondary
// holds for all of them.
func commonCause(problems []record.Problem) (code string, _ record.Cause) {
	first, same, secondary := problems[0], true, true
	for _, p := range problems {
		// Do not choose CodeUnresolvedRefs as the condition's code. That code means that the ResolvedRefs condition
		// fully explains this condition, so the other problems would not be shown.
		if p.Code != record.CodeUnresolvedRefs {
			code = cmp.Or(code, p.Code)
		}
		same = same && p.Code == first.Code && p.Cause == first.Cause
		secondary = secondary && rootcause.IsSecondary(p.Code)
	}
	if same || secondary {
		return first.Code, first.Cause
	}
	return code, record.Cause{}
}
