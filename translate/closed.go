package translate

import (
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// An AccessPolicy fails closed. If it cannot be enforced, its target is compiled to a fail-closed form: rules and HTTP
// listeners respond with 500, and L4 connections are refused. That form needs no newer format level, so every release
// can serve it.
//
// An earlier version of a record is sometimes served instead of the newest one. The record.AccessOf hashes of the two
// versions are compared first, to tell whether the same AccessPolicies protect both.

const msgNeedsPolicyLevel = "needs format level 4: run `fleetgate upgrade finish`"

// setAccessHash sets view.access to a hash of the given strings, which identify the AccessPolicies of the object being
// compiled. It does nothing if there are no strings.
func (v *view) setAccessHash(versions []string) {
	if len(versions) > 0 {
		v.access = record.Hash([]byte(record.Join(versions...)))
	}
}

// canHaveAccessPolicy reports whether a record is compiled from an object that AccessPolicies can target.
func canHaveAccessPolicy(k record.Key) bool {
	return k.Kind == record.KindRoute || k.Kind == record.KindGateway || k.Kind == record.KindListenerSet
}

// atLevel returns a compiled record in a form that the group's format level allows.
func (v *view) atLevel(content compiled) compiled {
	if !v.c.cfg.Allows(format.Causes) {
		content.value = withoutCauses(content.value)
	}
	if v.access == "" || v.c.cfg.Allows(format.Policies) {
		return content
	}
	return closed(content.value, false, "its AccessPolicy "+msgNeedsPolicyLevel)
}

// closed returns the fail-closed form of a route, Gateway or ListenerSet record. The returned record lists no policies.
// If all is true, the whole object denies requests. Otherwise only the rules or listeners that had an AccessPolicy deny
// them.
func closed(value any, all bool, why string) compiled {
	switch r := value.(type) {
	case record.Route:
		r = failClosedRoute(r, all, why)
		return compiled{value: r, refs: refsOfRoute(r)}
	case record.Gateway:
		if all || record.GuardOf(r.Policies, "") != nil {
			// Refuse ListenerSets: their records do not include the Gateway's policy, so they would be unprotected.
			r.AllowedListeners = nil
		}
		r.Listeners, r.Problems = failClosedListeners(r.Listeners, r.Policies, all, why),
			withNotEnforcedProblem(r.Problems, why)
		r.Policies, r.Access = nil, ""
		return compiled{value: r, refs: refsOfGateway(r)}
	case record.ListenerSet:
		r.Listeners, r.Problems = failClosedListeners(r.Listeners, r.Policies, all, why),
			withNotEnforcedProblem(r.Problems, why)
		r.Policies, r.Access = nil, ""
		return compiled{value: r, refs: refsOfSet(r)}
	}
	return compiled{value: value}
}

func withNotEnforcedProblem(problems []record.Problem, why string) []record.Problem {
	others := slices.DeleteFunc(slices.Clone(problems), func(p record.Problem) bool {
		return p.Reason == record.ReasonNotEnforced
	})
	return append(others, unresolved(record.ReasonNotEnforced, "all requests are denied, because "+why))
}

func failClosedRoute(r record.Route, all bool, why string) record.Route {
	r.Rules = slices.Clone(r.Rules)
	for i, rule := range r.Rules {
		guards := func(a record.Attached) bool { return a.Guard != nil && slices.Contains(a.Rules, i) }
		if all || slices.ContainsFunc(r.Policies, guards) {
			r.Rules[i] = failClosedRule(rule)
		}
	}
	r.Policies, r.Access, r.Problems = nil, "", withNotEnforcedProblem(r.Problems, why)
	return r
}

func failClosedRule(rule record.Rule) record.Rule {
	out := record.Rule{Name: rule.Name}
	for _, m := range rule.Matches {
		out.Matches = append(out.Matches, failingMatch(m))
	}
	for _, s := range rule.Stream {
		out.Stream = append(out.Stream, record.Share{Weight: s.Weight})
	}
	return out
}

func failClosedListeners(listeners []record.Listener, policies []record.Attached, all bool,
	why string) []record.Listener {
	listeners = slices.Clone(listeners)
	for i := range listeners {
		l := &listeners[i]
		switch {
		case !all && record.GuardOf(policies, l.Name) == nil, l.Protocol == string(EastWest):
		case schemes[gatewayv1.ProtocolType(l.Protocol)] != "":
			l.Filters = &record.Filters{Problems: withNotEnforcedProblem(nil, why)}
		default:
			l.Kinds = nil // Without routes, the listener keeps its hostname and closes all connections.
			l.Problems = append(slices.Clip(l.Problems), unresolved(string(gatewayv1.ListenerReasonInvalidRouteKinds),
				"no route may attach, because "+why))
		}
	}
	return listeners
}

// closePut returns the form of a record in which every rule or listener fails closed.
func closePut(put Put, why string) Put {
	switch value, _ := record.Decode(put.Key.Kind, put.Payload); r := value.(type) {
	case *record.Route:
		return pack(put.Key, closed(*r, true, why))
	case *record.Gateway:
		return pack(put.Key, closed(*r, true, why))
	case *record.ListenerSet:
		return pack(put.Key, closed(*r, true, why))
	}
	return put
}

// sameAccess reports whether serving an earlier record would keep the access restrictions of the object being compiled.
// That is so if the object now has no AccessPolicies, if it has the same ones as the earlier record, or if the earlier
// record fails closed and may continue to do so.
func (v *view) sameAccess(earlier Put) bool {
	access := record.AccessIn(earlier.Payload)
	return v.access == "" || access == v.access || access == record.ReasonNotEnforced && v.mayStayFailClosed(earlier)
}

// mayStayFailClosed reports whether an earlier fail-closed record may stay in use. It may if the format level is too
// low to enforce AccessPolicies and the newly compiled record is identical, so that both deny the same requests.
func (v *view) mayStayFailClosed(earlier Put) bool {
	return !v.c.cfg.Allows(format.Policies) && record.Equal(earlier.Payload, v.compiled.Payload)
}

// policyVisibility describes how much a compiler knows about the AccessPolicies of a namespace.
type policyVisibility int

const (
	policiesKnown policyVisibility = iota
	// policiesMaybeLost means that previously known policies may be missing, because the cluster no longer serves the
	// kind or a file cannot be read.
	policiesMaybeLost
	// policiesUnreadable means that policies exist, or the cluster serves the kind, but the policies cannot be read.
	policiesUnreadable
)

// policyVisibilityIn derives the visibility of a namespace's AccessPolicies from Compiler.unknown, the set of objects
// that may or may not exist. An AccessPolicy in that set with a name but no namespace stands for the policies of all
// namespaces.
func (c *Compiler) policyVisibilityIn(namespace string) (out policyVisibility) {
	for in := range c.unknown {
		_, known := c.facts[in]
		switch {
		case in == input{} || in == input{kind: kindAccess}:
			out = policiesMaybeLost
		case in.kind == kindAccess && !known && (in.namespace == "" || in.namespace == namespace):
			return policiesUnreadable
		}
	}
	return out
}

// inDoubt returns the record to use instead of the newly compiled record while some AccessPolicies may be missing from
// the compiler's view. It returns nil if the compiled record can be used. An object that used to be protected keeps its
// previous record while the object is unchanged, and fails closed once it changes. A new object fails closed if
// policies are unreadable.
func (v *view) inDoubt(k record.Key, old *result) *Put {
	if !canHaveAccessPolicy(k) || v.compiled.Payload == nil {
		return nil
	}
	doubt := v.c.policyVisibilityIn(k.Namespace)
	if doubt == policiesKnown {
		return nil
	}
	last := old.good
	if last.Payload == nil && v.c.cfg.Committed != nil {
		last = v.c.lastGood(k)
	}
	was := record.AccessIn(last.Payload)
	switch {
	case last.Payload == nil && doubt == policiesUnreadable:
	case was == "" || was == v.access || v.access != "" && doubt == policiesMaybeLost && v.compiledFromKnownPolicies(old):
		return nil
	case record.ObjectIn(last.Payload) == record.ObjectIn(v.compiled.Payload) && v.access == "":
		return &last
	}
	return new(closePut(v.compiled, "its AccessPolicies cannot be read: fleetgate status names the broken file, or "+
		"the missing CRD or permission"))
}

// compiledFromKnownPolicies reports whether this compiler itself produced the last good record, from policies that it
// holds. If the new record has different AccessPolicies, they were then edited rather than lost.
func (v *view) compiledFromKnownPolicies(old *result) bool {
	return old.good.Payload != nil && !old.kept
}
