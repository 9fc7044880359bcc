// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
)

const groupsInHeader = "claimHeaders: [{claim: groups, header: X-Groups}, {claim: sub, header: X-User}]"

func denyingHeader(match string) string {
	return "rules: [{action: Deny, match: {headers: [{" + match + "}]}}, {action: Allow}]"
}

func TestARuleOnTheHeaderOfAClaimSeesIntoLists(t *testing.T) {
	t.Parallel()
	key := newTokenKey(t, "k", jose.ES256)
	r := start(t, textMap("keys", keySet(key))+
		protected("equal", localJWT(groupsInHeader)+", "+denyingHeader("name: X-Groups, anyOf: [banned, '7']"))+
		protected("scope", localJWT("claimHeaders: [{claim: scope, header: X-Scope}]")+", "+
			denyingHeader("name: X-Scope, anyOf: [admin]"))+
		protected("part", localJWT(groupsInHeader)+", "+denyingHeader("name: X-Groups, contains: [anne, '7']")))
	for _, host := range []string{"GET equal.example/", "GET part.example/"} {
		for _, groups := range []any{"banned", []string{"banned"}, []string{"staff", "Banned"}, 7} {
			r.answers("403", host, key.bearer(tokenClaims{"groups": groups}))
		}
		for _, groups := range []any{nil, "staff", []string{"staff", "ban"}} {
			r.answers("200", host, key.bearer(tokenClaims{"groups": groups}))
		}
	}
	r.answers("403", "GET equal.example/", key.bearer(tokenClaims{"groups": []int{1, 7}}))
	r.answers("403", "GET scope.example/", key.bearer(tokenClaims{"scope": "read admin"}))
	r.answers("200|> x-scope: read write\n", "GET scope.example/", key.bearer(tokenClaims{"scope": "read write"}))
}

// TestNoProtectionIsGreenWithoutEffect makes each configuration mistake that does not fail closed. A request then
// passes, and the status of the policy p must say so.
func TestNoProtectionIsGreenWithoutEffect(t *testing.T) {
	t.Parallel()
	key := newTokenKey(t, "k", jose.ES256)
	const forAll = "---\n{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: a}, " +
		"spec: {parentRefs: [{name: edge}], rules: [{" + toWeb + "}]}}\n"
	p := func(target string) string { return policy("AccessPolicy", "p", target, nobody) }
	b := func(old, replacement string) string {
		return strings.Replace(strings.Replace(forAll, "{name: a}", "{name: b}", 1), old, replacement, 1) +
			p("HTTPRoute/b")
	}
	for name, manifests := range map[string]string{
		"a mistyped target":          forAll + p("HTTPRoute/b"),
		"a mistyped listener":        forAll + p("Gateway/edge/htp"),
		"a mistyped parent":          forAll + b("name: edge", "name: edg"),
		"a parent without listeners": forAll + b("name: edge", "name: edge, sectionName: htp"),
		"an older route":             forAll + b("", ""),
		"a route beyond a quota":     forAll + b("rules: [", "rules: [{matches: [{path: {value: /x}}], "+toWeb+"}, "),
		"an older listener": forAll + "---\n{apiVersion: gateway.networking.k8s.io/v1, kind: ListenerSet, metadata: " +
			"{name: set}, spec: {parentRef: {name: edge}, listeners: [" + httpListener + "]}}\n" + p("ListenerSet/set") +
			fleetWith("") + edgeWith(httpListener, ""),
		"an invalid report": forAll + policy("AccessPolicy", "p", "HTTPRoute/a", "mode: Report, "+
			strings.Replace(localJWT(""), "name: keys", "name: missing", 1)),
		"another policy's list": forAll + policy("AccessPolicy", "login", "Gateway/edge", localJWT(groupsInHeader)) +
			policy("AccessPolicy", "p", "HTTPRoute/a", denyingHeader("name: X-Groups, anyOf: [banned]")),
	} {
		t.Run(name, func(t *testing.T) {
			r := start(t, textMap("keys", keySet(key))+manifests, options{compiler: func(c *translate.Config) {
				if name == "a route beyond a quota" {
					c.Limits.Routes = 1
				}
			}})
			r.answers("200", "GET a.example/x", key.bearer(tokenClaims{"groups": []string{"banned"}}))
			status, _ := r.state.PolicyStatus(record.Key{Cluster: r.cluster, Namespace: "shop", Kind: record.KindPolicy,
				Name: record.Join(record.AccessPolicy, "p")})
			all := r.conditions(record.AccessPolicy, "p") + r.ancestorConditions(record.AccessPolicy, "p")
			for i := 0; status.Unserved != nil && i < len(status.Unserved.Conditions); i++ {
				c := status.Unserved.Conditions[i]
				all += fmt.Sprintf("%s=%s %s: %s\n", c.Type, c.Status, c.Reason, c.Message)
			}
			r.has(all, "=False", true)
			r.has(all, "deny all requests", false)
		})
	}
}

func TestAGlobalRuleOnTheHeaderOfALoginIsReported(t *testing.T) {
	t.Parallel()
	r := start(t, textMap("keys", keySet(newTokenKey(t, "k", jose.ES256)))+route("a")+
		everywhere("all", denyingHeader("name: X-User, anyOf: [eve]")))
	says := func(want bool) {
		t.Helper()
		rollout, _, gateways := r.state.GlobalRollout("all")
		r.has(gateways[0].WrongInput(rollout.Newest.Attached.Guard, false), "a login sets it only afterwards", want)
	}
	says(false)
	for _, target := range []string{"HTTPRoute/a", "Gateway/edge"} {
		r.apply(policy("AccessPolicy", "login", target, localJWT(groupsInHeader)))
		says(true)
		r.remove("AccessPolicy", "login")
		says(false)
	}
	r.apply(serviceAt("auth", 1) + externalAuth("b", "allowedResponseHeaders: [X-User]"))
	says(true)
	r.apply(everywhere("all", denyingHeader("name: X-User")))
	says(false)
	r.apply(everywhere("all", "rules: [{action: Allow, match: {headers: [{name: X-User}]}}, {action: Deny}]"))
	says(true)
}
