package explain

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Policy is an AccessPolicy, a TrafficPolicy or a RouteFilter that applies to a request.
type Policy struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	// Target is the object through which the policy applies, such as "Gateway infra/edge" or "HTTPRoute shop/orders,
	// rule health".
	Target   string    `json:"target"`
	Settings []Setting `json:"settings,omitempty"`
	Problem  string    `json:"problem,omitempty"` // why the policy denies all requests
	// ReplacedBy is the AccessPolicy of a listener or a rule that applies instead.
	ReplacedBy string `json:"replacedBy,omitempty"`
	// Global means that the policy applies to all member clusters. The policy object itself is in the home cluster.
	Global bool `json:"global,omitempty"`
	// Owner holds the kind, namespace and name of the object in Target.
	Owner record.Object `json:"owner,omitzero"`

	section string // the listener, rule or port in Target
}

// Setting is a field of a policy.
type Setting struct {
	Field string `json:"field"`
	Value string `json:"value"`
	// OverriddenBy names the more specific TrafficPolicy whose value applies instead, or is "the rule".
	OverriddenBy string `json:"overriddenBy,omitempty"`
}

// String returns the kind, the namespace and the name of the policy.
func (p Policy) String() string { return objectName(p.Kind, p.Namespace, p.Name) }

func objectName(kind, namespace, name string) string { return kind + " " + namespace + "/" + name }

var sectionNounByKind = map[string]string{"Gateway": "listener", "ListenerSet": "listener", "Service": "port"}

// policyOf describes a policy that applies to an object.
func policyOf(a assemble.Applied) Policy {
	out := Policy{Kind: a.Policy.Kind, Namespace: a.Policy.Namespace, Name: a.Policy.Name,
		Target: objectName(a.Owner.Kind, a.Owner.Namespace, a.Owner.Name), section: a.Section,
		Owner: record.Object{Kind: a.Owner.Kind, Namespace: a.Owner.Namespace, Name: a.Owner.Name}}
	if section, ok := sectionNounByKind[a.Owner.Kind]; a.Section != "" && ok {
		out.Target += ", " + section + " " + a.Section
	} else if a.Section != "" {
		out.Target += ", rule " + a.Section
	}
	out.Global = a.Global
	if a.Global {
		out.Target += " (global)"
	}
	for _, s := range a.Settings {
		out.Settings = append(out.Settings, Setting{Field: s.Field, Value: s.Value})
	}
	if a.Guard != nil && a.Guard.Problem != nil {
		out.Problem = a.Guard.Problem.Message
	}
	if by := a.ReplacedBy; by != nil {
		out.ReplacedBy = objectName(by.Kind, by.Namespace, by.Name)
	}
	return out
}

// addPolicies adds policies to the answer. They must be ordered from the least to the most specific.
func (t *trace) addPolicies(all []assemble.Applied) {
	for _, a := range all {
		if p := policyOf(a); !t.hasPolicy(p) {
			markOverridden(t.answer.Policies, p, "")
			t.answer.Policies = append(t.answer.Policies, p)
			if a.Enforces() && a.ReplacedBy == nil {
				t.answer.Enforced = append(t.answer.Enforced, a)
			}
		}
	}
}

func (t *trace) hasPolicy(p Policy) bool {
	return slices.ContainsFunc(t.answer.Policies, func(q Policy) bool {
		return p.String() == q.String() && p.Target == q.Target
	})
}

// markOverridden sets OverriddenBy on the TrafficPolicy settings in policies that a more specific policy also sets.
// OverriddenBy becomes that policy's name, followed by the given suffix.
func markOverridden(policies []Policy, overriding Policy, suffix string) {
	for _, p := range policies {
		for i, s := range p.Settings {
			if p.Kind == record.TrafficPolicy && overriding.Kind == record.TrafficPolicy && overriding.hasField(s.Field) {
				p.Settings[i].OverriddenBy = overriding.String() + suffix
			}
		}
	}
}

// markOverriddenByRule sets OverriddenBy on the TrafficPolicy settings for which a rule has fields of its own.
func (t *trace) markOverriddenByRule(k record.Key, rule int) {
	rules := t.servedRoute(k).Rules
	if rule < 0 || rule >= len(rules) {
		return
	}
	for _, p := range t.answer.Policies {
		for i, s := range p.Settings {
			if p.Kind == record.TrafficPolicy && slices.Contains(rules[rule].OwnFields, s.Field) {
				p.Settings[i].OverriddenBy = "the rule"
			}
		}
	}
}

func (p Policy) hasField(field string) bool {
	return slices.ContainsFunc(p.Settings, func(s Setting) bool { return s.Field == field })
}

// servedRoute returns the version of a route that is served to the fleet's proxies, or an empty route if there is none.
func (t *trace) servedRoute(k record.Key) *record.Route {
	served, _ := t.state.InEffect(t.fleet, k)
	if route, ok := served.Value.(*record.Route); ok {
		return route
	}
	return &record.Route{}
}

// rulePolicies returns the policies of a rule: first the policies of the whole route, and then the rule's own policies.
func (t *trace) rulePolicies(k record.Key, rule int) []assemble.Applied {
	route := t.servedRoute(k)
	var whole, own []assemble.Applied
	var replacing *record.Object
	for _, a := range route.Policies {
		applied, here := assemble.Applied{Attached: a, Owner: route.Object}, slices.Contains(a.Rules, rule)
		switch targeted := t.appliesByTargetRef(a, route.Object); {
		case targeted && a.Section == "" && (here || a.Guard != nil):
			whole = append(whole, applied)
		case here && targeted:
			own = append(own, applied)
			if a.Enforces() {
				replacing = &a.Policy
			}
		case here:
			applied.Section = fmt.Sprint(rule, " (ExtensionRef)")
			own = append(own, applied)
		}
	}
	for i, a := range whole {
		if !slices.Contains(a.Rules, rule) {
			whole[i].ReplacedBy = replacing
		}
	}
	return append(slices.DeleteFunc(whole, func(a assemble.Applied) bool {
		return a.ReplacedBy == nil && !slices.Contains(a.Rules, rule)
	}), own...)
}

// appliesByTargetRef reports whether a route's policy applies through its targetRefs, and not because a rule names it.
func (t *trace) appliesByTargetRef(a record.Attached, route record.Object) bool {
	if a.Guard == nil {
		return a.Policy.Kind == record.TrafficPolicy
	}
	return t.hasTarget(a, route)
}

// hasTarget reports whether an attached policy names the given object in its targetRefs. It returns true if the
// policy's record is missing.
func (t *trace) hasTarget(a record.Attached, o record.Object) bool {
	served, _ := t.state.InEffect(t.fleet, a.Key(t.gateway.Cluster))
	p, ok := served.Value.(*record.Policy)
	return !ok || a.Policy.Namespace == o.Namespace &&
		slices.Contains(p.Targets, record.Target{Kind: o.Kind, Name: o.Name, Section: a.Section})
}

// addBackendPolicies adds the policies of a backend to the answer. The backend's record lists the policies that come
// from the route before those that target the backend itself.
func (t *trace) addBackendPolicies(k record.Key) {
	served, _ := t.state.InEffect(t.fleet, k)
	owner := record.Object{Namespace: k.Namespace}
	owner.Kind, owner.Name = k.BackendObject()
	first := len(t.answer.Policies)
	for _, a := range record.PoliciesIn(served.Value) {
		p := policyOf(assemble.Applied{Attached: a, Owner: owner})
		if !t.hasTarget(a, owner) {
			t.mergeBackendSettings(p, a.Section)
		} else if !t.hasPolicy(p) {
			markOverridden(slices.DeleteFunc(slices.Clone(t.answer.Policies[:first]), isBackendPolicy), p, " for "+owner.Name)
			markOverridden(t.answer.Policies[first:], p, "")
			t.answer.Policies = append(t.answer.Policies, p)
		}
	}
}

func isBackendPolicy(p Policy) bool { return backendref.Named(p.Owner.Kind).IsTarget() }

// mergeBackendSettings adds the backend settings of a route's policy to that policy's existing entry in
// Answer.Policies.
func (t *trace) mergeBackendSettings(p Policy, rule string) {
	for i := range t.answer.Policies {
		shown := &t.answer.Policies[i]
		if shown.String() != p.String() || shown.section != rule || !strings.HasSuffix(shown.Owner.Kind, "Route") {
			continue
		}
		p.Settings = slices.DeleteFunc(p.Settings, func(s Setting) bool { return shown.hasField(s.Field) })
		shown.Settings = append(shown.Settings, p.Settings...)
		markOverridden(t.answer.Policies[:i], p, "")
	}
}
