// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
)

// This file tries each kind of backend and of server with each fault: see the table of package upstream.

var (
	cellsSeed = flag.Uint64("cells.seed", 1, "chooses the pods and the requests of TestMeasureCells")
	cellsOnly = flag.String("cells.only", "", "a regular expression for the cells that TestMeasureCells runs")
	cellsDead = flag.Int("cells.dead", 2, "the most pods of a remote cluster that fails as a whole and is reached "+
		"directly; a request has three attempts, so more pods can lose some until Envoy has ejected them")
)

type cellFault string

const (
	refusing cellFault = "refuse"
	silent   cellFault = "silent"
	closing  cellFault = "close" // No pod fails, but pods end WebSockets, long responses or connections.
)

// cellShare says which pods of each backend have the fault.
type cellShare string

const (
	onePod        cellShare = "one pod"
	ownPods       cellShare = "the own cluster"
	remoteCluster cellShare = "a remote cluster" // The own cluster has no pods, even if it exports the Service.
)

// cellShape is the part of a cell that its Kubernetes objects show. A status condition can depend only on this part.
type cellShape struct {
	server    string // If it is set, the pods are those of a server that Envoy calls.
	protocol  string
	path      string
	exporting bool // The Gateway's own cluster exports the Service too.
	hashed    bool
	backends  int
}

func (s cellShape) String() string {
	if s.server != "" {
		return "server " + s.server
	}
	return fmt.Sprintf("%s%s, %s%s, %d backends", s.protocol, map[bool]string{true: " hashed"}[s.hashed], s.path,
		map[bool]string{true: " and own pods"}[s.exporting], s.backends)
}

// cell is a route with pods of its own, and a fault of these pods.
type cell struct {
	cellShape
	dice
	fault cellFault
	share cellShare

	name    string
	port    int // of its listener
	pods    []*cellPod
	closing chan struct{} // It is closed when the pods must end their long connections.

	mu                sync.Mutex
	sent, lost, moved int
	slowest           time.Duration
	warned            bool
	example           string // of a lost or moved request
}

func (c *cell) String() string {
	if c.fault == closing {
		return fmt.Sprintf("%v, %s", c.cellShape, c.fault)
	}
	return fmt.Sprintf("%v, %s, %s", c.cellShape, c.fault, c.share)
}

func (c *cell) exists() bool {
	switch {
	case c.fault == closing:
		return c.share == onePod && c.server == ""
	case c.share == ownPods:
		return c.exporting
	}
	return c.share == onePod || c.path != "own pods"
}

// allShapes returns the shapes. The protocol ws is HTTP/1.1 with a port whose appProtocol declares WebSockets.
func allShapes() (out []cellShape) {
	for _, s := range []cellShape{{protocol: "HTTP/1.1"}, {protocol: "HTTP/1.1", hashed: true}, {protocol: "HTTP/2"},
		{protocol: "HTTP/2", hashed: true}, {protocol: "ws"}, {protocol: "TCP"}} {
		for s.backends = 1; s.backends <= 2; s.backends++ {
			for i, path := range []string{"own pods", "direct", "east-west", "direct", "east-west"} {
				s.path, s.exporting = path, i > 2
				out = append(out, s)
			}
		}
	}
	for _, server := range []string{"http-auth", "grpc-auth", "forward", "firewall", "processor", "picker", "limiter"} {
		out = append(out, cellShape{server: server, protocol: "HTTP/1.1", path: "own pods", backends: 1})
	}
	return out
}

// cellsWith returns a new cell with the given fault for each description that wanted accepts.
func cellsWith(fault cellFault, wanted func(string) bool) (out []*cell) {
	for i, shape := range allShapes() {
		for j, share := range []cellShare{onePod, ownPods, remoteCluster} {
			c := &cell{cellShape: shape, fault: fault, share: share, name: fmt.Sprintf("cell%d-%d", i, j),
				dice: dice{rand.New(rand.NewPCG(*cellsSeed, uint64(3*i+j)))}, closing: make(chan struct{})}
			if c.exists() && wanted(c.String()) {
				out = append(out, c)
			}
		}
	}
	return out
}

// The member clusters are the rig's own, two for each path of an import, and one that is drained.
const ownCluster, drainedCluster = "c1", "drained"

var remoteClusters = map[string][]string{"direct": {"near1", "near2"}, "east-west": {"far1", "far2"}}

// drawPods returns the pods of one backend. The first cluster that gets requests has the fault.
func (c *cell) drawPods() (out []*cellPod) {
	clusters := remoteClusters[c.path]
	local := c.share != remoteCluster && (c.exporting || clusters == nil)
	if local {
		clusters = append([]string{ownCluster}, clusters...)
	}
	if c.fault == closing && c.path != "own pods" {
		clusters = append(slices.Clip(clusters), drainedCluster)
	}
	for i, cluster := range clusters {
		n := 1 + c.below(3)
		switch {
		case i > 0:
		case c.server == "limiter": // Envoy knows only the address of its Service, and lets requests pass without it.
			n = 1
		case c.share == onePod:
			n++
		case c.path == "direct" && !local:
			n = 1 + c.below(*cellsDead)
		default:
			n = 1 + c.below(5)
		}
		for j := range n {
			out = append(out, &cellPod{cell: c, cluster: cluster, serves: i == 0 || !local && cluster != drainedCluster,
				fails: c.fault != closing && i == 0 && (c.share != onePod || j == 0)})
		}
	}
	return out
}

// cellRig has the Envoy of the Gateway, and those of two east-west Gateways.
type cellRig struct {
	*poolClusters
	podPort, podCount int
	manifests         map[string]string // by cluster
	listeners         string
	limiter           translate.RateLimitServices
}

// addBackend starts the pods of a Service, and returns a reference to it.
func (w *cellRig) addBackend(t *testing.T, c *cell, name string) string {
	appProtocol := map[string]string{"HTTP/2": ", appProtocol: kubernetes.io/h2c",
		"ws": ", appProtocol: kubernetes.io/ws"}[c.protocol]
	endpoints := map[string]string{}
	if c.exporting {
		endpoints[ownCluster] = ""
	}
	for _, p := range c.drawPods() {
		ip := fmt.Sprintf("127.2.%d.%d", w.podCount/250, 1+w.podCount%250)
		w.podCount, p.service = w.podCount+1, name
		p.start(t, fmt.Sprint(ip, ":", w.podPort))
		c.pods = append(c.pods, p)
		endpoints[p.cluster] += "{addresses: [" + ip + "]}, "
	}
	for cluster, list := range endpoints {
		w.manifests[cluster] += fmt.Sprintf(`---
{apiVersion: v1, kind: Service, metadata: {name: %[1]s}, spec: {selector: {app: a}, ports: [{port: 80%[2]s}]}}
---
{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4, ports: [{port: %[3]d}], endpoints: [%[4]s],
  metadata: {name: %[1]s, labels: {kubernetes.io/service-name: %[1]s}}}
`, name, appProtocol, w.podPort, list)
		if c.path != "own pods" {
			w.manifests[cluster] += "---\n{apiVersion: multicluster.x-k8s.io/v1beta1, kind: ServiceExport, " +
				"metadata: {name: " + name + "}}\n"
		}
	}
	if c.path != "own pods" {
		name += ", group: multicluster.x-k8s.io, kind: ServiceImport"
	}
	return "{name: " + name + ", port: 80}"
}

func (c *cell) kind() string {
	return map[bool]string{false: "HTTPRoute", true: "TCPRoute"}[c.protocol == "TCP"]
}

// addCell starts the pods of a cell, and returns its route with all that the route needs.
func (w *cellRig) addCell(t *testing.T, c *cell) string {
	var refs []string
	for i := range c.backends {
		refs = append(refs, w.addBackend(t, c, fmt.Sprint(c.name, "-", i)))
	}
	if c.server != "" {
		return w.routeWithServer(t, c, refs[0])
	}
	listener := "http"
	if c.protocol == "TCP" {
		listener, c.port = c.name, freeport.Take(t)
		w.listeners += fmt.Sprintf(", {name: %s, port: %d, protocol: TCP}", c.name, c.port)
	}
	out := new(lostPods).addRoute(c.kind(), listener, "backendRefs: ["+strings.Join(refs, ", ")+"]",
		lostTarget{name: c.name})
	if c.hashed {
		out += tuning(c.name, "HTTPRoute/"+c.name, hashBy("X-Key"))
	}
	return out
}

func (w *cellRig) routeWithServer(t *testing.T, c *cell, ref string) string {
	asking := func(fields string) string {
		return routeWithRules(c.name, "{filters: [{type: ExternalAuth, externalAuth: {"+fields+", backendRef: "+ref+
			"}}], "+toWeb+"}")
	}
	switch c.server {
	case "http-auth":
		return asking("protocol: HTTP, http: {}")
	case "grpc-auth":
		return asking("protocol: GRPC, grpc: {}")
	case "forward":
		return protected(c.name, "authentication: {forward: {backendRef: "+ref+"}}")
	case "firewall":
		return protected(c.name, "firewall: {backendRef: "+ref+"}")
	case "processor":
		return strings.Replace(processed(c.name, "request: Headers", toWeb), "{name: processor, port: 80}", ref, 1)
	case "picker":
		return poolWith(c.name, c.name+"-0", "FailClose") + poolPods(c.name, newPod(t, "model").port) +
			routeWithRules(c.name, "{"+toPool(c.name)+"}")
	}
	if err := w.limiter.SetAddresses([]string{fmt.Sprint("grpc://", c.pods[0].Addr())}); err != nil {
		t.Fatal(err)
	}
	return protected(c.name, "rateLimits: [{requests: 1000000, per: Day, scope: Global}]")
}

func startCells(t *testing.T, cells []*cell) *cellRig {
	w := &cellRig{podPort: freeport.Take(t), manifests: map[string]string{}, listeners: httpListener}
	routes := ""
	for _, c := range cells {
		routes += w.addCell(t, c)
	}
	w.poolClusters = startClusters(t, func(c *translate.Config) { c.RateLimitServices = &w.limiter })
	for _, name := range remoteClusters["east-west"] {
		w.startEastWest(&poolCluster{name: name, compiler: compilerOf(name)}, w.manifests[name])
	}
	for _, name := range append([]string{drainedCluster}, remoteClusters["direct"]...) {
		w.applyIn(&poolCluster{compiler: compilerOf(name)}, base+w.manifests[name])
	}
	w.drain(&poolCluster{name: drainedCluster}, 100)
	w.apply(w.manifests[ownCluster] + routes + fleetWith("") + edgeWith(w.listeners, ""))
	for _, c := range cells {
		c.port = cmp.Or(c.port, w.port)
		w.until(fmt.Sprint(c, ": each pod that should get requests does"), c.isWarm)
	}
	return w
}

// isWarm sends a few requests, and reports whether each serving pod has received one.
func (c *cell) isWarm() bool {
	for range c.pods {
		if _, err := c.ask(c.newRequest(rand.Int(), dice{})); err != nil {
			return false
		}
	}
	// All connections of a TCPRoute to one east-west Gateway go to its first backend.
	onlyFirst := c.protocol == "TCP" && c.pods[0].cluster == remoteClusters["east-west"][0]
	return !slices.ContainsFunc(c.pods, func(p *cellPod) bool {
		return p.serves && p.calls.Load() == 0 && (!onlyFirst || p.service == c.pods[0].service)
	})
}

// newRequest draws a GET or a POST. With HTTP/2, a POST may be a gRPC call.
func (c *cell) newRequest(key int, d dice) *http.Request {
	method, body := "GET", ""
	if d.below(3) > 0 {
		method, body = "POST", strings.Repeat("x", d.below(2000))
	}
	req, _ := http.NewRequest(method, fmt.Sprintf("http://127.0.0.1:%d/a.B/C", c.port), strings.NewReader(body))
	req.Host, req.Header = c.name+".example", http.Header{"X-Key": {fmt.Sprint(key)}, "Content-Type": {"text/plain"}}
	if method == "POST" && c.protocol == "HTTP/2" && d.below(2) == 0 {
		req.Header.Set("Content-Type", "application/grpc")
	}
	return req
}

// open sends a request on a new connection, so the client retries nothing. Its timeout exceeds the 100 s that the 20
// attempts of a TCP connection take.
func (c *cell) open(req *http.Request) (*http.Response, error) {
	client := &http.Transport{DisableKeepAlives: true, ResponseHeaderTimeout: 2 * patience,
		Protocols: new(http.Protocols)}
	client.Protocols.SetHTTP1(c.protocol != "HTTP/2")
	client.Protocols.SetUnencryptedHTTP2(c.protocol == "HTTP/2")
	return client.RoundTrip(req)
}

// ask returns the headers of a pod's response, or an error if no pod has answered.
func (c *cell) ask(req *http.Request) (http.Header, error) {
	resp, err := c.open(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK || resp.Header.Get("Grpc-Status") != "" {
		err = fmt.Errorf("%s gets %d %.80q", req.Method, resp.StatusCode, string(body)+resp.Header.Get("Grpc-Message"))
	}
	return resp.Header, err
}

// count sends a request, and notes what has become of it. It returns the headers of the response.
func (c *cell) count(req *http.Request) http.Header {
	began := time.Now()
	header, err := c.ask(req)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sent, c.slowest = c.sent+1, max(c.slowest, time.Since(began))
	if err != nil {
		c.lost, c.example = c.lost+1, err.Error()
	}
	return header
}

// sendBeside makes the pods fail, and then sends some requests at once and the rest at a steady pace. Each request
// could go to a healthy pod of its backend, and no failed pod receives any.
func (c *cell) sendBeside(t *testing.T, paced int) {
	failing := slices.DeleteFunc(slices.Clone(c.pods), func(p *cellPod) bool { return !p.fails })
	for _, p := range failing {
		if err := p.fail(c.fault); err != nil {
			t.Error(err)
		}
	}
	for limit := time.Now().Add(patience); slices.ContainsFunc(failing, func(p *cellPod) bool { return !p.hangUp() }); {
		time.Sleep(5 * time.Millisecond)
		if time.Now().After(limit) {
			t.Errorf("%v: Envoy keeps a connection that the pod has ended", c)
			return
		}
	}
	var running sync.WaitGroup
	for i := range 12 + paced {
		if i >= 12 {
			time.Sleep(200 * time.Millisecond)
		}
		req := c.newRequest(c.below(1<<30), c.dice)
		running.Go(func() { c.count(req) })
	}
	running.Wait()
}

// openLong opens a WebSocket, or else a response that does not end. The result can be read until the pod ends it.
func (c *cell) openLong(key int) (io.ReadCloser, error) {
	req := c.newRequest(key, c.dice)
	if c.protocol == "HTTP/1.1" || c.protocol == "ws" {
		socket, _, err := websocket.DefaultDialer.Dial("ws://"+req.URL.Host,
			http.Header{"Host": {req.Host}, "X-Key": {fmt.Sprint(key)}})
		if err != nil {
			return nil, err
		}
		return socket.NetConn().(*net.TCPConn), nil
	}
	req.URL.Path = "/long"
	resp, err := c.open(req)
	if err != nil {
		return nil, err
	}
	return resp.Body, nil
}

// sendAfterClosing lets the pods end many long connections at once. A later request has moved if it reaches a cluster
// that should get none, or if its key leads elsewhere than before.
func (c *cell) sendAfterClosing() {
	keys := 4*len(c.pods) + c.below(10)
	chosen := map[bool]string{false: "X-Pod", true: "X-Cluster"}[c.path == "east-west" && !c.exporting]
	var before []string
	var open []io.ReadCloser
	for key := range keys {
		before = append(before, c.count(c.newRequest(key, c.dice)).Get(chosen))
		if long, err := c.openLong(key); err != nil {
			c.lost, c.example = c.lost+1, err.Error()
		} else {
			open = append(open, long)
		}
	}
	close(c.closing)
	for _, long := range open {
		_, _ = io.Copy(io.Discard, long)
		long.Close()
	}
	for key := range keys {
		got := c.count(c.newRequest(key, c.dice))
		idle := func(p *cellPod) bool { return !p.serves && p.cluster == got.Get("X-Cluster") }
		if slices.ContainsFunc(c.pods, idle) || c.hashed && got.Get(chosen) != before[key] {
			c.moved, c.example = c.moved+1, "a request goes to "+got.Get("X-Cluster")
		}
	}
}

// warns reports whether the route of a cell has the notice for its fault. The route must have no worse condition.
func (w *cellRig) warns(c *cell) (warns bool) {
	status, _ := w.state.RouteStatus(record.Key{Cluster: w.cluster, Namespace: "shop", Kind: record.KindRoute,
		Name: record.Join(c.kind(), c.name)})
	for _, condition := range status.Parents[0].Conditions {
		warns = warns || c.fault != closing && condition.Type == record.ConditionSettingsLimited &&
			strings.Contains(condition.Message, "limits failover")
		if condition.Status != "True" {
			w.t.Errorf("%v: the route has the condition %v", c, condition)
		}
	}
	unweighted := c.protocol == "TCP" && c.backends == 2 && strings.HasPrefix(c.path, "east-west")
	if strings.Contains(fmt.Sprint(status.Parents[0].Conditions), "the weights of backendRefs") != unweighted {
		w.t.Errorf("%v: the route says %v about its weights", c, status.Parents[0].Conditions)
	}
	return warns
}

// runCells starts a rig, causes the faults, and logs a line for each cell. It keeps the load low, because a TLS
// handshake that takes 750 ms makes a healthy cluster count as lost.
func runCells(t *testing.T, cells []*cell) {
	w := startCells(t, cells)
	var running sync.WaitGroup
	room := make(chan struct{}, 10)
	for _, c := range cells {
		switch {
		case c.fault == closing: // Envoy takes a second to close a WebSocket towards the client.
			room <- struct{}{}
			running.Go(func() { c.sendAfterClosing(); <-room })
		case measuring():
			running.Go(func() { c.sendBeside(t, 60) })
			time.Sleep(300 * time.Millisecond)
		default:
			c.sendBeside(t, 0)
		}
	}
	running.Wait()
	for _, c := range cells {
		c.warned = w.warns(c)
		t.Logf("| %v | %d pods | %d of %d lost | %d moved | slowest %.1f s | condition %t | %s", c, len(c.pods), c.lost,
			c.sent, c.moved, c.slowest.Seconds(), c.warned, c.example)
	}
}

// wrongResults says what is wrong, by the description of the cell.
func wrongResults(cells []*cell) map[string]string {
	out := map[string]string{}
	for _, c := range cells {
		provesNotice := func(other *cell) bool { return other.cellShape == c.cellShape && other.lost > 0 }
		// A probe may notice the pods of a hashed import before the requests of the short form.
		provable := *cellsOnly == "" && (measuring() || !c.hashed)
		switch {
		case c.lost > 0 && c.share == onePod:
			out[c.String()] = "requests are lost although at most one pod has failed"
		case c.lost > 0 && !c.warned:
			out[c.String()] = "the route has no notice for that"
		case c.moved > 0 && (c.protocol != "HTTP/1.1" || c.hashed): // A port without an appProtocol is a known problem.
			out[c.String()] = "requests move to another cluster"
		case c.warned && provable && !slices.ContainsFunc(cells, provesNotice):
			out[c.String()] = "the route has a notice, but loses nothing"
		}
	}
	return out
}

// TestMeasureCells checks that no cell loses a request, unless its route has a notice that says so. It also checks that
// a route with a notice does lose requests in some cell, so that a fix must also remove the notice.
//
// The short form has no silent pods, sends only the first requests, and has two backends only for TCP. A machine that
// stalls can change any result, so the short form gives a cell with a wrong result two more tries.
func TestMeasureCells(t *testing.T) {
	faults, only, tries := []cellFault{refusing, closing, silent}, *cellsOnly, 1
	if !measuring() {
		t.Parallel()
		faults, only, tries = faults[:2], cmp.Or(only, "1 backends|^TCP|^server"), 3
	}
	for _, fault := range faults {
		var wrong map[string]string
		cells := cellsWith(fault, regexp.MustCompile(only).MatchString)
		for try := 0; try < tries && len(cells) > 0; try++ {
			t.Run(string(fault), func(t *testing.T) { runCells(t, cells) })
			wrong = wrongResults(cells)
			cells = cellsWith(fault, func(name string) bool { // All cells of a shape run again.
				return slices.ContainsFunc(cells, func(c *cell) bool {
					return wrong[c.String()] != "" && strings.HasPrefix(name, c.cellShape.String()+",")
				})
			})
		}
		for name, why := range wrong {
			t.Errorf("%s: %s", name, why)
		}
	}
}
