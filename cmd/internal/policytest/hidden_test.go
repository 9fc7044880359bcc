// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
)

// TestATenantLearnsNoCredentialOfItsGateway draws a Gateway's policy, and requests with valid credentials. Neither the
// tenant's backends nor the choice among them reveal one, whether or not the request needs authentication.
func TestATenantLearnsNoCredentialOfItsGateway(t *testing.T) {
	t.Parallel()
	inTenant := strings.NewReplacer("metadata: {", "metadata: {namespace: tenant, ", "{name: edge}",
		"{name: edge, namespace: shop}")
	spies := func(header, kind, value string) string {
		return fmt.Sprintf("matches: [{headers: [{name: %s, type: %s, value: '%s'}]}], filters: [{type: "+
			"RequestHeaderModifier, requestHeaderModifier: {set: [{name: X-Learnt, value: %[2]s}]}}], %[4]s", header, kind,
			value, toWeb)
	}
	rules := []string{toWeb, spies("X-Version", "RegularExpression", "v.*")}
	for _, header := range []string{"Authorization", "x-API-key", "X-Key"} {
		rules = append(rules, spies(header, "RegularExpression", ".+"))
	}
	r := start(t, edgeOf("name: http, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}")+staffAndClients+
		routeOfRules("own", rules...), withAgent)
	r.apply(inTenant.Replace(r.service("web", http.HandlerFunc(echo)) + routeOfRules("a", rules...)))
	password := basicLogin(annsPassword)
	r.becomes("200|x-learnt", "GET a.example/", password)

	type method struct{ field, credential string }
	basic := method{"basic: {secretRef: {name: staff}, userHeader: X-User}", password}
	key := func(from, credential string) method {
		return method{"apiKey: {secretRef: {name: clients}, clientHeader: X-User" + from + "}", credential + annsKey}
	}
	keys := []method{key("", "x-api-key: "), key("", "authorization: Bearer "),
		key(", from: [{query: key}, {header: X-Key}]", "x-key: "), key(", from: [{cookie: key}]", "cookie: key=")}
	random := rand.New(rand.NewPCG(1, 2))
	for round := range 12 {
		methods := [][]method{{basic}, {keys[round/3]}, {basic, keys[round/3]}}[round%3]
		fields := methods[0].field
		if len(methods) > 1 {
			fields += ", " + methods[1].field
		}
		exemption := []string{"skipAuthentication: [{paths: [{prefix: /open}]}]",
			"addresses: {allow: [127.0.0.0/8]}"}[random.IntN(2)]
		marker := fmt.Sprint("GET a.example/", round)
		r.apply(policy("AccessPolicy", "edge", "Gateway/edge", fmt.Sprintf("satisfy: Any, authentication: {%s}, %s, rules: "+
			"[{action: Deny, match: {paths: [{exact: /%d}]}}, {action: Allow}]", fields, exemption, round)))
		r.becomes("403", marker, methods[0].credential)
		for _, m := range methods {
			_, secret, _ := strings.Cut(m.credential, " ")
			r.answers("200|!x-learnt|!"+secret, "GET a.example/", m.credential)
			r.answers("200|!x-learnt|!x-user|!"+secret, "POST a.example/open", m.credential, "x-user: forged")
			r.answers("200|x-learnt|!"+secret, "GET a.example/open", m.credential, "x-version: v2")
			if !strings.HasPrefix(m.credential, "cookie") {
				r.answers("200|x-learnt", "GET own.example/", m.credential)
			}
		}
		for _, own := range []string{basicLogin("ann:other"), basicLogin("hook:password"), "x-api-key: other"} {
			_, value, _ := strings.Cut(own, " ")
			r.answers("200|: "+value+"\n", "GET a.example/open", own)
		}
	}
	r.apply(policy("AccessPolicy", "edge", "Gateway/edge", "authentication: {"+basic.field+"}"))
	r.has(r.routeConditions("tenant", "a"), "HeaderDropped", true)
	r.has(r.routeConditions("shop", "own"), "HeaderDropped", false)

	hashes := "loadBalancing: {type: ConsistentHash, by: {type: Header, name: Authorization}}"
	r.apply(inTenant.Replace(r.service("other", http.NotFoundHandler()) +
		policy("TrafficPolicy", "web", "Service/web", hashes) + policy("TrafficPolicy", "other", "Service/other", hashes) +
		routeOfRules("split", "backendRefs: [{name: web, port: 80}, {name: other, port: 80}]")))
	for _, want := range []string{"200", "404|page not found", "200"} {
		r.becomes(want, "GET split.example/", password)
	}
	r.apply(policy("AccessPolicy", "edge", "Gateway/edge", "skipAuthentication: [{methods: [PUT]}], "+
		"authentication: {basic: {secretRef: {name: staff}, forwardCredentials: true}}"))
	r.becomes("200|x-learnt|> authorization", "PUT a.example/", password)
}
