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

// Git and the clients of registries send their password only after a 401 has asked for it. A request without
// credentials goes to oidc or forward, so their 401 must name the policy's other ways.

func realmOf(in *v1alpha1.Basic) string { return cmp.Or(in.Realm, "Restricted") }

// challenges returns the challenge for a password, "" = none, and that of the other ways. Every 401 must have one (RFC
// 9110, section 15.5.2), and no scheme is registered for cookies.
func challenges(a *v1alpha1.Authentication) (password, other string) {
	if a.Basic != nil {
		password = `Basic realm="` + realmOf(a.Basic) + `", charset="UTF-8"`
	}
	switch {
	case a.JWT != nil || readsKeyFrom(a.APIKey, "authorization"):
		return password, "Bearer"
	case a.APIKey != nil:
		return password, "APIKey"
	}
	return password, "Cookie"
}

// askForPassword adds the challenge for a password to the 401 of an authorization server, except for a browser, which
// would show a dialog. Envoy writes no header whose value is empty.
func askForPassword(g *Guard) {
	password, _ := challenges(g.Spec.Authentication)
	if password == "" || !g.Allows(format.Challenges) {
		return
	}
	var escaped strings.Builder // a format could take a part of the realm for its own syntax
	for _, c := range []byte(password) {
		fmt.Fprintf(&escaped, `\x%02x`, c)
	}
	value := `%CEL(response.code == 401 && response.code_details == 'ext_authz_denied' && ` +
		`!('authorization' in request.headers || 'sec-fetch-mode' in request.headers || ` +
		`request.headers['x-forwarded-proto'] != 'https' && 'user-agent' in request.headers && ` +
		`request.useragent.startsWith('Mozilla/')) ? '` + escaped.String() + `' : '')%`
	g.run(&headermutationv3.HeaderMutation{Mutations: &headermutationv3.Mutations{
		ResponseMutations: []*mutationv3.HeaderMutation{{Action: &mutationv3.HeaderMutation_Append{
			Append: &corev3.HeaderValueOption{Header: &corev3.HeaderValue{Key: "www-authenticate", Value: value}}}}}}})
}
