package promises

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/loadtest/internal/certs"
)

// signer is a CA for the hosts of a test.
type signer struct {
	t   *testing.T
	own *tls.Certificate
}

func newSigner(t *testing.T) *signer {
	t.Helper()
	a := &signer{t: t}
	a.own = new(a.sign(&x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "loadtest"}, NotBefore: time.Now().Add(-time.Hour),
		NotAfter: time.Now().Add(24 * time.Hour),
		IsCA:     true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}).Certificate)
	return a
}

func (a *signer) sign(template *x509.Certificate) certs.Pair {
	a.t.Helper()
	p, err := certs.New(template, a.own)
	if err != nil {
		a.t.Fatal(err)
	}
	return p
}

// pair creates a private key and a certificate for it with the given serial number, both in PEM.
func (a *signer) pair(serial int64, hosts ...string) (cert, key []byte) {
	a.t.Helper()
	p := a.sign(&x509.Certificate{
		SerialNumber: big.NewInt(serial), Subject: pkix.Name{CommonName: hosts[0]}, DNSNames: hosts,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	})
	return p.PEM, p.KeyPEM
}

// secret returns a Secret with a new certificate.
func (a *signer) secret(name string, serial int64, hosts ...string) string {
	a.t.Helper()
	cert, key := a.pair(serial, hosts...)
	return fmt.Sprintf("---\napiVersion: v1\nkind: Secret\ntype: kubernetes.io/tls\nmetadata: {name: %s, namespace: "+
		"default}\ndata: {tls.crt: %s, tls.key: %s}\n", name,
		base64.StdEncoding.EncodeToString(cert), base64.StdEncoding.EncodeToString(key))
}

func (a *signer) trust() *tls.Config {
	pool := x509.NewCertPool()
	pool.AddCert(a.own.Leaf)
	return &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}
}

// soon is how long a change may take on a busy machine.
const soon = 3 * time.Minute

// Hosts of the routes that are kept.
const (
	webHost  = "web.keep.example"
	callHost = "call.keep.example"
)

// churn changes an installation in every way that a user can, without touching the listeners and routes that are kept.
type churn struct {
	*rig
	ca         *signer
	securePort int // port of the HTTPS listener that is kept
	streamPort int // port of the TCP listener that is kept
	other      [4]int
	webPorts   [2]int
	streams    [2]int
	tlsBackend int

	texts       map[string]string
	generations map[string]int64
	gateway     int64
	lists       []string // the Gateway's listeners besides those that are kept
}

// newChurn starts an installation with the Gateway gw, whose HTTP, HTTPS and TCP listeners are kept, and with the
// routes that change.
func newChurn(t *testing.T) *churn {
	t.Helper()
	c := &churn{ca: newSigner(t), securePort: freeport.Take(t), streamPort: freeport.Take(t),
		texts: map[string]string{}, generations: map[string]int64{}}
	for i := range c.other {
		c.other[i] = freeport.Take(t)
	}
	for i := range 2 {
		c.webPorts[i], c.streams[i] = answerWeb(t, fmt.Sprintf("server-%d", i)), answerStreams(t)
	}
	c.tlsBackend = c.answerTLS(t)
	files := map[string]string{
		"class.yaml": "apiVersion: gateway.networking.k8s.io/v1\nkind: GatewayClass\nmetadata: {name: " +
			"envoy}\nspec: {controllerName: fleetgate.io/gatewayclass-controller}\n",
		"gateway.yaml": c.gatewayText("PORT"),
		"cert.yaml":    c.ca.secret("kept", 1, "*.keep.example"),
		"other.yaml":   c.ca.secret("other", 1, "*.other.example"),
		"services.yaml": service("web", "", c.webPorts[0]) + service("call", "kubernetes.io/h2c",
			answerGRPC(t)) + service("stream", "", c.streams[0]) + service("stream-2", "", c.streams[1]) + service("a",
			"", c.webPorts[0]) + service("b", "", c.webPorts[1]) + service("secure", "", c.tlsBackend),
		"moving.yaml":   serviceOf("moving", "") + endpoint("moving", c.webPorts[0]),
		"protocol.yaml": service("protocol", "", c.webPorts[0]),
		"ca.yaml": fmt.Sprintf("---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: authority, namespace: "+
			"default}\ndata:\n  ca.crt: |\n    %s\n",
			strings.ReplaceAll(strings.TrimSpace(string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE",
				Bytes: c.ca.own.Leaf.Raw}))), "\n", "\n    ")),
		"web.yaml": c.webRoute(0),
		"call.yaml": object("GRPCRoute", "call", "parentRefs: [{name: gw}]\nhostnames: ["+callHost+
			"]\nrules: [{backendRefs: [{name: call, port: 8080}]}]"),
		"stream.yaml":   c.streamRoute(1),
		"rules.yaml":    c.rulesRoute(0),
		"filtered.yaml": c.filteredRoute(0),
		"split.yaml":    httpRoute("split", "/split", "", "a=1", "b=1"),
		"swap.yaml":     httpRoute("swap", "/swap", "", "a=1"),
		"moved.yaml": httpRoute("moved", "/moving", "", "moving=1") + httpRoute("spoken", "/protocol", "",
			"protocol=1") + httpRoute("trusted", "/secure", "", "secure=1"),
	}
	c.rig = start(t, files)
	for name, text := range files {
		c.texts[name] = strings.ReplaceAll(text, "PORT", fmt.Sprint(c.port))
	}
	c.gateway = 1
	for _, name := range []string{"web", "call", "stream", "rules", "filtered", "split", "swap"} {
		c.generations[name+".yaml"] = 1
		c.waitLive("default", name, 1, soon)
	}
	return c
}

// answerTLS starts a web server with TLS and a certificate of the signer, and returns its port.
func (c *churn) answerTLS(t *testing.T) (port int) {
	t.Helper()
	cert, key := c.ca.pair(2, "secure.example")
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	l := listenLoopback(t)
	s := &http.Server{Handler: answerer("secure"), ReadHeaderTimeout: 10 * time.Second,
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12},
		ErrorLog:  quiet}
	serveUntilEnd(t, func() error { return s.ServeTLS(l, "", "") }, func() { _ = s.Close() })
	return l.Addr().(*net.TCPAddr).Port
}

// gatewayText returns the Gateway's manifest, with the kept listeners first.
func (c *churn) gatewayText(port string) string {
	return object("Gateway", "gw", fmt.Sprintf(`gatewayClassName: envoy
allowedListeners: {namespaces: {from: Same}}
listeners:
- {name: http, protocol: HTTP, port: %s}
- {name: https, protocol: HTTPS, port: %d, hostname: "*.keep.example", tls: {certificateRefs: [{name: kept}]}}
- {name: tcp, protocol: TCP, port: %d}
%s`, port, c.securePort, c.streamPort, strings.Join(c.lists, "\n")))
}

// httpRoute returns a route from a path prefix to weighted backends. filter is an optional additional line of the rule.
func httpRoute(name, prefix, filter string, backends ...string) string {
	rule := "- matches: [{path: {value: " + prefix + "}}]\n"
	if filter != "" {
		rule += "  filters: [" + filter + "]\n"
	}
	return object("HTTPRoute", name,
		"parentRefs: [{name: gw, sectionName: http}, {name: gw, sectionName: https}]\nhostnames: ["+webHost+
			"]\nrules:\n"+rule+"  backendRefs: ["+refs(backends)+"]")
}

func refs(backends []string) string {
	var out []string
	for _, b := range backends {
		name, weight, _ := strings.Cut(b, "=")
		out = append(out, fmt.Sprintf("{name: %s, port: 8080, weight: %s}", name, weight))
	}
	return strings.Join(out, ", ")
}

// turned returns a filter that sets a response header to the number of the turn.
func turned(turn int) string {
	return fmt.Sprintf("{type: ResponseHeaderModifier, responseHeaderModifier: {set: [{name: X-Turn, value: %q}]}}",
		fmt.Sprint("t", turn))
}

// webRoute returns the route that the kept connections use.
func (c *churn) webRoute(turn int) string { return httpRoute("web", "/", turned(turn), "web=1") }

func (c *churn) filteredRoute(turn int) string {
	return httpRoute("filtered", "/filtered", turned(turn), "a=1")
}

func (c *churn) streamRoute(weight int) string {
	return object("TCPRoute", "stream", fmt.Sprintf("parentRefs: [{name: gw, sectionName: tcp}]\nrules: "+
		"[{backendRefs: [{name: stream, port: 8080, weight: %d}, {name: stream-2, port: 8080, weight: %d}]}]", weight,
		weight%5))
}

// rulesRoute returns a route whose rules and their order differ in each turn.
func (c *churn) rulesRoute(turn int) string {
	var rules []string
	for i := range 1 + turn%4 {
		rules = append(rules, fmt.Sprintf("- matches: [{path: {value: /rules/%d}, headers: [{name: x-turn, value: "+
			"%q}]}, {path: {value: /rules/%d/%d}}]\n  backendRefs: [%s]", i, fmt.Sprint("t", turn), i, turn,
			refs([]string{"a=1"})))
	}
	if turn%2 == 1 {
		slices.Reverse(rules)
	}
	return object("HTTPRoute", "rules", "parentRefs: [{name: gw}]\nhostnames: ["+webHost+"]\nrules:\n"+
		strings.Join(rules, "\n"))
}

// kinds lists the changes of one turn in their order. Each returns when the proxies serve the change.
var kinds = []struct {
	name string
	do   func(c *churn, turn int)
}{
	{"rules", func(c *churn, turn int) { c.change("rules", c.rulesRoute(turn)) }},
	{"filter", func(c *churn, turn int) {
		c.change("filtered", c.filteredRoute(turn))
		c.sees("the new header", "/filtered", "X-Turn", fmt.Sprint("t", turn))
	}},
	{"weights", func(c *churn, turn int) {
		c.change("split", httpRoute("split", "/split", "", fmt.Sprint("a=", turn), "b=3"))
	}},
	{"backend", func(c *churn, turn int) {
		c.change("swap", httpRoute("swap", "/swap", "", []string{"a=1", "b=1"}[turn%2]))
		c.sees("the new backend", "/swap", serverHeader, fmt.Sprint("server-", turn%2))
	}},
	{"endpoints of a backend", func(c *churn, turn int) {
		c.put("moving.yaml", serviceOf("moving", "")+endpoint("moving", c.webPorts[turn%2]))
		c.sees("the new endpoint", "/moving", serverHeader, fmt.Sprint("server-", turn%2))
	}},
	{"protocol of a backend", func(c *churn, turn int) {
		c.put("protocol.yaml", service("protocol", []string{"", "kubernetes.io/h2c"}[turn%2], c.webPorts[0]))
		c.sees("the new protocol", "/protocol", protoHeader, []string{"HTTP/1.1", "HTTP/2.0"}[turn%2])
	}},
	{"listener added", func(c *churn, turn int) {
		c.lists = append(c.lists, []string{
			fmt.Sprintf("- {name: more, protocol: HTTP, port: %d}", c.other[0]),
			fmt.Sprintf("- {name: more, protocol: HTTPS, port: %d, tls: {certificateRefs: [{name: other}]}}",
				c.other[0]),
			fmt.Sprintf("- {name: more, protocol: TCP, port: %d}", c.other[0]),
			fmt.Sprintf("- {name: more, protocol: TLS, port: %d, tls: {mode: Passthrough}}", c.other[0]),
		}[turn%4])
		c.changeGateway()
		c.opens(c.other[0], true)
	}},
	{"certificate of the listener in use", func(c *churn, turn int) {
		c.put("cert.yaml", c.ca.secret("kept", int64(turn+1), "*.keep.example"))
		c.shows(c.securePort, webHost, int64(turn+1))
	}},
	{"ListenerSet added", func(c *churn, _ int) {
		c.put("set.yaml", object("ListenerSet", "set", fmt.Sprintf("parentRef: {name: gw}\nlisteners:\n- {name: "+
			"plain, protocol: HTTP, port: %d}\n- {name: beside, protocol: HTTPS, port: %d, hostname: "+
			"\"*.other.example\", tls: {certificateRefs: [{name: other}]}}",
			c.other[1], c.securePort)))
		c.opens(c.other[1], true)
		c.shows(c.securePort, "x.other.example", -1)
	}},
	{"routes and Service added", func(c *churn, turn int) {
		name := fmt.Sprint("new-", turn)
		c.put("new.yaml", service(name, "", c.webPorts[1])+httpRoute(name, "/"+name, "", name+"=1")+
			object("GRPCRoute", name+"-call", "parentRefs: [{name: gw}]\nhostnames: ["+callHost+
				"]\nrules: [{matches: [{method: {service: other.Service}}], backendRefs: [{name: call, port: 8080}]}]")+
			object("TCPRoute", name+"-stream",
				"parentRefs: [{name: gw, sectionName: tcp}]\nrules: [{backendRefs: [{name: stream-2, port: 8080}]}]"))
		c.sees("the new route", "/"+name, serverHeader, "server-1")
	}},
	{"policy added", func(c *churn, _ int) {
		c.put("policy.yaml", object("BackendTLSPolicy", "secure", "targetRefs: [{group: \"\", kind: Service, name: "+
			"secure}]\nvalidation: {hostname: secure.example, caCertificateRefs: [{group: \"\", kind: ConfigMap, "+
			"name: authority}]}"))
		c.sees("an answer over TLS", "/secure", serverHeader, "secure")
	}},
	{"route in use", func(c *churn, turn int) {
		c.change("web", c.webRoute(turn))
		c.sees("the header", "/talk", "X-Turn", fmt.Sprint("t", turn))
	}},
	{"weights of the TCPRoute in use", func(c *churn, turn int) { c.change("stream", c.streamRoute(turn+1)) }},
	{"certificate of another listener", func(c *churn, turn int) {
		c.put("other.yaml", c.ca.secret("other", int64(turn+1), "*.other.example"))
		c.shows(c.securePort, "x.other.example", int64(turn+1))
	}},
	{"listener removed", func(c *churn, _ int) {
		c.lists = nil
		c.changeGateway()
		c.opens(c.other[0], false)
	}},
	{"routes and Service removed", func(c *churn, turn int) {
		c.remove("new.yaml")
		// The route in use, with the prefix /, matches these requests again.
		c.sees("nothing any more", fmt.Sprint("/new-", turn), "X-Turn", fmt.Sprint("t", turn))
	}},
	{"ListenerSet removed", func(c *churn, _ int) {
		c.remove("set.yaml")
		c.opens(c.other[1], false)
	}},
	{"policy removed", func(c *churn, _ int) {
		c.remove("policy.yaml")
		c.sees("no answer without TLS", "/secure", serverHeader, "")
	}},
}

// put writes a file that contains several routes, or none.
func (c *churn) put(file, text string) {
	c.t.Helper()
	c.save(file, text)
	c.texts[file] = text
}

func (c *churn) remove(file string) {
	c.t.Helper()
	delete(c.texts, file)
	if err := os.Remove(filepath.Join(c.dir, file)); err != nil {
		c.t.Fatal(err)
	}
}

// change writes a new version of a route, and waits until all proxies have it.
func (c *churn) change(route, text string) {
	c.t.Helper()
	file := route + ".yaml"
	if c.texts[file] == text {
		c.t.Fatalf("%s does not change", file)
	}
	c.put(file, text)
	c.generations[file]++
	c.waitLive("default", route, c.generations[file], soon)
}

func (c *churn) changeGateway() {
	c.t.Helper()
	c.put("gateway.yaml", c.gatewayText(fmt.Sprint(c.port)))
	c.gateway++
	c.until("the changed Gateway is programmed", soon, func() bool {
		v, err := c.view()
		return err == nil && v.Gateways[0].Generation == c.gateway && v.Gateways[0].Programmed == "True" &&
			v.Gateways[0].ProxiesAcked == 2
	})
}

// asker uses a new connection for each request, so that the kernel chooses an Envoy each time.
var asker = &http.Client{Timeout: sayWithin, Transport: &http.Transport{DisableKeepAlives: true}}

// sees waits until the responses at a path have a header with the given value. It requires four in a row, so that most
// likely both Envoys have responded.
func (c *churn) sees(what, path, header, value string) {
	c.t.Helper()
	seen := 0
	c.until(what+" at "+path, soon, func() bool {
		if c.header(path, header) == value {
			seen++
		} else {
			seen = 0
		}
		return seen == 4
	})
}

func (c *churn) header(path, header string) string {
	r, err := http.NewRequestWithContext(context.Background(), http.MethodGet,
		fmt.Sprintf("http://127.0.0.1:%d%s", c.port, path), nil)
	if err != nil {
		c.t.Fatal(err)
	}
	r.Host = webHost
	resp, err := asker.Do(r)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = resp.Body.Close() }()
	_, _ = io.Copy(io.Discard, resp.Body)
	return resp.Header.Get(header)
}

// opens waits until a port accepts connections, or until it no longer does.
func (c *churn) opens(port int, open bool) {
	c.t.Helper()
	c.until(fmt.Sprintf("port %d takes connections: %v", port, open), soon, func() bool {
		conn, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		if err == nil {
			_ = conn.Close()
		}
		return (err == nil) == open
	})
}

// shows waits until a port presents the certificate with the given serial number (-1 = any) for a host, four times in a
// row.
func (c *churn) shows(port int, host string, serial int64) {
	c.t.Helper()
	trust, seen := c.ca.trust(), 0
	trust.ServerName = host
	c.until(fmt.Sprintf("port %d shows certificate %d of %s", port, serial, host), soon, func() bool {
		conn, err := tls.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port), trust)
		if err != nil {
			seen = 0
			return false
		}
		defer func() { _ = conn.Close() }()
		if got := conn.ConnectionState().PeerCertificates[0].SerialNumber.Int64(); got == serial || serial < 0 {
			seen++
		} else {
			seen = 0
		}
		return seen == 4
	})
}
