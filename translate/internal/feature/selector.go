package feature

import (
	"strings"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/record"
)

// newAccessRule returns the stored description of a rule, a skipAuthentication entry or a rate limit, which is used to
// explain a policy and to preview changes. For an entry that applies to all requests, the condition and the match may
// be nil.
func (g *AccessPolicyCompiler) newAccessRule(allows bool, c condition, in *v1alpha1.RequestMatch,
	text string) record.AccessRule {
	out := record.AccessRule{Allows: allows, Text: text}
	if c == nil {
		c = always()
	}
	match := valueOrZero(in)
	out.When, out.Methods, out.Addresses = g.marshalCondition(c), match.Methods, match.Addresses
	for _, p := range match.Paths {
		out.Paths = append(out.Paths, describePath(p))
	}
	for _, h := range match.Headers {
		out.Headers = append(out.Headers, record.NamedValues{Name: strings.ToLower(h.Name), AnyOf: h.AnyOf,
			Contains: h.Contains})
	}
	for _, claim := range match.Claims {
		out.Claims = append(out.Claims, record.NamedValues{Name: claim.Name, AnyOf: claim.AnyOf})
	}
	return out
}

func describePath(p v1alpha1.PathMatch) string {
	if p.Prefix != "" {
		return strings.TrimSuffix(p.Prefix, "/") + "/*"
	}
	return p.Exact
}
