package policytest

import (
	"bytes"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/translate/format"
)

// startOAuth2Proxy runs oauth2-proxy with the user ana, and returns its port and a function that ends it. Its provider
// is never asked: users of an htpasswd file log in with its own form.
func startOAuth2Proxy(t *testing.T) (port int, stop func()) {
	program := fetched(t, "oauth2-proxy", "7.15.1", "oauth2-proxy")
	users, sum := filepath.Join(t.TempDir(), "users"), sha1.Sum([]byte("sesame"))
	if err := os.WriteFile(users, []byte("ana:{SHA}"+base64.StdEncoding.EncodeToString(sum[:])), 0o600); err != nil {
		t.Fatal(err)
	}
	port = freeport.Take(t)
	cmd := exec.Command(program, fmt.Sprint("--http-address=127.0.0.1:", port), "--htpasswd-file="+users,
		"--provider=github", "--client-id=none", "--client-secret=none", "--cookie-secret="+strings.Repeat("k", 32),
		"--cookie-secure=false", "--reverse-proxy", "--set-xauthrequest")
	var log bytes.Buffer
	cmd.Stdout, cmd.Stderr = &log, &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	stop = func() { cmd.Process.Kill(); cmd.Wait() }
	t.Cleanup(func() {
		stop()
		if t.Failed() {
			t.Log(log.String())
		}
	})
	return port, stop
}

const signInRoute = `---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: sign-in}
spec:
  parentRefs: [{name: edge}]
  hostnames: [a.example]
  rules: [{matches: [{path: {value: /oauth2}}], backendRefs: [{name: auth, port: 80}]}]
`

// TestForwardAuthenticationWithOAuth2Proxy follows a browser from its first request to the page that it asked for.
func TestForwardAuthenticationWithOAuth2Proxy(t *testing.T) {
	t.Parallel()
	port, stop := startOAuth2Proxy(t)
	r := start(t, route("a")+signInRoute+serviceAt("auth", port)+policy("AccessPolicy", "a", "HTTPRoute/a",
		`authentication: {forward: {backendRef: {name: auth, port: 80}, path: /oauth2/auth,
  responseHeaders: [X-Auth-Request-User, X-Auth-Request-Email], signIn: {url: /oauth2/sign_in}}}`))
	const page = "/orders?a=1&b=%26+%2F"
	r.becomes("401", "GET a.example"+page, "x-auth-request-user: ana")
	r.answers("302|location: /oauth2/sign_in?rd="+url.QueryEscape(page)+"\n", "GET a.example"+page,
		"accept: text/html", "x-envoy-fleetgate-sign-in: /elsewhere", "x-original-url: http://b.example/",
		"x-forwarded-uri: /other")
	r.answers("401", "POST a.example/", "accept: text/html")

	proxy, _ := url.Parse(fmt.Sprint("http://127.0.0.1:", r.port))
	jar, _ := cookiejar.New(nil)
	browser := &http.Client{Jar: jar, Transport: &http.Transport{Proxy: http.ProxyURL(proxy)}}
	resp, err := browser.PostForm("http://a.example/oauth2/sign_in",
		url.Values{"username": {"ana"}, "password": {"sesame"}, "rd": {page}})
	r.must(err)
	body, _ := io.ReadAll(resp.Body)
	if got := fmt.Sprintf("%d\n%s", resp.StatusCode, body); !matches(got,
		"200|GET "+page+"|> x-auth-request-user: ana\n") {
		t.Fatalf("after the login:\n%s", got)
	}
	session := "cookie: " + jar.Cookies(resp.Request.URL)[0].String()
	r.answers("200|POST /|> x-auth-request-user: ana\n|!eve|!x-envoy-fleetgate", "POST a.example/", session,
		"x-auth-request-user: eve", "x-auth-request-email: eve@example.com")

	stop()
	r.answers("503", "GET a.example/", session)
}

// TestWhatAForwardServerSeesAndSays, for a whole Gateway.
func TestWhatAForwardServerSeesAndSays(t *testing.T) {
	t.Parallel()
	r := start(t, route("a"))
	server := r.service("auth", http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		switch req.Header.Get("x-verdict") {
		case "yes":
			w.Header()["Set-Cookie"] = []string{"a=1", "b=2"}
			w.Header().Set("x-other", "no")
			w.WriteHeader(http.StatusNoContent)
		case "redirect":
			http.Redirect(w, req, "https://login.example/", http.StatusSeeOther)
		case "fail":
			w.WriteHeader(http.StatusInternalServerError)
		default:
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprintln(w, "host:", req.Host)
			echo(w, req)
		}
	}))
	forward := func(more string) string {
		return policy("AccessPolicy", "edge", "Gateway/edge",
			"authentication: {forward: {backendRef: {name: auth, port: 80}, "+
				more+"}}")
	}
	r.apply(server + forward(`path: "/check?team=a%20b", requestHeaders: [X-Verdict]`))
	r.becomes("403|host: a.example|GET /check?team=a%20b\n|> x-original-url: http://a.example/x?y\n|"+
		"> x-forwarded-uri: /x?y\n|"+
		"> x-forwarded-method: DELETE|> x-real-ip: 127.0.0.1|> cookie: c|> authorization: d|!x-private|!x-envoy-fleetgate",
		"DELETE a.example/x?y", "cookie: c", "authorization: d", "x-private: e", "x-real-ip: 192.0.2.1")
	r.answers("200|set-cookie: a=1,b=2|!x-other", "GET a.example/", "x-verdict: yes")
	r.answers("200", "HEAD a.example/", "x-verdict: yes")
	r.answers("303|location: https://login.example/", "GET a.example/", "x-verdict: redirect")
	r.answers("503", "GET a.example/", "x-verdict: fail")

	for more, want := range map[string]string{"responseHeaders: [Content-Length]": "responseHeaders[0]",
		`path: "/a b"`: "path", `signIn: {url: "https://login.example/#a"}`: "signIn.url"} {
		r.apply(forward(more))
		r.becomes("500", "GET a.example/", "x-verdict: yes")
		if got := r.conditions("AccessPolicy", "edge"); !strings.Contains(got, "authentication.forward: "+want) {
			t.Errorf("%s:\n%s", more, got)
		}
	}
	r.apply(forward("requestHeaders: [X-Verdict]"))
	r.becomes("200", "GET a.example/", "x-verdict: yes")
	r.remove("Service", "auth")
	r.becomes("500", "GET a.example/", "x-verdict: yes")
}

func TestASignInPageGetsOnlyThePathAfterTheUpgrade(t *testing.T) {
	t.Parallel()
	port, _ := startOAuth2Proxy(t)
	r := start(t, route("a")+serviceAt("auth", port)+policy("AccessPolicy", "a", "HTTPRoute/a",
		`authentication: {forward: {backendRef: {name: auth, port: 80}, path: /oauth2/auth, signIn: {url: /in}}}`),
		atLevel(format.EverydayTraffic-1))
	r.becomes("302|location: /in?rd=http%3A%2F%2Fa.example%2Fb\n", "GET a.example/b", "accept: text/html",
		"x-envoy-fleetgate-returns-path: true")
	r.commit(r.compiler.SetLevel(format.EverydayTraffic))
	r.becomes("302|location: /in?rd=%2Fb\n", "GET a.example/b", "accept: text/html")
}
