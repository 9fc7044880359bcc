package translate

import (
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/internal/feature"
	"github.com/fleetgate/fleetgate/translate/internal/filterkind"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
	"github.com/fleetgate/fleetgate/translate/record"
)

// An identity header, such as X-User, tells a backend who the client is, and backends usually trust it on all paths. So
// if authentication or an ExternalAuth filter sets such a header in one rule or listener, the object's other rules or
// listeners remove it from requests. Package headerplan decides which headers to remove.

// headerUsageOf describes which request headers an AccessPolicy reads, sets and removes.
func headerUsageOf(p *attach.Policy) headerplan.Check {
	return headerplan.PolicyCheck(p.Object.Name, feature.HeadersOf(specOf[policyv1.AccessPolicySpec](p)))
}

// forged returns the identity headers that a client could forge. The action's Envoy route removes them before its auth
// checks.
func (a *action) forged() []string {
	if len(a.claimed) == 0 {
		return nil
	}
	var checks []headerplan.Check
	for _, g := range a.guards {
		check := headerplan.PolicyCheck(g.Policy.Name, feature.HeadersOf(g.Spec))
		check.ReportOnly = g.ReportOnly
		checks = append(checks, check)
	}
	for _, slot := range a.auths {
		checks = append(checks, filterkind.CheckInSlot(slot))
	}
	return headerplan.HeadersToRemove(a.claimed, checks)
}

func identityHeaders(policies ...*attach.Policy) (out []string) {
	for _, p := range policies {
		out = append(out, feature.IdentityHeaders(specOf[policyv1.AccessPolicySpec](p))...)
	}
	return out
}

// filterIdentityHeaders returns the identity headers that the filters of a rule and of its backends set.
func (v *view) filterIdentityHeaders(route record.Object, rule *gatewayv1.HTTPRouteRule) (out []string) {
	for _, f := range filtersOf(rule) {
		out = append(out, feature.SelectIdentityHeaders(v.filterSpec(route, &f).InjectedHeaderNames())...)
	}
	return out
}

// stripIdentityHeaders prepends a filter that removes client-supplied identity headers before any auth check runs. The
// filter goes into g, the listener's first compiled AccessPolicy. It removes the identity headers of two lists of
// policies: the listener's enforced policies (own), and the policies that target the whole Gateway or ListenerSet
// (replaced).
func stripIdentityHeaders(g *record.Guard, own, replaced []*attach.Policy) {
	var checks []headerplan.Check
	for _, p := range own {
		checks = append(checks, headerUsageOf(p))
	}
	names := headerplan.HeadersToRemove(identityHeaders(slices.Concat(own, replaced)...), checks)
	if len(names) > 0 && g.Problem == nil {
		stage := mustBytes(envoy.RemoveInSlot(names))
		g.Stages, g.Digest = slices.Insert(g.Stages, 0, stage), record.Hash(append([]byte(g.Digest), stage...))
	}
}
