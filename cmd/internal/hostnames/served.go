// SPDX-License-Identifier: Apache-2.0

package hostnames

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/cmd/internal/rootcause"
	"github.com/fleetgate/fleetgate/cmd/internal/statusview"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

func fleetOf(at assemble.Binding) string {
	return record.FleetName(at.Gateway.Cluster, at.Gateway.Namespace, at.Gateway.Name)
}

// GatewayOf returns the key of a fleet's Gateway.
func GatewayOf(fleet string) record.Key {
	k := record.Key{Kind: record.KindGateway}
	k.Cluster, k.Namespace, k.Name = record.SplitName(fleet)
	return k
}

// Served returns the version of a route that a fleet runs, or nil, and its verdicts. The fleet may be "".
func (r *Reader) Served(k record.Key, fleet string) (*record.Route, []Verdict) {
	served, _ := r.State.InEffect(fleet, k)
	route, ok := served.Value.(*record.Route)
	if !ok {
		return nil, nil
	}
	backends := r.State.AllBackendsOf(k)
	out := r.Judge(k, fleet, route, backends)
	for _, p := range r.problemsAtGateway(k, fleet, route, served.Degraded) {
		for i := range out {
			if (p.Rule < 0 || p.Rule == out[i].Rule) && !r.isOfBackend(p, backends) {
				out[i].failAll(newFailure(k, p.Reason, p.Message))
			}
		}
	}
	return route, out
}

// problemsAtGateway returns the problems that fail a route's requests but do not show in the route's own record.
func (r *Reader) problemsAtGateway(k record.Key, fleet string, route *record.Route,
	degraded bool) (out []record.Problem) {
	status, _ := r.State.RouteStatus(k)
	switch {
	case degraded:
		return []record.Problem{{Rule: -1, Reason: "Rejected", Message: "Envoy has rejected it"}}
	case status.Rejected: // The status describes a version that is not served.
		return nil
	}
	var refusal []record.Problem
	accepted := false
	for _, parent := range status.Parents {
		if cmp.Or(parent.Fleet, fleet) != fleet {
			continue
		}
		if c := api.FindCondition(statusview.Conditions(parent.Conditions, parent.Problems), "Accepted"); c.Bad() {
			refusal = []record.Problem{{Rule: -1, Reason: c.Reason, Message: c.Message}}
			continue
		}
		accepted = true
		for _, p := range parent.Problems {
			closes := rootcause.IsFailClosed(p.Reason) || p.Reason == parent.ClosedReason
			if (p.Condition == "ResolvedRefs" || closes && p.Code != record.CodeListenerClosed) &&
				!slices.Contains(route.Problems, p) {
				out = append(out, p)
			}
		}
	}
	if !accepted && fleet != "" {
		return refusal
	}
	return out
}

// isOfBackend reports whether a problem concerns only one backend. Judge already accounts for such problems.
func (r *Reader) isOfBackend(p record.Problem, backends []record.Key) bool {
	isRefusal := p.Code == record.CodeReferentInvalid && p.Cause == record.Cause{} // The Gateway does not call it.
	return isRefusal || slices.ContainsFunc(backends, func(k record.Key) bool {
		served, _ := r.State.InEffect("", k)
		if b, ok := served.Value.(*record.Backend); ok && b.Problem != nil {
			return *b.Problem == p
		}
		k.Kind = record.KindEndpoints
		served, _ = r.State.InEffect("", k)
		e, ok := served.Value.(*record.Endpoints)
		return ok && e.Problem != nil && *e.Problem == p
	})
}

// eachBinding calls found with the verdicts of a route at each of the bindings, which must be sorted by Gateway. The
// verdicts include the checks in front of the route, but not the listener's validity and certificates.
func (r *Reader) eachBinding(k record.Key, bindings []assemble.Binding,
	found func(assemble.Binding, *record.Route, []Verdict)) {
	var route *record.Route
	var verdicts []Verdict
	for i, at := range bindings {
		if i == 0 || at.Gateway != bindings[i-1].Gateway {
			route, verdicts = r.Served(k, fleetOf(at))
		}
		if len(verdicts) > 0 {
			found(at, route, r.behindChecks(at, route, slices.Clone(verdicts)))
		}
	}
}

func (r *Reader) behindChecks(at assemble.Binding, route *record.Route, all []Verdict) []Verdict {
	guards, globals := problems.HostAccessPolicies(r.State, at), r.State.GlobalPolicies(at.Gateway)
	failure := r.authServerFailure(append(problems.PolicyAuthServers(guards), problems.FilterAuthServers(r.State, at)...))
	for i := 0; r.Observed != nil && i < len(guards); i++ {
		failure = cmp.Or(failure, r.Observed(fleetOf(at)).loginFailure(guards[i]))
	}
	if why := r.State.HostPolicies(at.Gateway, at.Port, at.UDP, at.Hostname).Closed; why != "" {
		failure = newFailure(*cmp.Or(at.Set, &at.Gateway), record.ReasonNotEnforced, why)
	}
	for i := range all {
		v, passed := &all[i], slices.Clip(guards)
		for _, a := range route.Policies {
			if slices.Contains(a.Rules, v.Rule) {
				passed = append(passed, a)
			}
		}
		v.failAll(cmp.Or(globalDenial(globals, v.Match), problems.RemovedPasswordFinding(r.State, at.Gateway.Cluster, passed),
			failure))
	}
	return all
}

// VerdictsAt returns the verdicts of a route at each of the bindings, which must be sorted by Gateway.
func (r *Reader) VerdictsAt(k record.Key, bindings []assemble.Binding) (out []Verdict) {
	r.eachBinding(k, bindings, func(_ assemble.Binding, _ *record.Route, all []Verdict) { out = append(out, all...) })
	return out
}

// Failures returns why the requests of a route fail, with one entry for each match at each of the bindings. The entry
// of a match that works is nil.
func (r *Reader) Failures(k record.Key, bindings []assemble.Binding) (out []*api.Finding) {
	r.eachBinding(k, bindings, func(_ assemble.Binding, _ *record.Route, all []Verdict) {
		for _, v := range all {
			out = append(out, v.Failure)
		}
	})
	if cmp.Or(out...) != nil && problems.IsOverruled(r.State, k) {
		return nil
	}
	return out
}

// RuleFinding returns the first failure of a route that neither a condition nor a finding about a backend shows. A
// denial by a global policy counts only if it affects the whole route.
func RuleFinding(state *assemble.State, k record.Key) *api.Finding {
	bindings := state.Bindings(k)
	all := (&Reader{State: state}).Failures(k, bindings)
	for _, f := range all {
		if f != nil && (f.Reason == problems.ReasonNoBackend || f.Reason == "CredentialsRemoved") {
			return f
		}
	}
	if len(all) == 0 || slices.ContainsFunc(all, func(f *api.Finding) bool { return !IsDenial(f) }) {
		return nil
	}
	f, route := *all[0], refOf(k)
	f.Message = fmt.Sprintf("it denies every request of %s %s/%s for %s", route.Kind, route.Namespace, route.Name,
		cmp.Or(bindings[0].Hostname, "any hostname"))
	return &f
}

// RuleFindings returns the RuleFinding of each of the given routes, without duplicates.
func RuleFindings(state *assemble.State, routes []record.Key) (out []api.Finding) {
	for _, k := range routes {
		if f := RuleFinding(state, k); f != nil {
			out = append(out, *f)
		}
	}
	return problems.Distinct(out)
}

// IsDenial reports whether a failure is a denial by a global policy, which may be intended. f may be nil.
func IsDenial(f *api.Finding) bool { return f != nil && f.Reason == problems.ReasonDeniedGlobally }

// globalDenial returns a finding if the rules of a global policy deny every request of a match.
func globalDenial(globals []assemble.Applied, m Match) *api.Finding {
	for _, a := range globals {
		if a.Enforces() && m.Kind != Stream && deniesAll(a.Guard.Rules, m) {
			return &api.Finding{Severity: api.SeverityWarning, Reason: problems.ReasonDeniedGlobally,
				Subject: api.Ref{Kind: a.Policy.Kind, Namespace: a.Policy.Namespace, Name: a.Policy.Name},
				Message: "this global policy denies them all"}
		}
	}
	return nil
}

// deniesAll evaluates rules as Envoy does: the first matching rule decides, and a request that matches none is denied.
func deniesAll(rules []record.AccessRule, m Match) bool {
	own := cmp.Or(map[PathKind]string{Exact: m.Path, Prefix: path.Join(m.Path, "*")}[m.Kind], "/*")
	for _, rule := range rules {
		takesAll := len(rule.Paths) == 0 || slices.ContainsFunc(rule.Paths, func(p string) bool { return includes(p, own) })
		switch {
		case rule.Allows && (takesAll || slices.ContainsFunc(rule.Paths, func(p string) bool { return includes(own, p) })):
			return false
		case takesAll && len(rule.Methods)+len(rule.Headers)+len(rule.Claims)+len(rule.Addresses) == 0:
			return true
		}
	}
	return len(rules) > 0
}

// includes reports whether the path wide covers the path narrow. Both have the form of record.AccessRule.
func includes(wide, narrow string) bool {
	prefix, isPrefix := strings.CutSuffix(wide, "/*")
	return wide == narrow || isPrefix && strings.HasPrefix(narrow+"/", prefix+"/")
}

// GlobalRules returns a digest of the rules of a Gateway's global policies. Callers need it because no assemble.Delta
// lists the routes whose verdicts change with these rules.
func GlobalRules(state *assemble.State, gateway record.Key) (digest string) {
	for _, a := range state.GlobalPolicies(gateway) {
		for _, rule := range a.Guard.Rules {
			digest += fmt.Sprint(a.Policy.Name, rule.Allows, rule.Paths, len(rule.When))
		}
	}
	return digest
}
