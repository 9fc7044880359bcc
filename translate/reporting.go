package translate

import (
	"slices"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
)

// An AccessPolicy in the mode Report changes no answer. It replaces no other policy, is no part of what identifies an
// object's protection, and is left out where it cannot run. It runs first, before a login removes the credentials.

// reports reports whether a policy only reports. Below the level of that mode, it is an invalid policy like any other.
func (v *view) reports(p *attach.Policy) bool {
	return specOf[policyv1.AccessPolicySpec](p).Mode == policyv1.ModeReport && p.Unreadable == "" &&
		v.c.cfg.Allows(format.AccessRules)
}

// ofTarget compiles a policy for the record of a target, which does not wait for what a reporting policy refers to.
func (v *view) ofTarget(p *attach.Policy) guarded {
	incomplete := v.incomplete
	g := v.guard(p)
	if g.Reports {
		v.lateReport, v.incomplete = v.lateReport || v.incomplete, incomplete
	}
	return g
}

// namesReport reports whether a name is that of a reporting policy.
func (v *view) namesReport(namespace, name string) bool {
	p := fact[attach.Policy](v, kindAccess, namespace, name)
	return p != nil && v.reports(p)
}

// enforcing returns the policies that do not only report.
func (v *view) enforcing(all attach.Candidates) attach.Candidates {
	return slices.DeleteFunc(slices.Clone(all), v.reports)
}

// splitReports returns the policies of a rule that only report, and the others.
func (v *view) splitReports(all []applied) (reporting, enforcing []applied) {
	for _, p := range all {
		if v.reports(p.Policy) {
			reporting = append(reporting, p)
		} else {
			enforcing = append(enforcing, p)
		}
	}
	return reporting, enforcing
}

// addReports puts the rule's reporting policies before the others of an action, as far as these leave them slots.
func (r *ruleCompiler) addReports(a *action) {
	policies, _ := r.view.splitReports(r.policies.access[r.index])
	if len(policies) == 0 {
		return
	}
	added := 0
	for _, p := range policies {
		g := r.view.ofTarget(p.Policy)
		attached := attachGuard(g.Guard, p.section)
		switch {
		case attached.Guard.Idle != "":
			r.policies.note(attached, r.index)
		case a.usedSlots()+len(g.Stages) > envoy.RouteSlots:
			r.policies.entry(attached).Guard.Idle = "a rule has no filter slot left for the policy, so it reports " +
				"nothing there: let it target the Gateway, or remove another policy"
		case r.spec.reported.spend(g.work*r.copies(a)) != nil:
			r.policies.entry(attached).Guard.Idle = "it reports nothing in a rule, because " + tooManyCopies
		default:
			r.policies.note(attached, r.index)
			a.guards, added = slices.Insert(a.guards, added, g), added+1
		}
	}
}
