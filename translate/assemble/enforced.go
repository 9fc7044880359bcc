package assemble

import (
	"cmp"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Enforcement is what the proxies of a Gateway must have accepted to enforce a policy.
type Enforcement struct {
	Index uint64       // highest index of the targets' live contents, and of what these refer to
	Parts []record.Key // the records whose rejection counts; at least one

	hidden string // why the policy may get wrong addresses if Fleetgate runs the fleet: see PolicyStatus.Behind
}

// lapse is why a policy is not enforced.
type lapse struct {
	reason, message string
	idle            bool   // the policy has nothing to do for one target, which does not count against the others
	code            string // as in record.Problem
	cause           record.Cause
	field           string
}

const reasonPending = "Pending"

// codeNotReporting means that a policy in the mode Report does not run at a target that is served.
const codeNotReporting = "NotReporting"

func (l *lapse) condition(policy record.Object) metav1.Condition {
	return condition(conditionProgrammed, false, l.reason, Limit(l.message), policy.Generation)
}

func (l *lapse) problem() record.Problem {
	return record.Problem{Condition: conditionProgrammed, Reason: l.reason, Message: l.message, Rule: -1, Code: l.code,
		Cause: l.cause, Field: l.field}
}

// enforcedOn returns what enforces a policy on a Gateway, or else why the Gateway does not enforce it.
func (s *State) enforcedOn(g *gateway, policy record.Object, uses []use) (*Enforcement, *lapse) {
	out, parts := &Enforcement{}, set{}
	var idle *lapse
	for _, u := range uses {
		if u.target != nil && u.target.Problem != nil {
			continue
		}
		l := s.liveOn(g, u.key)
		entries := listed(l.decoded, policy)
		if why := s.lapseOf(g, policy, u, l, entries); why != nil {
			why.message = nameOf(u.key) + ": " + why.message
			if !why.idle {
				return nil, why
			}
			idle = cmp.Or(idle, why)
			continue
		}
		out.Index, parts[u.key] = max(out.Index, s.liveIndex(l)), struct{}{}
		out.hidden = cmp.Or(out.hidden, g.hiddenFrom(u, l, entries))
		if readsAddress(entries) && !edgeOf(g.record).FindsClientsAs(nil) { // The Gateway's listeners find them.
			out.Index = max(out.Index, g.live.Index)
		}
		if u.key.Kind == record.KindListenerSet {
			out.Index, parts[g.key] = max(out.Index, g.live.Index), struct{}{}
		}
		for _, k := range append(refsOfGuards(entries), s.backendsWith(g, l, policy)...) {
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

func refsOfGuards(entries []record.Attached) (out []record.Key) {
	for _, a := range entries {
		if a.Guard != nil {
			out = append(out, a.Guard.Refs...)
		}
	}
	return out
}

// backendsWith returns the backends of a content into which a policy is compiled too.
func (s *State) backendsWith(g *gateway, l live, policy record.Object) []record.Key {
	return filter(ofKind(l.Refs, record.KindBackend), func(k record.Key) bool {
		return len(listed(s.liveOn(g, k).decoded, policy)) > 0
	})
}

// lapseOfBackends returns why a backend of a route has another version of the route's policy.
func (s *State) lapseOfBackends(g *gateway, l live, policy record.Object) *lapse {
	for _, k := range s.backendsWith(g, l, policy) {
		if b := s.liveOn(g, k); listed(b.decoded, policy)[0].Policy != policy {
			b.pending = nameOf(k) + ": " + cmp.Or(b.pending, notCompiled)
			return notLive(b)
		}
	}
	return nil
}

const notCompiled = "it has not been compiled with this version of the policy yet"

// liveOn returns the content of a record that a Gateway serves.
func (s *State) liveOn(g *gateway, k record.Key) live {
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

// lapseOf returns why the live content of a record does not enforce a policy, nil = it does. entries are those that the
// content has for the policy.
func (s *State) lapseOf(g *gateway, policy record.Object, u use, l live, entries []record.Attached) *lapse {
	at := slices.IndexFunc(entries, func(a record.Attached) bool {
		return a.Policy == policy && (u.target == nil || u.target.Section == a.Section)
	})
	current := at >= 0
	if l.degraded || l.pending != "" && (!current || !sameChecks(entries, listed(s.entries[u.key].cur, policy))) {
		return notLive(l)
	}
	if !current {
		return whyUnlisted(u, l, policy, entries)
	}
	for _, a := range entries {
		if a.Guard != nil && a.Guard.Problem != nil {
			return &lapse{reason: string(gatewayv1.PolicyReasonInvalid), message: a.Guard.Problem.Message}
		}
		if a.Guard != nil && a.Guard.Idle != "" {
			return &lapse{reason: ReasonNotServed, code: codeNotReporting, message: a.Guard.Idle}
		}
	}
	if why := s.lapseOfRefs(g, refsOfGuards(entries)); why != nil {
		return why
	}
	if doubt := g.addressing.doubt; doubt.reason != "" && readsAddress(entries) {
		return &doubt
	}
	switch u.key.Kind {
	case record.KindRoute:
		return cmp.Or(lapseOfRules(l.route(), entries), s.lapseOfBackends(g, l, policy),
			s.lapseOfPlaces(g, u.key, entries), lapseOfStream(l.route(), entries),
			s.lapseOfRouteHeaders(g, policy, u.key, l))
	case record.KindBackend:
		return g.lapseOfUnverified(policy, u.key, l)
	}
	owner := g.setsByKey[u.key]
	return cmp.Or(g.lapseOfListeners(owner, policy, u.target.Section), g.lapseOfProtocols(owner, entries[at]))
}

// sameChecks reports whether two contents have a policy alike, including what it takes from other objects.
func sameChecks(x, y []record.Attached) bool {
	return slices.EqualFunc(x, y, func(a, b record.Attached) bool {
		return a.Policy == b.Policy && a.Section == b.Section &&
			(a.Guard == nil || b.Guard != nil && a.Guard.Digest == b.Guard.Digest)
	})
}

func notLive(l live) *lapse {
	switch {
	case l.rolledBack:
		return &lapse{reason: "RolledBack", message: l.pending}
	case l.rejected:
		return &lapse{reason: "Rejected", message: l.pending}
	}
	return &lapse{reason: reasonPending, message: l.pending}
}

// whyUnlisted returns why the newest content of a record does not list this version of a policy.
func whyUnlisted(u use, l live, policy record.Object, entries []record.Attached) *lapse {
	var problems []record.Problem
	if l.decoded != nil {
		switch r := l.value.(type) {
		case *record.Route:
			problems = r.Problems
			if len(entries) == 0 && policy.Kind == record.AccessPolicy && u.target != nil && u.target.Section == "" &&
				allRulesGuarded(r) {
				return &lapse{reason: "Overridden", message: "each of its rules has an AccessPolicy of its own", idle: true}
			}
		case *record.Backend:
			if !slices.ContainsFunc(entries, func(a record.Attached) bool { return a.Policy != policy }) {
				return &lapse{reason: ReasonNotServed, idle: true,
					message: "no setting of the policy applies to a port that this Gateway uses"}
			}
		default:
			problems = record.AsGateway(r).Problems
		}
	}
	for _, p := range problems {
		if p.Reason == record.ReasonNotEnforced || p.Condition == string(gatewayv1.RouteConditionAccepted) {
			return &lapse{reason: record.ReasonNotEnforced, message: p.Message}
		}
	}
	return &lapse{reason: reasonPending, message: notCompiled}
}

// allRulesGuarded reports whether each rule of a route has an AccessPolicy for its name.
func allRulesGuarded(r *record.Route) bool {
	return len(r.Rules) > 0 && !slices.ContainsFunc(r.Rules, func(rule record.Rule) bool {
		a := record.GuardOf(r.Policies, rule.Name)
		return a == nil || a.Section == ""
	})
}

// lapseOfRefs returns why a Gateway lacks the newest credentials of a policy, or a server that it asks.
func (s *State) lapseOfRefs(g *gateway, refs []record.Key) *lapse {
	for _, k := range refs {
		e := s.entries[k].forFleet(g.fleet)
		secret, backend := liveAs[record.Secret](e), liveAs[record.Backend](e)
		switch {
		case e == nil:
			return &lapse{reason: reasonPending, message: waitingFor(k)}
		case e.live.pending != "":
			return notLive(e.live)
		case secret != nil && secret.Problem != nil:
			return &lapse{reason: string(gatewayv1.PolicyReasonInvalid), message: secret.Problem.Message}
		case backend != nil && backend.Missing:
			return &lapse{reason: string(gatewayv1.RouteReasonBackendNotFound), message: whyUnserved(k, backend)}
		}
	}
	return nil
}

// lapseOfRules returns the problem of a rule that has a policy, but answers 500 without running it.
func lapseOfRules(r *record.Route, entries []record.Attached) *lapse {
	for _, p := range r.Problems {
		if p.Condition == string(gatewayv1.RouteConditionAccepted) &&
			slices.ContainsFunc(entries, func(a record.Attached) bool { return slices.Contains(a.Rules, p.Rule) }) {
			return &lapse{reason: record.ReasonNotEnforced,
				message: fmt.Sprintf("rule %d is invalid: %s", p.Rule, p.Message)}
		}
	}
	return nil
}

// lapseOfPlaces returns why requests that a route has a policy for do not reach the rules with that policy.
func (s *State) lapseOfPlaces(g *gateway, route record.Key, entries []record.Attached) *lapse {
	a := s.routes[route].attachments.to(g.key)
	if a == nil || len(entries) == 0 {
		return nil
	}
	if why := g.closedForRanges(a.bindings); why != "" {
		return &lapse{reason: record.ReasonNotEnforced, message: why}
	}
	if why := g.closedForBudgets(route, a.bindings); why != "" {
		return &lapse{reason: record.ReasonNotEnforced, message: why}
	}
	access, idle, reached := entries[0].Guard != nil, (*lapse)(nil), false
	for _, b := range a.bindings {
		if b.claims {
			idle = &lapse{reason: record.ReasonNotEnforced, message: "a parent does not accept it; see its status",
				idle: !access, code: record.CodeTargetNotAccepted}
		}
		for _, p := range g.places(route, b) {
			if b.claims || !slices.ContainsFunc(entries, func(a record.Attached) bool { return p.in(a) }) {
				continue
			}
			by, rule := p.takenBy()
			if by == nil || by.has(entries[0].Policy, rule) {
				reached = true
			} else if idle == nil || idle.idle {
				o := by.route.Object
				idle = &lapse{reason: ReasonNotServed, idle: !access, message: fmt.Sprintf("%s %s/%s takes its requests "+
					"at %s, without the policy; remove one of the two rules", o.Kind, o.Namespace, o.Name, p.name)}
			}
		}
	}
	if reached && !access { // one that does not restrict access need not reach all requests
		return nil
	}
	return idle
}

// has reports whether a rule of a route has some version of a policy.
func (s *served) has(policy record.Object, rule int) bool {
	return slices.ContainsFunc(listed(s.live.decoded, policy), func(a record.Attached) bool {
		return slices.Contains(a.Rules, rule)
	})
}

// lapseOfListeners returns why the listeners that a policy of their owner targets do not run it.
func (g *gateway) lapseOfListeners(owner *listenerSet, policy record.Object, section string) *lapse {
	served := owner == nil && section == "" && g.withheld == "" // the policy applies to ListenerSets too
	for _, l := range g.of(owner) {
		has := func(a *record.Attached) bool { return a.Policy == policy }
		if section != "" && section != l.Name {
			continue
		}
		if rival := l.port.holder(l.hostname); !l.served() {
			if rival != nil && rival.served() && slices.ContainsFunc(g.policiesFor(l).access, has) &&
				!slices.ContainsFunc(g.policiesFor(rival).access, has) {
				return &lapse{reason: ReasonNotServed, message: fmt.Sprintf("%s takes the requests of listener %q, "+
					"without the policy; see its conditions", rival.nameFor(l), l.Name)}
			}
			continue
		}
		served = true
		if l.barred() && (policy.Kind != record.AccessPolicy || slices.ContainsFunc(l.guard.policies.access, has)) {
			why := l.guard.problems[0]
			return &lapse{reason: record.ReasonNotEnforced, code: why.Code, cause: why.Cause,
				message: fmt.Sprintf("listener %q fails closed: %s", l.Name, why.Message)}
		}
		if l.guard != nil && l.guard.crowded && slices.ContainsFunc(l.guard.policies.access,
			func(a *record.Attached) bool { return has(a) && a.Guard.Reports }) {
			return &lapse{reason: ReasonNotServed, code: codeNotReporting, message: fmt.Sprintf("listener %q has no "+
				"filter slot left for the policy, so it reports nothing there: remove another policy or a "+
				"filter", l.Name)}
		}
		if why := lapseOfHeaders(policy, l.guard.headersOfPolicies(g.edge())); why != nil {
			return why
		}
	}
	if !served {
		return &lapse{reason: ReasonNotServed, idle: true,
			message: "no listener that the policy applies to is served; see their conditions"}
	}
	if g.passesToSets(owner, section) {
		return lapseOfHeaders(policy, g.inherited.headersOfPolicies(g.edge()))
	}
	return nil
}
