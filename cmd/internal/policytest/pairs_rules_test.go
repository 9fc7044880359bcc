package policytest

import (
	"fmt"
	"net/http"
	"strings"
)

// This file has the features of an AccessPolicy that treat some requests differently.

const (
	pairJWT = "authentication: {jwt: {" + jwtFields + localKeys + "}}"
	// pairRequests selects the base request, whatever its method.
	pairRequests = "paths: [{prefix: /shop.Orders}, {exact: /other}], addresses: [127.0.0.0/8], " +
		"methods: [GET, HEAD, POST, PUT, DELETE, OPTIONS, TRACE, PATCH], "
)

var selectiveFeatures = []*pairFeature{
	{name: "rules", takes: "authorization subject", add: func(tr *trial, d dice) func() {
		tr.access(d, pairJWT+", absentClaims: Ignore, rules: [{action: Deny, match: {"+pairRequests+
			"headers: [{name: x-role, anyOf: [guest, $]}]}}, "+
			"{action: Deny, match: {headers: [{name: x-agent, contains: [bot, crawler]}]}}, "+
			"{action: Allow, match: {claims: [{name: sub, anyOf: [ann]}]}}]")
		login := tr.requiresToken("authorization", "Bearer ")
		return func() {
			login()
			tr.refuses(http.StatusForbidden, tr.base.with("x-role: guest"))
			tr.refuses(http.StatusForbidden, tr.base.with("x-agent: a-Bot/1"))
		}
	}},
	// The logins and servers of other features send a forged identity, and expect to pass. This policy is the oldest.
	{name: "rules on the headers of others", field: "rules",
		class: headerReader, add: func(tr *trial, d dice) func() {
			var rules []string
			for _, name := range []string{"x-nobodys", "x-user", "x-client", "x-subject", "x-email", "x-by-forward",
				"x-by-http", "x-by-body", "x-by-listener-http"} {
				rules = append(rules, "{action: Deny, match: {headers: [{name: "+name+", anyOf: [forged, client]}]}}")
			}
			spec := d.fields("AccessPolicy", "rules: ["+strings.Join(rules, ", ")+", {action: Allow}]")
			spec["targetRefs"] = tr.targetsOf([]string{"route", "rule"}[tr.seed%2])
			tr.others = append(tr.others, objectOfKind("AccessPolicy", "a-"+tr.name, spec))
			return func() { tr.refuses(http.StatusForbidden, tr.base.with("x-nobodys: forged")) }
		}},
	{name: "absent claims", takes: "authorization subject", add: func(tr *trial, d dice) func() {
		tr.access(d, pairJWT+onlyAnn+", absentClaims: Match, rules: [{action: Deny, match: {"+
			"headers: [{name: x-strict}], claims: [{name: roles, anyOf: [banned]}]}}, {action: Allow}]")
		login := tr.requiresToken("authorization", "Bearer ")
		return func() {
			login()
			tr.refuses(http.StatusForbidden, tr.base.with("x-strict: 1"))
			tr.passes(tr.base.with("x-strict: 1", tr.key.bearer(tokenClaims{"roles": []string{}})))
		}
	}},
	{name: "skipAuthentication", takes: "authorization subject", add: func(tr *trial, d dice) func() {
		tr.access(d, pairJWT+onlyAnn+", mode: Enforce, satisfy: All, skipAuthentication: [{"+pairRequests+
			"headers: [{name: x-open, anyOf: [now]}, {name: x-open, contains: [ow]}]}]")
		login := tr.requiresToken("authorization", "Bearer ")
		return func() {
			login()
			tr.passes(tr.base.with("authorization: ", "x-open: now"))
		}
	}},
	{name: "optional jwt of several issuers", takes: "authorization subject", add: func(tr *trial, d dice) func() {
		tr.access(d, "authentication: {jwt: {optional: true, "+jwtFields+localKeys+", otherIssuers: [{issuer: b, "+
			localKeys+"}, {issuer: c, audiences: [orders], keys: {url: '"+tr.keysURL+"', caConfigMapRef: {name: ca, "+
			"key: text}}}]}}")
		return func() {
			for _, issuer := range []string{tokenIssuer, "b", "c"} {
				tr.backendGets(tr.base.with(tr.key.bearer(tokenClaims{"iss": issuer}), "x-subject: forged"),
					"x-subject: ann")
			}
			tr.refuses(http.StatusUnauthorized, tr.base.with(tr.key.bearer(tokenClaims{"iss": "d"})))
		}
	}},
	{name: "report", add: func(tr *trial, d dice) func() {
		spec := d.fields("AccessPolicy", "mode: Report, addresses: {allow: [192.0.2.0/24]}, "+pairJWT)
		spec["targetRefs"] = tr.targetsOf(oneOf(d, "route", "rule", "listener"))
		tr.others = append(tr.others, objectOfKind("AccessPolicy", tr.name+"-report", spec))
		return noJob
	}},
	{name: "satisfy any", takes: "authorization subject", add: func(tr *trial, d dice) func() {
		tr.access(d, "satisfy: Any, addresses: {allow: [127.0.0.77]}, authentication: {jwt: {"+jwtFields+localKeys+
			"}, basic: {secretRef: {name: users, key: file}}}"+onlyAnn)
		login := tr.requiresToken("authorization", "Bearer ")
		return func() {
			login()
			tr.passes(tr.base.with(strings.Replace(basicLogin("alice:changed"), "A", "a", 1)))
			tr.passes(tr.base.with("authorization: ").at("127.0.0.77"))
		}
	}},
}

var selectiveLimit = limitBy("for some requests", "authorization subject", pairJWT+", rateLimits: [{requests: %d, "+
	"per: Day, scope: $, match: {"+pairRequests+"headers: [{name: x-plan, anyOf: [free]}, "+
	"{name: x-plan, contains: [RE]}], claims: [{name: sub, anyOf: ['1']}]}}, "+
	"{requests: 10000000, per: Day, scope: Global}]",
	func(tr *trial, n int) probe {
		return tr.base.with(tr.key.bearer(tokenClaims{"sub": fmt.Sprint(n)}), "x-plan: free")
	})
