// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"strings"
	"testing"
)

const onlyTheOffice = "addresses: {allow: [192.0.2.0/24]}"

// TestARouteIsOpenBeforeAndAfterItsPolicy, unless it names the policy in a filter.
func TestARouteIsOpenBeforeAndAfterItsPolicy(t *testing.T) {
	t.Parallel()
	r := start(t, route("targeted")+routeOfRules("named", "filters: ["+siteChecks[0]+"], "+toWeb))
	withoutPolicy := func() {
		r.becomes("500", "GET named.example/")
		r.until("the route is open; "+ifCured, func() bool {
			return matches(send(r.request("GET targeted.example/", "")), "200")
		})
	}
	withoutPolicy()
	r.apply(policy("AccessPolicy", "office", "HTTPRoute/targeted", onlyTheOffice))
	r.becomes("403", "GET named.example/")
	r.becomes("403", "GET targeted.example/")
	r.remove("AccessPolicy", "office")
	withoutPolicy()
}

// TestAnOpenExpressionPrecedesAProtectedPrefix, unless it begins with a public prefix.
func TestAnOpenExpressionPrecedesAProtectedPrefix(t *testing.T) {
	t.Parallel()
	beside := func(name, expression string) string {
		return routeOfRules(name, "matches: [{path: {value: /admin}}], filters: ["+siteChecks[0]+"], "+toWeb,
			"matches: [{path: {type: RegularExpression, value: '"+expression+"'}}], "+toWeb)
	}
	r := start(t, policy("AccessPolicy", "office", "", onlyTheOffice)+beside("loose", `.*\.css`)+
		beside("anchored", `/static/.*\.css`))
	r.answers("403", "GET loose.example/admin/x")
	r.isFaulty(send(r.request("GET loose.example/admin/x.css", "")), "200|GET /admin/x.css")
	r.answers("403", "GET anchored.example/admin/x.css")
	r.answers("200", "GET anchored.example/static/x.css")
}

// TestALoginRevealsAnySecretOfItsNamespace. The provider confirms a login only if it gets the value clientSecret.
func TestALoginRevealsAnySecretOfItsNamespace(t *testing.T) {
	t.Parallel()
	p := startIdentityProvider(t)
	r := start(t, p.objects()+opaqueSecret("database", "user", "hidden-name", "password", clientSecret)+
		protected("id", strings.Replace(p.login(""), "clientID: web", "clientIDRef: {name: database, key: user}", 1))+
		protected("secret", strings.Replace(p.login(""), "{name: client}", "{name: database, key: password}", 1)),
		providerAgent(&p.ahead, nil))
	r.isFaulty(send(r.request("GET id.example/", "", asBrowser)), "302|client_id=hidden-name")
	b, response := &browser{rig: r, provider: p}, ""
	for steps, next := 0, "http://secret.example/"; steps < 12 && next != ""; steps++ {
		response, next = b.step(next)
	}
	r.isFaulty(response, "200")
}
