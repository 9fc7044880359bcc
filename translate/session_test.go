package translate

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// endpointsOf returns the manifests of a Service with several endpoints, which share a port and have different loopback
// addresses. Each answers with its address.
func endpointsOf(t *testing.T, name string, addresses ...string) string {
	t.Helper()
	var port string
	for _, address := range addresses {
		lis, err := net.Listen("tcp", net.JoinHostPort(address, port))
		if port == "" {
			lis, err = net.Listen("tcp", net.JoinHostPort(address, "0"))
		}
		if err != nil {
			t.Fatal(err)
		}
		_, port, _ = net.SplitHostPort(lis.Addr().String())
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = fmt.Fprint(w, address)
		}))
		_ = server.Listener.Close()
		server.Listener = lis
		server.Start()
		t.Cleanup(server.Close)
	}
	return strings.Replace(slicesOf(name, "TCP", port), "127.0.0.1", strings.Join(addresses, ", "), 1)
}

const sessionManifests = envoyClass + `kind: Gateway
metadata: {namespace: shop, name: gw}
spec:
  gatewayClassName: envoy
  listeners:
  - {name: http, port: {port http}, protocol: HTTP}
  - {name: https, port: {port https}, protocol: HTTPS, tls: {certificateRefs: [{name: cert}]}}
---
kind: HTTPRoute
metadata: {namespace: shop, name: r}
spec:
  parentRefs: [{name: gw}]
  rules:
  - {matches: [{path: {value: /cookie}}], sessionPersistence: {type: Cookie, cookie: {name: sid}}, backendRefs: [{name: one, port: 80}]}
  - {matches: [{path: {value: /unnamed}}], sessionPersistence: {cookie: {path: /unnamed}}, backendRefs: [{name: one, port: 80}]}
  - {matches: [{path: {value: /permanent}}], sessionPersistence: {absoluteTimeout: 5m, cookie: {lifetimeType: Permanent}}, backendRefs: [{name: one, port: 80}]}
  - {matches: [{path: {value: /header}}], sessionPersistence: {type: Header, header: {name: x-session}}, backendRefs: [{name: one, port: 80}]}
  - {matches: [{path: {value: /split}}], sessionPersistence: {cookie: {name: sid}}, backendRefs: [{name: one, port: 80, weight: 7}, {name: two, port: 80, weight: 3}]}
  - {matches: [{path: {value: /rewritten}}], sessionPersistence: {cookie: {name: sid}}, backendRefs: [{name: one, port: 80, weight: 1, filters: [{type: URLRewrite, urlRewrite: {hostname: in.example}}]}, {name: two, port: 80, weight: 1}]}
  - {matches: [{path: {value: /twice}}], sessionPersistence: {cookie: {name: sid}}, backendRefs: [{name: one, port: 80, filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-new, value: look}]}}]}, {name: one, port: 80}]}
  - {matches: [{path: {value: /none}}], backendRefs: [{name: one, port: 80}]}
---
`

// TestRealEnvoyKeepsSessions sends the requests of GEP-1619's conformance tests, and checks the GEP's rules for
// cookies. It counts the hosts of a session by backend.
func TestRealEnvoyKeepsSessions(t *testing.T) {
	r := run(t, sessionManifests+secretOf("cert", certificates()["ecdsa"])+endpointsOf(t, "one", "127.0.1.1",
		"127.0.1.2", "127.0.1.3")+
		strings.TrimSuffix(endpointsOf(t, "two", "127.0.2.1", "127.0.2.2", "127.0.2.3"), "---\n"))
	url := "http://" + r.address("http")
	for _, path := range []string{"/cookie", "/unnamed", "/permanent", "/header", "/twice"} {
		if hosts := visit(t, url+path, 50); len(hosts) != 1 {
			t.Errorf("%s: 50 requests of one session went to %v", path, hosts)
		}
	}
	if hosts := visit(t, url+"/none", 50); len(hosts) != 3 {
		t.Errorf("50 requests without sessions went to %v", hosts)
	}
	split := visit(t, url+"/split", 300)
	if one := countOf(split, "127.0.1."); len(split) != 2 || one < 160 || one > 255 {
		// Envoy selects at random. 210 are expected, and a correct Envoy leaves this range once in 10^8 runs.
		t.Errorf("a session over two backends, 7:3, of 300 requests: %v", split)
	}
	if split := visit(t, url+"/rewritten", 100); len(split) != 2 || countOf(split, "127.0.1.") < 22 ||
		countOf(split, "127.0.2.") < 22 {
		// The probability is similar.
		t.Errorf("a session over two backends with filters of their own, 1:1, of 100 requests: %v", split)
	}
	for _, c := range []struct{ url, has, lacks string }{
		{url + "/cookie", "sid= Path=/; SameSite=Lax HttpOnly", "Max-Age Expires Secure"},
		{url + "/unnamed", "fleetgate- Path=/unnamed", "Max-Age Expires"},
		{url + "/permanent", "Max-Age=300", ""},
		{"https://" + r.address("https") + "/cookie", "sid= Secure", ""},
	} {
		got := setCookie(t, c.url)
		for _, part := range strings.Fields(c.has) {
			if !strings.Contains(got, part) {
				t.Errorf("%s: Set-Cookie %q lacks %s", c.url, got, part)
			}
		}
		for _, part := range strings.Fields(c.lacks) {
			if strings.Contains(got, part) {
				t.Errorf("%s: Set-Cookie %q has %s", c.url, got, part)
			}
		}
	}
}

// visit sends consecutive requests as a client that keeps its cookies and the header x-session. It returns the number
// of responses of each host.
func visit(t *testing.T, url string, n int) map[string]int {
	t.Helper()
	cookies, header, hosts := map[string]string{}, "", map[string]int{}
	for range n {
		req, err := http.NewRequest(http.MethodGet, url, nil)
		if err != nil {
			t.Fatal(err)
		}
		for name, value := range cookies {
			req.Header.Add("Cookie", name+"="+value)
		}
		if header != "" {
			req.Header.Set("X-Session", header)
		}
		res, body := get(t, req)
		if res.StatusCode != http.StatusOK {
			t.Fatalf("%s: %d %s", url, res.StatusCode, body)
		}
		for _, c := range res.Cookies() {
			cookies[c.Name] = c.Value
		}
		if h := res.Header.Get("X-Session"); h != "" {
			header = h
		}
		hosts[body]++
	}
	return hosts
}

func countOf(hosts map[string]int, prefix string) (n int) {
	for host, count := range hosts {
		if strings.HasPrefix(host, prefix) {
			n += count
		}
	}
	return n
}

func setCookie(t *testing.T, url string) string {
	t.Helper()
	req, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	res, _ := get(t, req)
	return res.Header.Get("Set-Cookie")
}

// get sends a request without following redirects or reusing the connection, and returns the response and its body.
func get(t *testing.T, req *http.Request) (*http.Response, string) {
	t.Helper()
	return roundTrip(t, &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}, req) //nolint:gosec // what is answered is asked, not who answers
}

func roundTrip(t *testing.T, transport *http.Transport, req *http.Request) (*http.Response, string) {
	t.Helper()
	res, err := transport.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return res, string(body)
}
