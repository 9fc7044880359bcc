package feature

import (
	"encoding/base64"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/format"
)

// A web application may send a bearer token of its own beside the session of oidc or forward. That token must not
// choose the way jwt, where it would fail.

// choosesToken holds for the requests that take the way jwt among several. Beside a session, a header must hold a JWT.
// If backends get no tokens, it must also name an issuer of the policy. Otherwise they may trust every JWT there.
func choosesToken(g *Guard) condition {
	a := g.Spec.Authentication
	if a.OIDC == nil && a.Forward == nil || !g.Allows(format.Challenges) {
		return presents(a, byJWT)
	}
	var each []condition
	for _, s := range tokenSources(a.JWT) {
		c := presentIn(s, true, misspeltToken(a.JWT, s))
		if s.Header != "" && !forwardsToken(a.JWT) {
			c = allOf(c, headerIs(strings.ToLower(s.Header), like(namesIssuer(a.JWT))))
		}
		each = append(each, c)
	}
	return oneOf(each...)
}

// namesIssuer returns an expression for the tokens whose payload has the end of an issuer's name, at any of the three
// offsets that base64 encodes differently. Some issuers escape slashes.
func namesIssuer(in *v1alpha1.JWT) string {
	const longest = 33
	var each []string
	for _, i := range issuersOf(in) {
		for _, name := range []string{i.Issuer, strings.ReplaceAll(i.Issuer, "/", `\/`)} {
			quoted := `"` + name + `"`
			quoted = quoted[max(len(quoted)-longest, 0):]
			for offset := range min(3, len(quoted)) {
				whole := quoted[offset:]
				each = append(each, base64.RawURLEncoding.EncodeToString([]byte(whole[:len(whole)/3*3])))
			}
		}
	}
	return `\C*(?:` + strings.Join(slices.Compact(slices.Sorted(slices.Values(each))), "|") + `)\C*`
}
