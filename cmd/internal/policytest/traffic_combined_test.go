package policytest

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestErrorPagesOfAccessPolicies keep the headers by which Envoy says how to log in, and when to come back.
func TestErrorPagesOfAccessPolicies(t *testing.T) {
	t.Parallel()
	r := start(t, route("a")+textMap("keys", keySet(newTokenKey(t, "e", jose.ES256)))+
		policy("AccessPolicy", "a", "HTTPRoute/a", localJWT("audiences: [orders]"))+
		limited("once", "{requests: 1, per: Hour}")+
		policy("TrafficPolicy", "edge", "Gateway/edge", "errorPages: [{codes: [401, 429], body: sorry}]"))
	r.answers("401|www-authenticate: Bearer|sorry", "GET a.example/")
	r.answers("200", "GET once.example/")
	r.answers("429|retry-after: 3600\n|sorry", "GET once.example/")
}

// TestUpgradeCarriesNoBody past the limit, if the backend takes it for a plain request.
func TestUpgradeCarriesNoBody(t *testing.T) {
	t.Parallel()
	r := start(t, route("a")+policy("TrafficPolicy", "a", "HTTPRoute/a", "maxRequestBody: 10, upgrades: [DERP]"))
	received := make(chan int64, 1)
	r.apply(r.service("web", http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.Header.Get("Upgrade") == "" {
			io.WriteString(w, "ready")
		} else if conn, buffered, err := http.NewResponseController(w).Hijack(); err == nil {
			defer conn.Close()
			io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
			size, _ := io.Copy(io.Discard, buffered)
			received <- size
		}
	})))
	r.becomes("200|ready", "GET a.example/")
	for protocol, line := range map[string]string{"websocket": "GET a.example/", "DERP": "POST a.example/"} {
		got := send(r.request(line, strings.Repeat("x", 100), "connection: Upgrade", "upgrade: "+protocol))
		if !matches(got, "200") {
			t.Fatalf("a body with an upgrade to %s gets\n%s", protocol, got)
		}
		if size := <-received; size > 0 {
			t.Errorf("with an upgrade to %s, the backend gets %d bytes", protocol, size)
		}
	}
}

// TestHTTPSTenantInheritsSettings: the routes of an HTTPS listener follow the policies of its ListenerSet, which
// assembly updates without the rest of the Gateway.
func TestHTTPSTenantInheritsSettings(t *testing.T) {
	t.Parallel()
	server := httptest.NewTLSServer(nil) // for its certificate, which is valid for example.com
	server.Close()
	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	port, trusted := freeport.Take(t), x509.NewCertPool()
	trusted.AddCert(server.Certificate())
	r := start(t, twoListeners+fmt.Sprintf(`---
apiVersion: v1
kind: Secret
metadata: {name: cert}
type: kubernetes.io/tls
stringData: {tls.crt: %q, tls.key: %q}
---
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {name: tenant}
spec:
  parentRef: {name: edge}
  listeners: [{name: https, port: %d, protocol: HTTPS, hostname: example.com, tls: {certificateRefs: [{name: cert}]}}]
`, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), port))
	client := &http.Transport{DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{RootCAs: trusted, ServerName: "example.com"}}
	gets := func(want int) {
		t.Helper()
		r.until(fmt.Sprint("an upgrade gets ", want), func() bool {
			req := r.request("GET example.com/", "", "connection: Upgrade", "upgrade: DERP")
			req.URL.Scheme, req.URL.Host = "https", fmt.Sprint("127.0.0.1:", port)
			resp, err := client.RoundTrip(req)
			return err == nil && resp.Body.Close() == nil && resp.StatusCode == want
		})
	}
	r.apply(r.service("web", http.HandlerFunc(switching)))
	gets(200)
	r.apply(policy("TrafficPolicy", "tenant", "ListenerSet/tenant", "upgrades: [DERP]"))
	gets(101)
	r.apply(policy("TrafficPolicy", "tenant", "ListenerSet/tenant", "upgrades: []"))
	gets(200)
}

// TestExplainFollowsRouteFilters, and the requests of gRPC-Web.
func TestExplainFollowsRouteFilters(t *testing.T) {
	t.Parallel()
	r := start(t, policy("RouteFilter", "swap", "", regexRewrite(`/(\w+)/(\d+)`, "/${2}0/$$$1"))+
		policy("RouteFilter", "gone", "", "directResponse: {status: 410}")+
		routeWithRules("swap", "{"+withFilters("swap")+", "+toWeb+"}")+
		routeWithRules("gone", "{"+withFilters("gone")+"}")+
		grpcRouteWith("calls", "calls", "")+policy("TrafficPolicy", "edge", "Gateway/edge", "grpcWeb: true"))
	for host, want := range map[string]string{"swap": "/70/$user", "gone": "RouteFilter gone has a fixed response",
		"calls": "Service shop/calls"} {
		answer, err := explain.Gateway(r.state,
			record.Key{Cluster: r.cluster, Namespace: "shop", Kind: record.KindGateway, Name: "edge"},
			explain.Probe{Method: "POST", Header: []string{"content-type: application/grpc-web"},
				URL: &url.URL{Scheme: "http", Host: fmt.Sprint(host, ".example:", r.port), Path: "/user/7"}})
		if got := fmt.Sprintf("%+v", answer); err != nil || !strings.Contains(got, want) {
			t.Errorf("%s: want %s, got %s, %v", host, want, got, err)
		}
	}
}
