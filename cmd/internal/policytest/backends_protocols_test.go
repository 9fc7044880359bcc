package policytest

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/binary"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/xds"
)

// proxiedListener accepts only connections that begin with a header of the PROXY protocol.
type proxiedListener struct{ net.Listener }

type proxiedConn struct {
	net.Conn
	rest   io.Reader
	client string // the version, and the port of the client
}

func (l proxiedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return &proxiedConn{Conn: conn}, err
}

func (c *proxiedConn) Read(b []byte) (int, error) {
	if c.rest != nil {
		return c.rest.Read(b)
	}
	in := bufio.NewReader(c.Conn)
	switch head, _ := in.Peek(16); {
	case strings.HasPrefix(string(head), "PROXY TCP4"):
		line, _ := in.ReadString('\n')
		c.client = "V1:" + strings.Fields(line)[4]
	case len(head) == 16 && strings.HasPrefix(string(head), "\r\n\r\n\x00\r\nQUIT\n"):
		header := make([]byte, 16+binary.BigEndian.Uint16(head[14:]))
		io.ReadFull(in, header)
		if len(header) >= 28 { // health checks have no addresses
			c.client = fmt.Sprint("V2:", binary.BigEndian.Uint16(header[24:]))
		}
	default:
		return 0, io.ErrUnexpectedEOF
	}
	c.rest = in
	return in.Read(b)
}

// proxiedService returns a Service whose backend requires the PROXY protocol, and answers with what that has told it.
func proxiedService(t *testing.T, name string, secure bool, checks *atomic.Int32) string {
	type connKey struct{}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path == "/healthz" {
			checks.Add(1)
		}
		fmt.Fprintf(w, "client=%s.", req.Context().Value(connKey{}).(*proxiedConn).client)
	}))
	server.Listener, server.Config.ErrorLog = proxiedListener{server.Listener}, log.New(io.Discard, "", 0)
	server.Config.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		if outer, ok := c.(*tls.Conn); ok {
			c = outer.NetConn()
		}
		return context.WithValue(ctx, connKey{}, c)
	}
	t.Cleanup(func() { server.CloseClientConnections(); server.Close() })
	out := serviceAt(name, server.Listener.Addr().(*net.TCPAddr).Port)
	if !secure {
		server.Start()
		return out
	}
	server.StartTLS()
	return out + fmt.Sprintf(`---
apiVersion: v1
kind: ConfigMap
metadata: {name: %[1]s}
data: {ca.crt: %[2]q}
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: {name: %[1]s}
spec:
  targetRefs: [{group: "", kind: Service, name: %[1]s}]
  validation: {hostname: example.com, caCertificateRefs: [{group: "", kind: ConfigMap, name: %[1]s}]}
`, name, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
}

// withTCPRoute returns the Gateway with a further listener, and a TCPRoute from there to port 80 of Services.
func withTCPRoute(port int, services ...string) string {
	return fmt.Sprintf(`---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge}
spec:
  gatewayClassName: envoy
  listeners: [{name: http, port: $PORT, protocol: HTTP}, {name: tcp, port: %d, protocol: TCP}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: TCPRoute
metadata: {name: tcp}
spec: {parentRefs: [{name: edge, sectionName: tcp}], rules: [{backendRefs: [{name: %s, port: 80}]}]}
`, port, strings.Join(services, ", port: 80}, {name: "))
}

// rawClient is one connection that sends requests.
type rawClient struct {
	net.Conn
	in *bufio.Reader
}

func (r *rig) rawClient(port int) rawClient {
	conn, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
	r.must(err)
	r.t.Cleanup(func() { conn.Close() })
	return rawClient{conn, bufio.NewReader(conn)}
}

// get returns the body of the answer, or an error as text.
func (c rawClient) get(host string) string {
	fmt.Fprintf(c, "GET / HTTP/1.1\r\nHost: %s\r\n\r\n", host)
	resp, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return err.Error()
	}
	body, _ := io.ReadAll(resp.Body)
	return string(body)
}

func (c rawClient) as(version string) string {
	return fmt.Sprintf("client=%s:%d.", version, c.LocalAddr().(*net.TCPAddr).Port)
}

// reachesPodsByTCP is like reachesPods, with a new connection for each request. Clients do not notice a pod that
// refuses connections, so the name "dead" stands for Envoy's failed attempts.
func (r *rig) reachesPodsByTCP(want string, port int) {
	r.t.Helper()
	const failures = "^cluster.*upstream_cx_connect_fail"
	r.until("connections reach "+want, func() bool {
		before := r.statSum(failures)
		pods := podsOf(func(int) *http.Request {
			req := r.request("GET any/", "")
			req.URL.Host, req.Close = fmt.Sprint("127.0.0.1:", port), true
			return req
		})
		if r.statSum(failures) > before {
			pods["dead"]++
		}
		return want == podNames(pods)
	})
}

func TestProxyProtocolToBackends(t *testing.T) {
	t.Parallel()
	var plainChecks, secureChecks atomic.Int32
	port, check := freeport.Take(t), ", healthCheck: {type: HTTP, path: /healthz}"
	r := start(t, proxiedService(t, "one", false, &plainChecks)+routeToService("one", "one")+
		proxiedService(t, "two", true, &secureChecks)+routeToService("two", "two")+
		podService("app", newPod(t, "a"))+routeToService("app", "app")+withTCPRoute(port, "one", "app"))
	r.answers("503", "POST two.example/")

	r.apply(tuning("edge", "Gateway/edge", "proxyProtocol: V2"+check) + tuning("one", "Service/one", "proxyProtocol: V1") +
		tuning("app", "Service/app", "proxyProtocol: None"))
	r.becomes("200|client=V2", "GET two.example/")
	r.becomes("200|client=V1", "GET one.example/")
	r.answers("200|pod=a", "GET app.example/")
	clients := []rawClient{r.rawClient(r.port), r.rawClient(r.port)}
	for _, c := range append(clients, clients...) {
		for host, version := range map[string]string{"one.example": "V1", "two.example": "V2"} {
			if got := c.get(host); got != c.as(version) {
				t.Errorf("%s: want %s, got %s", host, c.as(version), got)
			}
		}
	}
	r.until("health checks arrive", func() bool { return plainChecks.Load() > 0 && secureChecks.Load() > 0 })

	r.until("a stream has the header", func() bool { c := r.rawClient(port); return c.get("any") == c.as("V1") })
	r.until("its other backend has none", func() bool { return r.rawClient(port).get("any") == "pod=a" })
}

func TestBackendSettingsOfStreams(t *testing.T) {
	t.Parallel()
	a, b, port := newPod(t, "a"), newPod(t, "b"), freeport.Take(t)
	r := start(t, podService("app", a, b, &testPod{name: "dead", port: freeport.Take(t), hints: "null"})+
		withTCPRoute(port, "app"))
	r.reachesPodsByTCP("a b dead", port)
	var open rawClient
	r.until("a connection is open", func() bool { open = r.rawClient(port); return open.get("any") == "pod=b" })

	r.apply(tuning("app", "Service/app", "healthCheck: {type: TCP}, connectionIdleTimeout: 1s, "+
		"loadBalancing: {type: ConsistentHash, by: {type: Address}}"))
	r.reachesPodsByTCP("a b", port)
	b.sick.Store(true)
	r.apply(tuning("app", "Service/app/http", "healthCheck: {type: HTTP, path: /healthz, interval: 1s}, "+
		"loadBalancing: {type: LeastRequest}"))
	r.reachesPodsByTCP("a", port)
	r.apply(tuning("app", "Service/app", "healthCheck: {type: TCP}, circuitBreaker: {maxConnections: 1}"))
	r.until("a further connection is closed", func() bool { return !strings.Contains(r.rawClient(port).get("a"), "pod") })
	r.apply(tuning("app", "Service/app", "healthCheck: {type: GRPC}")) // all fail it
	r.reachesPodsByTCP("a b dead", port)
	if got := open.get("any"); got != "pod=b" {
		t.Errorf("a change of the settings has closed a connection: %s", got)
	}
}

func TestHealthChecksOverGRPC(t *testing.T) {
	t.Parallel()
	var pods []*testPod
	for name, status := range map[string]healthv1.HealthCheckResponse_ServingStatus{
		"up": healthv1.HealthCheckResponse_SERVING, "down": healthv1.HealthCheckResponse_NOT_SERVING} {
		lis, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		server, checker := grpc.NewServer(), health.NewServer()
		checker.SetServingStatus("orders", status)
		healthv1.RegisterHealthServer(server, checker)
		go server.Serve(lis)
		t.Cleanup(server.Stop)
		pods = append(pods, &testPod{name: name, port: lis.Addr().(*net.TCPAddr).Port, hints: "null"})
	}
	r := start(t, podService("app", pods...)+strings.Replace(routeToService("rpc", "app"), "HTTPRoute", "GRPCRoute", 1)+
		route("plain"))
	conn, err := grpc.NewClient(fmt.Sprint("127.0.0.1:", r.port), grpc.WithAuthority("rpc.example"),
		grpc.WithTransportCredentials(insecure.NewCredentials()))
	r.must(err)
	defer conn.Close()
	allServe := func() bool {
		for range 40 {
			got, _ := healthv1.NewHealthClient(conn).Check(t.Context(), &healthv1.HealthCheckRequest{Service: "orders"})
			if got.GetStatus() != healthv1.HealthCheckResponse_SERVING {
				return false
			}
		}
		return true
	}
	r.until("calls reach the endpoint that is down", func() bool { return !allServe() })
	r.apply(tuning("check", "GRPCRoute/rpc", "healthCheck: {type: GRPC, service: orders, interval: 1s}") +
		tuning("edge", "Gateway/edge", "healthCheck: {type: GRPC}")) // a backend of HTTP/1 gets a TCP check
	r.until("calls avoid it", allServe)
	r.answers("200", "GET plain.example/")
}

func TestTrafficDistribution(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, zone, node, byZone, byNode string }{
		{"on a node with an endpoint", "east", "n1", "a b", "a"},
		{"on another node", "east", "n9", "a b", "a b"},
		{"in a zone without endpoints", "north", "n9", "a b c", "a b c"},
		{"nowhere", "", "", "a b c", "a b c"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			pods, port := []*testPod{newPod(t, "a"), newPod(t, "b"), newPod(t, "c")}, freeport.Take(t)
			hinted := func(withNodes bool) string {
				for i, zone := range []string{"east", "east", "west"} {
					pods[i].hints = fmt.Sprintf("{forZones: [{name: %s}]}", zone)
					if withNodes {
						pods[i].hints = fmt.Sprintf("{forZones: [{name: %s}], forNodes: [{name: n%d}]}", zone, i+1)
					}
				}
				return podService("app", pods...)
			}
			r := start(t, hinted(false)+routeToService("app", "app")+withTCPRoute(port, "app")+`---
apiVersion: multicluster.x-k8s.io/v1beta1
kind: ServiceExport
metadata: {name: app}
`+routeToService("import", "app, group: multicluster.x-k8s.io, kind: ServiceImport"),
				options{bootstrap: func(_ *rig, b *xds.BootstrapConfig) { b.Zone, b.Node = c.zone, c.node }})
			reaches := func(want string) {
				t.Helper()
				r.reachesPods(want, "app.example/")
				r.reachesPods(want, "import.example/")
				r.reachesPodsByTCP(want, port)
			}
			reaches(c.byZone)
			r.apply(hinted(true))
			reaches(c.byNode)
			if c.node != "n1" {
				return
			}

			pods[2].hints = "null" // hints count only if all endpoints have them
			r.apply(podService("app", pods...))
			reaches("a b c")

			pods[0].sick.Store(true)
			pods[1].sick.Store(true)
			r.apply(hinted(true) +
				tuning("check", "Service/app", "healthCheck: {type: HTTP, path: /healthz, interval: 1s}"))
			r.reachesPods("c", "app.example/")
			r.reachesPodsByTCP("c", port)
		})
	}
}
