// SPDX-License-Identifier: Apache-2.0

package nginx

import (
	"strings"
	"testing"
)

func TestHeadersOfSnippetsAreOnRedirectsToHTTPS(t *testing.T) {
	const header = `-snippet: "more_set_headers 'X-A: b';"`
	for _, c := range [][2]string{{"http" + header, ""}, {"server" + header, ""}, {"location" + header, ""},
		{"", annotationPrefix + "configuration" + header}, {"", annotationPrefix + "server" + header}} {
		text := strings.Replace(plainIngress(c[1]), "tls: [", "tls: [{secretName: tls, hosts: [a.example]}", 1)
		manifests := converted(t, text+installation{data: c[0]}.String(), nil).Manifests
		translates(t, manifests)
		_, redirect, _ := strings.Cut(string(manifests), "name: web-http\n")
		if !strings.Contains(redirect, "statusCode: 308") || !strings.Contains(redirect, "X-A") {
			t.Errorf("%v: the redirect is\n%s", c, redirect)
		}
	}
}

func TestHeadersThatPreflightsLackAreNotExact(t *testing.T) {
	const header, cors = `-snippet: "more_set_headers 'X-A: b';"`, annotationPrefix + "enable-cors: true, "
	global := installation{data: "http" + header}.String()
	expect(t, map[string]expectation{
		"without CORS": {global + plainIngress(""), "exact          http-snippet", "preflights"},
		"http-snippet": {global + plainIngress(cors), "http-snippet: answers to CORS", "exact          http-snippet"},
		"annotation": {plainIngress(cors + annotationPrefix + "configuration" + header),
			"configuration-snippet: answers to CORS", "exact          configuration-snippet"},
	})
}

func TestATextHasTheTypeOfItsExtension(t *testing.T) {
	with := func(data, location, inside string) string {
		return installation{data: data}.String() +
			plainIngress(annotationPrefix+`server-snippet: "location `+location+" { "+inside+` return 200 a; }"`)
	}
	const differs, json = "from the extension", "default_type application/json;"
	expect(t, map[string]expectation{
		"robots.txt":      {with("", "= /robots.txt", ""), "contentType: text/plain", differs},
		"over a default":  {with("", "= /a.XML", json), "contentType: text/xml", differs},
		"no extension":    {with("", "= /a.b/c", json), "contentType: application/json", differs},
		"default-type":    {with("default-type: text/css", "= /a", ""), "contentType: text/css", differs},
		"a header":        {with("", "= /a.txt", "add_header Content-Type a/b;"), "contentType: a/b", differs},
		"a prefix":        {with("", "/robots.txt", ""), "its text is always text/plain", ""},
		"a rare one":      {with("", "= /a.kml", ""), differs, ""},
		"for some others": {with("", "~ /a", ""), differs, ""},
	})
}

func TestACanaryNamesTheOtherIngressesOfItsBackend(t *testing.T) {
	at := func(name, host, service, annotations string) string {
		return ingressText("shop", name, annotations, "",
			"{host: "+host+", http: {paths: ["+pathText("/", service)+"]}}")
	}
	text := plainIngress("") + at("next", "a.example", "next", annotationPrefix+"canary: true, "+
		annotationPrefix+"canary-weight: 5")
	const named = "Ingress shop/admin: the canary also takes"
	expect(t, map[string]expectation{
		"the same backend": {text + at("admin", "b.example", "web", ""), named, "Ingress shop/web: the canary"},
		"another backend":  {text + at("admin", "b.example", "admin", ""), "name: next", named},
	})
}
