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

// Kubernetes conditions have no fields for a code and a cause. This file adds both, from the problems that package
// assemble has found. That also works for conditions that were read back from a cluster.

// Conditions converts Kubernetes conditions to API conditions, and adds the codes and causes of the matching problems.
func Conditions(in []metav1.Condition, problems []record.Problem) []api.Condition {
	return withCauses(api.Conditions(in), problems)
}

// WithCauses adds the codes and the causes to the conditions of listeners, and returns the listeners.
func WithCauses(listeners []api.Listener, problems map[string][]record.Problem) []api.Listener {
	for _, l := range listeners {
		withCauses(l.Conditions, problems[l.Name])
	}
	return listeners
}

func withCauses(conditions []api.Condition, problems []record.Problem) []api.Condition {
	for i, c := range conditions {
		own := slices.DeleteFunc(slices.Clone(problems), func(p record.Problem) bool { return p.Condition != c.Type })
		if len(own) > 0 && own[0].Reason == c.Reason { // Otherwise the condition is outdated, or has another source.
			conditions[i].Code, conditions[i].Cause = commonCause(own)
		}
	}
	return conditions
}

// commonCause returns the first code among a condition's problems. It also returns a cause if the finding about that
// cause can replace the condition. That holds if all problems share the cause, or if every cause has a finding of its
// own.
func commonCause(problems []record.Problem) (code string, _ record.Cause) {
	first, same, secondary := problems[0], true, true
	for _, p := range problems {
		// With this code, the ResolvedRefs condition would hide the other problems too.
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
