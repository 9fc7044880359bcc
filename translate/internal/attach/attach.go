// Package attach decides which policy applies to an object (GEP-713). The rules are the same for all kinds of policies.
//
// A policy targets objects in its own namespace, or sections of them: listeners, rules or ports. If several policies of
// one kind have the same target, the oldest wins, unless policies of that kind are additive. A policy for a section
// replaces the policies for the whole object.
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

// Target is an object, or a section of an object.
type Target struct {
	Group, Kind, Name string
	Section           string // empty for the whole object
}

// WithoutSection returns the object that a target belongs to.
func (t Target) WithoutSection() Target {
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
	// Unreadable says why the policy's newest version cannot be decoded, and is empty if it can. Spec then holds an
	// earlier version, unless SpecUnknown is set or the policy restricts access: in these cases Spec is empty.
	Unreadable  string
	SpecUnknown bool
}

// Candidates are the policies of one kind that target an object or its sections.
type Candidates []*Policy

// Winner returns the policy that has precedence for exactly this target, or nil if no policy has the target.
func (c Candidates) Winner(t Target) (winner *Policy) {
	for _, p := range c {
		if slices.Contains(p.Targets, t) && (winner == nil || compareAge(p, winner) < 0) {
			winner = p
		}
	}
	return winner
}

// ForTarget returns the policies for exactly this target, the oldest first.
func (c Candidates) ForTarget(t Target) (out []*Policy) {
	for _, p := range c {
		if slices.Contains(p.Targets, t) {
			out = append(out, p)
		}
	}
	slices.SortFunc(out, compareAge)
	return out
}

// Effective returns the policy that applies to a section: the section's own policy, or else the policy of the whole
// object. It returns nil if there is neither.
func (c Candidates) Effective(t Target) *Policy {
	return cmp.Or(c.Winner(t), c.Winner(t.WithoutSection()))
}

func compareAge(a, b *Policy) int {
	return cmp.Or(a.Created.Compare(b.Created), strings.Compare(a.Object.Name, b.Object.Name))
}

// Outcome says whether a policy applies to one of its targets.
type Outcome struct {
	Target
	Problem   *record.Problem // why the policy does not apply; nil if it applies
	Overruled bool            // another policy takes precedence
}

// Judge returns the outcome for each target of a policy. The first callback returns why a target cannot have this kind
// of policy at all, or nil if it can. The second callback returns the policies that compete for a target, or none if
// policies of this kind are additive.
func Judge(p *Policy, checkTarget func(Target) *record.Problem,
	competingPolicies func(Target) Candidates) (out []Outcome) {
	for _, t := range p.Targets {
		o := Outcome{Target: t, Problem: checkTarget(t)}
		if o.Problem == nil {
			if winner := competingPolicies(t).Winner(t); winner != nil && winner.Object != p.Object {
				o.Overruled, o.Problem = true, NotAccepted(gatewayv1.PolicyReasonConflicted,
					"%s %s takes precedence for %s %s: merge the two into one", winner.Object.Kind, winner.Object.Name,
					t.Kind, t.Name)
			}
		}
		out = append(out, o)
	}
	return out
}

// Problems returns the problems of a policy's outcomes. If the policy still applies to at least one target, the
// problems are reported under the condition type PartiallyInvalid.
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

// NotAccepted returns a problem that keeps a policy from being accepted.
func NotAccepted(reason gatewayv1.PolicyConditionReason, format string, args ...any) *record.Problem {
	return &record.Problem{Condition: string(gatewayv1.PolicyConditionAccepted), Reason: string(reason), Rule: -1,
		Message: fmt.Sprintf(format, args...)}
}

// NotFound returns the problem of a target that does not exist, or is of the wrong kind.
func NotFound(format string, args ...any) *record.Problem {
	return NotAccepted(gatewayv1.PolicyReasonTargetNotFound, format, args...)
}
