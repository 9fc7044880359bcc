package translate

import (
	"slices"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
)

// An AccessPolicy in Report mode never changes a response. It replaces no other policy, is not part of the hash that
// identifies an object's AccessPolicies, and is omitted where it cannot run. It runs first, so that it sees the
// credentials before an enforced policy removes them.

// isReportOnly reports whether a policy is in Report mode. Below the format level that introduced the mode, it returns
// false, and the policy fails closed like any other invalid policy.
func (v *view) isReportOnly(p *attach.Policy) bool {
	return specOf[policyv1.AccessPolicySpec](p).Mode == policyv1.ModeReport && p.Unreadable == "" &&
		v.c.cfg.Allows(format.AccessRules)
}

// compileForTarget compiles an AccessPolicy for the record of its target. If the policy is in Report mode and refers to
// objects that are still being read, the target's record is not held back for them.
func (v *view) compileForTarget(p *attach.Policy) guarded {
	incomplete := v.incomplete
	g := v.compileAccessPolicy(p)
	if g.ReportOnly {
		v.lateReport, v.incomplete = v.lateReport || v.incomplete, incomplete
	}
	return g
}

// namesReportOnlyPolicy reports whether the named AccessPolicy is in Report mode.
func (v *view) namesReportOnlyPolicy(namespace, name string) bool {
	p := fact[attach.Policy](v, kindAccess, namespace, name)
	return p != nil && v.isReportOnly(p)
}

// enforcedPolicies returns the policies that are not in Report mode.
func (v *view) enforcedPolicies(all attach.Candidates) attach.Candidates {
	return slices.DeleteFunc(slices.Clone(all), v.isReportOnly)
}

// splitByMode splits the policies of a rule into the policies in Report mode and the enforced policies.
func (v *view) splitByMode(all []appliedPolicy) (reporting, enforcing []appliedPolicy) {
	for _, p := range all {
		if v.isReportOnly(p.Policy) {
			reporting = append(reporting, p)
		} else {
			enforcing = append(enforcing, p)
		}
	}
	return reporting, enforcing
}

// addReports inserts the rule's Report-mode policies before the action's enforced policies, as long as filter slots
// remain.
func (r *ruleCompiler) addReports(a *action) {
	policies, _ := r.view.splitByMode(r.policies.accessByRule[r.index])
	if len(policies) == 0 {
		return
	}
	added := 0
	for _, p := range policies {
		g := r.view.compileForTarget(p.Policy)
		attached := accessPolicyEntry(g.AccessPolicyCompiler, p.section)
		switch {
		case attached.Guard.Idle != "":
			r.policies.addForRule(attached, r.index)
		case a.usedSlots()+len(g.Stages) > envoy.RouteSlots:
			r.policies.ensureEntry(attached).Guard.Idle = "a rule has no filter slot left for the policy, so it " +
				"reports nothing there: let it target the Gateway, or remove another policy"
		case r.spec.reported.spend(g.regexCost*r.envoyRouteCount(a)) != nil:
			r.policies.ensureEntry(attached).Guard.Idle = "it reports nothing in a rule, because " + msgTooManyRegexCopies
		default:
			r.policies.addForRule(attached, r.index)
			a.guards, added = slices.Insert(a.guards, added, g), added+1
		}
	}
}
