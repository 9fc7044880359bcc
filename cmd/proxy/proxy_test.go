package proxy

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/enroll"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/seal"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/client"
	"github.com/fleetgate/fleetgate/cmd/replica"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/loadtest/realenvoy"
	"github.com/fleetgate/fleetgate/xds"
)

// fleetPod is the program of a fleet's pod, with a real Envoy and a real replica.
type fleetPod struct {
	*pod
	dir, replica, admin, listener string
	stop                          func()
	ended                         chan error
}

// site is what differs between the places in which tests run a pod.
type site struct {
	xdsListen, xdsHost string // where the replica listens, and the host by which the pod knows it
	listenAddress      string // "" = the default
	collector          string
	manifests          string // besides the Gateway gw
	gateway            string // its spec, with %s for the port of its HTTP listener
}

var onLoopback = site{xdsListen: "127.0.0.1", xdsHost: "127.0.0.1", listenAddress: "127.0.0.1",
	gateway: "{gatewayClassName: envoy, listeners: [{name: http, port: %s, protocol: HTTP}]}"}

func startFleetPod(t *testing.T, drainDelay time.Duration) *fleetPod {
	t.Helper()
	return onLoopback.startFleetPod(t, drainDelay)
}

// withHost replaces the host of an address.
func withHost(host, address string) string {
	_, port, _ := net.SplitHostPort(address)
	return net.JoinHostPort(host, port)
}

// startFleetPod starts the program, and returns when Envoy serves the Gateway's listener.
func (s site) startFleetPod(t *testing.T, drainDelay time.Duration) *fleetPod {
	t.Helper()
	binary := realenvoy.Path(t)
	dir, err := os.MkdirTemp("", "proxy-run-") // t.TempDir is too long for a unix socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	var ports []string
	for range 5 {
		ports = append(ports, freeport.Address(t))
	}
	s.startReplica(t, dir, ports[0], withHost(s.xdsListen, ports[1]), ports[2], ports[3])
	p := &fleetPod{dir: dir, replica: ports[1], admin: ports[2], listener: ports[3], ended: make(chan error, 1)}
	p.pod = &pod{poll: 50 * time.Millisecond, log: slog.New(slog.DiscardHandler), Options: Options{
		Cluster: "c", Namespace: "shop", Gateway: "gw", Pod: "gw-1", XDS: []string{withHost(s.xdsHost, ports[1])},
		Certificates: startIssuer(t, dir), ServerName: pki.ServerName,
		Authority: filepath.Join(dir, "authority.pem"), Token: filepath.Join(dir, "token"),
		StateDir: filepath.Join(dir, "state"), Envoy: binary, Concurrency: 1, HealthListen: ports[4],
		DrainDelay: drainDelay, DrainTimeout: 10 * time.Minute, Collector: s.collector,
	}}
	write(t, p.Token, "good")
	write(t, p.Authority, read(t, filepath.Join(dir, "proxies-ca.crt")))
	ctx, stop := context.WithCancel(context.Background())
	p.stop = stop
	go func() { p.ended <- p.run(ctx) }()
	t.Cleanup(stop)
	await(t, "ready", "http://"+p.HealthListen+"/ready", http.StatusOK)
	await(t, "the listener's own answer", "http://"+p.listener, http.StatusNotFound)
	return p
}

// ends waits until the program has ended, and Envoy with it.
func (p *fleetPod) ends(t *testing.T, held string) {
	t.Helper()
	select {
	case err := <-p.ended:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(2 * time.Minute):
		t.Fatalf("%s holds the drain up", held)
	}
}

// TestProxyOfADeletedGatewayEnds: a proxy serves while it waits for load balancers, but does not wait
// without a listener.
func TestProxyOfADeletedGatewayEnds(t *testing.T) {
	p := startFleetPod(t, 10*time.Minute)
	w := &watch{admin: adminClient(filepath.Join(p.StateDir, adminSocket))}
	if n, err := w.listeners(); n == 0 || err != nil {
		t.Fatalf("%d listeners: %v", n, err)
	}
	p.stop()
	await(t, "unready while it waits for load balancers", "http://"+p.HealthListen+"/ready",
		http.StatusServiceUnavailable)
	if code := codeOf("http://" + p.listener); code != http.StatusNotFound {
		t.Errorf("while load balancers have not heard of it, it answers %d", code)
	}
	if code := p.codeForKubelet(t); code != http.StatusOK {
		t.Errorf("the kubelet gets %d, so a node with externalTrafficPolicy Local drops connections", code)
	}
	if err := os.Remove(filepath.Join(p.dir, "manifests", "gw.yaml")); err != nil {
		t.Fatal(err)
	}
	p.ends(t, "a listener that is gone")
}

// codeForKubelet returns the status code of a readiness probe.
func (p *fleetPod) codeForKubelet(t *testing.T) int {
	t.Helper()
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+p.HealthListen+"/ready", nil)
	req.Header.Set("User-Agent", "kube-probe/1.37")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	return resp.StatusCode
}

const lockedRoute = `
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {namespace: shop, name: locked}
spec:
  parentRefs: [{name: gw}]
  rules:
  - matches: [{path: {value: /locked}}]
    filters:
    - {type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: AccessPolicy, name: locked}}
    - {type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: RouteFilter, name: welcome}}
---
apiVersion: fleetgate.io/v1alpha1
kind: RouteFilter
metadata: {namespace: shop, name: welcome}
spec: {directResponse: {status: 200}}
---
apiVersion: fleetgate.io/v1alpha1
kind: AccessPolicy
metadata: {namespace: shop, name: locked}
spec: {authentication: {basic: {secretRef: {name: users}}}}
---
apiVersion: v1
kind: Secret
metadata: {namespace: shop, name: users}
stringData: {auth: "alice:{SHA}tiY7sUhYKUwI5L3866kDY+ENcrQ="}
`

// TestProxyRun covers the life of a fleet's pod: it gets a certificate, becomes ready, serves the replica's
// configuration, loads a new authority without a restart, and drains.
func TestProxyRun(t *testing.T) {
	p := startFleetPod(t, time.Second)
	stats := func(filter string) string {
		resp, err := adminClient(filepath.Join(p.StateDir, adminSocket)).Get("http://envoy/stats?filter=" + filter)
		if err != nil {
			return err.Error()
		}
		defer func() { _ = resp.Body.Close() }()
		b, _ := io.ReadAll(resp.Body)
		return strings.TrimSpace(string(b))
	}
	updates := func() string { return stats("sds.fleetgate_trust.update_success") }
	before := updates()
	other, err := pki.NewAuthority(filepath.Join(p.dir, "next"), "proxies")
	if err != nil {
		t.Fatal(err)
	}
	write(t, p.Authority, read(t, filepath.Join(p.dir, "proxies-ca.crt"))+read(t, other.CertFile()))
	eventually(t, "Envoy has read the new authority", func() bool { return updates() != before })
	await(t, "ready with the new authority", "http://"+p.HealthListen+"/ready", http.StatusOK)

	write(t, filepath.Join(p.dir, "manifests", "locked.yaml"), lockedRoute)
	await(t, "a request for a password", "http://"+p.listener+"/locked", http.StatusUnauthorized)
	await(t, "a login", "http://alice:wonderland@"+p.listener+"/locked", http.StatusOK)
	eventually(t, "a login takes the shortcut", func() bool {
		checks := stats("ext_authz.ok")
		await(t, "another login", "http://alice:wonderland@"+p.listener+"/locked", http.StatusOK)
		return regexp.MustCompile(`ok: [1-9]`).MatchString(checks) && stats("ext_authz.ok") == checks
	})

	idle := idleConnection(t, p.listener) // must come first, because the next Envoy shares the port
	joinElsewhere(t, p.dir, p.Envoy, p.admin, p.replica)

	p.stop()
	p.ends(t, "an idle connection")
	if _, err := idle.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("the idle connection was not closed in order: %v", err)
	}
}

// idleConnection returns a connection that the client keeps open after a request.
func idleConnection(t *testing.T, address string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	if _, err := io.WriteString(conn, "GET / HTTP/1.1\r\nHost: idle\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.Close {
		t.Fatalf("the connection cannot be kept: %v, close %t", err, resp.Close)
	}
	return conn
}

// TestUnderwayCountsWhatClientsWaitFor: a drain waits for requests, upgraded connections and TCP streams, but not for
// idle connections.
func TestUnderwayCountsWhatClientsWaitFor(t *testing.T) {
	const listener, http1 = "listener.[__]_8080.downstream_cx_active", "http.l.downstream_cx_active"
	const request, admin = "http.l.downstream_rq_active", "http.admin.downstream_rq_active"
	for name, c := range map[string]struct {
		stats []stat
		want  int64
	}{
		"nothing": {nil, 0},
		"an idle connection": {[]stat{{listener, 1}, {"listener.[__]_8080.worker_0.downstream_cx_active", 1},
			{http1, 1}, {request, 0}}, 0},
		"a request":       {[]stat{{listener, 1}, {http1, 1}, {request, 1}}, 1},
		"a stream of TCP": {[]stat{{listener, 2}, {http1, 1}, {request, 0}}, 1},
		"the question itself": {[]stat{{"listener.admin.downstream_cx_active", 1},
			{"http.admin.downstream_cx_active", 1}, {admin, 1}}, 0},
		"a gauge that lags a listener": {[]stat{{listener, 0}, {http1, 1}, {request, 0}}, 0},
	} {
		if got := underway(c.stats); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

// joinElsewhere starts an Envoy that Fleetgate does not run, and waits until it is in the fleet.
func joinElsewhere(t *testing.T, dir, binary, admin, xdsPort string) {
	t.Helper()
	bootstrap, err := External{Identity: xds.Identity{Cluster: "c", Namespace: "shop", Gateway: "gw", Proxy: "vm-1"},
		XDS: []string{xdsPort}, ServerName: pki.ServerName, Certificates: filepath.Join(dir, "vm"),
		Authority: dir}.Bootstrap()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "vm.json")
	write(t, file, string(bootstrap))
	cmd := exec.Command(binary, "-c", file, "--disable-hot-restart", "--concurrency", "1", "-l", "error")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	group := &client.Client{Servers: []string{admin}}
	eventually(t, "the Envoy from elsewhere is in the fleet", func() bool {
		v, err := group.View(t.Context(), api.Query{})
		return err == nil && slices.ContainsFunc(v.Proxies, func(p xds.Report) bool { return p.Proxy == "vm-1" })
	})
}

// startReplica runs a real replica on a directory with one Gateway.
func (s site) startReplica(t *testing.T, dir string, raft, xdsPort, admin, listener string) {
	t.Helper()
	certs, err := pki.NewAuthorities(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := certs.IssueReplica(dir, "r1"); err != nil {
		t.Fatal(err)
	}
	manifests := filepath.Join(dir, "manifests")
	write(t, filepath.Join(manifests, "gw.yaml"), fmt.Sprintf(`
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: envoy}
spec: {controllerName: fleetgate.io/gatewayclass-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {namespace: shop, name: gw}
spec: `+s.gateway+"\n", listener[strings.LastIndex(listener, ":")+1:])+s.manifests)
	env := map[string]string{
		"DATA_DIR": filepath.Join(dir, "data"), "POD": "r1", "ADVERTISE": raft, "XDS_LISTEN": xdsPort,
		"ADMIN_LISTEN": admin,
		"PEER_CERT":    filepath.Join(dir, "peer.crt"), "PEER_KEY": filepath.Join(dir, "peer.key"),
		"PEER_CA":    certs.Peers.CertFile(),
		"PROXY_CERT": filepath.Join(dir, "xds.crt"), "PROXY_KEY": filepath.Join(dir, "xds.key"),
		"PROXY_CA":      certs.Proxies.CertFile(),
		"SEAL_KEY_FILE": filepath.Join(dir, "seal.key"), "CLUSTER": "name=c,dir=" + manifests + ",status-dir=" +
			filepath.Join(dir, "status"), "LOG_LEVEL": "error",
		"LISTEN_ADDRESS": s.listenAddress,
	}
	if err := seal.Create(env["SEAL_KEY_FILE"]); err != nil {
		t.Fatal(err)
	}
	cfg, err := replica.LoadConfig(nil, func(name string) (string, bool) {
		v, ok := env[strings.TrimPrefix(name, "FLEETGATE_")]
		return v, ok
	}, "")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- replica.Run(ctx, cfg) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Errorf("the replica ended: %v", err)
		}
	})
	await(t, "a replica", "http://"+admin+"/readyz", http.StatusOK)
}

// startIssuer issues certificates like a replica. The API server behind it accepts one token.
func startIssuer(t *testing.T, dir string) string {
	t.Helper()
	authority, err := pki.OpenAuthority(filepath.Join(dir, "proxies-ca.crt"), filepath.Join(dir, "proxies-ca.key"))
	if err != nil {
		t.Fatal(err)
	}
	source, err := pki.Load(filepath.Join(dir, "xds.crt"), filepath.Join(dir, "xds.key"), authority.CertFile())
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewUnstartedServer(&enroll.Server{Sign: authority.Sign, Now: time.Now,
		Log: slog.New(slog.DiscardHandler),
		Review: func(_ context.Context, cluster, token string) (enroll.Pod, error) {
			if cluster != "c" || token != "good" {
				return enroll.Pod{}, enroll.ErrDenied
			}
			return enroll.Pod{Namespace: "shop", ServiceAccount: "gw-envoy", UID: "u1", Gateway: "gw"}, nil
		},
		Gateway: func(string, string, string) (string, bool) { return "gw", true },
	})
	server.TLS = enroll.TLS(source.ServerConfig())
	server.StartTLS()
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func read(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func write(t *testing.T, file, content string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

// codeOf returns the status code of a response, 0 = no response.
func codeOf(url string) int {
	resp, err := (&http.Client{Timeout: 30 * time.Second}).Get(url)
	if err != nil {
		return 0
	}
	defer func() { _ = resp.Body.Close() }()
	return resp.StatusCode
}

func await(t *testing.T, what, url string, want int) {
	t.Helper()
	eventually(t, what+" at "+url, func() bool { return codeOf(url) == want })
}

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !ok(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("never: %s", what)
		}
	}
}
