package feature

import (
	"fmt"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/format"
)

// checkFormatLevel returns an error if the policy uses a field that needs the format level format.AccessRules, and the
// Raft group has not reached that level yet. Replicas of older releases would ignore such a field.
func checkFormatLevel(g *AccessPolicyCompiler) error {
	if g.Allows(format.AccessRules) {
		return nil
	}
	jwt := valueOrZero(valueOrZero(g.Spec.Authentication).JWT)
	selective := func(l v1alpha1.RateLimit) bool { return l.Match != nil }
	for _, field := range []struct {
		name string
		set  bool
	}{
		{"mode", g.Spec.Mode == v1alpha1.ModeReport},
		{"rules", len(g.Spec.Rules) > 0},
		{"satisfy", g.Spec.Satisfy == v1alpha1.SatisfyAny},
		{"skipAuthentication", len(g.Spec.SkipAuthentication) > 0},
		{"authentication.jwt.otherIssuers", len(jwt.OtherIssuers) > 0},
		{"authentication.jwt.optional", jwt.Optional},
		{"authentication.oidc.clientIDRef", valueOrZero(valueOrZero(g.Spec.Authentication).OIDC).ClientIDRef != nil},
		{"rateLimits.match", slices.ContainsFunc(g.Spec.RateLimits, selective)},
	} {
		if field.set {
			return fmt.Errorf("%s needs format level %d: run `fleetgate upgrade finish`", field.name,
				format.AccessRules)
		}
	}
	return nil
}
