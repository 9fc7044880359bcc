package translate

import (
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/internal/feature"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A backend that trusts a header such as X-User usually does so on all its paths. So if one part of an object has a
// login or an ExternalAuth filter that sets such a header, the other parts remove it from requests.

// forgeable returns the identity headers of an object that one of its parts does not set.
func forgeable(all, own []string) []string {
	all = slices.DeleteFunc(slices.Clone(all), func(name string) bool { return slices.Contains(own, name) })
	slices.Sort(all)
	return slices.Compact(all)
}

func identityHeaders(policies ...*attach.Policy) (out []string) {
	for _, p := range policies {
		out = append(out, feature.IdentityHeaders(specOf[policyv1.AccessPolicySpec](p))...)
	}
	return out
}

// copiedHeaders returns the identity headers that the ExternalAuth filters of a rule and of its backends name.
func copiedHeaders(rule *gatewayv1.HTTPRouteRule) (out []string) {
	for _, f := range filtersOf(rule) {
		out = append(out, feature.Identifying(value(value(f.ExternalAuth).HTTPAuthConfig).AllowedResponseHeaders)...)
	}
	return out
}

// removeForged makes the policy of a listener remove headers before its checks.
func removeForged(g *record.Guard, names []string) {
	if len(names) > 0 && g.Problem == nil {
		stage := mustBytes(envoy.RemoveInSlot(names))
		g.Stages, g.Digest = slices.Insert(g.Stages, 0, stage), record.Hash(append([]byte(g.Digest), stage...))
	}
}
