// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"context"
	"crypto/tls"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/loadtest/realenvoy"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

var (
	replacementSeed   = flag.Uint64("replacement.seed", 1, "chooses the timing of TestReplacingAnEastWestGateway")
	replacementRounds = flag.Int("replacement.rounds", 5, "how many Gateways TestReplacingAnEastWestGateway replaces")
)

// importsOfStore has a route of each kind to the Service store of other clusters. %d is the port for TCP.
const importsOfStore = `
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge}
spec:
  gatewayClassName: envoy
  listeners: [{name: http, port: $PORT, protocol: HTTP}, {name: tcp, port: %d, protocol: TCP}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: store}
spec: {parentRefs: [{name: edge}], hostnames: [store.example], ` + toStore + `}
---
apiVersion: gateway.networking.k8s.io/v1
kind: GRPCRoute
metadata: {name: store}
spec: {parentRefs: [{name: edge}], hostnames: [calls.example], ` + toStore + `}
---
apiVersion: gateway.networking.k8s.io/v1
kind: TCPRoute
metadata: {name: store}
spec: {parentRefs: [{name: edge}], ` + toStore + `}
`

const toStore = "rules: [{backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: store, port: 80}]}]"

// podNetwork is the address from which east-west Gateways connect to pods.
const podNetwork = "127.0.0.2"

// replacements is a rig that imports a Service through east-west Gateways, under load.
type replacements struct {
	*rig
	compilers map[string]*translate.Compiler // by cluster
	servers   map[string]*xds.Server         // by fleet
	lag       time.Duration                  // the importing Envoy's delay behind the east-west Gateways
	exporting string                         // the fleet that must acknowledge a change before the importing Envoy gets it
	acked     sync.Map                       // the index that each fleet has acknowledged

	counting    sync.Mutex
	sent, lost  map[string]int // by kind of client
	lastFailure string
}

// eastWestGateway is a Gateway whose one Envoy outlives it, as a pod does while it drains.
type eastWestGateway struct {
	cluster, name, address string
	port                   int
}

func (g eastWestGateway) fleet() string {
	return record.FleetName(g.cluster, translate.SystemNamespace, g.name)
}

func startReplacements(t *testing.T) *replacements {
	names := startSlowNameServer(t, 20*time.Millisecond, "127.0.0.1")
	r := start(t, "", options{bootstrap: func(_ *rig, c *xds.BootstrapConfig) { c.NameServer = names }})
	w := &replacements{rig: r, compilers: map[string]*translate.Compiler{}, servers: map[string]*xds.Server{},
		sent: map[string]int{}, lost: map[string]int{}}
	authority, err := pki.NewTraffic([]byte(prompt(32)))
	w.must(err)
	w.onDelta = func(d assemble.Delta) {
		for _, f := range d.Fleets {
			w.issueIdentities(f.Resources, authority)
			if s := w.servers[f.Fleet]; s != nil {
				s.Apply([]xds.Update{{Fleet: f.Fleet, Index: w.index, Full: f.Whole, Deleted: f.Gone, Resources: f.Resources}})
			}
		}
		time.Sleep(w.lag)
		if w.exporting != "" && slices.ContainsFunc(d.Fleets, func(f assemble.FleetDelta) bool {
			return f.Fleet == w.exporting
		}) {
			w.until("the east-west Gateway has the export", func() bool {
				acked, ok := w.acked.Load(w.exporting)
				return ok && acked.(uint64) >= w.index
			})
		}
	}
	return w
}

func (w *replacements) change(cluster string, events ...event.Event) {
	w.commit(w.compilers[cluster].Apply(events))
}

// addCluster adds a cluster with a pod and an east-west Gateway. The pod echoes bodies, and takes its time for /slow.
func (w *replacements) addCluster(name string) eastWestGateway {
	w.compilers[name] = translate.New(translate.Config{Cluster: name, ControllerNames: []string{controller},
		Owns: func(string) bool { return true }, Committed: func(k record.Key) []byte {
			if c := w.records[k].Cur; c != nil {
				return c.Payload
			}
			return nil
		}})
	pod := httptest.NewUnstartedServer(http.HandlerFunc(func(out http.ResponseWriter, req *http.Request) {
		if !strings.HasPrefix(req.RemoteAddr, podNetwork+":") {
			http.Error(out, "the request has bypassed the east-west Gateway", http.StatusMisdirectedRequest)
			return
		}
		body, _ := io.ReadAll(req.Body)
		if req.URL.Path == "/slow" {
			time.Sleep(50 * time.Millisecond)
		}
		fmt.Fprintf(out, "the pod got %d bytes", len(body))
	}))
	pod.Config.Protocols = new(http.Protocols)
	pod.Config.Protocols.SetHTTP1(true)
	pod.Config.Protocols.SetUnencryptedHTTP2(true)
	pod.Start()
	w.t.Cleanup(func() { pod.CloseClientConnections(); pod.Close() })
	class, _, _ := strings.Cut(base, "---\n")
	w.change(name, w.parse(class+serviceAt("store", pod.Listener.Addr().(*net.TCPAddr).Port))...)
	g := w.create(name, "first", "127.0.0.1")
	w.setProgrammed(g, "True")
	// An importer that learns of a new export before its east-west Gateway does gets 503, which is a known problem.
	w.exporting = g.fleet()
	w.change(name, w.parse(
		"{apiVersion: multicluster.x-k8s.io/v1alpha1, kind: ServiceExport, metadata: {name: store}}")...)
	w.exporting = ""
	return g
}

// create creates an east-west Gateway and starts its Envoy.
func (w *replacements) create(cluster, name, address string) eastWestGateway {
	g := eastWestGateway{cluster, name, address, freeport.Take(w.t)}
	server := xds.New(xds.Config{Gate: true, Logger: slog.New(slog.DiscardHandler),
		Report: func(r xds.Report) { w.acked.Store(g.fleet(), r.Acked) },
		Identify: func(*tls.ConnectionState) (xds.Identity, error) {
			return xds.Identity{Cluster: cluster, Namespace: translate.SystemNamespace, Gateway: name, Proxy: name}, nil
		}})
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	w.must(err)
	go server.Serve(w.t.Context(), lis, nil)
	w.servers[g.fleet()] = server
	w.setProgrammed(g, "False")
	bootstrap, err := xds.Bootstrap(xds.BootstrapConfig{ProxyID: name, FleetCluster: g.fleet(),
		XDSAddresses: []string{lis.Addr().String()}, AdminPort: freeport.Take(w.t)})
	w.must(err)
	realenvoy.StartLogged(w.t, nil, string(bootstrap), "starting workers", "--drain-strategy", "immediate",
		"--config-yaml", "cluster_manager: {upstream_bind_config: {source_address: {address: "+podNetwork+
			", port_value: 0}}}")
	w.until("the Envoy listens", func() bool {
		c, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", g.port))
		return err == nil && c.Close() == nil
	})
	return g
}

func (w *replacements) setProgrammed(g eastWestGateway, status metav1.ConditionStatus) {
	events := w.parse(fmt.Sprintf(`
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: %s, namespace: %s}
spec: {gatewayClassName: envoy, listeners: [{name: services, port: %d, protocol: %s}]}
`, g.name, translate.SystemNamespace, g.port, translate.EastWest))
	events[0].Object.(*gatewayv1.Gateway).Status = gatewayv1.GatewayStatus{
		Addresses:  []gatewayv1.GatewayStatusAddress{{Value: g.address}},
		Conditions: []metav1.Condition{{Type: "Programmed", Status: status}}}
	w.change(g.cluster, events...)
}

// keepAsking sends requests with two clients of each kind until the test ends.
func (w *replacements) keepAsking(tcpPort int) {
	h2c := new(http.Protocols)
	h2c.SetUnencryptedHTTP2(true)
	ctx, stop := context.WithCancel(w.t.Context())
	var clients sync.WaitGroup
	w.t.Cleanup(func() { stop(); clients.Wait() })
	for _, c := range []struct {
		kind, line, contentType string
		size, port              int
		through                 *http.Transport
	}{
		{"GET", "GET store.example", "text/plain", 0, w.port, &http.Transport{}},
		{"POST", "POST store.example", "text/plain", 90_000, w.port, &http.Transport{}},
		{"gRPC", "POST calls.example", "application/grpc", 1000, w.port, &http.Transport{Protocols: h2c}},
		{"TCP", "POST store.example", "text/plain", 1000, tcpPort, &http.Transport{DisableKeepAlives: true}},
	} {
		c.through.ResponseHeaderTimeout = patience
		for _, path := range []string{"/fast", "/slow"} {
			ask := func() string {
				req := w.request(c.line+path, strings.Repeat("x", c.size), "content-type: "+c.contentType)
				req.URL.Host = fmt.Sprint("127.0.0.1:", c.port)
				return sendThrough(c.through, req)
			}
			want := fmt.Sprintf("200|the pod got %d bytes", c.size)
			w.until(c.kind+" reaches the pod", func() bool { return matches(ask(), want) })
			clients.Go(func() {
				for pace := time.Tick(5 * time.Millisecond); ctx.Err() == nil; <-pace {
					got := ask()
					w.count(c.kind, got, matches(got, want))
				}
			})
		}
	}
}

func (w *replacements) count(kind, answer string, good bool) {
	w.counting.Lock()
	defer w.counting.Unlock()
	w.sent[kind]++
	if !good {
		w.lost[kind]++
		w.lastFailure = answer
	}
}

// losesNothing waits for some more requests of each kind, and checks that none has failed since its last call.
func (w *replacements) losesNothing(when string) {
	w.t.Helper()
	w.acknowledged()
	w.counting.Lock()
	before := maps.Clone(w.sent)
	w.counting.Unlock()
	for kind, n := range before {
		w.until("more requests of "+kind, func() bool {
			w.counting.Lock()
			defer w.counting.Unlock()
			return w.sent[kind] >= n+20
		})
	}
	w.counting.Lock()
	defer w.counting.Unlock()
	if len(w.lost) > 0 {
		w.t.Errorf("%s: lost %v, the last with\n%s", when, w.lost, w.lastFailure)
	}
	clear(w.lost)
}

// TestReplacingAnEastWestGateway follows the manual under load: it creates a second east-west Gateway, and deletes the
// first once the second is Programmed. The importing Envoy has the second by then, but learns of the deletion late. In
// the second half of the rounds, another cluster has pods too. Every other Gateway has a hostname for its address.
func TestReplacingAnEastWestGateway(t *testing.T) {
	t.Parallel()
	w, tcpPort, draw := startReplacements(t), freeport.Take(t), rand.New(rand.NewPCG(*replacementSeed, 0))
	old := w.addCluster("far")
	w.apply(fmt.Sprintf(importsOfStore, tcpPort))
	w.keepAsking(tcpPort)
	for round := range *replacementRounds {
		if round == *replacementRounds/2 {
			w.addCluster("other")
		}
		// The last has an IP address. Beside a name, the Gateways below that do not work would meet a known problem.
		// Four rounds show another under load: a Gateway with a name restarts while it replaces one without.
		address := []string{"balancer.example", "127.0.0.1"}[(*replacementRounds-round)%2]
		next := w.create("far", fmt.Sprint("next-", round), address)
		w.lag = time.Duration(draw.IntN(150)) * time.Millisecond
		w.setProgrammed(next, "True")
		w.acknowledged()
		w.until("Envoy has resolved the address", func() bool { // A cluster is active before its names are resolved.
			page := w.adminPage("/clusters")
			uses := func(port int) int { return strings.Count(page, fmt.Sprintf(":%d::health_flags", port)) }
			return w.statSum("warming_clusters") == 0 && uses(next.port) > 0 && uses(next.port) == uses(old.port)
		})
		restarts := round%3 == 2
		if restarts { // One of its Envoys restarts, and the others serve.
			w.setProgrammed(next, "False")
		}
		time.Sleep(time.Duration(draw.IntN(30)) * time.Millisecond)
		w.change("far", event.Event{Kind: "Gateway", Namespace: translate.SystemNamespace, Name: old.name})
		w.losesNothing(fmt.Sprintf("round %d, with a lag of %v, to %s, restart %v", round, w.lag, next.address, restarts))
		w.lag, old = 0, next
	}

	// A cloud's load balancer may have an address long before it works.
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	w.must(err)
	defer silent.Close()
	for name, port := range map[string]int{"silent": silent.Addr().(*net.TCPAddr).Port, "refusing": freeport.Take(t)} {
		w.setProgrammed(eastWestGateway{"far", name, "127.0.0.1", port}, "True")
		w.losesNothing("beside a Gateway that is " + name)
		w.change("far", event.Event{Kind: "Gateway", Namespace: translate.SystemNamespace, Name: name})
	}
	w.losesNothing("at the end")
	w.counting.Lock()
	defer w.counting.Unlock()
	t.Logf("sent %v", w.sent)
}
