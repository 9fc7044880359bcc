// Package attach decides which policy applies to an object (GEP-713). It is the same for all kinds of policies.
//
// A policy targets objects of its own namespace, or sections of them: listeners, rules, ports. Of several policies of
// one kind with the same target, the oldest wins, unless the kind adds up. A policy for a section replaces those
// for the whole object.
package attach

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Target is an object, or a section of one.
type Target struct {
	Group, Kind, Name string
	Section           string // "" = the whole object
}

// Whole returns the object that a target belongs to.
func (t Target) Whole() Target {
	t.Section = ""
	return t
}

// String formats the target for messages.
func (t Target) String() string {
	if t.Section == "" {
		return t.Kind + " " + t.Name
	}
	return fmt.Sprintf("%s %s, section %s", t.Kind, t.Name, t.Section)
}

// Policy is a policy of any kind.
type Policy struct {
	Object  record.Object
	Created time.Time
	Targets []Target
	Spec    any
	// Unreadable says why the newest version cannot be decoded, "" = it can. Spec is then an earlier one, or empty if
	// Unknown is set or the policy restricts access.
	Unreadable string
	Unknown    bool
}

// Candidates are the policies of one kind that target an object or its sections.
type Candidates []*Policy

// Winner returns the policy that has precedence for exactly this target, nil = none has the target.
func (c Candidates) Winner(t Target) (winner *Policy) {
	for _, p := range c {
		if slices.Contains(p.Targets, t) && (winner == nil || compareAge(p, winner) < 0) {
			winner = p
		}
	}
	return winner
}

// All returns the policies for exactly this target, the oldest first.
func (c Candidates) All(t Target) (out []*Policy) {
	for _, p := range c {
		if slices.Contains(p.Targets, t) {
			out = append(out, p)
		}
	}
	slices.SortFunc(out, compareAge)
	return out
}

// Effective returns the policy that applies to a section: its own, or else that of the whole object; nil = none.
func (c Candidates) Effective(t Target) *Policy {
	return cmp.Or(c.Winner(t), c.Winner(t.Whole()))
}

func compareAge(a, b *Policy) int {
	return cmp.Or(a.Created.Compare(b.Created), strings.Compare(a.Object.Name, b.Object.Name))
}

// Outcome says whether a policy applies to one of its targets.
type Outcome struct {
	Target
	Problem   *record.Problem // why it does not, nil = it does
	Overruled bool            // the reason is another policy
}

// Judge returns the outcome for each target of a policy. refuse returns why a target cannot have such a policy at all,
// nil = it can. rivals returns the candidates for a target, or none if policies of the kind add up.
func Judge(p *Policy, refuse func(Target) *record.Problem, rivals func(Target) Candidates) (out []Outcome) {
	for _, t := range p.Targets {
		o := Outcome{Target: t, Problem: refuse(t)}
		if o.Problem == nil {
			if winner := rivals(t).Winner(t); winner != nil && winner.Object != p.Object {
				o.Overruled, o.Problem = true, Refusal(gatewayv1.PolicyReasonConflicted,
					"%s %s takes precedence for %s %s: remove one of the two", winner.Object.Kind, winner.Object.Name,
					t.Kind, t.Name)
			}
		}
		out = append(out, o)
	}
	return out
}

// Problems returns the problems of outcomes. If the policy still applies to some target, their condition is
// PartiallyInvalid.
func Problems(outcomes []Outcome) (out []record.Problem) {
	partly := slices.ContainsFunc(outcomes, func(o Outcome) bool { return o.Problem == nil })
	for _, o := range outcomes {
		if o.Problem == nil {
			continue
		}
		out = append(out, *o.Problem)
		if partly {
			out[len(out)-1].Condition = "PartiallyInvalid"
		}
	}
	return out
}

// Refusal returns a problem that keeps a policy from being accepted.
func Refusal(reason gatewayv1.PolicyConditionReason, format string, args ...any) *record.Problem {
	return &record.Problem{Condition: string(gatewayv1.PolicyConditionAccepted), Reason: string(reason), Rule: -1,
		Message: fmt.Sprintf(format, args...)}
}

// NotFound returns the problem of a target that does not exist, or is of the wrong kind.
func NotFound(format string, args ...any) *record.Problem {
	return Refusal(gatewayv1.PolicyReasonTargetNotFound, format, args...)
}
