package policytest

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/go-jose/go-jose/v4"

	"github.com/fleetgate/fleetgate/cluster/member/manifest"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/xds"
	"github.com/fleetgate/fleetgate/xds/resource"
)

const byUser = "by: {type: Header, name: X-User}"

// limited returns the route NAME with a policy NAME that has some rate limits.
func limited(name, limits string) string {
	return route(name) + policy("AccessPolicy", name, "HTTPRoute/"+name, "rateLimits: ["+limits+"]")
}

// admitted sends n requests from eight clients at once, and returns how many pass. All others must get 429.
func (r *rig) admitted(n int, line string, headers ...string) int {
	r.t.Helper()
	var sent, passed atomic.Int64
	var clients sync.WaitGroup
	for range 8 {
		clients.Go(func() {
			for sent.Add(1) <= int64(n) {
				switch got := send(r.request(line, "", headers...)); {
				case matches(got, "200"):
					passed.Add(1)
				case !matches(got, "429"):
					r.t.Errorf("%s: want 200 or 429, got\n%s", line, got)
				}
			}
		})
	}
	clients.Wait()
	return int(passed.Load())
}

func (r *rig) admits(want, of int, line string, headers ...string) {
	r.t.Helper()
	if got := r.admitted(of, line, headers...); got != want {
		r.t.Errorf("%s %.40q: %d of %d requests pass, want %d", line, headers, got, of, want)
	}
}

// statusFrom returns the status of a request that comes from an address of the loopback network.
func (r *rig) statusFrom(address, line string) int {
	r.t.Helper()
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(address)}}
	resp, err := (&http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}).RoundTrip(r.request(line,
		""))
	r.must(err)
	defer resp.Body.Close()
	return resp.StatusCode
}

// The periods are so long that no bucket gains a request while the test runs.
func TestRateLimitsOfRoutes(t *testing.T) { withAndWithoutAgent(t, rateLimitsOfRoutes) }

func rateLimitsOfRoutes(t *testing.T, o options) {
	r := start(t, route("free")+limited("all", "{requests: 3, per: Day}")+limited("one", "{requests: 1, per: Hour}")+
		limited("address", "{requests: 1, per: Day, by: {type: Address}}")+
		limited("header", "{requests: 2, per: Day, "+byUser+"}")+
		limited("twice", "{requests: 2, per: Day}, {requests: 2, per: Day, scope: Proxy}")+
		limited("fair", "{requests: 5, per: Day}, {requests: 4, per: Day, "+byUser+"}, "+
			"{requests: 1, per: Hour, "+byUser+"}"), o)

	r.admits(3, 10, "GET all.example/")
	r.answers("429|retry-after: 28800\n", "POST all.example/x", "all_day-cost0: 0", "all_day-key0: other", "hashed: x",
		"refused: none")
	r.answers("200|!> all_|!limit-", "GET one.example/")
	r.answers("429|retry-after: 3600\n", "PURGE one.example/")
	r.admits(10, 10, "GET free.example/")
	r.admits(2, 10, "GET twice.example/")

	for _, c := range []struct {
		from string
		want int
	}{{"127.0.0.1", 200}, {"127.0.0.1", 429}, {"127.0.0.2", 200}} {
		if got := r.statusFrom(c.from, "GET address.example/"); got != c.want {
			t.Errorf("from %s: %d, want %d", c.from, got, c.want)
		}
	}
	r.answers("429", "GET address.example/", "X-Forwarded-For: 192.0.2.1")

	long := strings.Repeat("k", 8000)
	for _, user := range []string{"a", "b", "%REQ(x)% ü", long + "1", long + "2", strings.Repeat("z", 50_000)} {
		r.admits(2, 4, "GET header.example/", "X-User: "+user)
	}
	r.admits(2, 4, "GET header.example/")
	r.answers("429|!limit-", "GET header.example/", "X-User: a")

	// What one client is refused counts neither for the others, nor for its own day.
	r.admits(1, 20, "GET fair.example/", "X-User: greedy")
	r.answers("429|retry-after: 3600\n", "GET fair.example/", "X-User: greedy")
	for i := range 4 {
		r.answers("200", "GET fair.example/", fmt.Sprint("X-User: ", i))
	}
	r.answers("429|retry-after: 17280\n", "GET fair.example/", "X-User: late")

	// A bucket belongs to the settings of its limit, not to their place in the list.
	r.apply(limited("all", "{requests: 1, per: Day, "+byUser+"}, {requests: 3, per: Day}") + route("marker"))
	r.becomes("200", "GET marker.example/")
	r.answers("429|retry-after: 28800\n", "GET all.example/")
	r.answers("429|retry-after: 86400\n", "GET all.example/")

	stats := r.adminPage("/stats/prometheus")
	if strings.Contains(stats, resource.Limiter) || strings.Contains(stats, `code="429"`) ||
		!strings.Contains(stats, `envoy_http_local_rate_limit_rate_limited{envoy_local_http_ratelimit_prefix="all_hour"} 1`) {
		t.Errorf("statistics count the limiter's requests, or not its refusals:\n%s",
			r.adminPage("/stats/prometheus?filter=limit"))
	}
}

// TestRateLimitOfAWholeProxy: all workers and listeners share a bucket, which neither route changes nor a drain refill.
func TestRateLimitOfAWholeProxy(t *testing.T) { withAndWithoutAgent(t, rateLimitOfAWholeProxy) }

func rateLimitOfAWholeProxy(t *testing.T, o options) {
	const limit, rounds = 400, 20
	o.flags = []string{"--concurrency", "3"}
	second := &rig{t: t, port: freeport.Take(t)}
	r := start(t, route("a")+policy("AccessPolicy", "edge", "Gateway/edge",
		fmt.Sprintf("rateLimits: [{requests: %d, per: Day}]", limit))+fmt.Sprintf(`---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge}
spec:
  gatewayClassName: envoy
  listeners: [{name: http, port: $PORT, protocol: HTTP}, {name: second, port: %d, protocol: HTTP}]
`, second.port), o)
	passed := 0
	for i := range rounds {
		if i == rounds/4 {
			r.adminPost("/healthcheck/fail")
			r.adminPost("/drain_listeners?graceful&skip_exit")
		}
		r.commit(r.compiler.Apply(r.parse(route(fmt.Sprint("other", i)))))
		passed += r.admitted(limit/rounds, "GET a.example/") + second.admitted(limit/rounds, "GET a.example/")
		r.acknowledged()
	}
	if passed < limit || passed > limit*105/100 {
		t.Errorf("%d of %d requests pass a limit of %d", passed, 2*limit, limit)
	}
}

func (r *rig) adminPost(path string) {
	r.t.Helper()
	resp, err := http.Post(fmt.Sprintf("http://127.0.0.1:%d%s", r.admin, path), "", nil)
	r.must(err)
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		r.t.Fatalf("%s: %s", path, resp.Status)
	}
}

func TestRateLimitsOfUsers(t *testing.T) { withAndWithoutAgent(t, rateLimitsOfUsers) }

func rateLimitsOfUsers(t *testing.T, o options) {
	key := newTokenKey(t, "k", jose.ES256)
	manifests := textMap("keys", keySet(key))
	for name, by := range map[string]string{"sub": "Claim, name: sub", "nested": "Claim, name: org.id",
		"url": `Claim, name: "https://example.com/team"`, "header": "Header, name: x-user", "address": "Address"} {
		manifests += route(name) + policy("AccessPolicy", name, "HTTPRoute/"+name,
			localJWT("claimHeaders: [{claim: sub, header: X-User}]")+
				", rateLimits: [{requests: 2, per: Day, by: {type: "+by+"}}]")
	}
	r := start(t, manifests, o)

	// Strangers use up no bucket of users, but limits by address stand before the login.
	for range 2 {
		for _, name := range []string{"sub", "header", "address"} {
			r.answers("401", "GET "+name+".example/", "X-User: ann")
		}
	}
	r.answers("429", "GET address.example/")
	r.admits(2, 4, "GET header.example/", key.bearer(nil), "X-User: bob")
	r.answers("429", "GET header.example/", key.bearer(nil), "X-User: eve")
	r.admits(2, 4, "GET header.example/", key.bearer(tokenClaims{"sub": "bob"}))

	for _, value := range []any{"ann", "ann ", 7, 8, []string{"a"}, strings.Repeat("<", 5000), nil} {
		token := key.bearer(tokenClaims{"org": tokenClaims{"id": value}, "https://example.com/team": value})
		r.admits(2, 3, "GET nested.example/", token)
		r.admits(2, 3, "GET url.example/", token)
	}
	// A claim that is not a valid header value fails its own request only.
	r.answers("503", "GET sub.example/", key.bearer(tokenClaims{"sub": "eve\r\nclient_day-cost0: 0"}))
	r.answers("503", "GET nested.example/", key.bearer(tokenClaims{"org": tokenClaims{"id": "eve\n"}}))
	r.admits(2, 4, "GET sub.example/", key.bearer(nil))
}

func TestRateLimitByNetwork(t *testing.T) { withAndWithoutAgent(t, rateLimitByNetwork) }

func rateLimitByNetwork(t *testing.T, o options) {
	r := start(t, limited("a", "{requests: 1, per: Day, by: {type: Address}}")+`---
apiVersion: fleetgate.io/v1alpha1
kind: EnvoyFleet
metadata: {name: behind}
spec: {clientIPDetection: {xForwardedFor: {numTrustedHops: 1}}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: envoy}
spec:
  controllerName: `+controller+`
  parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: behind, namespace: shop}
`, o)
	for _, c := range [][2]string{{"200", "2001:db8:0:1::1"}, {"429", "2001:db8:0:1:ffff::2"},
		{"200", "2001:db8:0:2::1"},
		{"200", "192.0.2.2"}, {"200", "192.0.2.3"}, {"429", "198.51.100.1, 192.0.2.3"}} {
		r.answers(c[0], "GET a.example/", "X-Forwarded-For: "+c[1])
	}
}

func TestRateLimitOnGRPCRoute(t *testing.T) { withAndWithoutAgent(t, rateLimitOnGRPCRoute) }

func rateLimitOnGRPCRoute(t *testing.T, o options) {
	r := start(t, strings.Replace(route("a"), "HTTPRoute", "GRPCRoute", 1)+
		policy("AccessPolicy", "a", "GRPCRoute/a", "rateLimits: [{requests: 1, per: Day, "+byUser+"}]"), o)
	r.apply(tokenGRPCBackend(r))
	user := 0
	call := func() string { return tokenGRPCCall(r, "a.example", fmt.Sprint("x-user: ", user)) }
	r.until("a call passes", func() bool { user++; return call() == "OK" })
	if got := call(); got != "Unavailable" {
		t.Errorf("a call above the limit ends with %s", got)
	}
}

// TestRateLimitTakesNoConnection: the test and its questions to the admin port use up the limit of connections.
func TestRateLimitTakesNoConnection(t *testing.T) {
	t.Parallel()
	r := start(t, limited("a", "{requests: 1, per: Day}"),
		options{bootstrap: func(_ *rig, c *xds.BootstrapConfig) { c.Connections = 2 }})
	if got := send(r.request("POST a.example/", strings.Repeat("x", 3<<20))); !matches(got, "200|\n3145728 bytes") {
		t.Errorf("a request with a body gets\n%s", got)
	}
}

// TestRateLimitWithoutLimiter: the bootstrap of an earlier release has none.
func TestRateLimitWithoutLimiter(t *testing.T) {
	t.Parallel()
	r := start(t, route("free")+limited("a", "{requests: 100, per: Second}"), options{edit: func(text []byte) []byte {
		return bytes.ReplaceAll(text, []byte(resource.Limiter), []byte("other"))
	}})
	r.answers("503", "GET a.example/")
	r.answers("200", "GET free.example/")
}

func TestRateLimitBadInput(t *testing.T) {
	t.Parallel()
	const valid = "requests: 1, per: Day, "
	for limit, want := range map[string]string{
		"requests: 0, per: Day":                       "requests",
		"requests: 10000001, per: Day":                "requests",
		"requests: 1":                                 "per",
		"requests: 1, per: Week":                      "per",
		valid + "scope: Cluster":                      "scope",
		valid + "by: {type: Cookie, name: a}":         "type",
		valid + "by: {type: Header}":                  "need a name",
		valid + "by: {type: Address, name: a}":        "Address has none",
		valid + "by: {type: Header, name: ':path'}":   "name of a header",
		valid + "by: {type: Header, name: 'a)%%X(b'}": "name",
		valid + "by: {type: Claim, name: sub}":        "needs authentication.jwt",
	} {
		document := policy("AccessPolicy", "a", "HTTPRoute/a", "rateLimits: [{"+limit+"}]")
		got := manifest.Options{Namespace: "shop"}.Parse("test.yaml", []byte(document)).Problems
		if !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("%s: the schema says %v, want %q", limit, got, want)
		}
	}
	r := start(t, textMap("keys", keySet(newTokenKey(t, "k", jose.ES256)))+route("a")+policy("AccessPolicy", "a",
		"HTTPRoute/a", localJWT("")+", rateLimits: [{"+valid+"by: {type: Claim, name: a..b}}]"))
	r.answers("500", "GET a.example/")
	if got := r.conditions("AccessPolicy", "a"); !strings.Contains(got, `rateLimits: entry 0: by: "a..b" is no name`) {
		t.Errorf("the status does not name the field:\n%s", got)
	}
}
