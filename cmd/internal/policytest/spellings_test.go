// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"
)

var spellingSeed = flag.Uint64("spelling.seed", 1, "chooses the names of TestOnlyOtherSpellingsAreRemoved")

// respell replaces some dashes of a name, and at least one, by the other punctuation that HTTP allows.
func respell(d dice, name string) string {
	const punctuation = "!#$%&'*+.^`|~"
	for {
		out := []byte(name)
		for i, c := range out {
			if c == '-' && d.percent(50) {
				out[i] = oneOf(d, '.', punctuation[d.below(len(punctuation))])
			}
		}
		if string(out) != name {
			return string(out)
		}
	}
}

func drawName(d dice) string {
	name := oneOf(d, "x", "app", "x-amz-meta")
	for range 1 + d.below(4) {
		name += fmt.Sprint("-", oneOf(d, "user", "id", "v"), d.below(10))
	}
	return name
}

// TestOnlyOtherSpellingsAreRemoved covers each place that can set or check a header. Similar names reach the backend,
// and so does every spelling at a host that does not use the header.
func TestOnlyOtherSpellingsAreRemoved(t *testing.T) {
	t.Parallel()
	d, key := dice{rand.New(rand.NewPCG(*spellingSeed, 0))}, newTokenKey(t, "k", jose.ES256)
	claim := func(name string) string { return localJWT("claimHeaders: [{claim: role, header: " + name + "}]") }
	deny := func(name string) string { return denyingHeader("name: " + name + ", anyOf: [evil]") }
	change := func(how string) string {
		return "filters: [{type: RequestHeaderModifier, requestHeaderModifier: {" + how + "}}]"
	}
	places := map[string]func(host, name string) string{
		"login": func(host, name string) string { return protected(host, claim(name)) },
		"rule":  func(host, name string) string { return protected(host, deny(name)) },
		"forward": func(host, name string) string {
			return protected(host, "authentication: {forward: {backendRef: {name: auth, port: 80}, responseHeaders: ["+
				name+"]}}")
		},
		"filter": func(host, name string) string { return externalAuth(host, "allowedResponseHeaders: ["+name+"]") },
		"set": func(host, name string) string {
			return routeWithRules(host, "{"+change("set: [{name: "+name+", value: a}]")+", "+toWeb+"}")
		},
		"backend": func(host, name string) string {
			return routeWithRules(host, "{backendRefs: [{name: web, port: 80, "+change("remove: ["+name+"]")+
				"}, {name: auth, port: 80}]}")
		},
		"match": func(host, name string) string {
			return routeWithRules(host, "{matches: [{headers: [{name: "+name+", value: evil}]}]}", "{"+toWeb+"}")
		},
		"listener": func(host, name string) string {
			return route(host) + policy("AccessPolicy", host, "Gateway/edge/own", claim(name)) +
				edgeWith(httpListener+", {name: own, port: $PORT, protocol: HTTP, hostname: listener.example}", "")
		},
		"global": func(host, name string) string { return route(host) + everywhere(host, deny(name)) },
	}
	r := start(t, textMap("keys", keySet(key))+route("plain")+fleetWith(""))
	r.apply(r.service("auth", http.HandlerFunc(echo)))
	token := key.bearer(tokenClaims{})
	for _, host := range slices.Sorted(maps.Keys(places)) {
		name := drawName(d)
		r.apply(places[host](host, strings.ToUpper(name[:1])+name[1:]))
		r.becomes("200|!forged", "GET "+host+".example/", token, respell(d, name)+": forged")
		for range 20 {
			other := respell(d, name)
			similar := oneOf(d, other+"0", "a"+other, other+".a", other[:len(other)-1], name+".a")
			r.answers("200|!forged|> "+strings.ReplaceAll(similar, "|", ".")+": kept\n", "GET "+host+".example/", token,
				other+": forged", strings.ReplaceAll(similar, "|", ".")+": kept")
			if host != "global" {
				r.answers("200|: kept\n", "GET plain.example/", other+": kept")
			}
		}
	}
}

// TestAHostWithVeryManyHeadersStaysProtected: Envoy would reject a single expression for all the headers.
func TestAHostWithVeryManyHeadersStaysProtected(t *testing.T) {
	t.Parallel()
	name := "x" + strings.Repeat("-a", 127)
	r := start(t, route("plain")+routeWithRules("a", "{filters: [{type: RequestHeaderModifier, "+
		"requestHeaderModifier: {remove: [x-user, "+name+"]}}], "+toWeb+"}"))
	r.answers("200|!forged|> x-other: kept", "GET a.example/", "x.user: forged", name[:251]+".a-a: forged",
		"x-other: kept")
	r.answers("200|> x.user: kept", "GET plain.example/", "x.user: kept")
}

// TestAProxyCannotPassOnWhatItsClientClaims: nginx passes on every forwarded header that it is not told to set.
func TestAProxyCannotPassOnWhatItsClientClaims(t *testing.T) {
	t.Parallel()
	d := dice{rand.New(rand.NewPCG(*spellingSeed, 0))}
	for _, proxies := range []string{"numTrustedHops: 1", "trustedCIDRs: [127.0.0.0/8]"} {
		r := start(t, fleetWith(trusting(proxies, "AllHeaders"))+edgeWith(httpListener, "")+route("a"))
		r.apply(r.service("auth", http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			if u, err := url.Parse(req.Header.Get("X-Original-URL")); err != nil || u.Host != "public.example" {
				w.WriteHeader(http.StatusUnauthorized)
			}
		})) + protected("secret", askAuth) + protected("public", askAuth))
		r.becomes("200", "GET public.example/")
		for range 40 {
			text := oneOf(d, "https:", "http:", "", "HTTPS:", "wss:", "https, http:") + "//" + oneOf(d, "", "a@") +
				"public.example" + oneOf(d, "/?", "#", "/", "?")
			r.answers("401", "GET secret.example/", "x-forwarded-proto: "+text)
		}
		for text, want := range map[string]string{"https": "https", "http": "http", "HTTPS": "https", "wss": "https",
			"ws": "http", "https, http": "https", "http,https": "http", "https://a/": "http", "\xff": "http"} {
			r.answers("200|> x-forwarded-proto: "+want+"\n", "GET public.example/", "x-forwarded-proto: "+text)
		}
		for range 10 {
			for _, name := range []string{"x-forwarded-for", "x-forwarded-client-cert", "x-real-ip", "x-envoy-internal"} {
				r.answers("200|!forged|> x-forwarded-host: kept", "GET a.example/", respell(d, name)+": forged",
					"x-forwarded-host: kept")
			}
		}
	}
}

// TestNoRequestLeavesItsPrefix: Tomcat treats a ".." segment with parameters as the parent directory.
func TestNoRequestLeavesItsPrefix(t *testing.T) {
	t.Parallel()
	d := dice{rand.New(rand.NewPCG(*spellingSeed, 0))}
	r := start(t, routeWithRules("a", "{matches: [{path: {value: /public}}], "+toWeb+"}"))
	ask := func(target string) string { return r.sendRaw("GET " + target + " HTTP/1.1\r\nHost: a.example\r\n\r\n") }
	for range 200 {
		dot := func() string { return oneOf(d, ".", "%2e", "%2E") }
		target := "/public" + oneOf(d, "/", "//", `\`, "/a/../", "/;a/") + dot() + dot() + ";" +
			oneOf(d, "", "a=b", ";") + "/internal" + oneOf(d, "", "?a")
		if got := ask(target); matches(got, "200") && strings.Contains(got, "/..;") {
			t.Errorf("%s reaches the backend:\n%s", target, got)
		}
	}
	r.explainsAsEnvoy(400, "GET a.example/public/%2e%2e;/internal")
	for _, target := range []string{"/public/a;b", "/public/a..;b", "/public/...;", "/public/..a", "/public/..%3b",
		"/a/..;b/public"} {
		r.explainsAsEnvoy(200, "GET a.example"+target)
	}
	r.answers("200", "GET a.example/public?next=/..;/a")
}
