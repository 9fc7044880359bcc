package feature

import (
	"fmt"
	"slices"
	"strings"

	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/format"
)

// A Deny rule that matches on a claim denies nobody if the identity provider never sends that claim. But a missing
// claim can also be normal: providers omit a list, such as groups, when it is empty. Only the policy's author knows
// which case applies, so the policy's status asks the author to set absentClaims.

// checkAbsentClaims validates the absentClaims field. If the field is unset and a Deny rule matches on claims, it adds
// a notice.
func checkAbsentClaims(g *AccessPolicyCompiler) error {
	switch choice := g.Spec.AbsentClaims; {
	case choice == v1alpha1.AbsentMatch && !g.Allows(format.RequiredClaims):
		return fmt.Errorf("it needs format level %d: run `fleetgate upgrade finish`", format.RequiredClaims)
	case choice == v1alpha1.AbsentMatch || choice == v1alpha1.AbsentIgnore:
		g.describeSetting("absentClaims", string(choice))
	case choice != "":
		return fmt.Errorf("%q is unknown: write Match or Ignore", choice)
	case g.Allows(format.RequiredClaims):
		names := matchedClaimNames(&v1alpha1.AccessPolicySpec{Rules: denyingRules(g.Spec)})
		names = slices.Compact(slices.Sorted(slices.Values(names)))
		if len(names) > 0 {
			g.addNotice("rules", fmt.Sprintf("a token or session without the claim %.200s is not denied, so the rule "+
				"denies nobody if the provider does not send the claim: set absentClaims to Match to deny them, or "+
				"to Ignore", strings.Join(names, " or ")))
		}
	}
	return nil
}

func denyingRules(spec *v1alpha1.AccessPolicySpec) []v1alpha1.AccessRule {
	return slices.DeleteFunc(slices.Clone(spec.Rules), func(r v1alpha1.AccessRule) bool {
		return r.Action == v1alpha1.ActionAllow
	})
}

// lacksClaim returns the condition that a request has a token or an OIDC session in which the claim at path is missing
// or null. The condition detects a token by its iss claim and a session by its sub claim, which are always present.
func (g *AccessPolicyCompiler) lacksClaim(path []string) condition {
	null := &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_NullMatch_{
		NullMatch: &matcherv3.ValueMatcher_NullMatch{}}}
	return allOf(
		anyOf(g.claimMatches([]string{"iss"}, presentMatcher()), g.claimMatches([]string{"sub"}, presentMatcher())),
		anyOf(not(g.claimMatches(path, presentMatcher())), g.claimMatches(path, null)))
}
