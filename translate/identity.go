package translate

import (
	"slices"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/internal/feature"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A backend that trusts a header such as X-User usually does so on all its paths. So if one part of an object has a
// login that sets such a header, the other parts remove it from requests.

// forgeable returns the identity headers of the policies of an object that a part with some of them does not set.
func forgeable(all, own []*attach.Policy) []string {
	set := identityHeaders(own)
	return slices.DeleteFunc(identityHeaders(all), func(name string) bool { return slices.Contains(set, name) })
}

func identityHeaders(policies []*attach.Policy) (out []string) {
	for _, p := range policies {
		out = append(out, feature.IdentityHeaders(specOf[policyv1.AccessPolicySpec](p))...)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// removeForged makes the policy of a listener remove headers before its checks.
func removeForged(g *record.Guard, names []string) {
	if len(names) > 0 && g.Problem == nil {
		stage := mustBytes(envoy.RemoveInSlot(names))
		g.Stages, g.Digest = slices.Insert(g.Stages, 0, stage), record.Hash(append([]byte(g.Digest), stage...))
	}
}
