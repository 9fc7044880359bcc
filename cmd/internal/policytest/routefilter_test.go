package policytest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// withFilters returns the field filters of a rule. Each is the name of a RouteFilter, or a filter in braces.
func withFilters(filters ...string) string {
	var out []string
	for _, f := range filters {
		if !strings.HasPrefix(f, "{") {
			f = "{type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: RouteFilter, name: " + f + "}}"
		}
		out = append(out, f)
	}
	return "filters: [" + strings.Join(out, ", ") + "]"
}

// ruleProblems returns the problems in the record of a route, one a line, as CONDITION REASON: MESSAGE.
func (r *rig) ruleProblems(kind, name string) (out string) {
	var route record.Route
	r.must(record.Unmarshal(r.records[record.Key{Cluster: r.cluster, Namespace: "shop", Kind: record.KindRoute,
		Name: record.Join(kind, name)}].Cur.Payload, &route))
	for _, p := range route.Problems {
		out += fmt.Sprintf("%s %s: %s\n", p.Condition, p.Reason, p.Message)
	}
	return out
}

func regexRewrite(pattern, replacement string) string {
	return fmt.Sprintf("regexRewrite: {pattern: %q, replacement: %q}", pattern, replacement)
}

// TestRegexRewrite for a rule, for a backend, and for the path of a redirect.
func TestRegexRewrite(t *testing.T) {
	t.Parallel()
	const redirect = "{type: RequestRedirect, requestRedirect: {hostname: new.example, scheme: https}}"
	r := start(t, policy("RouteFilter", "strip", "", regexRewrite("^/api/(.*)", "/$1"))+
		policy("RouteFilter", "once", "", regexRewrite("/api", "/v"))+
		policy("RouteFilter", "swap", "", regexRewrite(`/(\w+)/(\d+)$`, "/${2}0/$$$1%20"))+
		routeWithRules("strip", "{"+withFilters("strip", "{type: URLRewrite, urlRewrite: {hostname: b}}")+", "+toWeb+
			"}")+
		routeWithRules("once", "{"+withFilters("once")+", "+toWeb+"}")+
		routeWithRules("swap", "{backendRefs: [{name: web, port: 80, "+withFilters("swap")+"}]}")+
		routeWithRules("moved", "{"+withFilters("strip", redirect)+"}"))
	r.answers("200|GET /a/b?q=/api/1\n", "GET strip.example/api/a/b?q=/api/1")
	r.answers("200|GET /other/api/a\n", "GET strip.example/other/api/a")
	r.answers("200|GET /v/api\n", "GET once.example/api/api")
	r.answers("200|GET /70/$user%20?q\n", "GET swap.example/user/7?q")
	r.answers("302|location: https://new.example/a?q=1\n", "GET moved.example/api/a?q=1")

	r.remove("RouteFilter", "strip")
	r.becomes("500", "GET strip.example/api/a")
	const want = "ResolvedRefs InvalidFilter: filter ExtensionRef: RouteFilter strip:"
	if got := r.ruleProblems("HTTPRoute", "strip"); !strings.Contains(got, want) {
		t.Errorf("the route reports\n%s", got)
	}
}

// TestBackendsRewriteReplacesTheRules: only the backendRef's filter sets the path, and it reads the client's path.
func TestBackendsRewriteReplacesTheRules(t *testing.T) {
	t.Parallel()
	const fixed = "{type: URLRewrite, urlRewrite: {path: {type: ReplaceFullPath, replaceFullPath: /fixed}}}"
	rule := func(own, ofBackend string) string {
		return "{" + withFilters(own) + ", backendRefs: [{name: web, port: 80, " + withFilters(ofBackend) + "}]}"
	}
	r := start(t, policy("RouteFilter", "strip", "", regexRewrite("^/api/(.*)", "/$1"))+
		routeWithRules("fixed", rule("strip", fixed))+routeWithRules("strip", rule(fixed, "strip")))
	r.answers("200|GET /fixed\n", "GET fixed.example/api/a")
	r.answers("200|GET /a\n", "GET strip.example/api/a")
	r.answers("200|GET /other\n", "GET strip.example/other")
}

// TestDirectResponse of any allowed size is sent as it is, after the AccessPolicy and in place of error pages.
func TestDirectResponse(t *testing.T) {
	t.Parallel()
	r := start(t, route("a")+configMapWith("page", "index.html", "small")+
		policy("RouteFilter", "robots", "", `directResponse: {body: "100% %REQ(host)%"}`)+
		policy("RouteFilter", "gone", "", "directResponse: {status: 410}")+
		policy("RouteFilter", "page", "",
			"directResponse: {status: 503, contentType: text/html, configMapRef: {name: page}}")+
		policy("RouteFilter", "later", "", "directResponse: {status: 503, body: later}")+
		routeWithRules("robots", "{"+withFilters("robots")+"}")+routeWithRules("gone", "{"+withFilters("gone")+"}")+
		routeWithRules("page", "{"+withFilters("page")+", "+toWeb+"}")+
		routeWithRules("shut", "{"+withFilters("robots")+"}")+
		grpcRouteWith("calls", "calls", withFilters("later"))+policy("AccessPolicy", "shut", "HTTPRoute/shut", nobody)+
		policy("TrafficPolicy", "edge", "Gateway/edge", "errorPages: [{codes: [410, 503], body: sorry}]"))
	r.answers("200|content-type: text/plain; charset=utf-8\n|100% %REQ(host)%", "GET robots.example/")
	r.answers("410|sorry", "GET gone.example/")
	r.answers("503|content-type: text/html\n|small", "GET page.example/")
	r.answers("403|!100%", "GET shut.example/")
	r.answers("200|grpc-status: 14|grpc-message: later", "POST calls.example/Shop/Get",
		"content-type: application/grpc")

	for _, size := range []int{4096, 4097, 32 << 10} {
		r.apply(configMapWith("page", "index.html", strings.Repeat("y", size)))
		r.becomes(fmt.Sprintf("503|content-length: %d\n|yyy", size), "GET page.example/")
	}
	r.apply(configMapWith("page", "index.html", strings.Repeat("y", 32<<10+1)))
	r.becomes("500", "GET page.example/")
	r.answers("200", "GET a.example/")
}

// TestBadRouteFilters are refused by the schema, or else make their rule answer 500 and say why.
func TestBadRouteFilters(t *testing.T) {
	t.Parallel()
	for fields, field := range map[string]string{"": "spec", "directResponse: {}, " + regexRewrite("/", "/"): "spec",
		regexRewrite("", "/"): "pattern", regexRewrite("/", "a"): "replacement",
		regexRewrite("/", "/a?b"):       "replacement",
		"directResponse: {status: 101}": "status", "directResponse: {body: a, configMapRef: {name: a}}": "configMapRef"} {
		refusedBySchema(t, policy("RouteFilter", "bad", "", fields), field)
	}
	r := start(t, route("b"))
	const path = "path: {type: ReplaceFullPath, replaceFullPath: /a}"
	for _, c := range []struct{ fields, beside, want string }{
		{regexRewrite("/(a", "/"), "", "regexRewrite: pattern: regular expression"},
		{regexRewrite("/a)(b", "/"), "", "regexRewrite: pattern: regular expression"},
		{regexRewrite(`/\Qa`, "/"), "", "regexRewrite: pattern: it is not complete"},
		{regexRewrite(`/\pL{100}`, "/"), "", "regexRewrite: pattern: regular expression compiles"},
		{regexRewrite(`\.html$`, "/"), "", "regexRewrite: pattern: it must match from the beginning"},
		{regexRewrite("/ä", "/"), "", "regexRewrite: pattern: paths have only ASCII"},
		{regexRewrite("/(a)", "/$2"), "", "regexRewrite: replacement: $2 is no group"},
		{regexRewrite("/(a)", "/$10"), "", "regexRewrite: replacement: $10 is no group"},
		{regexRewrite("/(a)", `/\1`), "", "regexRewrite: replacement: it is not valid"},
		{regexRewrite("/(a)", "/a b\n"), "", "regexRewrite: replacement: it is not valid"},
		{regexRewrite("/", "/"), "{type: URLRewrite, urlRewrite: {" + path + "}}", "mutually exclusive"},
		{regexRewrite("/", "/"), "{type: RequestRedirect, requestRedirect: {" + path + "}}", "mutually exclusive"},
		{"directResponse: {}", "{type: RequestRedirect, requestRedirect: {}}", "mutually exclusive"},
		{"directResponse: {status: 204, body: a}", "", "directResponse: status 204 cannot have a body"},
		{"directResponse: {configMapRef: {name: absent}}", "", "directResponse: configMapRef: ConfigMap absent"},
	} {
		filters := []string{"bad"}
		if c.beside != "" {
			filters = append(filters, c.beside)
		}
		r.apply(policy("RouteFilter", "bad", "", c.fields) + routeWithRules("a", "{"+withFilters(filters...)+"}"))
		if got := r.ruleProblems("HTTPRoute", "a"); !strings.Contains(got, c.want) {
			t.Errorf("%s: want %s, got\n%s", c.fields, c.want, got)
		}
		r.becomes("500", "GET a.example/")
	}
	r.answers("200", "GET b.example/")
}

// TestRouteFilterWaitsForTheUpgrade: replicas of an earlier release would send a large response without its limit.
func TestRouteFilterWaitsForTheUpgrade(t *testing.T) {
	t.Parallel()
	r := start(t, policy("RouteFilter", "ok", "", "directResponse: {}")+routeWithRules("a", "{"+withFilters("ok")+"}"),
		options{compiler: func(c *translate.Config) { c.Level = format.Policies - 1 }})
	r.answers("500", "GET a.example/")
	if got := r.ruleProblems("HTTPRoute", "a"); !strings.Contains(got, "fleetgate upgrade finish") {
		t.Errorf("the route reports\n%s", got)
	}
}
