package feature

import (
	"fmt"
	"slices"
	"strings"

	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/format"
)

// A rule that denies by a claim admits everybody if the provider never sends that claim. But providers also leave a
// list out for the users who have no entry in it. Only the author knows which is the case, so the status asks.

// checkAbsentClaims notes the Deny rules about claims whose author has not said what an absent claim means.
func checkAbsentClaims(g *Guard) error {
	switch choice := g.Spec.AbsentClaims; {
	case choice == v1alpha1.AbsentMatch && !g.Allows(format.RequiredClaims):
		return fmt.Errorf("it needs format level %d: run `fleetgate upgrade finish`", format.RequiredClaims)
	case choice == v1alpha1.AbsentMatch || choice == v1alpha1.AbsentIgnore:
		g.describe("absentClaims", string(choice))
	case choice != "":
		return fmt.Errorf("%q is unknown: write Match or Ignore", choice)
	case g.Allows(format.RequiredClaims):
		names := comparedClaims(&v1alpha1.AccessPolicySpec{Rules: denyingRules(g.Spec)})
		names = slices.Compact(slices.Sorted(slices.Values(names)))
		if len(names) > 0 {
			g.notice("rules", fmt.Sprintf("a token or session without the claim %.200s is not denied, so the rule "+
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

// lacksClaim holds for a request whose token or session has no value at a path. Every token has iss, and every session
// has sub.
func (g *Guard) lacksClaim(path []string) condition {
	null := &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_NullMatch_{
		NullMatch: &matcherv3.ValueMatcher_NullMatch{}}}
	return allOf(oneOf(g.claimMatches([]string{"iss"}, anything()), g.claimMatches([]string{"sub"}, anything())),
		oneOf(not(g.claimMatches(path, anything())), g.claimMatches(path, null)))
}
