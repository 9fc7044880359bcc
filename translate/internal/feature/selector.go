package feature

import (
	"strings"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/record"
)

// selector repeats a rule, an exception or a limit for explanations and plans. c and in are nil for all requests.
func (g *Guard) selector(allows bool, c condition, in *v1alpha1.RequestMatch, text string) record.AccessRule {
	out := record.AccessRule{Allows: allows, Text: text}
	if c == nil {
		c = always()
	}
	match := valueOf(in)
	out.When, out.Methods, out.Addresses = g.encode(c), match.Methods, match.Addresses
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
