package assemble

import (
	"cmp"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Enforcement describes the configuration that a Gateway's proxies must have accepted before a policy is enforced.
type Enforcement struct {
	Index uint64       // highest log index of the targets' served contents, and of the records that they refer to
	Parts []record.Key // the records that proxies must not have rejected; never empty

	// whyIPHidden explains why the policy may see wrong client addresses if Fleetgate runs the fleet. See
	// PolicyStatus.Behind.
	whyIPHidden string
}

// policyGap describes why a policy is not enforced.
type policyGap struct {
	reason, message string
	// the policy merely has no effect on this target; it still counts as enforced if another target enforces it
	harmless bool
	code     string // as in record.Problem
	cause    record.Cause
	field    string
}

const reasonPending = "Pending"

// codeNotReporting means that a policy in Report mode does not run on a target that is served.
const codeNotReporting = "NotReporting"

func (l *policyGap) condition(policy record.Object) metav1.Condition {
	return condition(conditionProgrammed, false, l.reason, Limit(l.message), policy.Generation)
}

func (l *policyGap) problem() record.Problem {
	return record.Problem{Condition: conditionProgrammed, Reason: l.reason, Message: l.message, Rule: -1, Code: l.code,
		Cause: l.cause, Field: l.field}
}

// enforcementOn returns the configuration that enforces a policy on a Gateway, or the reason why the Gateway does not
// enforce the policy.
func (s *State) enforcementOn(g *gateway, policy record.Object, uses []affectedObject) (*Enforcement, *policyGap) {
	out, parts := &Enforcement{}, set{}
	var idle *policyGap
	for _, u := range uses {
		if u.target != nil && u.target.Problem != nil {
			continue
		}
		l := s.contentServedBy(g, u.key)
		entries := entriesForPolicy(l.decoded, policy)
		if why := s.findPolicyGap(g, policy, u, l, entries); why != nil {
			why.message = kindAndName(u.key) + ": " + why.message
			if !why.harmless {
				return nil, why
			}
			idle = cmp.Or(idle, why)
			continue
		}
		out.Index, parts[u.key] = max(out.Index, s.liveIndex(l)), struct{}{}
		out.whyIPHidden = cmp.Or(out.whyIPHidden, g.whyClientIPHidden(u, l, entries))
		if readsClientIP(entries) && !edgeOf(g.record).FindsClientsAs(nil) { // Listeners detect the client address.
			out.Index = max(out.Index, g.live.Index)
		}
		if u.key.Kind == record.KindListenerSet {
			out.Index, parts[g.key] = max(out.Index, g.live.Index), struct{}{}
		}
		for _, k := range append(accessPolicyRefs(entries), s.backendsWithPolicy(g, l, policy)...) {
			parts[k] = struct{}{}
		}
	}
	for k := range parts {
		out.Parts = append(out.Parts, k)
	}
	slices.SortFunc(out.Parts, record.Key.Compare)
	if len(out.Parts) == 0 {
		return nil, idle
	}
	return out, nil
}

func accessPolicyRefs(entries []record.Attached) (out []record.Key) {
	for _, a := range entries {
		if a.Guard != nil {
			out = append(out, a.Guard.Refs...)
		}
	}
	return out
}

// backendsWithPolicy returns those backends of a served content whose own records also list the policy.
func (s *State) backendsWithPolicy(g *gateway, l live, policy record.Object) []record.Key {
	return filter(ofKind(l.Refs, record.KindBackend), func(k record.Key) bool {
		return len(entriesForPolicy(s.contentServedBy(g, k).decoded, policy)) > 0
	})
}

// gapInBackends returns why a route's policy is not in effect yet if one of the route's backends was compiled with a
// different version of the policy. Otherwise it returns nil.
func (s *State) gapInBackends(g *gateway, l live, policy record.Object) *policyGap {
	for _, k := range s.backendsWithPolicy(g, l, policy) {
		if b := s.contentServedBy(g, k); entriesForPolicy(b.decoded, policy)[0].Policy != policy {
			b.pending = kindAndName(k) + ": " + cmp.Or(b.pending, msgPolicyVersionNotCompiled)
			return gapForUnservedVersion(b)
		}
	}
	return nil
}

const msgPolicyVersionNotCompiled = "it has not been compiled with this version of the policy yet"

// contentServedBy returns the content of a record as the given Gateway serves it.
func (s *State) contentServedBy(g *gateway, k record.Key) live {
	switch e := s.entries[k]; {
	case k == g.key:
		return g.live
	case k.Kind == record.KindListenerSet:
		return g.setsByKey[k].live
	case k.Kind == record.KindRoute:
		return s.routes[k].in(g.fleet)
	case e != nil:
		return e.forFleet(g.fleet).live
	}
	return live{}
}

// findPolicyGap returns why the live content of a record does not enforce a policy, or nil if it does. entries are the
// content's entries for the policy.
func (s *State) findPolicyGap(g *gateway, policy record.Object, u affectedObject, l live,
	entries []record.Attached) *policyGap {
	at := slices.IndexFunc(entries, func(a record.Attached) bool { return a.Policy == policy && u.isListedAs(a) })
	current := at >= 0
	if l.degraded || l.pending != "" &&
		(!current || !samePolicyVersion(entries, entriesForPolicy(s.entries[u.key].cur, policy))) {
		return gapForUnservedVersion(l)
	}
	if !current {
		return gapForUnlistedPolicy(u, l, policy, entries)
	}
	for _, a := range entries {
		if a.Guard != nil && a.Guard.Problem != nil {
			return &policyGap{reason: string(gatewayv1.PolicyReasonInvalid), message: a.Guard.Problem.Message}
		}
		if a.Guard != nil && a.Guard.Idle != "" {
			return &policyGap{reason: ReasonNotServed, code: codeNotReporting, message: a.Guard.Idle}
		}
	}
	if why := s.gapInRefs(g, accessPolicyRefs(entries)); why != nil {
		return why
	}
	if doubt := g.addressing.whyUnreliable; doubt.reason != "" && readsClientIP(entries) {
		return &doubt
	}
	switch u.key.Kind {
	case record.KindRoute:
		return cmp.Or(gapInRules(l.route(), entries), s.gapInBackends(g, l, policy),
			s.gapInBindings(g, u.key, entries), gapInL4Route(l.route(), entries),
			s.missingRouteHeaderGap(g, policy, u.key, l))
	case record.KindBackend:
		return g.unverifiedTLSGap(policy, u.key, l)
	}
	owner := g.setsByKey[u.key]
	return cmp.Or(g.gapInListeners(owner, policy, u.target.Section), g.gapInProtocols(owner, entries[at]))
}

// isListedAs reports whether an entry of the object's record stands for the policy's target. If an AccessPolicy applies
// to a rule both by name and through the whole route, the route lists it in only one of the two ways.
func (u affectedObject) isListedAs(a record.Attached) bool {
	return u.target == nil || u.target.Section == a.Section || u.key.Kind == record.KindRoute && a.Guard != nil &&
		(u.target.Section == "" || a.Section == "" && a.Guard.Reports)
}

// samePolicyVersion reports whether two lists of entries hold the same version of a policy, including the data that the
// policy takes from other objects.
func samePolicyVersion(x, y []record.Attached) bool {
	return slices.EqualFunc(x, y, func(a, b record.Attached) bool {
		return a.Policy == b.Policy && a.Section == b.Section &&
			(a.Guard == nil || b.Guard != nil && a.Guard.Digest == b.Guard.Digest)
	})
}

func gapForUnservedVersion(l live) *policyGap {
	switch {
	case l.held != "":
		return &policyGap{reason: l.held, message: l.pending}
	case l.rolledBack:
		return &policyGap{reason: "RolledBack", message: l.pending}
	case l.rejected:
		return &policyGap{reason: "Rejected", message: l.pending}
	}
	return &policyGap{reason: reasonPending, message: l.pending}
}

// gapForUnlistedPolicy returns why the newest content of a record does not list this version of a policy.
func gapForUnlistedPolicy(u affectedObject, l live, policy record.Object, entries []record.Attached) *policyGap {
	var problems []record.Problem
	if l.decoded != nil {
		switch r := l.value.(type) {
		case *record.Route:
			problems = r.Problems
			if len(entries) == 0 && policy.Kind == record.AccessPolicy && u.target != nil && u.target.Section == "" &&
				allRulesHaveOwnPolicy(r) {
				return &policyGap{reason: "Overridden", message: "each of its rules has an AccessPolicy of its own",
					harmless: true}
			}
		case *record.Backend:
			if !slices.ContainsFunc(entries, func(a record.Attached) bool { return a.Policy != policy }) {
				return &policyGap{reason: ReasonNotServed, harmless: true,
					message: "no setting of the policy applies to a port that this Gateway uses"}
			}
		default:
			problems = record.AsGateway(r).Problems
		}
	}
	for _, p := range problems {
		if p.Reason == record.ReasonNotEnforced || p.Condition == string(gatewayv1.RouteConditionAccepted) {
			return &policyGap{reason: record.ReasonNotEnforced, message: p.Message}
		}
	}
	return &policyGap{reason: reasonPending, message: msgPolicyVersionNotCompiled}
}

// allRulesHaveOwnPolicy reports whether every rule of a route has an AccessPolicy that targets the rule by name.
func allRulesHaveOwnPolicy(r *record.Route) bool {
	return len(r.Rules) > 0 && !slices.ContainsFunc(r.Rules, func(rule record.Rule) bool {
		a := record.GuardOf(r.Policies, rule.Name)
		return a == nil || a.Section == ""
	})
}

// gapInRefs returns why a policy is not enforced if the Gateway does not yet serve the newest version of a credential
// or an authorization server that the policy refers to, or if one of them is unusable. Otherwise it returns nil.
func (s *State) gapInRefs(g *gateway, refs []record.Key) *policyGap {
	for _, k := range refs {
		e := s.entries[k].forFleet(g.fleet)
		secret, backend := liveAs[record.Secret](e), liveAs[record.Backend](e)
		switch {
		case e == nil:
			return &policyGap{reason: reasonPending, message: waitingFor(k)}
		case e.live.pending != "":
			return gapForUnservedVersion(e.live)
		case secret != nil && secret.Problem != nil:
			return &policyGap{reason: string(gatewayv1.PolicyReasonInvalid), message: secret.Problem.Message}
		case backend != nil && backend.Missing:
			return &policyGap{reason: string(gatewayv1.RouteReasonBackendNotFound), message: whyUnserved(k, backend)}
		case g.refusesHostname(k, backend):
			return &policyGap{reason: record.ReasonNotEnforced, message: g.hostnameRefusal(k).Message}
		}
	}
	return nil
}

// gapInRules returns why a policy is not enforced if one of the rules that it applies to is invalid. Such a rule
// responds with 500 without running the policy. It returns nil if all these rules are valid.
func gapInRules(r *record.Route, entries []record.Attached) *policyGap {
	for _, p := range r.Problems {
		if p.Condition == string(gatewayv1.RouteConditionAccepted) &&
			slices.ContainsFunc(entries, func(a record.Attached) bool { return slices.Contains(a.Rules, p.Rule) }) {
			return &policyGap{reason: record.ReasonNotEnforced,
				message: fmt.Sprintf("rule %d is invalid: %s", p.Rule, p.Message)}
		}
	}
	return nil
}

// gapInBindings returns why a route's policy is not enforced if some requests never reach the rules that the policy
// applies to, for example because another route takes those requests. Otherwise it returns nil.
func (s *State) gapInBindings(g *gateway, route record.Key, entries []record.Attached) *policyGap {
	a := s.routes[route].attachments.to(g.key)
	if a == nil || len(entries) == 0 {
		return nil
	}
	if why := g.whyDeniedByRanges(a.bindings); why != "" {
		return &policyGap{reason: record.ReasonNotEnforced, message: why}
	}
	if why := g.whyDeniedByBudget(route, a.bindings); why != "" {
		return &policyGap{reason: record.ReasonNotEnforced, message: why}
	}
	access, idle, reached := entries[0].Guard != nil, (*policyGap)(nil), false
	for _, b := range a.bindings {
		if b.claims {
			idle = &policyGap{reason: record.ReasonNotEnforced, message: "a parent does not accept it; see its status",
				harmless: !access, code: record.CodeTargetNotAccepted}
		}
		for _, p := range g.places(route, b) {
			if b.claims || !slices.ContainsFunc(entries, func(a record.Attached) bool { return p.in(a) }) {
				continue
			}
			by, rule := p.takenBy()
			if by == nil || by.ruleHasPolicy(entries[0].Policy, rule) {
				reached = true
			} else if idle == nil || idle.harmless {
				o := by.route.Object
				idle = &policyGap{reason: ReasonNotServed, harmless: !access, message: fmt.Sprintf(
					"%s %s/%s takes its requests at %s, without the policy; remove one of the two rules",
					o.Kind, o.Namespace, o.Name, p.name)}
			}
		}
	}
	if reached && !access { // A policy that does not restrict access need not apply to all requests.
		return nil
	}
	return idle
}

// ruleHasPolicy reports whether a rule of the route has any version of a policy.
func (s *served) ruleHasPolicy(policy record.Object, rule int) bool {
	return slices.ContainsFunc(entriesForPolicy(s.live.decoded, policy), func(a record.Attached) bool {
		return slices.Contains(a.Rules, rule)
	})
}

// gapInListeners returns why a Gateway's or ListenerSet's policy does not run on the listeners that it targets, or nil
// if it runs on them.
func (g *gateway) gapInListeners(owner *listenerSet, policy record.Object, section string) *policyGap {
	served := owner == nil && section == "" && g.withheld == "" // the policy applies to ListenerSets too
	for _, l := range g.of(owner) {
		has := func(a *record.Attached) bool { return a.Policy == policy }
		if section != "" && section != l.Name {
			continue
		}
		if rival := l.port.holder(l.hostname); !l.served() {
			if rival != nil && rival.served() && slices.ContainsFunc(g.policiesFor(l).access, has) &&
				!slices.ContainsFunc(g.policiesFor(rival).access, has) {
				return &policyGap{reason: ReasonNotServed, message: fmt.Sprintf("%s takes the requests of listener %q, "+
					"without the policy; see its conditions", rival.nameInStatusOf(l), l.Name)}
			}
			continue
		}
		served = true
		if l.failsClosed() && (policy.Kind != record.AccessPolicy || slices.ContainsFunc(l.guard.policies.access, has)) {
			why := l.guard.problems[0]
			return &policyGap{reason: record.ReasonNotEnforced, code: why.Code, cause: why.Cause,
				message: fmt.Sprintf("listener %q fails closed: %s", l.Name, why.Message)}
		}
		if l.guard != nil && l.guard.crowded && slices.ContainsFunc(l.guard.policies.access,
			func(a *record.Attached) bool { return has(a) && a.Guard.Reports }) {
			return &policyGap{reason: ReasonNotServed, code: codeNotReporting, message: fmt.Sprintf("listener %q has "+
				"no filter slot left for the policy, so it reports nothing there: remove another policy or a "+
				"filter", l.Name)}
		}
		if why := missingHeaderGap(policy, l.guard.headersOfPolicies(g.edge())); why != nil {
			return why
		}
	}
	if !served {
		return &policyGap{reason: ReasonNotServed, harmless: true,
			message: "no listener that the policy applies to is served; see their conditions"}
	}
	if g.appliesToListenerSets(owner, section) {
		return missingHeaderGap(policy, g.inherited.headersOfPolicies(g.edge()))
	}
	return nil
}
