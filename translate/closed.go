package translate

import (
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// An AccessPolicy fails closed. Where it cannot be enforced, its target gets a closed form: rules and HTTP listeners
// answer 500, and streams are refused. That form needs nothing of a later format level, so every release serves it.
//
// Whenever an earlier record is used in place of a new one, record.AccessOf says whether both have the same protection.

const notYetEnforced = "needs format level 4: run `fleetgate upgrade finish`"

// setAccess records what identifies the AccessPolicies of the unit's object.
func (v *view) setAccess(versions []string) {
	if len(versions) > 0 {
		v.access = record.Hash([]byte(record.Join(versions...)))
	}
}

// guardable reports whether a record is compiled from an object that AccessPolicies can target.
func guardable(k record.Key) bool {
	return k.Kind == record.KindRoute || k.Kind == record.KindGateway || k.Kind == record.KindListenerSet
}

// atLevel returns the output of a unit in a form that the group's format level allows.
func (v *view) atLevel(content compiled) compiled {
	if !v.c.cfg.Allows(format.Causes) {
		content.value = withoutCauses(content.value)
	}
	if v.access == "" || v.c.cfg.Allows(format.Policies) {
		return content
	}
	return closed(content.value, false, "its AccessPolicy "+notYetEnforced)
}

// closed returns a route, Gateway or ListenerSet without policies. All of it is closed, or only what has an
// AccessPolicy.
func closed(value any, all bool, why string) compiled {
	switch r := value.(type) {
	case record.Route:
		r = closeRoute(r, all, why)
		return compiled{value: r, refs: refsOfRoute(r)}
	case record.Gateway:
		if all || record.GuardOf(r.Policies, "") != nil {
			r.AllowedListeners = nil // their records do not know of the policy
		}
		r.Listeners, r.Problems = closeListeners(r.Listeners, r.Policies, all, why), notEnforced(r.Problems, why)
		r.Policies, r.Access = nil, ""
		return compiled{value: r, refs: refsOfGateway(r)}
	case record.ListenerSet:
		r.Listeners, r.Problems = closeListeners(r.Listeners, r.Policies, all, why), notEnforced(r.Problems, why)
		r.Policies, r.Access = nil, ""
		return compiled{value: r, refs: refsOfSet(r)}
	}
	return compiled{value: value}
}

func notEnforced(problems []record.Problem, why string) []record.Problem {
	others := slices.DeleteFunc(slices.Clone(problems), func(p record.Problem) bool {
		return p.Reason == record.ReasonNotEnforced
	})
	return append(others, unresolved(record.ReasonNotEnforced, "all requests are denied, because "+why))
}

func closeRoute(r record.Route, all bool, why string) record.Route {
	r.Rules = slices.Clone(r.Rules)
	for i, rule := range r.Rules {
		guards := func(a record.Attached) bool { return a.Guard != nil && slices.Contains(a.Rules, i) }
		if all || slices.ContainsFunc(r.Policies, guards) {
			r.Rules[i] = closeRule(rule)
		}
	}
	r.Policies, r.Access, r.Problems = nil, "", notEnforced(r.Problems, why)
	return r
}

func closeRule(rule record.Rule) record.Rule {
	out := record.Rule{Name: rule.Name}
	for _, m := range rule.Matches {
		out.Matches = append(out.Matches, failingMatch(m))
	}
	for _, s := range rule.Stream {
		out.Stream = append(out.Stream, record.Share{Weight: s.Weight})
	}
	return out
}

func closeListeners(listeners []record.Listener, policies []record.Attached, all bool, why string) []record.Listener {
	listeners = slices.Clone(listeners)
	for i := range listeners {
		l := &listeners[i]
		switch {
		case !all && record.GuardOf(policies, l.Name) == nil, l.Protocol == string(EastWest):
		case schemes[gatewayv1.ProtocolType(l.Protocol)] != "":
			l.Filters = &record.Filters{Problems: notEnforced(nil, why)}
		default:
			l.Kinds = nil // without routes, it keeps its hostname and closes all connections
			l.Problems = append(slices.Clip(l.Problems), unresolved(string(gatewayv1.ListenerReasonInvalidRouteKinds),
				"no route may attach, because "+why))
		}
	}
	return listeners
}

// closePut returns a record of which all is closed.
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

// sameAccess reports whether an earlier record is protected as the unit's object is now.
func (v *view) sameAccess(earlier Put) bool {
	access := record.AccessIn(earlier.Payload)
	return v.access == "" || access == v.access || access == record.ReasonNotEnforced && v.closesAnyway(earlier)
}

// closesAnyway reports whether a closed record may stay: its policies cannot be enforced at this level, and it is
// closed wherever they apply.
func (v *view) closesAnyway(earlier Put) bool {
	return !v.c.cfg.Allows(format.Policies) && record.Equal(earlier.Payload, v.compiled.Payload)
}

// doubt says how much a compiler knows about the AccessPolicies of a namespace.
type doubt int

const (
	noDoubt doubt = iota
	// mayHaveLost: policies that were known may be missing, because the cluster no longer serves the kind, or because
	// a file cannot be read.
	mayHaveLost
	// mayBeHidden: some exist, or are served, but cannot be read.
	mayBeHidden
)

// doubtAbout reads the unknown objects. One of the kind AccessPolicy with a name and without a namespace stands for
// those of all namespaces.
func (c *Compiler) doubtAbout(namespace string) (out doubt) {
	for in := range c.unknown {
		_, known := c.facts[in]
		switch {
		case in == input{} || in == input{kind: kindAccess}:
			out = mayHaveLost
		case in.kind == kindAccess && !known && (in.namespace == "" || in.namespace == namespace):
			return mayBeHidden
		}
	}
	return out
}

// inDoubt returns the record to use instead of a compiled one while AccessPolicies may be unknown, nil = none. An
// object that was protected keeps its record, and is closed if it changes. A new one is closed if policies are hidden.
func (v *view) inDoubt(k record.Key, old *result) *Put {
	if !guardable(k) || v.compiled.Payload == nil {
		return nil
	}
	doubt := v.c.doubtAbout(k.Namespace)
	if doubt == noDoubt {
		return nil
	}
	last := old.good
	if last.Payload == nil && v.c.cfg.Committed != nil {
		last = v.c.lastGood(k)
	}
	was := record.AccessIn(last.Payload)
	switch {
	case last.Payload == nil && doubt == mayBeHidden:
	case was == "" || was == v.access || v.access != "" && doubt == mayHaveLost && v.sawPolicies(old):
		return nil
	case record.ObjectIn(last.Payload) == record.ObjectIn(v.compiled.Payload) && v.access == "":
		return &last
	}
	return new(closePut(v.compiled, "its AccessPolicies cannot be read: fleetgate status names the broken file, or "+
		"the missing CRD or permission"))
}

// sawPolicies reports whether the last record was compiled from policies that this compiler holds, so that a difference
// is a change of them, and no loss.
func (v *view) sawPolicies(old *result) bool { return old.good.Payload != nil && !old.kept }
