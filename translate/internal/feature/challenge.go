package feature

import (
	"cmp"
	"fmt"
	"strings"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/format"
)

// Git and container registry clients send their password only after a 401 response has asked for it. In a policy with
// several authentication methods, OIDC or forward authentication handles the requests without credentials. So the 401
// responses of OIDC and forward authentication must also offer the policy's other methods in WWW-Authenticate.

func realmOf(in *v1alpha1.Basic) string { return cmp.Or(in.Realm, "Restricted") }

// authChallenges returns the WWW-Authenticate challenge for Basic authentication ("" if the policy has none) and the
// challenge for the other methods. Every 401 must have a challenge (RFC 9110, section 15.5.2). No scheme is registered
// for cookies, so sessions use the unofficial name Cookie.
func authChallenges(a *v1alpha1.Authentication) (password, other string) {
	if a.Basic != nil {
		password = `Basic realm="` + realmOf(a.Basic) + `", charset="UTF-8"`
	}
	switch {
	case a.JWT != nil || readsAPIKeyFromHeader(a.APIKey, "authorization"):
		return password, "Bearer"
	case a.APIKey != nil:
		return password, "APIKey"
	}
	return password, "Cookie"
}

// addBasicChallenge adds a filter that puts the policy's Basic challenge, if any, into the WWW-Authenticate header of
// 401 responses from a forward authentication server. The header is omitted for browsers, which would show a password
// dialog. To omit it, the header's format string expands to "", and Envoy does not write empty headers.
func addBasicChallenge(g *AccessPolicyCompiler) {
	password, _ := authChallenges(g.Spec.Authentication)
	if password == "" || !g.Allows(format.Challenges) {
		return
	}
	var escaped strings.Builder // Unescaped, a part of the realm could be parsed as format syntax.
	for _, c := range []byte(password) {
		fmt.Fprintf(&escaped, `\x%02x`, c)
	}
	value := `%CEL(response.code == 401 && response.code_details == 'ext_authz_denied' && ` +
		`!('authorization' in request.headers || 'sec-fetch-mode' in request.headers || ` +
		`request.headers['x-forwarded-proto'] != 'https' && 'user-agent' in request.headers && ` +
		`request.useragent.startsWith('Mozilla/')) ? '` + escaped.String() + `' : '')%`
	g.addFilters(&headermutationv3.HeaderMutation{Mutations: &headermutationv3.Mutations{
		ResponseMutations: []*mutationv3.HeaderMutation{{Action: &mutationv3.HeaderMutation_Append{
			Append: &corev3.HeaderValueOption{Header: &corev3.HeaderValue{Key: "www-authenticate", Value: value}}}}}}})
}
