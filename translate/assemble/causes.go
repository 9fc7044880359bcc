// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"fmt"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Besides its conditions, a status carries the record.Problems from which the conditions were built, so that callers
// can read their codes and causes. A problem's Condition field names the type of its condition.

// conditionRouteProgrammed is the condition in which the status writer reports ParentStatus.Closed.
const conditionRouteProgrammed = "fleetgate.io/Programmed"

// ownerProblems returns the problems of a Gateway or a ListenerSet by listener name. The key "" holds the problems of
// the object itself.
func ownerProblems(own []record.Problem, listeners []*listener) (out map[string][]record.Problem) {
	add := func(name string, problems []record.Problem) {
		if len(problems) == 0 {
			return
		}
		if out == nil {
			out = map[string][]record.Problem{}
		}
		out[name] = problems
	}
	at := slices.IndexFunc(listeners, (*listener).failsClosed)
	if _, _, unresolved := summary(own, string(gatewayv1.GatewayConditionResolvedRefs)); at >= 0 && !unresolved {
		own = append(slices.Clip(own), listeners[at].guard.problems[0]) // as in withBarred
	}
	add("", own)
	for _, l := range listeners {
		add(l.Name, slices.Concat(l.problems, l.notes))
	}
	return out
}

// setProblems returns the problems of a ListenerSet itself, given the reason of its Accepted condition.
func setProblems(g *gateway, set *listenerSet, reason string) []record.Problem {
	if set.refused != nil {
		return []record.Problem{*set.refused}
	}
	out := slices.Clip(set.record.Problems)
	refusal := record.Problem{Condition: string(gatewayv1.ListenerSetConditionAccepted), Reason: reason, Rule: -1}
	switch gatewayv1.ListenerSetConditionReason(reason) {
	case gatewayv1.ListenerSetReasonParentNotAccepted:
		return append(out, refusal.CausedBy(record.CodeParentNotAccepted, g.causeOf(nil, "")))
	case gatewayv1.ListenerSetReasonListenersNotValid:
		if len(set.listeners) == 1 && set.listeners[0].conflict == nil && len(set.listeners[0].problems) == 1 {
			p := set.listeners[0].problems[0]
			if set.listeners[0].awaitsSecret() {
				refusal.Condition = string(gatewayv1.ListenerSetConditionProgrammed)
			}
			return append(out, refusal.CausedBy(p.Code, p.Cause))
		}
	}
	return out
}

// causeOf returns a record.Cause that names a ListenerSet, or the Gateway if set is nil. If listener is not empty, the
// cause also names that listener.
func (g *gateway) causeOf(set *listenerSet, listener string) record.Cause {
	k, kind := g.keyOf(set), "ListenerSet"
	if set == nil {
		kind = "Gateway"
	}
	return record.Cause{Kind: kind, Namespace: k.Namespace, Name: k.Name, Part: listener}
}

// refusedParent returns a problem if a parentRef names a ListenerSet that its Gateway refuses, and nil otherwise.
func (g *gateway) refusedParent(o outcome) []record.Problem {
	set, _ := g.owner(g.key.Cluster, *o.parent)
	if set == nil || set.refused == nil {
		return nil
	}
	return []record.Problem{{Condition: string(gatewayv1.RouteConditionAccepted), Reason: string(o.reason), Rule: -1,
		Message: o.message, Code: record.CodeParentNotAccepted, Cause: g.causeOf(set, "")}}
}

// routeDeniedProblem returns the problem of a route whose listeners deny its requests.
func routeDeniedProblem(reason, message string) record.Problem {
	return record.Problem{Condition: conditionRouteProgrammed, Reason: reason, Message: message, Rule: -1}
}

// limitedSettingNotice returns a notice that a field lacks its full effect because of another setting. policy is the
// policy that sets the field, or nil if the rule itself sets it.
func limitedSettingNotice(rule int, field string, policy *record.Object, message string) record.Problem {
	p := record.Limited(rule, message)
	p.Field = field
	if policy != nil {
		p.Cause = policy.AsCause()
	}
	return p
}

// missingSecret returns the problem of a Secret that has no record.
func missingSecret(k record.Key) record.Problem {
	p := invalidCertificate(fmt.Sprintf("Secret %s/%s does not exist; create it", k.Namespace, k.Name))
	return p.CausedBy(record.CodeReferentNotFound, record.Cause{Kind: "Secret", Namespace: k.Namespace, Name: k.Name})
}

// causedByBackend returns p with the code and the cause of the backend's own problem, if the backend has a problem.
func causedByBackend(p record.Problem, b *record.Backend) record.Problem {
	if b.Problem == nil {
		return p
	}
	return p.CausedBy(b.Problem.Code, b.Problem.Cause)
}

// backendCause returns the object that a backend is compiled from, or a part of it, as the cause of a problem.
func backendCause(k record.Key, part string) record.Cause {
	kind, name := k.BackendObject()
	return record.Cause{Kind: kind, Namespace: k.Namespace, Name: name, Part: part}
}
