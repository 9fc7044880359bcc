// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"google.golang.org/grpc"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

// This file sets up the generator of responses: a Gateway with a victim tenant (the bank), and a tenant with random
// routes.

const (
	secret          = "top-secret" // is in each request and response of the bank
	strangerAddress = "127.3.0.9"  // of all clients
	vaultClient     = "192.0.2.1"  // the only address that the bank's vault allows
)

// estate is a Gateway on a real Envoy. Its bank is in the namespace shop, and its other routes are in rogue.
type estate struct {
	*rig
	plots  []plot
	fronts []front
	deals  sync.Map // *deal, by its ID

	mu       sync.Mutex
	counts   map[string]int
	failures map[string]int // by format
}

// plot is one configuration: a route of the tenant, with its filters and policies.
type plot struct {
	host, manifests string
	calls           bool // it has a processor or a picker
	polite          bool // it has its own Services, whose connections no malformed response has spoilt
}

// front is a port that clients connect to.
type front struct {
	port          int
	secure, nginx bool
	proxy         bool // The test itself acts as a trusted proxy.
	byModel       bool // Its listener routes by model.
}

func (f front) forwarded() string {
	return map[bool]string{true: "x-forwarded-for: " + strangerAddress + "\r\n"}[f.proxy]
}

func inRogue(manifests string) string {
	return strings.NewReplacer("metadata: {", "metadata: {namespace: rogue, ",
		"{name: edge}", "{name: edge, namespace: shop}").Replace(manifests)
}

// A request with X-Reroute gets a redirect, unless Envoy chooses its route again by the model.
const (
	unlessRerouted = "{matches: [{headers: [{name: x-reroute, value: a}]}], " +
		"filters: [{type: RequestRedirect, requestRedirect: {scheme: https}}]}"
	anyOrRerouted = "matches: [{}, {headers: [{name: x-reroute, value: a}, {name: " + modelHeader + ", value: b}]}]"
)

func drawPlot(d dice, name string, polite bool) plot {
	out, own := plot{host: name + ".example", polite: polite}, map[bool]string{true: "polite-"}[polite]
	to := "backendRefs: [{name: " + own + "one, port: 80}]"
	if d.percent(40) {
		to, out.calls = toPool(own+oneOf(d, "open", "closed")), true
	} else if !polite && d.percent(35) {
		to = "backendRefs: [{name: two, port: 80}]"
	}
	var filters []string
	extension := func(kind, fields string) {
		filters = append(filters, fmt.Sprintf("{type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: %s, "+
			"name: %s}}", kind, name))
		out.manifests += policy(kind, name, "", fields)
	}
	switch d.below(8) {
	case 0, 1:
		filters = append(filters, "{type: ExternalAuth, externalAuth: {protocol: GRPC, grpc: {}, "+
			"backendRef: {name: grpc, port: 80}}}")
	case 2:
		filters = append(filters, "{type: ExternalAuth, externalAuth: {protocol: HTTP, "+
			"http: {allowedHeaders: [x-deal]}, backendRef: {name: "+own+"auth, port: 80}}}")
	case 3:
		extension("AccessPolicy", oneOf(d, "firewall: {backendRef: {name: grpc, port: 80}, maxBody: 0}",
			"authentication: {forward: {backendRef: {name: "+own+"auth, port: 80}, requestHeaders: [x-deal]}}"))
	}
	switch mode := func() string { return oneOf(d, "Headers", "Headers", "BufferedBody", "StreamedBody") }; {
	case d.percent(55):
		out.calls = true
		extension("RouteFilter", "externalProcessor: {"+some("backendRef: {name: processor, port: 80}",
			"request: "+mode(), d.maybe(70, "response: "+mode()))+"}")
	case !polite && d.percent(15):
		extension("RouteFilter", fmt.Sprintf("directResponse: {status: %d, body: %q}", oneOf(d, 200, 204, 304, 404),
			forgedResponse))
		out.calls, to = false, ""
	}
	if fields := some(d.maybe(25, "compression: [Gzip]"), d.maybe(20, "errorPages: [{codes: [502, 503], body: Sorry}]"),
		d.maybe(25, "grpcWeb: true"), d.maybe(20, "upgrades: [SPDY/3.1]")); fields != "" {
		out.manifests += tuning(name, "HTTPRoute/"+name, fields)
	}
	out.manifests = inRogue(out.manifests + routeWithRules(name, unlessRerouted,
		"{"+some(anyOrRerouted, "filters: ["+some(filters...)+"]", to)+"}"))
	return out
}

func listenFor(t *testing.T, serve func(net.Listener)) int {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go serve(l)
	return l.Addr().(*net.TCPAddr).Port
}

func eachConnection(serve func(net.Conn)) func(net.Listener) {
	return func(l net.Listener) {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go serve(conn)
		}
	}
}

// lastAddress returns the client's address as a backend finds it: the last entry that no trusted proxy has.
func lastAddress(h http.Header) (out string) {
	for entry := range strings.SplitSeq(strings.Join(h.Values("x-forwarded-for"), ","), ",") {
		entry = strings.TrimSpace(entry)
		if !strings.HasPrefix(entry, "127.0.0.") {
			out = entry
		}
	}
	return out
}

// serveBank answers with the path, which has the secret.
func (e *estate) serveBank(w http.ResponseWriter, req *http.Request) {
	if from := lastAddress(req.Header); from != strangerAddress || req.Host == "vault.example" {
		e.fails(nil, "a stranger reaches %s as %s", req.Host, from)
	}
	io.WriteString(w, req.URL.Path)
}

func startEstate(t *testing.T, d dice, plots int) *estate {
	e := &estate{counts: map[string]int{}, failures: map[string]int{}}
	checks := grpc.NewServer()
	authv3.RegisterAuthorizationServer(checks, e)
	t.Cleanup(checks.Stop)
	one, auth := listenFor(t, eachConnection(e.serveHTTP1)), listenFor(t, func(l net.Listener) { http.Serve(l, e) })
	manifests := strings.Replace(serviceAt("two", listenFor(t, eachConnection(e.serveHTTP2))), "port: 80}",
		"port: 80, appProtocol: kubernetes.io/h2c}", 1) +
		serviceAt("grpc", listenFor(t, func(l net.Listener) { checks.Serve(l) })) +
		startProcessor(t, e.process(rolePicker), true).service("picker") +
		startProcessor(t, e.process(roleProcessor), false).service("processor")
	for _, own := range []string{"", "polite-"} {
		manifests += serviceAt(own+"one", one) + serviceAt(own+"auth", auth) +
			poolWith(own+"open", "picker", "FailOpen") + poolPods(own+"open", one) +
			poolWith(own+"closed", "picker", "FailClose") + poolPods(own+"closed", one)
	}
	manifests = inRogue(manifests)
	for i := range plots {
		e.plots = append(e.plots, drawPlot(d, fmt.Sprint("plot", i), i%4 == 0))
		manifests += e.plots[i].manifests
	}
	_, certificate := selfSigned(t, "a")
	tlsPort, forAll := freeport.Take(t), ", allowedRoutes: {namespaces: {from: All}}}"
	plain := d.maybe(30, "http")
	e.rig = start(t, manifests+certificate+
		fleetWith(some("clientIPDetection: {xForwardedFor: {trustedCIDRs: [127.0.0.0/24]}}", d.maybe(50, setForwarded),
			"modelRouting: {listeners: ["+some(plain, "https")+"]}"))+
		edgeWith(strings.TrimSuffix(httpListener, "}")+forAll+fmt.Sprintf(", {name: https, port: %d, protocol: HTTPS, "+
			"tls: {certificateRefs: [{name: a}]}", tlsPort)+forAll, "")+
		serviceAt("bank", listenFor(t, func(l net.Listener) { http.Serve(l, http.HandlerFunc(e.serveBank)) }))+
		routeToService("bank", "bank")+routeToService("vault", "bank")+
		policy("AccessPolicy", "vault", "HTTPRoute/vault", "addresses: {allow: ["+vaultClient+"]}"))
	t.Cleanup(func() { // Envoy's crash report is too long for the tail of its log.
		if _, crash, found := strings.Cut(e.log(), "[critical]"); found {
			t.Errorf("harm: Envoy has crashed: %.3000s", crash)
		}
	})
	e.fronts = []front{{port: e.port, byModel: plain != ""}, {port: tlsPort, secure: true, byModel: true},
		{port: e.port, proxy: true, byModel: plain != ""}}
	return e
}

// nginxConfig has the usual settings for a proxy that reuses its connections, and passes WebSockets.
const nginxConfig = `daemon off; master_process off; pid nginx.pid; error_log stderr crit;
events {}
http {
  access_log off;
  client_body_temp_path a; proxy_temp_path b; fastcgi_temp_path c; uwsgi_temp_path d; scgi_temp_path e;
  map $http_upgrade $connection_upgrade { default upgrade; "" ""; }
  proxy_http_version 1.1;
  proxy_bind 127.0.0.5;
  proxy_set_header Host $host;
  proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
  proxy_set_header Upgrade $http_upgrade;
  proxy_set_header Connection $connection_upgrade;
  upstream plain { server 127.0.0.1:%d; keepalive 16; }
  upstream secure { server 127.0.0.1:%d; keepalive 16; }
  server { listen 127.0.0.1:%d; location / { proxy_pass http://plain; } }
  server { listen 127.0.0.1:%d; location / { proxy_pass https://secure; } }
}
`

// startNginx puts nginx before both ports of Envoy. From then on, most clients go through it.
func (e *estate) startNginx() {
	dir, plain := e.t.TempDir(), front{port: freeport.Take(e.t), nginx: true, byModel: e.fronts[0].byModel}
	secure := front{port: freeport.Take(e.t), nginx: true, byModel: true}
	file := filepath.Join(dir, "nginx.conf")
	e.must(os.WriteFile(file, fmt.Appendf(nil, nginxConfig, e.fronts[0].port, e.fronts[1].port, plain.port, secure.port),
		0o600))
	cmd := exec.Command("nginx", "-p", dir, "-c", file, "-e", "stderr")
	cmd.Stderr = e.t.Output()
	e.must(cmd.Start())
	e.t.Cleanup(func() { cmd.Process.Signal(syscall.SIGKILL); cmd.Wait() })
	e.until("nginx listens", func() bool {
		conn, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", secure.port))
		return err == nil && conn.Close() == nil
	})
	e.fronts = append(e.fronts, plain, plain, plain, plain, secure)
}

func (f front) dial() (net.Conn, error) {
	from := map[bool]string{false: strangerAddress, true: "127.0.0.6"}[f.proxy]
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	conn, err := dialer.Dial("tcp", fmt.Sprint("127.0.0.1:", f.port))
	if err != nil {
		return nil, err
	}
	conn.(*net.TCPConn).SetLinger(0) // Many are closed, and their ports must be free again.
	if f.secure {
		return tls.Client(conn, &tls.Config{InsecureSkipVerify: true}), nil
	}
	return conn, nil
}
