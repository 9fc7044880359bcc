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

// A backend that trusts a header such as X-User usually does so on all its paths. So if one part of an object has a
// login or an ExternalAuth filter that sets such a header, the other parts remove it from requests. Package
// headerplan decides which headers these are.

// checkOf returns what an AccessPolicy does with headers.
func checkOf(p *attach.Policy) headerplan.Check {
	return headerplan.OfPolicy(p.Object.Name, feature.HeadersOf(specOf[policyv1.AccessPolicySpec](p)))
}

// forged returns the headers that the Envoy route of an action removes before its checks.
func (a *action) forged() []string {
	if len(a.claimed) == 0 {
		return nil
	}
	var checks []headerplan.Check
	for _, g := range a.guards {
		check := headerplan.OfPolicy(g.Policy.Name, feature.HeadersOf(g.Spec))
		check.Reports = g.Reports
		checks = append(checks, check)
	}
	for _, slot := range a.auths {
		checks = append(checks, filterkind.CheckIn(slot))
	}
	return headerplan.Forged(a.claimed, checks)
}

func identityHeaders(policies ...*attach.Policy) (out []string) {
	for _, p := range policies {
		out = append(out, feature.IdentityHeaders(specOf[policyv1.AccessPolicySpec](p))...)
	}
	return out
}

// filterIdentities returns the identity headers that the filters of a rule and of its backends set.
func (v *view) filterIdentities(route record.Object, rule *gatewayv1.HTTPRouteRule) (out []string) {
	for _, f := range filtersOf(rule) {
		out = append(out, feature.Identifying(v.filterSpec(route, &f).Sets())...)
	}
	return out
}

// removeForged makes the first policy of a listener remove headers before the checks of own, which are all its
// policies. replaced are the policies of the whole object.
func removeForged(g *record.Guard, own, replaced []*attach.Policy) {
	var checks []headerplan.Check
	for _, p := range own {
		checks = append(checks, checkOf(p))
	}
	names := headerplan.Forged(identityHeaders(slices.Concat(own, replaced)...), checks)
	if len(names) > 0 && g.Problem == nil {
		stage := mustBytes(envoy.RemoveInSlot(names))
		g.Stages, g.Digest = slices.Insert(g.Stages, 0, stage), record.Hash(append([]byte(g.Digest), stage...))
	}
}
