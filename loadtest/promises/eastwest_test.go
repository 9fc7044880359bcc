package promises

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/seal"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

// eastWest is an east-west Gateway in a cluster with its own pod network.
const eastWest = `apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: envoy}
spec: {controllerName: fleetgate.io/gatewayclass-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: NAME-entrance, namespace: fleetgate-system}
spec:
  gatewayClassName: envoy
  listeners: [{name: services, protocol: fleetgate.io/EastWest, port: PORT}]
`

// streamListener is a listener for TCP, which ends the manifest base.
const streamListener = `  - {name: streams, protocol: TCP, port: %d}
`

// otherRoutes contains routes to Services that are not web servers.
const otherRoutes = `apiVersion: gateway.networking.k8s.io/v1
kind: GRPCRoute
metadata: {name: calls, namespace: default}
spec:
  parentRefs: [{name: gw, sectionName: http}]
  hostnames: [calls.example]
  rules: [{backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: calls, port: 8080}]}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: TCPRoute
metadata: {name: streams, namespace: default}
spec:
  parentRefs: [{name: gw, sectionName: streams}]
  rules: [{backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: streams, port: 8080}]}]
`

// network is the pod network of one cluster: it closes all connections except those from the Envoys of that cluster.
type network struct {
	net.Listener
	envoys func() []int // process IDs
}

// Accept implements net.Listener.
func (n network) Accept() (net.Conn, error) {
	for {
		c, err := n.Listener.Accept()
		if err != nil || n.admits(c.RemoteAddr().(*net.TCPAddr).Port) {
			return c, err
		}
		_ = c.(*net.TCPConn).SetLinger(0) // so that the client sees a reset
		_ = c.Close()
	}
}

// admits reports whether the connection with a client's port belongs to one of the Envoys. It looks several times,
// because the kernel's lists may lack entries while they change.
func (n network) admits(port int) bool {
	for range 20 {
		if n.finds(port) {
			return true
		}
	}
	return false
}

func (n network) finds(port int) bool {
	table, err := os.ReadFile("/proc/net/tcp")
	if err != nil {
		panic(err) // not on Linux
	}
	for line := range strings.Lines(string(table)) {
		fields := strings.Fields(line)
		if len(fields) < 10 || !strings.HasSuffix(fields[1], fmt.Sprintf(":%04X", port)) {
			continue
		}
		for _, pid := range n.envoys() {
			files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
			for _, f := range files {
				if to, err := os.Readlink(f); err == nil && to == "socket:["+fields[9]+"]" {
					return true
				}
			}
		}
	}
	return false
}

// remote is a member cluster with its own pod network, an east-west Gateway, and one pod of the Service shop.
type remote struct {
	t        *testing.T
	name     string
	dir      string // of its manifests
	entrance int    // port of its east-west Gateway
	envoys   func() []int
	pod      *http.Server
}

func newRemote(t *testing.T, name string) *remote {
	t.Helper()
	r := &remote{t: t, name: name, dir: filepath.Join(t.TempDir(), name), entrance: freeport.Take(t)}
	if err := os.MkdirAll(r.dir, 0o755); err != nil {
		t.Fatal(err)
	}
	r.save("gateway.yaml", strings.NewReplacer("NAME", name, "PORT", strconv.Itoa(r.entrance)).Replace(eastWest))
	r.save("shop.yaml", exported("shop"))
	return r
}

func (r *remote) save(name, text string) { saveIn(r.t, r.dir, name, text) }

// begin starts a pod, and adds it to the Service.
func (r *remote) begin() {
	l := listenLoopback(r.t)
	r.pod = &http.Server{Handler: answerer(r.name), ReadHeaderTimeout: 10 * time.Second}
	serveUntilEnd(r.t, func() error { return r.pod.Serve(network{l, r.envoys}) }, func() { _ = r.pod.Close() })
	r.save("pod.yaml", endpoint("shop", l.Addr().(*net.TCPAddr).Port))
}

// TestEastWestGateways: two clusters have pod networks of their own, and export a Service. A Gateway in a third cluster
// uses it through their east-west Gateways, and no request is lost when pods come and go. No other client gets access.
func TestEastWestGateways(t *testing.T) {
	long(t)
	north, west := newRemote(t, "north"), newRemote(t, "west")
	west.save("private.yaml", serviceOf("private", "")+endpoint("private", answerWeb(t, "private")))
	streams := freeport.Take(t)
	west.save("others.yaml", exported("calls")+endpoint("calls", answerGRPC(t))+exported("streams")+
		endpoint("streams", answerStreams(t)))
	r := start(t, map[string]string{"gateway.yaml": base + fmt.Sprintf(streamListener, streams),
		"route.yaml": importRoute, "others.yaml": otherRoutes}, "--dir", north.dir, "--dir", west.dir)
	for _, c := range []*remote{north, west} {
		c.envoys = func() []int { return r.pidsOf(c.name + "-entrance") }
		c.begin()
	}
	url := fmt.Sprintf("http://127.0.0.1:%d/", r.port)
	answers := &tally{from: map[string]int{}}
	r.until("both clusters answer", soon, func() bool {
		answers.ask(client, url, 0)
		return answers.from["north"] > 0 && answers.from["west"] > 0
	})
	answers.take()
	answers.keepAsking(t, url)
	r.settles(answers, "north", "west") // the other Envoys are still starting
	(&tally{from: map[string]int{}}).ask(client, url+"queried?key=secret", 0)
	step := func(what string, mayLose int, servers ...string) {
		t.Helper()
		took, lost := r.settles(answers, servers...)
		row(t, what, "%v until only %v answer, %d lost", took, servers, len(lost))
		if len(lost) > mayLose {
			t.Errorf("%s: %d requests are lost, want at most %d: %v", what, len(lost), mayLose, lost)
		}
	}
	step("two clusters behind Gateways", 0, "north", "west")
	west.save("pod.yaml", "")
	step("one is scaled to zero", 0, "north")
	_ = west.pod.Close()
	step("its pod ends", 0, "north")
	west.begin()
	step("it is scaled up", 0, "north", "west")
	r.says("the cluster got 0 of their last", "cluster", "drain", "west", "--wait", "--timeout", soon.String())
	step("it is drained", 0, "north")
	r.says("no longer drained", "cluster", "drain", "west", "--undo")
	step("it is taken back", 0, "north", "west")
	web := fmt.Sprintf("127.0.0.1:%d", r.port)
	for _, l := range []line{
		{"HTTP/2", talkHTTP2, place{address: web, host: "web.example"}},
		{"WebSocket", talkWebSocket, place{address: web, host: "web.example"}},
		{"gRPC", talkGRPC, place{address: web, host: "calls.example"}},
		{"TCP", talkTCP, place{address: fmt.Sprintf("127.0.0.1:%d", streams)}},
	} {
		if err := converse(l); err != nil {
			t.Errorf("%s: %v", l.name, err)
		}
	}
	_ = north.pod.Close()
	step("the pod of the other dies", askers, "west")
	north.begin()
	step("it has a new pod", askers, "north", "west")
	r.says("the cluster got 0 of their last", "cluster", "drain", "west", "--wait", "--force", "--timeout", soon.String())
	step("the other is drained", 0, "north")
	_ = north.pod.Close()
	r.settles(answers, "west") // Requests fail until north's Gateway is ejected.

	r.refusesStrangers(west)
	r.entrancesLogNoQuery()
}

// entrancesLogNoQuery checks the access logs of the east-west Gateways, which know no policy of a request.
func (r *rig) entrancesLogNoQuery() {
	r.t.Helper()
	logged := ""
	r.until("an east-west Gateway has logged the request with a query", soon, func() bool {
		files, _ := filepath.Glob(filepath.Join(r.state, "proxy", "*-entrance*", "access.log"))
		logged = ""
		for _, f := range files {
			text, _ := os.ReadFile(f)
			logged += string(text)
		}
		return strings.Contains(logged, "/queried")
	})
	if strings.Contains(logged, "secret") {
		r.t.Error("an east-west Gateway has logged a query")
	}
}

// converse sends a few messages over one connection.
func converse(l line) error {
	c, err := l.dial(l.at)
	if err != nil {
		return err
	}
	defer c.close()
	for _, message := range []string{"one", strings.Repeat("two", 50_000)} {
		answer, err := c.say([]byte(message))
		if err != nil {
			return err
		}
		if string(answer) != message {
			return fmt.Errorf("%d bytes came back as %d others", len(message), len(answer))
		}
	}
	return nil
}

// refusesStrangers checks that clients without a valid certificate cannot get into a cluster through its east-west
// Gateway.
func (r *rig) refusesStrangers(to *remote) {
	r.t.Helper()
	key, err := seal.Load(filepath.Join(r.state, "seal.key"))
	if err != nil {
		r.t.Fatal(err)
	}
	ours, err := pki.NewTraffic(key.Derived())
	if err != nil {
		r.t.Fatal(err)
	}
	theirs, err := pki.NewTraffic([]byte("another installation"))
	if err != nil {
		r.t.Fatal(err)
	}
	issued := func(by *pki.Traffic) *tls.Certificate {
		chain, key, err := by.Issue("spiffe://tenant.clusters.fleetgate/gateway/tenant/gw", time.Now().Add(time.Hour))
		if err != nil {
			r.t.Fatal(err)
		}
		pair, err := tls.X509KeyPair(chain, key)
		if err != nil {
			r.t.Fatal(err)
		}
		return &pair
	}
	own, err := filepath.Glob(filepath.Join(r.state, "proxy", "*gw-1", "proxy.crt"))
	if err != nil || len(own) != 1 {
		r.t.Fatalf("certificates of the Gateway's first Envoy: %v, %v", own, err)
	}
	xds, err := tls.LoadX509KeyPair(own[0], strings.TrimSuffix(own[0], "crt")+"key")
	if err != nil {
		r.t.Fatal(err)
	}
	const shop = "8080.shop.default.svc.clusterset.local"
	// A client that is still writing when the server refuses it may see only that the connection is closed.
	const refused = "remote error: tls|EOF|reset|broken pipe"
	for _, c := range []struct {
		name, server string
		certificate  *tls.Certificate
		want         string // regular expression
	}{
		{"a proxy of a fleet", shop, issued(ours), "200"},
		{"without a certificate", shop, &tls.Certificate{}, refused},
		{"a certificate of another installation", shop, issued(theirs), refused},
		{"the certificate of a proxy for xDS", shop, &xds, refused},
		{"a Service that is not exported", "8080.private.default.svc.clusterset.local", issued(ours), "503"},
		{"the control plane", "xds_cluster", issued(ours), refused},
	} {
		got := ""
		// Certificates would leave out those that the server does not trust.
		show := func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return c.certificate, nil }
		transport := &http.Transport{TLSClientConfig: &tls.Config{ServerName: c.server, GetClientCertificate: show,
			NextProtos:         []string{"http/1.1"},
			InsecureSkipVerify: true}} //nolint:gosec // the test is about the client's identity, not the server's
		resp, err := (&http.Client{Transport: transport, Timeout: sayWithin}).Get(
			fmt.Sprintf("https://127.0.0.1:%d/", to.entrance))
		if err != nil {
			got = err.Error()
		} else {
			got = resp.Status
			_ = resp.Body.Close()
		}
		transport.CloseIdleConnections()
		if !regexp.MustCompile(c.want).MatchString(got) {
			r.t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}
