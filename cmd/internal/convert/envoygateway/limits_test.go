// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// perHour returns a rule of a rate limit.
func perHour(requests int, selector string) string {
	if selector != "" {
		selector = ", clientSelectors: [{" + selector + "}]"
	}
	return fmt.Sprintf("{limit: {requests: %d, unit: Hour}%s}", requests, selector)
}

func limitsOnWeb(rules ...string) string {
	return edge(plainListener) + object("BackendTrafficPolicy", "limits",
		"targetRefs: [{kind: HTTPRoute, name: web}], rateLimit: {local: {rules: ["+strings.Join(rules, ", ")+"]}}")
}

const (
	login = "path: {value: /api/login}"
	gold  = "headers: [{name: X-Tier, value: gold}]"
	moved = "filters: [{type: RequestRedirect, requestRedirect: {scheme: https}}]"
)

func TestLimitsWithSelectors(t *testing.T) {
	const a = "http://a.test"
	other := func(rest string) string {
		return object("HTTPRoute", "other", "parentRefs: [{name: edge}], "+rest+
			"rules: [{matches: [{path: {value: /api}}], "+moved+"}]")
	}
	for name, c := range map[string]struct {
		in      string
		answers map[string]string
	}{
		"a path and methods": {web(toWeb) + limitsOnWeb(perHour(5, login+", methods: [{value: POST}, {value: PUT}], "+
			"sourceCIDR: {type: Distinct, value: 0.0.0.0/0}")),
			map[string]string{a + "/api/login": "Forward", a + "/api/logins method=POST": "Forward",
				a + "/api/login/x method=PUT": "Forward, 5 per hour by address"}},
		"selectors that overlap, and a fallback": {web(toWeb) +
			limitsOnWeb(perHour(5, login), perHour(9, gold), perHour(2, "")),
			map[string]string{a + "/": "Forward, 2 per hour", a + "/ X-Tier:gold": "Forward, 9 per hour",
				a + "/api/login":             "Forward, 5 per hour",
				a + "/api/login X-Tier:gold": "Forward, 5 per hour, 9 per hour"}},
		"a narrower rule of the same route": {web(toWeb, "matches: [{path: {value: /api}}], "+toWeb) +
			limitsOnWeb(perHour(5, login)),
			map[string]string{a + "/": "Forward", a + "/api": "Forward", a + "/api/login": "Forward, 5 per hour"}},
		"a rule of another route keeps its requests": {web(toWeb) + other("") + limitsOnWeb(perHour(5, login)),
			map[string]string{a + "/": "403", a + "/api/login": "302"}},
		"a rule of another host": {other("hostnames: [b.test], ") + limitsOnWeb(perHour(5, login)) +
			object("HTTPRoute", "web", "parentRefs: [{name: edge}], hostnames: [a.test], rules: [{"+toWeb+"}]"),
			map[string]string{a + "/api/login": "Forward, 5 per hour", "http://b.test/api/login": "302"}},
		"a rewrite of the prefix": {limitsOnWeb(perHour(5, login)) + web("matches: [{path: {value: /api}}], filters: "+
			"[{type: URLRewrite, urlRewrite: {path: {type: ReplacePrefixMatch, replacePrefixMatch: /}}}], "+toWeb,
			"matches: [{path: {value: /docs}}], "+toWeb),
			map[string]string{a + "/api/login": "403", a + "/docs": "Forward"}},
		"a header that a login sets": {web(toWeb) + limitsOnWeb(perHour(9, gold)) + onEdge("SecurityPolicy", "",
			"jwt: {providers: ["+issuer("a", ", claimToHeaders: [{claim: tier, header: x-tier}]")+"]}"),
			map[string]string{a + "/": "403"}},
		"a named rule with other settings": {edge(plainListener) + web("name: main, "+toWeb) +
			object("BackendTrafficPolicy", "p", "targetRefs: [{kind: HTTPRoute, name: web, sectionName: main}], "+
				"compressor: [{type: Gzip}], rateLimit: {local: {rules: ["+perHour(9, gold)+"]}}"),
			map[string]string{a + "/": "Forward, Gzip", a + "/ X-Tier:gold": "Forward, 9 per hour, Gzip"}},
	} {
		t.Run(name, func(t *testing.T) { serve(t, c.in).expect(t, c.answers) })
	}
}

func TestLimitsThatDoNotDeny(t *testing.T) {
	runExamples(t, map[string]example{
		"a month": {in: web(toWeb) + limitsOnWeb("{limit: {requests: 3000, unit: Month}}"),
			verdicts: verdicts{"unit": different}, has: []string{"{requests: 100, per: Day}"}},
		"a limit that only counts": {verdicts: verdicts{"rules[0]": lost}, lacks: []string{"rateLimits"},
			in: web(toWeb) + limitsOnWeb("{shadowMode: true, "+perHour(1, gold)[1:])},
		"a limit that is enforced all the same": {has: []string{"rateLimits"},
			in: web(toWeb) + limitsOnWeb("{shadowMode: true, "+perHour(1, "")[1:])},
		"headers": {in: web(toWeb) + limitsOnWeb("{xRateLimitHeaders: DraftVersion03, "+perHour(1, "")[1:]),
			verdicts: verdicts{"xRateLimitHeaders": different}},
		"a global limit": {has: []string{"scope: Global"},
			in: web(toWeb) + strings.Replace(limitsOnWeb(perHour(9, gold)), "local", "global", 1)},
	})
}

// TestDividedRulesKeepTheirRequests compares random routes with and without a limit. Each request must reach the same
// rule or be denied, and meet the limit exactly if its selector holds.
func TestDividedRulesKeepTheirRequests(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	pick := func(values ...string) string { return values[random.IntN(len(values))] }
	paths := []string{"/", "/a", "/a/b", "/c"}
	rule := func(host string) string {
		return fmt.Sprintf("matches: [{path: {type: %s, value: %s}%s%s}], filters: [{type: URLRewrite, urlRewrite: "+
			"{hostname: %s}}], %s", pick("PathPrefix", "PathPrefix", "Exact"), pick(paths...),
			pick("", "", ", method: PUT"), pick("", "", ", "+gold), host, toWeb)
	}
	route := func(name, rules string) string {
		return object("HTTPRoute", name, "parentRefs: [{name: edge}], rules: [{"+rules+"}]"+
			pick("", "", ", hostnames: [a.test]", ", hostnames: ['*.test']"))
	}
	limited := 0
	for range 30 {
		routes := route("web", rule("one")+"}, {"+rule("two")) + route("other", rule("foreign"))
		routes = strings.ReplaceAll(routes, "metadata: {", "metadata: {creationTimestamp: '2020-01-01T00:00:00Z', ")
		path, tier := pick(paths...), pick("", ", "+gold)
		named := strings.NewReplacer("HTTP, ", pick("HTTP, ", "HTTP, hostname: a.test, "))
		before := serve(t, named.Replace(edge(plainListener))+routes)
		after := serve(t, named.Replace(limitsOnWeb(perHour(5, "path: {value: "+path+"}"+tier)))+routes)
		for i := range 4 * len(paths) {
			asked, header := paths[i/4], []string{"", " X-Tier:gold"}[i%2]
			request := "http://a.test" + asked + []string{"", " method=PUT"}[i/2%2] + header
			host, got := before.trace(t, request).Outcomes[0].Host, after.answer(t, request)
			own := host == "one" || host == "two"
			selected := own && strings.HasPrefix(asked, path) && (tier == "" || header != "")
			if got == "403" && own {
				continue
			}
			if after.trace(t, request).Outcomes[0].Host != host || strings.Contains(got, "5 per") != selected {
				t.Fatalf("%s went to %q, and now gets %q:\n%s", request, host, got, after.Manifests)
			}
			if selected {
				limited++
			}
		}
	}
	if limited < 20 {
		t.Errorf("only %d requests met a limit", limited)
	}
}
