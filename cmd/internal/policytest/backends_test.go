package policytest

import (
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/fleetgate/fleetgate/cluster/member/manifest"
	"github.com/fleetgate/fleetgate/translate/record"
)

// testPod is an endpoint that answers with its name. /hold waits until the client leaves.
type testPod struct {
	name         string
	port         int
	hints        string       // of its endpoint, in YAML
	sick, broken atomic.Bool  // it fails /healthz, or everything else
	held         atomic.Int32 // requests in progress
	connections  atomic.Int32 // that are open
}

func newPod(t *testing.T, name string) *testPod {
	p := &testPod{name: name, hints: "null"}
	server := httptest.NewUnstartedServer(p)
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		p.connections.Add(map[http.ConnState]int32{http.StateNew: 1, http.StateClosed: -1}[state])
	}
	server.Start()
	t.Cleanup(func() { server.CloseClientConnections(); server.Close() })
	p.port = server.Listener.Addr().(*net.TCPAddr).Port
	return p
}

func (p *testPod) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	switch {
	case req.URL.Path == "/healthz":
		if p.sick.Load() || req.Host != "app.shop" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	case req.URL.Path == "/hold":
		p.held.Add(1)
		defer p.held.Add(-1)
		<-req.Context().Done()
	case req.URL.Path == "/abort":
		panic(http.ErrAbortHandler)
	case p.broken.Load():
		w.WriteHeader(http.StatusInternalServerError)
	}
	fmt.Fprintf(w, "pod=%s", p.name)
}

// podService returns a Service with port 80, named http, and a slice for each pod.
func podService(name string, pods ...*testPod) string {
	out := "---\napiVersion: v1\nkind: Service\nmetadata: {name: " + name + "}\n" +
		"spec: {ports: [{name: http, port: 80}]}\n"
	for _, p := range pods {
		out += fmt.Sprintf(`---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: %[1]s-%[2]s, labels: {kubernetes.io/service-name: %[1]s}}
addressType: IPv4
ports: [{name: http, port: %[3]d}]
endpoints: [{addresses: [127.0.0.1], hints: %[4]s}]
`, name, p.name, p.port, p.hints)
	}
	return out
}

// routeToService returns an HTTPRoute for the host NAME.example, with the rule main.
func routeToService(name, service string) string {
	return strings.Replace(route(name), "backendRefs: [{name: web,", "name: main, backendRefs: [{name: "+service+",", 1)
}

func tuning(name, target, fields string) string { return policy("TrafficPolicy", name, target, fields) }

// podsOf sends 40 requests, and returns how many each pod has answered. It counts other answers under "none".
func podsOf(request func(i int) *http.Request) map[string]int {
	out := map[string]int{}
	for i := range 40 {
		_, name, ok := strings.Cut(send(request(i)), "pod=")
		if !ok {
			name = "none"
		}
		out[name]++
	}
	return out
}

func podNames(counts map[string]int) string {
	return strings.Join(slices.Sorted(maps.Keys(counts)), " ")
}

func (r *rig) podsAt(target string, headers ...string) map[string]int {
	return podsOf(func(int) *http.Request { return r.request("GET "+target, "", headers...) })
}

// reachesPods waits until requests go to exactly these pods, whose names are sorted and separated by spaces.
func (r *rig) reachesPods(want, target string, headers ...string) {
	r.t.Helper()
	r.until(target+" reaches "+want, func() bool { return podNames(r.podsAt(target, headers...)) == want })
}

func TestHealthChecksOverHTTP(t *testing.T) {
	t.Parallel()
	a, b, c := newPod(t, "a"), newPod(t, "b"), newPod(t, "c")
	b.sick.Store(true)
	c.sick.Store(true)
	r := start(t, podService("app", a, b, c)+routeToService("plain", "app"))
	r.reachesPods("a b c", "plain.example/")

	r.apply(routeToService("checked", "app") + tuning("check", "HTTPRoute/checked",
		"healthCheck: {type: HTTP, path: /healthz, interval: 1s, unhealthyThreshold: 1}"))
	r.until("the route is served", func() bool {
		got := send(r.request("GET checked.example/", ""))
		if !matches(got, "404") && !matches(got, "200") {
			t.Fatalf("a new backend fails before its first check:\n%s", got)
		}
		return matches(got, "200")
	})
	r.reachesPods("a", "checked.example/")
	r.reachesPods("a b c", "plain.example/")

	a.sick.Store(true)
	r.reachesPods("a b c", "checked.example/") // if all fail, all are used
	b.sick.Store(false)
	r.reachesPods("b", "checked.example/")
	r.remove("EndpointSlice", "app-b") // although it passes its checks
	r.reachesPods("a c", "checked.example/")
}

// TestUncheckedEndpointsServe: an endpoint whose check hangs holds up neither its own route nor another.
func TestUncheckedEndpointsServe(t *testing.T) {
	t.Parallel()
	a, b := newPod(t, "a"), newPod(t, "b")
	r := start(t, "")
	r.apply(podService("app", a) + routeToService("app", "app") +
		tuning("check", "Service/app", "healthCheck: {type: HTTP, path: /hold, timeout: 200ms}"))
	r.apply(route("other"))
	r.becomes("200", "GET other.example/")
	r.answers("200|pod=a", "GET app.example/")

	r.commit(r.compiler.Apply(r.parse(strings.ReplaceAll(podService("app", b), "app-b", "app-a"))))
	r.until("the new endpoint serves", func() bool {
		got := send(r.request("GET app.example/", ""))
		if !matches(got, "200") {
			t.Fatalf("a request fails before the first check of a new endpoint:\n%s", got)
		}
		return matches(got, "200|pod=b")
	})
}

func TestOutliersAreEjected(t *testing.T) {
	t.Parallel()
	a, b := newPod(t, "a"), newPod(t, "b")
	b.broken.Store(true)
	r := start(t, podService("app", a, b)+routeToService("app", "app")+routeToService("spared", "app")+
		tuning("edge", "Gateway/edge", "outlierDetection: {consecutiveErrors: 2, ejectionTime: 1h}")+
		tuning("spared", "HTTPRoute/spared/main", "outlierDetection: {consecutiveErrors: 0}"))
	r.reachesPods("a", "app.example/")
	for range 3 {
		r.reachesPods("a b", "spared.example/")
	}
	r.remove("TrafficPolicy", "edge")
	r.reachesPods("a b", "app.example/")
}

// TestCircuitBreakers, with the order of the targets: each policy raises the limit by one.
func TestCircuitBreakers(t *testing.T) {
	t.Parallel()
	a := newPod(t, "a")
	r := start(t, podService("app", a)+routeToService("app", "app")+`---
apiVersion: gateway.networking.x-k8s.io/v1alpha1
kind: XBackendTrafficPolicy
metadata: {name: budget}
spec: {targetRefs: [{group: "", kind: Service, name: app}], retryConstraint: {budget: {percent: 33}}}
`)
	for i, target := range []string{"Gateway/edge", "HTTPRoute/app", "HTTPRoute/app/main", "Service/app",
		"Service/app/http"} {
		limit := i + 1
		r.apply(tuning(fmt.Sprint("p", i), target, fmt.Sprintf("circuitBreaker: {maxRequests: %d}", limit)))
		r.until(fmt.Sprint(target, " admits ", limit), func() bool { return r.heldBy(a) == limit })
	}
	if dump := r.adminPage("/config_dump?resource=dynamic_active_clusters"); !strings.Contains(dump, `"value": 33`) {
		t.Errorf("the retry budget is lost:\n%s", dump)
	}
	var b record.Backend
	r.must(record.Unmarshal(r.records[record.Key{Cluster: "c1", Namespace: "shop", Kind: record.KindBackend,
		Name: "app/80/shop:p1/shop:p2:main/auto"}].Cur.Payload, &b))
	got := ""
	for _, p := range b.Policies {
		got += fmt.Sprintf("%s/%s %s; ", p.Policy.Name, p.Section, p.Settings[0].Value)
	}
	if want := "p1/ maxRequests 2; p2/main maxRequests 3; p3/ maxRequests 4; p4/http maxRequests 5; "; got != want {
		t.Errorf("the backend lists %s, want %s", got, want)
	}
}

// heldBy returns how many requests to app.example a pod holds before one is refused with 503, at most 10.
func (r *rig) heldBy(p *testPod) (n int) {
	r.until("no request is in progress", func() bool { return p.held.Load() == 0 })
	for ; n < 10; n++ {
		conn, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", r.port))
		r.must(err)
		defer conn.Close()
		fmt.Fprint(conn, "GET /hold HTTP/1.1\r\nHost: app.example\r\n\r\n")
		var refused atomic.Bool
		go func() {
			line := make([]byte, 12)
			conn.Read(line)
			refused.Store(string(line) == "HTTP/1.1 503")
		}()
		r.until("it is held or refused", func() bool { return refused.Load() || int(p.held.Load()) > n })
		if refused.Load() {
			break
		}
	}
	return n
}

func TestChoiceOfBalancing(t *testing.T) {
	t.Parallel()
	a, b := newPod(t, "a"), newPod(t, "b")
	manifests := podService("app", a, b)
	for name, fields := range map[string]string{
		"turns": "RoundRobin", "random": "Random", "least": "LeastRequest", "slow": "RoundRobin, slowStart: 1s",
		"header":  "ConsistentHash, by: {type: Header, name: X-User}",
		"query":   "ConsistentHash, by: {type: QueryParameter, name: user}",
		"cookie":  "ConsistentHash, by: {type: Cookie, name: user, lifetime: 1h}",
		"address": "ConsistentHash, by: {type: Address}",
	} {
		manifests += routeToService(name, "app") + tuning(name, "HTTPRoute/"+name, "loadBalancing: {type: "+fields+"}")
	}
	r := start(t, manifests)
	if got := r.podsAt("turns.example/"); got["a"] != 20 || got["b"] != 20 {
		t.Errorf("RoundRobin: %v", got)
	}
	r.until("Random is uneven", func() bool { got := r.podsAt("random.example/"); return len(got) == 2 && got["a"] != 20 })
	r.reachesPods("a b", "least.example/")

	for _, host := range []string{"header", "query", "cookie", "address"} {
		as := func(user int) *http.Request {
			return r.request(fmt.Sprintf("GET %s.example/?user=%d", host, user), "", fmt.Sprint("X-User: ", user),
				fmt.Sprint("Cookie: user=", user))
		}
		if got := podsOf(func(int) *http.Request { return as(7) }); len(got) != 1 || got["none"] > 0 {
			t.Errorf("one key by %s: %v", host, got)
		}
		if got := podsOf(as); (podNames(got) == "a b") == (host == "address") {
			t.Errorf("40 users at one address, by %s: %v", host, got)
		}
	}
	r.reachesPods("a b", "header.example/")
	r.answers("200|set-cookie: user=|Max-Age=3600", "GET cookie.example/")
	r.answers("200|!set-cookie", "GET cookie.example/", "Cookie: user=7")

	r.until("a new endpoint gets less than its share", func() bool { // once the others are older than the window
		r.remove("EndpointSlice", "app-b")
		r.reachesPods("a", "slow.example/")
		r.apply(podService("app", b))
		r.becomes("200|pod=b", "GET slow.example/")
		return r.podsAt("slow.example/")["b"] < 10
	})
}

// deafPort returns a loopback port that answers no further connection attempt, because its queue is full.
func deafPort(t *testing.T) int {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { lis.Close() })
	raw, _ := lis.(*net.TCPListener).SyscallConn()
	raw.Control(func(fd uintptr) { err = syscall.Listen(int(fd), 1) })
	for i := 0; i < 2 && err == nil; i++ { // Linux queues one more than it was asked to
		var conn net.Conn
		if conn, err = net.DialTimeout("tcp", lis.Addr().String(), patience); err == nil {
			t.Cleanup(func() { conn.Close() })
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return lis.Addr().(*net.TCPAddr).Port
}

func TestBackendTimeouts(t *testing.T) {
	t.Parallel()
	brief, lasting := newPod(t, "brief"), newPod(t, "lasting")
	r := start(t, serviceAt("deaf", deafPort(t))+routeToService("deaf", "deaf")+
		podService("brief", brief)+routeToService("brief", "brief")+
		podService("lasting", lasting)+routeToService("lasting", "lasting")+
		tuning("deaf", "Service/deaf", "connectTimeout: 50ms")+
		tuning("edge", "Gateway/edge", "connectionIdleTimeout: 1h, tcpKeepalive: {idle: 2h}")+
		tuning("brief", "Service/brief", "connectionIdleTimeout: 100ms"))
	r.answers("503|connection timeout", "GET deaf.example/")
	dump := r.adminPage("/config_dump?resource=dynamic_active_clusters")
	for _, want := range []string{`"connect_timeout": "0.050s"`, `"idle_timeout": "0.100s"`, `"idle_timeout": "3600s"`} {
		if !strings.Contains(dump, want) {
			t.Errorf("Envoy has no cluster with %s", want)
		}
	}
	r.answers("200", "GET lasting.example/")
	r.answers("200", "GET brief.example/")
	r.until("the idle connection is closed", func() bool { return brief.connections.Load() == 0 })
	if n := lasting.connections.Load(); n != 1 {
		t.Errorf("%d connections with an idle timeout of 1h, want 1", n)
	}
	// Linux lists the keepalive timer of a connection as 02, with the remaining hundredths of a second.
	timer := regexp.MustCompile(fmt.Sprintf(`0100007F:%04X 01 \S+ 02:(\S+)`, lasting.port))
	r.until("the first keepalive probe is more than an hour away", func() bool {
		table, err := os.ReadFile("/proc/net/tcp")
		r.must(err)
		found := timer.FindSubmatch(table)
		if found == nil {
			return false
		}
		left, _ := strconv.ParseUint(string(found[1]), 16, 64)
		return left > 3600*100
	})
}

// TestRoutePolicyForAnotherNamespace: the Service's own policy wins, and the route's fills in the rest.
func TestRoutePolicyForAnotherNamespace(t *testing.T) {
	t.Parallel()
	a, b := newPod(t, "a"), newPod(t, "b")
	theirs := func(manifests string) string {
		return strings.ReplaceAll(manifests, "metadata: {", "metadata: {namespace: team, ")
	}
	r := start(t, theirs(podService("app", a, b)+`---
apiVersion: gateway.networking.k8s.io/v1beta1
kind: ReferenceGrant
metadata: {name: shop}
spec: {from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: shop}], to: [{group: "", kind: Service}]}
`)+routeToService("app", "app, namespace: team")+
		tuning("not-a-mirror", "HTTPRoute/app", "loadBalancing: {type: ConsistentHash, by: {type: Address}}"))
	if got := r.podsAt("app.example/"); len(got) != 1 || got["none"] > 0 {
		t.Errorf("with the route's policy: %v", got)
	}
	r.apply(theirs(tuning("own", "Service/app", "loadBalancing: {type: RoundRobin}")))
	r.reachesPods("a b", "app.example/")
}

func TestBackendSettingsCloseNoWebSocket(t *testing.T) {
	t.Parallel()
	r := start(t, route("a"))
	socket, _, err := websocket.DefaultDialer.Dial(fmt.Sprint("ws://127.0.0.1:", r.port),
		http.Header{"Host": {"a.example"}})
	r.must(err)
	defer socket.Close()
	for i, target := range []string{"Gateway/edge", "HTTPRoute/a", "HTTPRoute/a", "Service/web", "Gateway/edge"} {
		r.apply(tuning("p", target, fmt.Sprintf("connectTimeout: %ds, healthCheck: {type: TCP}", 10+i)))
		r.answers("200", "GET a.example/")
		r.must(socket.WriteMessage(websocket.BinaryMessage, []byte("x")))
		_, _, err := socket.ReadMessage()
		r.must(err)
	}

	r.apply(tuning("p", "Gateway/edge/http", "connectTimeout: 1s") + tuning("q", "Service/web", "maxRequestBody: 1"))
	for name, want := range map[string]string{"p": "connectTimeout: no effect on Gateway edge, section http",
		"q": "maxRequestBody: no effect on Service web"} {
		if got := r.conditions("TrafficPolicy", name); !strings.Contains(got, want) {
			t.Errorf("%s: want %s, got\n%s", name, want, got)
		}
	}
}

func TestBadBackendSettingsAreRefused(t *testing.T) {
	t.Parallel()
	for fields, want := range map[string]string{
		"connectTimeout: 0s":                                                     "between 10ms and 2m",
		"connectTimeout: soon":                                                   "connectTimeout",
		"connectionIdleTimeout: 2h":                                              "between 100ms and 1h",
		"tcpKeepalive: {probes: 0}":                                              "probes",
		"healthCheck: {type: HTTP, interval: 10ms}":                              "between 1s and 1h",
		"healthCheck: {type: HTTP, timeout: 1m}":                                 "between 10ms and 1500ms",
		"healthCheck: {type: HTTP, path: 'a b'}":                                 "path",
		"healthCheck: {type: HTTP, statuses: [99]}":                              "statuses",
		"healthCheck: {type: TCP, path: /}":                                      "need type HTTP",
		"outlierDetection: {maxEjectedPercent: 101}":                             "maxEjectedPercent",
		"circuitBreaker: {maxRequests: 0}":                                       "maxRequests",
		"loadBalancing: {type: ConsistentHash}":                                  "needs by",
		"loadBalancing: {type: Random, slowStart: 1m}":                           "slowStart needs",
		"loadBalancing: {type: ConsistentHash, by: {type: Header}}":              "all others need one",
		"loadBalancing: {type: ConsistentHash, by: {type: Cookie, name: 'a;b'}}": "name",
		"proxyProtocol: V3":                                                      "proxyProtocol",
	} {
		file := manifest.Options{Namespace: "shop"}.Parse("test.yaml", []byte(tuning("p", "Service/web", fields)))
		if got := fmt.Sprintf("%+v", file.Problems); !strings.Contains(got, want) {
			t.Errorf("%s: want a problem with %q, got %s", fields, want, got)
		}
	}
}
