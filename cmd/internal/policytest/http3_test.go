package policytest

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/format"
)

// tenantWithHTTPS returns a ListenerSet for the host NAME.example with a certificate, and its route to the Service web.
func tenantWithHTTPS(name, secret string) string {
	return fmt.Sprintf(`---
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {name: %[1]s}
spec:
  parentRef: {name: edge}
  listeners:
  - {name: https, port: $PORT, protocol: HTTPS, hostname: %[1]s.example, tls: {certificateRefs: [{name: %[2]s}]}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: %[1]s}
spec: {parentRefs: [{kind: ListenerSet, name: %[1]s}], rules: [{backendRefs: [{name: web, port: 80}]}]}
`, name, secret)
}

// quicClient is an HTTP/3 client that counts its connections.
type quicClient struct {
	*http3.Transport
	connections atomic.Int32
}

// quicTo returns a client of NAME.example that accepts only one certificate.
func (r *rig) quicTo(name string, server tls.Certificate) *quicClient {
	c := &quicClient{}
	c.Transport = &http3.Transport{TLSClientConfig: clientOf(name),
		QUICConfig: &quic.Config{MaxIdleTimeout: 5 * patience},
		Dial: func(ctx context.Context, address string, t *tls.Config, q *quic.Config) (*quic.Conn, error) {
			conn, err := quic.DialAddr(ctx, address, t, q)
			if err == nil {
				c.connections.Add(1)
				got := conn.ConnectionState().TLS.PeerCertificates[0]
				if !slices.Equal(got.Raw, server.Certificate[0]) {
					r.t.Errorf("%s has the certificate of %s", name, got.Subject)
				}
			}
			return conn, err
		}}
	r.t.Cleanup(func() { c.Close() })
	return c
}

const activeListeners = "/config_dump?resource=dynamic_listeners&mask=active_state"

// hasUDPSocket reports whether Envoy has a UDP listener in service.
func (r *rig) hasUDPSocket() bool { return strings.Contains(r.adminPage("/listeners"), "/udp::") }

func (r *rig) opensUDP() bool {
	i, _ := r.state.Infrastructure(r.edgeKey())
	return slices.Contains(i.Ports, assemble.Port{Number: int32(r.port), UDP: true})
}

// TestHTTP3 has the routes, certificates and policies of HTTPS, and changes close no connection.
func TestHTTP3(t *testing.T) {
	t.Parallel()
	for _, scoped := range []string{"Off", "On"} {
		t.Run("scopedRoutes "+scoped, func(t *testing.T) {
			t.Parallel()
			testHTTP3(t, fmt.Sprintf("scopedRoutes: %q, ", scoped))
		})
	}
}

func testHTTP3(t *testing.T, fields string) {
	ofEdge, secrets := selfSigned(t, "a")
	ofTenant, secret := selfSigned(t, "tenant")
	r := start(t, secrets+secret+route("a")+route("b")+tenantWithHTTPS("tenant", "tenant")+fleetWith(fields)+
		edgeWith(httpsListener, ""))
	var dialed atomic.Int32
	tcp := &http.Transport{TLSClientConfig: clientOf("a"), MaxConnsPerHost: 1,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			dialed.Add(1)
			return new(net.Dialer).DialContext(ctx, network, address)
		}}
	r.becomesBy(tcp, "200|!alt-svc", "GET a.example/")
	if r.hasUDPSocket() || r.opensUDP() || strings.Contains(r.edgeConditions(), "HTTP3") {
		t.Errorf("the fleet has HTTP/3 without asking:\n%s", r.edgeConditions())
	}

	r.apply(fleetWith(fields + "http3: {}"))
	r.becomesBy(tcp, fmt.Sprintf(`200|alt-svc: h3=":%d"`, r.port), "GET a.example/")
	r.until("Envoy listens for QUIC", r.hasUDPSocket)
	got := r.adminPage("/stats?filter=listener_manager.listener_(modified|in_place)")
	if strings.Count(got, ": 0\n") != 2 {
		t.Errorf("the TCP listener has changed:\n%s", got)
	}
	if !r.opensUDP() || !strings.Contains(r.edgeConditions(), "fleetgate.io/HTTP3=True") {
		t.Errorf("UDP port in the Service: %t\n%s", r.opensUDP(), r.edgeConditions())
	}
	edge, tenant := r.quicTo("a", ofEdge), r.quicTo("tenant", ofTenant)
	r.becomesBy(edge, "200|HTTP/3|!198.51.100.1|> x-forwarded-proto: https|> x-name: Zoë", "GET a.example/",
		"x-forwarded-for: 198.51.100.1", "x-name: Zoë")
	r.becomesBy(tenant, "200|HTTP/3|alt-svc", "GET tenant.example/")
	r.becomesBy(edge, "421", "GET tenant.example/")

	r.apply(policy("AccessPolicy", "route", "HTTPRoute/a", nobody))
	r.becomesBy(edge, "403", "GET a.example/", "x-forwarded-for: 192.0.2.1")
	r.apply(policy("AccessPolicy", "edge", "Gateway/edge", nobody))
	r.becomesBy(edge, "403", "GET b.example/")
	r.becomesBy(tenant, "403", "GET tenant.example/")
	r.apply(policy("AccessPolicy", "edge", "Gateway/edge", loopback))
	r.becomesBy(edge, "200", "GET b.example/")

	more := ""
	for i := range 20 { // so many that the port has a directory
		more += tenantWithHTTPS(fmt.Sprint("t", i), "tenant")
	}
	r.apply(more)
	r.until("the new listeners are in service", func() bool {
		return strings.HasSuffix(r.adminPage("/stats?filter=total_listeners_warming"), ": 0\n")
	})
	r.becomesBy(tenant, "421", "GET t7.example/")
	r.becomesBy(tenant, "200", "GET tenant.example/")

	r.apply(fleetWith(fields + "http3: {ports: [{port: $PORT, advertisedPort: 443}]}"))
	r.becomesBy(edge, `200|alt-svc: h3=":443"`, "GET b.example/")
	r.apply(fleetWith(fields + "http3: {disabled: true}"))
	r.becomesBy(tcp, "200|!alt-svc", "GET b.example/")
	r.until("Envoy no longer listens for QUIC", func() bool { return !r.hasUDPSocket() })
	if dialed.Load() != 1 || edge.connections.Load() != 1 || tenant.connections.Load() != 1 {
		t.Errorf("connections: %d by TCP, %d and %d by QUIC", dialed.Load(), edge.connections.Load(),
			tenant.connections.Load())
	}
}

// TestHTTP3GrowsIntoScopedRoutes without closing a connection.
func TestHTTP3GrowsIntoScopedRoutes(t *testing.T) {
	t.Parallel()
	ofEdge, secret := selfSigned(t, "a")
	r := start(t, secret+route("a")+fleetWith("http3: {}")+edgeWith(httpsListener, ""))
	early := r.quicTo("a", ofEdge)
	r.becomesBy(early, "200", "GET a.example/")
	routes := ""
	for i := range 64 {
		name, hosts := fmt.Sprint("r", i), ""
		for j := range 15 {
			hosts += fmt.Sprintf("h%d.%s.example, ", j, name)
		}
		routes += strings.Replace(route(name), "hostnames: [", "hostnames: ["+hosts, 1)
	}
	r.apply(routes)
	r.until("QUIC has a chain with scoped routes", func() bool {
		return strings.Contains(r.adminPage(activeListeners), `"transport_protocol": "quic"`)
	})
	r.becomesBy(r.quicTo("a", ofEdge), "200|alt-svc", "GET h3.r9.example/")
	r.becomesBy(early, "200", "GET h3.r9.example/")
	if early.connections.Load() != 1 {
		t.Errorf("%d connections", early.connections.Load())
	}
}

// TestHTTP3IsWithheld where QUIC would bypass something, and returns afterwards.
func TestHTTP3IsWithheld(t *testing.T) {
	t.Parallel()
	ofEdge, secret := selfSigned(t, "a")
	_, authority := selfSigned(t, "client")
	offered := fleetWith("http3: {}, clientIPDetection: {xForwardedFor: {trustedCIDRs: [127.0.0.0/8]}}") +
		edgeWith(httpsListener, "")
	r := start(t, secret+authority+route("a")+offered)
	tcp := &http.Transport{TLSClientConfig: clientOf("a"), DisableKeepAlives: true}
	for _, c := range []struct{ reason, manifests string }{
		{"ClientCertificates", edgeWith(httpsListener, validatesClients("AllowInsecureFallback"))},
		{"BehindProxy", fleetWith("http3: {}, proxyProtocol: {optional: true}")},
		{"BehindProxy", fleetWith("http3: {}, clientIPDetection: {xForwardedFor: {numTrustedHops: 1}}")},
		{"TLSListener", edgeWith(httpsListener+
			", {name: db, port: $PORT, protocol: TLS, hostname: db.example, tls: {mode: Passthrough}}", "")},
		{"PortInUse", edgeWith(httpsListener+", {name: dns, port: $PORT, protocol: UDP}", "")},
	} {
		r.apply(c.manifests)
		r.becomesBy(tcp, "200|!alt-svc", "GET a.example/")
		udp := c.reason == "PortInUse"
		r.until(c.reason+": Envoy has no QUIC listener", func() bool {
			return r.hasUDPSocket() == udp && !strings.Contains(r.adminPage(activeListeners), "quic_options")
		})
		if got := r.edgeConditions(); !strings.Contains(got, "HTTP3=False "+c.reason) || r.opensUDP() != udp {
			t.Errorf("%s: UDP port in the Service: %t\n%s", c.reason, r.opensUDP(), got)
		}
		r.apply(offered)
		r.becomesBy(r.quicTo("a", ofEdge), "200|> x-forwarded-for: 198.51.100.1", "GET a.example/",
			"x-forwarded-for: 198.51.100.1")
	}
}

// TestHTTP3ThatBypassesProxies trusts their header only over TCP.
func TestHTTP3ThatBypassesProxies(t *testing.T) {
	t.Parallel()
	ofEdge, secret := selfSigned(t, "a")
	r := start(t, secret+route("a")+route("office")+edgeWith(httpsListener, "")+
		policy("AccessPolicy", "office", "HTTPRoute/office", "addresses: {allow: [198.51.100.1/32]}")+
		fleetWith("http3: {bypassProxies: true}, clientIPDetection: {xForwardedFor: {numTrustedHops: 1}}"))
	const claim = "x-forwarded-for: 198.51.100.1"
	tcp, udp := &http.Transport{TLSClientConfig: clientOf("a"), DisableKeepAlives: true}, r.quicTo("a", ofEdge)
	r.becomesBy(tcp, "200|alt-svc", "GET office.example/", claim)
	r.becomesBy(udp, "200|> x-envoy-external-address: 127.0.0.1", "GET a.example/", claim)
	r.becomesBy(udp, "403", "GET office.example/", claim)
}

// TestHTTP3IsAdvertisedOnceForACertificate: a browser would send the requests of all listeners on one connection.
func TestHTTP3IsAdvertisedOnceForACertificate(t *testing.T) {
	t.Parallel()
	shared, secret := selfSigned(t, "a", "b.example", "c.example")
	r := start(t, secret+strings.ReplaceAll(secret, "{name: a}", "{name: copy}")+route("a")+fleetWith("http3: {}")+
		edgeWith(httpsListener, "")+tenantWithHTTPS("b", "a")+tenantWithHTTPS("c", "copy"),
		atLevel(format.EverydayTraffic-1))
	gets := func(name, want string) {
		t.Helper()
		r.becomesBy(&http.Transport{TLSClientConfig: clientOf(name), DisableKeepAlives: true}, want,
			"GET "+name+".example/")
	}
	gets("b", "200|alt-svc")
	r.commit(r.compiler.SetLevel(format.EverydayTraffic))
	gets("b", "200|!alt-svc")
	gets("c", "200|!alt-svc")
	gets("a", "200|alt-svc")
	r.becomesBy(r.quicTo("a", shared), "421", "GET b.example/")
	r.becomesBy(r.quicTo("b", shared), "200|HTTP/3", "GET b.example/")

	_, own := selfSigned(t, "copy", "c.example")
	r.apply(own)
	gets("c", "200|alt-svc")
}
