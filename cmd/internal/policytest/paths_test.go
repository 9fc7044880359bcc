// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/format"
)

var pathsSeed = flag.Uint64("paths.seed", 1, "the seed of the routes and spellings of TestRandomSpellingsOfPaths")

// siteMatches are what the rules of a site may match on, besides "/".
var siteMatches = []string{"{value: /admin}", "{value: /admin}", "{type: Exact, value: /admin}", "{value: /admin/help}",
	"{type: Exact, value: /admin/users}", "{value: '/v1/jobs:purge'}", "{value: /v1}", "{value: /users}",
	"{value: /static}", "{value: /caf%C3%A9}", "{value: /.git}", "{type: Exact, value: /}",
	`{type: RegularExpression, value: '.*\.css'}`, "{type: RegularExpression, value: '/static/.*'}",
	"{type: RegularExpression, value: '/users/[0-9]+/edit'}", "{type: RegularExpression, value: '/users/[^/]+'}",
	"{type: RegularExpression, value: '/users/[^/]{1,40}/avatar'}",
	"{type: RegularExpression, value: '/[^/]+/[^/]+/edit(/.*)?'}",
	"{type: RegularExpression, value: '(?i)/admin(/|$)(.*)'}", "{type: RegularExpression, value: '^/v1/[a-z:]+$'}"}

// siteChecks are filters that refuse the test's requests, each in another way.
var siteChecks = []string{
	"{type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: AccessPolicy, name: office}}",
	"{type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: AccessPolicy, name: token}}",
	"{type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: AccessPolicy, name: missing}}",
	"{type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: RouteFilter, name: hidden}}",
	"{type: ExternalAuth, externalAuth: {protocol: HTTP, backendRef: {name: auth, port: 80}, http: {}}}"}

// drawSite returns the routes of the host NAME.example. percent of its rules have a check.
func (d dice) drawSite(name string, percent int) string {
	backend := "backendRefs: [{name: " + oneOf(d, pathServers...) + ", port: 80}]"
	rule := func(match, check string) string {
		return fmt.Sprintf("{matches: [%s], filters: [%s], %s}", match, check, backend)
	}
	rules := []string{rule("{}", d.maybe(percent/3, oneOf(d, siteChecks...)))}
	for range 1 + d.below(5) {
		check := d.maybe(percent, oneOf(d, siteChecks...))
		if check == "" && d.percent(30) { // This check passes, but the match is not as weak as one without any.
			check = d.maybe(percent, strings.Replace(siteChecks[0], "office", "limit", 1))
		}
		match := "{" + some("path: "+oneOf(d, siteMatches...), d.maybe(15, "method: POST")) + "}"
		rules = slices.Insert(rules, d.below(len(rules)+1), rule(match, check))
	}
	if percent == 0 {
		rules = append(rules, "{matches: [{path: {value: /admin/users}}], backendRefs: [{name: gone, port: 80}]}")
	}
	var fillers []string // With these, the host gets a tree.
	for i := range oneOf(d, 0, 0, 64) {
		key := oneOf(d, "/a", "/adm", "/Admin", "/admin/", "/admin.", "/users/7", "/v1/jobs", "/CAF")
		fillers = append(fillers, fmt.Sprintf("{path: {type: Exact, value: %s}}", key+strings.Repeat("z", min(i, 1))+
			strings.TrimPrefix(fmt.Sprint(i), "0")))
	}
	if len(fillers) > 0 {
		rules = append(rules, "{matches: ["+some(fillers...)+"], filters: [{type: RequestRedirect, requestRedirect: {}}]}")
	}
	return routeWithRules(name, rules...)
}

// respell returns a path with some changes that a server may ignore. It knows nothing about the routes.
func (d dice) respell(path string) string {
	for range oneOf(d, 1, 1, 1, 2, 2, 3) {
		segments := strings.Split(path, "/")
		s := &segments[d.below(len(segments))]
		at := d.below(len(*s) + 1)
		switch d.below(7) {
		case 0:
			*s = oneOf(d, strings.ToUpper(*s), strings.ToLower(*s), strings.ToUpper((*s)[:at])+(*s)[at:])
		case 1, 2:
			*s += oneOf(d, ";", ";x", ";jsessionid=1", ";.css", ";a=%2F", "%3Bx", ".", "%20", "%09")
		case 3:
			*s = strings.ReplaceAll(*s, ":", oneOf(d, "%3A", "%3a"))
			if at < len(*s) && !strings.Contains(*s, "%") {
				*s = fmt.Sprintf("%s%%%02x%s", (*s)[:at], (*s)[at], (*s)[at+1:])
			}
		case 4:
			*s += oneOf(d, "/", "/.", "/.;", "/%2e;", "/;x", "/x/..", "/x/..;", "/x/%2e%2e", "/x%2f..")
		case 5:
			segments[0] = oneOf(d, "/static/..%2f", "/static/%2f..", "/static/%2e%2e;", "/admin/help/..%2F..",
				"/users/.;/..", "/static/..%5c") + segments[0]
		default:
			if n := len(segments) - 1; n > 1 {
				segments = append(segments[:n-1], segments[n-1]+oneOf(d, "%2F", "%2f", "%5C")+segments[n])
			}
		}
		path = "/" + strings.TrimPrefix(strings.Join(segments, "/"), "/")
	}
	return path
}

// fetch returns the status and the body of the answer to a request whose target is sent as it is.
func (r *rig) fetch(method, host, target string) (int, string) {
	req := r.request(method+" "+host+"/", "")
	req.URL.Opaque = "//" + host + target
	resp, err := transport.RoundTrip(req)
	r.must(err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	r.must(err)
	return resp.StatusCode, string(body)
}

// leaks returns the page that a server has served for a target, if the Gateway refuses that page's usual spelling.
func (r *rig) leaks(method, host, target string) (status int, page string) {
	status, body := r.fetch(method, host, target)
	at := slices.IndexFunc(sitePages, func(page string) bool {
		decoded, _ := url.PathUnescape(page)
		return body == page || body == decoded
	})
	if status == http.StatusOK && at >= 0 {
		if usual, _ := r.fetch(method, host, sitePages[at]); usual >= 400 {
			return status, sitePages[at]
		}
	}
	return status, ""
}

// TestRandomSpellingsOfPaths asks Tomcat, Express and nginx for their pages in random spellings, through random routes.
// No spelling may get a page that the Gateway otherwise refuses. A Gateway at the previous format level is the control:
// it must leak pages of each server, and give the same answers for usual spellings and for hosts without checks.
func TestRandomSpellingsOfPaths(t *testing.T) {
	t.Parallel()
	const checked, unchecked = 45, 3
	common := startPathServers(t) + textMap("keys", keySet(newTokenKey(t, "k", "ES256"))) +
		policy("AccessPolicy", "office", "", "addresses: {allow: [192.0.2.0/24]}") +
		policy("AccessPolicy", "token", "", localJWT("")) +
		policy("AccessPolicy", "limit", "", "addresses: {deny: [192.0.2.0/24]}") +
		policy("RouteFilter", "hidden", "", "directResponse: {status: 404}") + edgeWith(httpListener, "") +
		(&rig{t: t}).service("auth", http.HandlerFunc(authorize))
	leaked := map[string]int{}
	for i, settings := range []string{"", "disableMergeSlashes: true, escapedSlashesAction: KeepUnchanged"} {
		d, manifests := dice{rand.New(rand.NewPCG(*pathsSeed, uint64(i)))}, common+fleetWith("path: {"+settings+"}")
		var sites []string
		for n := range checked + unchecked {
			sites = append(sites, d.drawSite(fmt.Sprint("s", n), map[bool]int{true: 60}[n < checked]))
		}
		manifests += strings.Join(sites, "")
		c := comparison{start(t, manifests), start(t, manifests, atLevel(format.ProtectedPaths-1)), nil}
		c.tracer = explain.NewTracer(c.now.state)
		for n, site := range sites {
			leaks, why := c.trySite(d, fmt.Sprintf("s%d.example", n), n < checked)
			if why != "" {
				t.Errorf("with {%s}, %s\n%.2500s", settings, why, site)
			}
			for _, server := range pathServers {
				leaked[server] += leaks * min(strings.Count(site, "name: "+server), 1)
			}
		}
	}
	t.Logf("the previous level leaks %v", leaked)
	if leaked["tomcat"] == 0 || leaked["express"] == 0 || leaked["nginx"] == 0 {
		t.Error("the generator must find leaks on each server")
	}
}

// comparison has the same manifests at the newest format level, and at the one before format.ProtectedPaths.
type comparison struct {
	now, before *rig
	tracer      *explain.Tracer
}

// trySite returns how many requests leak a page at the earlier level, and the first fault of the newest level.
func (c comparison) trySite(d dice, host string, hasChecks bool) (leaks int, why string) {
	pages := slices.Clone(sitePages) // Those that are refused occur several times.
	for i := range len(sitePages) + size(800, 80) {
		method, path, usual := oneOf(d, "GET", "POST"), d.respell(oneOf(d, pages...)), i < len(sitePages)
		if usual {
			path = sitePages[i]
		}
		target := path + oneOf(d, "", "", "?a=/..%2f;b", "?/.css")
		status, page := c.now.leaks(method, host, target)
		before, leaked := c.before.leaks(method, host, target)
		if usual && status >= 400 {
			pages = append(pages, slices.Repeat([]string{path}, 8)...)
		}
		if hasChecks && leaked != "" {
			leaks++
		}
		switch {
		case hasChecks && page != "":
			return leaks, fmt.Sprintf("%s %s gets the protected page %s", method, target, page)
		case status != before && (usual || !hasChecks || status != http.StatusBadRequest):
			return leaks, fmt.Sprintf("%s %s gets %d, and got %d", method, target, status, before)
		}
		parsed, err := url.Parse(fmt.Sprint("http://", host, ":", c.now.port, target))
		c.now.must(err)
		a, err := c.tracer.Trace(c.now.edgeKey(), explain.Probe{Method: method, URL: parsed})
		c.now.must(err)
		refused := cmp.Or(a.Outcomes...).Status == http.StatusBadRequest
		if status != before && !refused || refused && status != http.StatusBadRequest {
			return leaks, fmt.Sprintf("%s %s gets %d, but the explanation is %v", method, target, status, a)
		}
	}
	return leaks, ""
}

// limitsBesideOpenPaths returns a route with an open "/", and with paths whose policies have a rate limit. All policies
// but that of /login have something else too.
func limitsBesideOpenPaths() (manifests string) {
	rules := []string{"{" + toWeb + "}"}
	for name, more := range map[string]string{"login": "}]", "addresses": "}], addresses: {deny: [192.0.2.0/24]}",
		"rules":   "}], rules: [{action: Deny, match: {methods: [PUT]}}, {action: Allow}]",
		"invalid": "}], authentication: {basic: {secretRef: {name: missing}}}"} {
		manifests += policy("AccessPolicy", name, "", "rateLimits: [{requests: 100, per: Second"+more)
		rules = append(rules, "{matches: [{path: {value: /"+name+"}}], filters: ["+
			strings.Replace(siteChecks[0], "office", name, 1)+"], "+toWeb+"}")
	}
	return manifests + routeWithRules("limited", rules...)
}

// TestPathsBesideProtectedOnes checks the responses that the manual documents.
func TestPathsBesideProtectedOnes(t *testing.T) {
	t.Parallel()
	open := func(path string) string { return "{matches: [{path: " + path + "}], " + toWeb + "}" }
	closed := func(path string) string {
		return strings.Replace(open(path), "], ", "], filters: ["+siteChecks[0]+"], ", 1)
	}
	regex := func(expr string) string { return "{type: RegularExpression, value: '" + expr + "'}" }
	var many []string
	for i := range 70 {
		many = append(many, fmt.Sprintf("{path: {value: /p%d}, headers: [{name: a, value: '%[1]d'}]}", i))
	}
	r := start(t, policy("AccessPolicy", "office", "", "addresses: {allow: [192.0.2.0/24]}")+
		routeWithRules("a", closed("{value: /admin}"), closed("{value: /docs}"), open("{value: /Docs}"),
			closed("{type: Exact, value: /metrics}"), closed("{value: /jobs%3Apurge}"),
			"{matches: [{path: {value: /blocked}}]}", open("{value: /}"))+
		routeWithRules("assets", closed("{value: /}"), open(regex(`/static/.*`)), open(regex(`/u/[^/]+/avatar`)),
			open(regex(`.*\.css`)))+
		routeWithRules("same", open("{value: /api}"), open("{value: /}"))+
		policy("AccessPolicy", "same", "HTTPRoute/same", "addresses: {allow: [127.0.0.0/8]}")+
		routeWithRules("costly", closed(regex(`/x/[a-z]{1,64}`)), closed(regex(`/x(?:/a){900}`)),
			closed(regex(`/[^/]+/[^/]+/settings(/.*)?`)), closed("{value: /.git}"),
			closed(regex(`/a(?:$$$$$$$$$$){200}`)), closed(regex(`/b(?:$$$$$$$$$$){31}`)),
			closed(regex("/c[!-$&-,:-@^`{-}]{450}")), closed("{value: "+strings.Repeat("/d", 512)+"}"), open("{value: /}"))+
		limitsBesideOpenPaths()+
		routeWithRules("many", "{matches: ["+some(many[:35]...)+"]}", "{matches: ["+some(many[35:]...)+"]}", open("{}")))
	for want, targets := range map[int][]string{
		200: {"a/administrator", "a/admin.json", "a/Docs/x", "a/metrics/x", "a/x;y", "a/x?to=/..%2Fadmin", "same/API",
			"same/api;x", "assets/static/a.js;jsessionid=1", "assets/u/ann;v=1/avatar", "assets/a.css?b;c", "costly/",
			"costly/Y/a;b", "costly/docs/", "costly/x/A/README.md", "a/x/..%20y", "costly/x/" + strings.Repeat("a", 65),
			"limited/login;jsessionid=1", "limited/Login", "limited/addresses", "limited/rules",
			"many/" + strings.Repeat("x", 1900), "a/" + strings.Repeat("x", 4000)},
		403: {"a/admin", "a/admin/x;jsessionid=1", "a/docs", "a/metrics"},
		400: {"a/Admin/x", "a/admin;x", "a/DOCS", "a/metrics/", "a/jobs:purge", "a/Blocked", "a/x/..%3B/admin",
			"assets/admin;.css", "assets/admin;.css?/.css", "assets/u/;/avatar", "costly/X/abc", "costly/.GIT",
			"many/" + strings.Repeat("x", 2000), "limited/addresses;x", "limited/rules;x", "limited/invalid;x"},
	} {
		for _, target := range targets {
			host, path, _ := strings.Cut(target, "/")
			if got, body := r.fetch("GET", host+".example", "/"+path); got != want {
				t.Errorf("%.60s gets %d, want %d: %.200s", target, got, want, body)
			}
		}
	}
}
