package policytest

import (
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/member/manifest"
)

// scripted answers as the query says: with status, with size bytes, and with all other parameters as headers.
func scripted(w http.ResponseWriter, req *http.Request) {
	query := req.URL.Query()
	status, _ := strconv.Atoi(query.Get("status"))
	size, _ := strconv.Atoi(query.Get("size"))
	for name, values := range query {
		w.Header()[http.CanonicalHeaderKey(name)] = values
	}
	w.Header().Set("Content-Length", strconv.Itoa(size))
	w.WriteHeader(max(status, 200))
	io.WriteString(w, strings.Repeat("x", size))
}

// routeWithRules returns an HTTPRoute for the host NAME.example, with rules in the flow style of YAML.
func routeWithRules(name string, rules ...string) string {
	return fmt.Sprintf(`---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: %[1]s}
spec: {parentRefs: [{name: edge}], hostnames: [%[1]s.example], rules: [%[2]s]}
`, name, strings.Join(rules, ", "))
}

const toWeb = "backendRefs: [{name: web, port: 80}]"

func configMapWith(name, key, text string) string {
	return fmt.Sprintf("---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s}\ndata: {%s: %q}\n", name, key, text)
}

// TestCompression: what is compressed, with which algorithm, and how caches learn of it.
func TestCompression(t *testing.T) {
	t.Parallel()
	r := start(t, route("a")+route("own")+route("plain")+
		policy("TrafficPolicy", "edge", "Gateway/edge", "compression: [Brotli, Zstd, Gzip]")+
		policy("TrafficPolicy", "own", "HTTPRoute/own", "compression: [Gzip, Brotli]")+
		policy("TrafficPolicy", "without", "HTTPRoute/plain", "compression: []"))
	r.apply(r.service("web", http.HandlerFunc(scripted)))
	const page, all = "/?size=5000&content-type=text/html", "accept-encoding: gzip, deflate, br, zstd"
	r.becomes(`200|content-encoding: br|vary: Accept-Encoding|etag: W/"v1"|!xxx`,
		"GET a.example"+page+"&etag=%22v1%22", all)
	for accepted, want := range map[string]string{"gzip, zstd": "zstd", "gzip": "gzip", "br;q=0.5, gzip": "gzip",
		"br;q=0, gzip": "gzip"} {
		r.answers("200|content-encoding: "+want+"\n", "GET a.example"+page, "accept-encoding: "+accepted)
	}
	r.answers("200|content-encoding: gzip", "GET own.example"+page, "accept-encoding: br, gzip")
	r.answers("200|content-encoding: br", "GET a.example/?size=5000&content-type=application/problem%2Bjson", all)

	const plain = "|!content-encoding|xxx"
	r.answers("200|vary: Accept-Encoding"+plain, "GET a.example"+page)
	r.answers("200"+plain, "GET own.example"+page, "accept-encoding: zstd")
	r.answers("200|!vary"+plain, "GET plain.example"+page, all)
	r.answers("200"+plain, "GET a.example/?size=100&content-type=text/html", all)
	r.answers("200"+plain, "GET a.example/?size=5000&content-type=text/event-stream", all)
	r.answers("200"+plain, "GET a.example/?size=5000&content-type=image/png", all)
	r.answers("200"+plain, "GET a.example"+page+"&cache-control=no-transform", all)
	r.answers("206"+plain, "GET a.example"+page+"&status=206", all)
	r.answers("200"+plain, "POST a.example/?size=5000&content-type=application/grpc%2Bjson", all,
		"content-type: application/grpc+json")
	r.answers("200|content-encoding: deflate\n|xxx", "GET a.example"+page+"&content-encoding=deflate", all)

	resp, err := transport.RoundTrip(r.request("GET a.example"+page, "", "accept-encoding: gzip"))
	r.must(err)
	defer resp.Body.Close()
	unpacked, err := gzip.NewReader(resp.Body)
	r.must(err)
	if body, err := io.ReadAll(unpacked); string(body) != strings.Repeat("x", 5000) {
		t.Errorf("the body has %d bytes after decompression: %v", len(body), err)
	}
}

// TestErrorPages replace the bodies of a backend's errors and of Envoy's, and keep what clients act on.
func TestErrorPages(t *testing.T) {
	t.Parallel()
	const sorry = "<p>100% sorry, %REQ(host)% %%</p>"
	r := start(t, route("a")+route("own")+route("plain")+route("shut")+namedRules+
		routeWithRules("broken", "{backendRefs: [{name: absent, port: 80}]}")+
		routeWithRules("down", "{backendRefs: [{name: down, port: 80}]}")+
		strings.Replace(serviceAt("down", 1), "[127.0.0.1]}", "[127.0.0.1], conditions: {ready: false}}", 1)+
		configMapWith("pages", "sorry.html", sorry)+policy("AccessPolicy", "shut", "HTTPRoute/shut", nobody)+
		policy("TrafficPolicy", "edge", "Gateway/edge", `maxRequestBody: 10, errorPages: [
  {codes: [401, 403, 413, 429, 500, 503], configMapRef: {name: pages}},
  {codes: [404], contentType: application/json, body: '{"lost": true}'}]`)+
		policy("TrafficPolicy", "own", "HTTPRoute/own", "errorPages: [{codes: [502], body: mine}]")+
		policy("TrafficPolicy", "without", "HTTPRoute/plain", "errorPages: []"))
	r.apply(r.service("web", http.HandlerFunc(scripted)))
	const page = "|content-type: text/html; charset=utf-8\n|\n\n" + sorry
	r.becomes("503|retry-after: 7\n|!xxx|!content-encoding|!www-authenticate"+page,
		"GET a.example/?status=503&size=100000&retry-after=7&content-encoding=gzip")
	r.answers(`401|www-authenticate: Basic realm="a"`+"\n"+page,
		"GET a.example/?status=401&www-authenticate=Basic+realm%3D%22a%22")
	r.answers("429|access-control-allow-origin: https://app.example\n|vary: Origin\n"+page,
		"GET rules.example/cors?status=429", "origin: https://app.example")
	r.answers("403"+page, "GET shut.example/")
	r.answers("500"+page, "GET broken.example/")
	r.answers("503"+page, "GET down.example/")
	r.answers(`404|content-type: application/json|{"lost": true}`, "GET unknown.example/")
	r.answers("503|!sorry", "HEAD a.example/?status=503")
	if got := send(r.request("POST a.example/", "more than ten bytes")); !matches(got, "413"+page) {
		t.Errorf("a large body gets\n%s", got)
	}

	r.answers("200|xxx", "GET a.example/?size=3")
	r.answers("502|xxx", "GET a.example/?status=502&size=3")
	r.answers("502|mine", "GET own.example/?status=502&size=3")
	r.answers("503|xxx", "GET own.example/?status=503&size=3")
	r.answers("503|xxx", "GET plain.example/?status=503&size=3")
	r.answers("503|xxx", "POST a.example/?status=503&size=3", "content-type: application/grpc-web")

	r.apply(configMapWith("pages", "sorry.html", strings.Repeat("y", 32000)))
	r.becomes("403|"+strings.Repeat("y", 32000), "GET shut.example/")
	r.remove("ConfigMap", "pages")
	r.becomes("403|!yyy", "GET shut.example/")
	if got := r.conditions("TrafficPolicy", "edge"); !strings.Contains(got, "errorPages: page 0: configMapRef: ") {
		t.Errorf("without the ConfigMap:\n%s", got)
	}
}

// TestRouteHasLimitedRoomForPages: a rule whose matches would copy too much is served without its pages.
func TestRouteHasLimitedRoomForPages(t *testing.T) {
	t.Parallel()
	r := start(t, routeWithRules("a", "{matches: [{path: {value: /few}}], backendRefs: [{name: absent, port: 80}]}",
		"{matches: ["+strings.Repeat("{path: {value: /many}}, ", 20)+"], backendRefs: [{name: absent, port: 80}]}")+
		policy("TrafficPolicy", "a", "HTTPRoute/a", "errorPages: [{codes: [500], body: "+strings.Repeat("y", 30000)+
			"}]"))
	r.answers("500|yyy", "GET a.example/few")
	r.answers("500|!yyy", "GET a.example/many")
	if got := r.ruleProblems("HTTPRoute", "a"); !strings.Contains(got, "errorPages of TrafficPolicy a is ignored") {
		t.Errorf("the route reports\n%s", got)
	}
}

// TestBadTrafficSettings are refused by the schema, or else ignored with a condition that names the field.
func TestBadTrafficSettings(t *testing.T) {
	t.Parallel()
	for _, fields := range []string{"maxRequestBody: 10MB", "compression: [gzip]", "compression: [Gzip, Gzip]",
		"upgrades: [h2c]", "streamIdleTimeout: -1s", "streamIdleTimeout: 300", "grpcWeb: maybe", "maxRequestBody: -1",
		"errorPages: [{codes: [200], body: a}]", "errorPages: [{codes: [], body: a}]", "errorPages: [{codes: [500]}]",
		"errorPages: [{codes: [500], body: a, configMapRef: {name: a}}]",
		`errorPages: [{codes: [500], body: a, contentType: "text/html\r\nx: y"}]`} {
		refusedBySchema(t, policy("TrafficPolicy", "bad", "HTTPRoute/a", fields), fields[:strings.Index(fields, ":")])
	}
	r := start(t, route("a")+configMapWith("large", "a", strings.Repeat("y", 20000)))
	const large = "configMapRef: {name: large}"
	for fields, want := range map[string]string{
		"maxRequestBody: 10m":  "maxRequestBody: it is not a whole number",
		"maxRequestBody: 100E": "maxRequestBody: it is above",
		"errorPages: [{codes: [500], body: a}, {codes: [500], body: b}]":             "errorPages: page 1: code 500",
		"errorPages: [{codes: [500], " + large + "}, {codes: [502], " + large + "}]": "errorPages: the pages have more",
		"errorPages: [{codes: [500], configMapRef: {name: large, key: b}}]":          `has no key "b"`,
		"errorPages: [{codes: [500], body: a, contentType: 'text/html; charset'}]":   "errorPages: page 0: contentType",
	} {
		r.apply(policy("TrafficPolicy", "bad", "HTTPRoute/a", fields))
		if got := r.conditions("TrafficPolicy", "bad"); !strings.Contains(got, want) {
			t.Errorf("%s: want %s, got\n%s", fields, want, got)
		}
		r.answers("200", "GET a.example/")
	}
}

// refusedBySchema checks that a manifest has a problem that names a field.
func refusedBySchema(t *testing.T, text, field string) {
	t.Helper()
	file := manifest.Options{Namespace: "shop"}.Parse("test.yaml", []byte(text))
	if got := fmt.Sprintf("%+v", file.Problems); !strings.Contains(got, field) {
		t.Errorf("want a problem with %s, got %s for\n%s", field, got, text)
	}
}
