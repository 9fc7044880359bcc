// SPDX-License-Identifier: Apache-2.0

package translate

import (
	"cmp"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/internal/feature"
	"github.com/fleetgate/fleetgate/translate/internal/ruledefaults"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A rule without timeouts or retry is compiled as if it had those of its route's TrafficPolicies. The defaults of a
// Gateway are known only to package assemble, which adds them to the compiled routes.

func (v *view) ruleDefaults(p *attach.Policy) (*gatewayv1.HTTPRouteTimeouts, *gatewayv1.HTTPRouteRetry) {
	return feature.RuleDefaults(specOf[policyv1.TrafficPolicySpec](p), policyResolver{v, p.Object})
}

func (v *view) setsRetry(p *attach.Policy) bool {
	_, retry := v.ruleDefaults(p)
	return retry != nil
}

// inheritDefaults replaces the rule by a copy that has the timeouts and the retry of its TrafficPolicies.
func (r *ruleCompiler) inheritDefaults() {
	for _, section := range slices.Compact([]string{string(value(r.rule.Name)), ""}) {
		p := r.policies.traffic.Winner(ruleTarget(r.spec.object, section))
		if p == nil {
			continue
		}
		timeouts, retry := r.view.ruleDefaults(p)
		rule := *r.rule
		if !hasTimeouts(&rule) && timeouts != nil {
			rule.Timeouts = timeouts
		}
		rule.Retry = cmp.Or(rule.Retry, retry)
		r.rule = &rule
	}
}

func hasTimeouts(rule *gatewayv1.HTTPRouteRule) bool {
	return value(rule.Timeouts) != gatewayv1.HTTPRouteTimeouts{}
}

// mixesDefaults reports whether the rule itself has only one of timeouts and retry.
func (r *ruleCompiler) mixesDefaults() bool {
	written := &r.spec.rules[r.index]
	return hasTimeouts(written) != (written.Retry != nil)
}

// describeDefaults notes in the record of a rule what the defaults of a Gateway must yield to.
func (r *ruleCompiler) describeDefaults(out *record.Rule) {
	if !r.view.c.cfg.Allows(format.GatewayDefaults) {
		return
	}
	if hasTimeouts(r.rule) { // A rule with an invalid duration forwards nothing.
		out.Timeouts = &record.Timeouts{}
		out.Timeouts.Request, _ = duration("", r.rule.Timeouts.Request)
		out.Timeouts.BackendRequest, _ = duration("", r.rule.Timeouts.BackendRequest)
	}
	written := &r.spec.rules[r.index]
	if hasTimeouts(written) {
		out.OwnFields = append(out.OwnFields, ruledefaults.FieldTimeouts)
	}
	if written.Retry != nil {
		out.OwnFields = append(out.OwnFields, ruledefaults.FieldRetry)
	}
}

// retriesByPolicy reports whether a backend is the variant for rules that take their retry from a TrafficPolicy. Its
// cluster must not have the default retry policy. Only GRPCRoutes need this, because no consumer says it for them.
func (v *view) retriesByPolicy(k record.Key) bool {
	for named := range nameOfBackend(k).Policies() {
		if p := fact[attach.Policy](v, kindTrafficPolicy, named.Namespace, named.Name); p != nil && v.setsRetry(p) {
			return true
		}
	}
	return false
}
