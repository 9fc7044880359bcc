package feature

import (
	"encoding/base64"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/format"
)

// A web application may send its own bearer token together with an OIDC or forward-auth session. That token must not
// select JWT authentication, which would reject it.

// selectsJWTCondition returns the condition under which a policy with several authentication methods chooses JWT
// authentication for a request.
//
// Normally any value in a token location selects JWT. If the policy also has OIDC or forward authentication, the
// condition for a header is stricter:
//   - The value must look like a JWT.
//   - If tokens are not forwarded to backends, the JWT must also name one of the policy's issuers. Forwarded tokens are
//     checked whatever their issuer, because backends may trust any JWT in that header.
func selectsJWTCondition(g *AccessPolicyCompiler) condition {
	a := g.Spec.Authentication
	if a.OIDC == nil && a.Forward == nil || !g.Allows(format.Challenges) {
		return hasCredentials(a, authJWT)
	}
	var each []condition
	for _, s := range tokenSources(a.JWT) {
		c := hasValueAt(s, true, misspelledTokenExpr(a.JWT, s))
		if s.Header != "" && !forwardsToken(a.JWT) {
			c = allOf(c, headerMatches(strings.ToLower(s.Header), regexMatcher(encodedIssuerExpr(a.JWT))))
		}
		each = append(each, c)
	}
	return anyOf(each...)
}

// encodedIssuerExpr returns a regular expression that matches a JWT whose base64-encoded payload contains the last
// bytes of one of the policy's issuer names. Base64 encodes a text in three ways, depending on its offset, and the
// expression covers all three. It also covers providers that escape slashes in JSON.
func encodedIssuerExpr(in *v1alpha1.JWT) string {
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
