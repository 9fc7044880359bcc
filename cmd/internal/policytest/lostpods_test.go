package policytest

import (
	"bytes"
	"context"
	"crypto/tls"
	"flag"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/xds"
)

var (
	lostSeed   = flag.Uint64("lost.seed", 1, "chooses the steps of TestRandomLostPods")
	lostRounds = flag.Int("lost.rounds", 6, "how many pods TestRandomLostPods loses")
)

// heldBody is the size of the largest body that Envoy can send again without retry.
const heldBody = 256 << 10

var inFirstZone = options{bootstrap: func(_ *rig, b *xds.BootstrapConfig) { b.Zone, b.SameKernel = "z0", true }}

// mortalPod serves HTTP/1.1 and HTTP/2 on one port with TLS and on one without. It holds each request that names it in
// X-Hold until it is released or killed.
type mortalPod struct {
	name          string
	plain, secure int
	server        *http.Server
	listeners     []*losableListener
	held, release chan struct{}
}

// lostPods is a rig in which all backends consist of the same two pods.
type lostPods struct {
	*rig
	*rand.Rand
	certificate tls.Certificate
	pods        [2]*mortalPod
	targets     []lostTarget
	sent        int

	receivedMu sync.Mutex
	received   map[string]int // by X-Id
}

// lostTarget is one combination of a route and a backend.
type lostTarget struct {
	name      string // its host is NAME.example
	port      int
	tls       bool
	grpc      bool
	stream    bool // Envoy forwards the connection, and does not know the requests
	noRetries bool
}

func (w *lostPods) newPod(t *testing.T, name string) *mortalPod {
	p := &mortalPod{name: name, plain: freeport.Take(t), secure: freeport.Take(t), held: make(chan struct{}),
		release: make(chan struct{})}
	p.server = &http.Server{ErrorLog: log.New(io.Discard, "", 0), Protocols: new(http.Protocols),
		Handler: http.HandlerFunc(func(out http.ResponseWriter, req *http.Request) { w.serve(p, out, req) })}
	p.server.Protocols.SetHTTP1(true)
	p.server.Protocols.SetHTTP2(true)
	p.server.Protocols.SetUnencryptedHTTP2(true)
	for _, port := range []int{p.plain, p.secure} {
		losable := listenLosably(t, port)
		p.listeners = append(p.listeners, losable)
		var lis net.Listener = losable
		if port == p.secure {
			lis = tls.NewListener(lis, &tls.Config{Certificates: []tls.Certificate{w.certificate},
				NextProtos: []string{"h2", "http/1.1"}})
		}
		go p.server.Serve(lis)
	}
	t.Cleanup(func() { p.server.Close() })
	return p
}

func (w *lostPods) serve(p *mortalPod, out http.ResponseWriter, req *http.Request) {
	if serveInRole(out, req) || servePaced(out, req) {
		return
	}
	w.receivedMu.Lock()
	w.received[req.Header.Get("X-Id")]++
	w.receivedMu.Unlock()
	size, _ := io.Copy(io.Discard, req.Body)
	if req.Header.Get("X-Hold") == p.name {
		p.held <- struct{}{}
		<-p.release
	}
	out.Header().Set("X-Answer", fmt.Sprintf("%s %d%s", p.name, size, req.Header.Get("X-Envoy-Retry-On")))
}

// lostBackends are the fields of a rule for each kind of backend.
var lostBackends = []struct{ name, fields string }{
	{"plain", "backendRefs: [{name: plain, port: 80}]"},
	{"h2c", "backendRefs: [{name: h2c, port: 80}]"},
	{"secure", "backendRefs: [{name: secure, port: 80}]"},
	{"hashed", "backendRefs: [{name: hashed, port: 80}]"},
	{"sticky", "backendRefs: [{name: plain, port: 80}], sessionPersistence: {type: Cookie, cookie: {name: s}}"},
	{"pods", "backendRefs: [{group: gateway.networking.x-k8s.io, kind: XBackend, name: pods}]"},
	{"near", "backendRefs: [{name: near, port: 80}]"}, // Envoy prefers the first pod.
	{"import", "backendRefs: [" + importedPlain + "]"},
	{"mixed", "backendRefs: [" + importedPlain + ", {name: plain, port: 80, filters: [{type: RequestMirror, " +
		"requestMirror: {backendRef: {name: web, port: 80}}}]}]"},
}

const importedPlain = "{group: multicluster.x-k8s.io, kind: ServiceImport, name: plain, port: 80}"

const lostServices = `---
{apiVersion: v1, kind: Service, metadata: {name: plain}, spec: {ports: [{port: 80}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: near}, spec: {ports: [{port: 80}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: pickers}, spec: {ports: [{port: 80}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: hashed}, spec: {ports: [{port: 80}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: secure}, spec: {ports: [{port: 80}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: h2c}, spec: {ports: [{port: 80, appProtocol: kubernetes.io/h2c}]}}
---
{apiVersion: multicluster.x-k8s.io/v1beta1, kind: ServiceExport, metadata: {name: plain}}
---
apiVersion: gateway.networking.x-k8s.io/v1alpha1
kind: XBackend
metadata: {name: pods}
spec: {type: EndpointSelector, port: {number: 80}, endpointSelector: {matchLabels: {app: a}}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: {name: secure}
spec:
  targetRefs: [{group: "", kind: Service, name: secure}]
  validation: {hostname: a.example, caCertificateRefs: [{group: "", kind: ConfigMap, name: a}]}
`

// endpoints returns the EndpointSlices of all backends.
func (w *lostPods) endpoints() (out string) {
	for i, p := range w.pods {
		for _, backend := range []string{"plain", "hashed", "secure", "h2c", "pods", "near", "pool", "pickers"} {
			label, port, hints := "kubernetes.io/service-name", p.plain, "null"
			switch backend {
			case "secure", "pickers":
				port = p.secure
			case "pods":
				label = "fleetgate.io/xbackend"
			case "pool":
				label = "fleetgate.io/inferencepool"
			case "near":
				hints = fmt.Sprintf("{forZones: [{name: z%d}]}", i)
			}
			out += fmt.Sprintf("---\n{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4, "+
				"metadata: {name: %[1]s-%[2]d, labels: {%[3]s: %[1]s}}, ports: [{port: %[4]d}], "+
				"endpoints: [{addresses: [127.0.0.1], hints: %[5]s}]}\n", backend, i, label, port, hints)
		}
	}
	return out
}

// addRoute adds a target, and returns its route.
func (w *lostPods) addRoute(kind, listener, rule string, target lostTarget) string {
	w.targets = append(w.targets, target)
	hostnames := "hostnames: [" + target.name + ".example], "
	if kind == "TCPRoute" {
		hostnames = ""
	}
	return fmt.Sprintf("---\n{apiVersion: gateway.networking.k8s.io/v1, kind: %s, metadata: {name: %s}, "+
		"spec: {parentRefs: [{name: edge, sectionName: %s}], %srules: [{%s}]}}\n", kind, target.name, listener,
		hostnames, rule)
}

// routes returns the Gateway and a route of each kind for each kind of backend that it can have.
func (w *lostPods) routes(t *testing.T) (out string) {
	listeners := httpListener
	stream := func(kind, name, listener, rule string) {
		port := freeport.Take(t)
		listeners += fmt.Sprintf(", {name: %s, port: %d, %s}", name, port, listener)
		out += w.addRoute(kind, name, rule, lostTarget{name: name, port: port, stream: true, tls: kind == "TLSRoute"})
	}
	for _, b := range lostBackends {
		out += w.addRoute("HTTPRoute", "http", b.fields, lostTarget{name: b.name}) +
			w.addRoute("HTTPRoute", "http", b.fields+", retry: {codes: [502]}", lostTarget{name: "retry-" + b.name}) +
			w.addRoute("HTTPRoute", "http", b.fields+", retry: {attempts: 0}",
				lostTarget{name: "never-" + b.name, noRetries: true}) +
			w.addRoute("GRPCRoute", "http", b.fields, lostTarget{name: "grpc-" + b.name, grpc: true}) +
			w.addRoute("GRPCRoute", "http", b.fields, lostTarget{name: "policy-" + b.name, grpc: true}) +
			tuning("policy-"+b.name, "GRPCRoute/policy-"+b.name, "retry: {}, timeouts: {request: 1h}")
		switch b.name {
		case "secure":
			stream("TLSRoute", "passthrough", "protocol: TLS, tls: {mode: Passthrough}", b.fields)
		case "plain", "hashed", "pods", "import":
			stream("TCPRoute", "tcp-"+b.name, "protocol: TCP", b.fields)
			stream("TLSRoute", "tls-"+b.name, "protocol: TLS, tls: {mode: Terminate, certificateRefs: [{name: a}]}",
				b.fields)
		}
	}
	out += poolWith("pool", "picker", "FailClose") + startProcessor(t, pickerMock{}.pick, true).service("picker") +
		w.addRoute("HTTPRoute", "http", toPool("pool"), lostTarget{name: "pool"})
	return out + fleetWith("") + edgeWith(listeners, "")
}

// lostCall is one request, and what became of it.
type lostCall struct {
	lostTarget
	*http.Request
	size   int
	status int
	answer string // of a pod: its name, and the size of the body that it has read
	cookie string

	began, ended time.Time
	timedOut     bool
}

func (c *lostCall) String() string {
	return fmt.Sprintf("%s to %s with %d bytes (status %d, %q)", c.Method, c.name, c.size, c.status, c.answer)
}

func (c *lostCall) safe() bool { return slices.Contains([]string{"GET", "HEAD", "OPTIONS"}, c.Method) }

func (c *lostCall) answeredBy(p *mortalPod) bool {
	return c.status == http.StatusOK && c.answer == fmt.Sprint(p.name, " ", c.size)
}

func (w *lostPods) newCall(target lostTarget, method string) *lostCall {
	if target.grpc {
		method = "POST"
	}
	size := 0
	if method[0] == 'P' {
		size = w.IntN(heldBody >> w.IntN(8))
	}
	if target.name == "as-firewall" { // It refuses large bodies.
		size /= 8
	}
	return w.newCallOfSize(target, method, size)
}

func (w *lostPods) newCallOfSize(target lostTarget, method string, size int) *lostCall {
	c := &lostCall{lostTarget: target, size: size}
	w.sent++
	c.Request = w.request(method+" "+target.name+".example/a.B/C", string(bytes.Repeat([]byte("x"), c.size)),
		fmt.Sprint("X-Id: ", w.sent))
	if target.grpc {
		c.Header.Set("Content-Type", "application/grpc")
	}
	if target.stream {
		c.URL.Host = fmt.Sprint("127.0.0.1:", target.port)
	}
	if target.tls {
		c.URL.Scheme = "https"
	}
	return c
}

// newClient returns a client without connections, so that it retries nothing itself.
func (c *lostCall) newClient() *http.Transport {
	client := &http.Transport{DisableKeepAlives: true, ResponseHeaderTimeout: patience, Protocols: new(http.Protocols),
		TLSClientConfig: &tls.Config{ServerName: c.Host, InsecureSkipVerify: true}}
	client.Protocols.SetHTTP1(!c.grpc)
	client.Protocols.SetUnencryptedHTTP2(c.grpc)
	return client
}

func (c *lostCall) send() {
	client := c.newClient()
	c.began = time.Now()
	defer func() { c.ended = time.Now() }()
	defer client.CloseIdleConnections()
	resp, err := client.RoundTrip(c.Request)
	if err != nil {
		c.answer, c.timedOut = err.Error(), os.IsTimeout(err)
		return
	}
	defer resp.Body.Close()
	c.status, c.answer = resp.StatusCode, resp.Header.Get("X-Answer")
	c.cookie, _, _ = strings.Cut(resp.Header.Get("Set-Cookie"), ";")
}

var lostMethods = []string{"GET", "HEAD", "OPTIONS", "POST", "PUT", "PATCH", "DELETE"}

func (w *lostPods) timesReceived(c *lostCall) int {
	w.receivedMu.Lock()
	defer w.receivedMu.Unlock()
	return w.received[c.Header.Get("X-Id")]
}

// targetsOf returns the targets that lead to a pod while both pods work.
func (w *lostPods) targetsOf(p *mortalPod) []lostTarget {
	return slices.DeleteFunc(slices.Clone(w.targets), func(target lostTarget) bool {
		return p != w.pods[0] && strings.HasSuffix(target.name, "near")
	})
}

// reach waits until each target leads to a pod, and returns the cookies of sessions on that pod, by target.
func (w *lostPods) reach(p *mortalPod) map[string]string {
	cookies := map[string]string{}
	for _, target := range w.targetsOf(p) {
		w.until(target.name+" reaches "+p.name, func() bool {
			c := w.newCall(target, "GET")
			c.send()
			cookies[target.name] = c.cookie
			return c.answeredBy(p)
		})
	}
	return cookies
}

// hold makes a pod hold one request of each target. The requests are complete when running is.
func (w *lostPods) hold(p *mortalPod, running *sync.WaitGroup) (held []*lostCall) {
	for _, target := range w.targetsOf(p) {
		method := lostMethods[w.IntN(len(lostMethods))]
		held = append(held, w.holdOne(p, running, func() *lostCall { return w.newCall(target, method) }))
	}
	return held
}

// holdOne sends new requests until a pod holds one, and returns that request.
func (w *lostPods) holdOne(p *mortalPod, running *sync.WaitGroup, newCall func() *lostCall) (held *lostCall) {
	w.until(p.name+" holds a request", func() bool {
		c, done := newCall(), make(chan struct{})
		c.Header.Set("X-Hold", p.name)
		running.Go(func() { c.send(); close(done) })
		select {
		case <-p.held:
			held = c
			return true
		case <-done:
			return false
		}
	})
	return held
}

// lose kills or stops a pod that holds requests, and checks what becomes of these requests.
func (w *lostPods) lose(victim, survivor *mortalPod, killed bool) {
	var running sync.WaitGroup
	held := w.hold(victim, &running)
	if killed {
		victim.server.Close()
		close(victim.release)
	} else {
		victim.server.RegisterOnShutdown(func() { close(victim.release) })
		w.must(victim.server.Shutdown(context.Background()))
	}
	running.Wait()
	w.checkHeld(held, victim, survivor, killed)
}

// checkHeld checks the requests that a pod held at its end, and waits until Envoy has no connection to it.
func (w *lostPods) checkHeld(held []*lostCall, victim, survivor *mortalPod, killed bool) {
	for _, c := range held {
		switch n := w.timesReceived(c); {
		case !killed && !c.answeredBy(victim):
			w.t.Errorf("a pod that stops in order loses %v", c)
		case killed && c.safe() && !c.stream && !c.noRetries:
			if !c.answeredBy(survivor) {
				w.t.Errorf("a killed pod loses %v, which has no effect", c)
			}
		case n != 1:
			w.t.Errorf("pods have received %v %d times", c, n)
		}
	}
	// Envoy cannot know whether a pod has read what Envoy writes to a connection in the moment in which it closes.
	open := regexp.MustCompile(fmt.Sprintf(`:(%d|%d)::cx_active::[1-9]`, victim.plain, victim.secure))
	w.until("Envoy has seen the connections close", func() bool { return !open.MatchString(w.adminPage("/clusters")) })
}

// allSucceed sends each method to each target, and calls meanwhile. Every request must arrive once.
func (w *lostPods) allSucceed(cookies map[string]string, meanwhile func()) {
	var calls []*lostCall
	for _, target := range w.targets {
		for _, method := range lostMethods {
			if !target.noRetries {
				calls = append(calls, w.newCall(target, method))
			}
		}
	}
	w.Shuffle(len(calls), func(i, j int) { calls[i], calls[j] = calls[j], calls[i] })
	var clients sync.WaitGroup
	for part := range slices.Chunk(calls, len(calls)/8) {
		clients.Go(func() {
			for _, c := range part {
				c.Header.Set("Cookie", cookies[c.name])
				c.send()
			}
		})
	}
	meanwhile()
	clients.Wait()
	for _, c := range calls {
		if n := w.timesReceived(c); n != 1 || !c.answeredBy(w.pods[0]) && !c.answeredBy(w.pods[1]) {
			w.t.Errorf("beside a lost pod, pods have received %v %d times", c, n)
		}
	}
}

// TestRandomLostPods kills, stops and replaces one of two pods, for every kind of route, backend and method. No request
// fails unless the pod has received it, and no request that may have had an effect arrives twice. After every sixth
// pod, clients and pods exchange bodies slowly, and then a node is lost.
func TestRandomLostPods(t *testing.T) {
	t.Parallel()
	certificate, secret := selfSigned(t, "a")
	w := &lostPods{Rand: rand.New(rand.NewPCG(*lostSeed, 0)), certificate: certificate, received: map[string]int{}}
	w.pods = [2]*mortalPod{w.newPod(t, "a"), w.newPod(t, "b")}
	w.rig = start(t, secret+lostServices+w.endpoints()+w.routes(t)+routesWithRoles(t)+
		tuning("hashed", "Service/hashed", hashBy("X-Id")), inFirstZone)
	for round := 0; round < *lostRounds && !t.Failed(); round++ {
		i, killed, replacedAtOnce := w.IntN(2), round%3 != 1, round%3 == 2 || w.IntN(2) == 0 && round > 2
		w.reach(w.pods[1-i])
		cookies := w.reach(w.pods[i])
		w.lose(w.pods[i], w.pods[1-i], killed)
		replace := func() {
			w.pods[i] = w.newPod(t, fmt.Sprint("p", w.sent))
			w.apply(w.endpoints())
		}
		if replacedAtOnce {
			w.allSucceed(cookies, replace)
		} else {
			w.allSucceed(cookies, func() {})
			replace()
		}
		if round%6 == 5 {
			w.exchangeAtAnyPace()
			i = w.IntN(2)
			w.loseNode(w.pods[i], w.pods[1-i])
			replace()
		}
	}
}

// TestRetriesHoldBodiesUpToTheLimit: without retry, Envoy can send heldBody again, and no more. The requests are GETs
// that a pod has read, because a refusal may come before Envoy has read the whole body.
func TestRetriesHoldBodiesUpToTheLimit(t *testing.T) {
	t.Parallel()
	certificate, secret := selfSigned(t, "a")
	w := &lostPods{certificate: certificate, received: map[string]int{}}
	victim, survivor, target := w.newPod(t, "a"), w.newPod(t, "b"), lostTarget{name: "plain"}
	w.pods = [2]*mortalPod{victim, survivor}
	w.rig = start(t, secret+lostServices+w.endpoints()+w.addRoute("HTTPRoute", "http", lostBackends[0].fields, target)+
		fleetWith("")+edgeWith(httpListener, ""))
	w.reach(survivor)
	var running sync.WaitGroup
	fits := w.holdOne(victim, &running, func() *lostCall { return w.newCallOfSize(target, "GET", heldBody) })
	exceeds := w.holdOne(victim, &running, func() *lostCall { return w.newCallOfSize(target, "GET", heldBody+1) })
	victim.server.Close()
	close(victim.release)
	running.Wait()
	if !fits.answeredBy(survivor) {
		t.Errorf("a killed pod loses %v", fits)
	}
	refused := exceeds.status == http.StatusServiceUnavailable || exceeds.status == http.StatusInsufficientStorage
	if n := w.timesReceived(exceeds); n != 1 || !refused {
		t.Errorf("pods have received %v %d times", exceeds, n)
	}
}

// TestADeadPodNearbyIsAvoided by connections, by the retries of a Gateway, and by auth checks.
func TestADeadPodNearbyIsAvoided(t *testing.T) {
	t.Parallel()
	near, far, port := &testPod{name: "near", port: freeport.Take(t)}, newPod(t, "far"), freeport.Take(t)
	near.hints, far.hints = "{forZones: [{name: z0}]}", "{forZones: [{name: z1}]}"
	r := start(t, podService("auth", near, far)+withTCPRoute(port, "auth")+routeToService("a", "auth")+
		protected("b", askAuth)+tuning("edge", "Gateway/edge", "retry: {}"), inFirstZone)
	r.answers("200", "POST a.example/")
	r.answers("200", "POST b.example/")
	r.apply(tuning("edge", "Gateway/edge", "retry: {safeMethodsOnly: true}"))
	r.workerIsCurrent()
	r.answers("200", "POST a.example/")
	r.reachesPodsByTCP("far", port)
}

// TestEachServiceThatMayHaveHintsLeavesItsZone checks that retries can leave the zone for such a Service. Other
// Services avoid the cost of that.
func TestEachServiceThatMayHaveHintsLeavesItsZone(t *testing.T) {
	t.Parallel()
	near, far := &testPod{name: "near", port: freeport.Take(t)}, newPod(t, "far")
	near.hints, far.hints = "{forZones: [{name: z0}]}", "{forZones: [{name: z1}]}"
	const selects = "\nspec: {selector: {app: a}, "
	services, manifests := map[string]string{"own-slices": "}\nspec: {",
		"field": "}" + selects + "trafficDistribution: PreferSameZone, ",
		"mode":  ", annotations: {service.kubernetes.io/topology-mode: Auto}}" + selects,
		"hints": ", annotations: {service.kubernetes.io/topology-aware-hints: auto}}" + selects}, ""
	for name, asks := range services {
		manifests += strings.Replace(podService(name, near, far), "}\nspec: {", asks, 1) + routeToService(name, name)
	}
	r := start(t, manifests, inFirstZone)
	for name := range services {
		r.answers("200", "POST "+name+".example/")
	}
}

// TestARecoveredBackendServesAtOnce: its share must not stay with a backend that rejects connections.
func TestARecoveredBackendServesAtOnce(t *testing.T) {
	t.Parallel()
	port, backend := freeport.Take(t), freeport.Take(t)
	r := start(t, serviceAt("db", backend)+podService("empty")+withTCPRoute(port, "db", "empty"))
	r.until("connections have failed", func() bool {
		failed := regexp.MustCompile(fmt.Sprintf(`:%d::cx_connect_fail::\d\d`, backend))
		return !greets("127.0.0.1", port) && failed.MatchString(r.adminPage("/clusters"))
	})
	lis, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", backend))
	r.must(err)
	defer lis.Close()
	go func() {
		if c, err := lis.Accept(); err == nil {
			fmt.Fprintln(c, "hello")
			c.Close()
		}
	}()
	for range 2 {
		if greets("127.0.0.1", port) {
			return
		}
	}
	t.Error("the backend gets neither of two connections")
}

// TestRetriedConnectionsKeepTheRejectedShare: the Gateway API requires that the share of an invalid backend, or of one
// without endpoints, is rejected. A retry must not pass it to another backend, before or after an upgrade.
func TestRetriedConnectionsKeepTheRejectedShare(t *testing.T) {
	t.Parallel()
	const empty = "---\n{apiVersion: v1, kind: Service, metadata: {name: empty}, spec: {ports: [{port: 80}]}}\n"
	port := freeport.Take(t)
	r := start(t, serviceAt("greeter", greeter(t))+empty+withTCPRoute(port, "greeter", "missing"),
		atLevel(format.UnsentRetries-1))
	greeted := func(want int) {
		t.Helper()
		r.until(fmt.Sprint(want, " of 12 connections are greeted"), func() bool {
			n := 0
			for range 12 {
				if greets("127.0.0.1", port) {
					n++
				}
			}
			return n == want
		})
	}
	greeted(6)
	r.commit(r.compiler.SetLevel(format.UnsentRetries))
	r.apply(withTCPRoute(port, "greeter", "missing", "empty"))
	r.listenersAreCurrent()
	greeted(4)
	r.apply(withTCPRoute(port, "empty"))
	greeted(0)
	failures := regexp.MustCompile(`:0::cx_connect_fail::\d+`)
	before := failures.FindString(r.adminPage("/clusters"))
	greeted(0)
	if after := failures.FindString(r.adminPage("/clusters")); after == before {
		t.Errorf("connections to a backend without pods do not count as failures: %q", after)
	}
	r.apply(withTCPRoute(port, "greeter", "empty"))
	greeted(6)
	r.apply(withTCPRoute(port, "greeter", "empty") + tuning("edge", "Gateway/edge", "outlierDetection: {}") +
		tuning("greeter", "Service/greeter", "healthCheck: {type: TCP}") +
		tuning("empty", "Service/empty", "healthCheck: {type: TCP}"))
	greeted(12) // A health check takes the rejecting endpoint out, as it does with any other that fails.
}
