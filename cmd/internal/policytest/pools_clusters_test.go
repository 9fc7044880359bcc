// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"crypto/tls"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/loadtest/realenvoy"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
	"github.com/fleetgate/fleetgate/xds/resource"
)

var (
	poolsSeed   = flag.Uint64("pools.seed", 1, "chooses the faults of TestRandomFaultsOfPools")
	poolsRounds = flag.Int("pools.rounds", 8, "how many rounds of faults TestRandomFaultsOfPools causes")
)

// poolCluster exports the pool shop/llama through an east-west Gateway with a real Envoy.
type poolCluster struct {
	name     string
	compiler *translate.Compiler
	server   *xds.Server
	eastWest *rig // It has only the admin port.
	model    *modelPod
	picker   *processorPod
	sheds    atomic.Int64
}

func (c *poolCluster) fleet() string {
	return record.FleetName(c.name, translate.SystemNamespace, "east-west")
}

// poolClusters is a rig whose route llama imports a pool from its own cluster, which is the first, and two others.
type poolClusters struct {
	*rig
	clusters []*poolCluster
	drains   map[string]int
	sent     int
}

var exportedPool = strings.Replace(poolWith("llama", "picker", "FailClose"), "name: llama",
	"name: llama, annotations: {inference.networking.x-k8s.io/export: ClusterSet}", 1)

// startClusters returns a rig without member clusters. configure may change the compiler of the rig's own cluster.
func startClusters(t *testing.T, configure func(*translate.Config)) *poolClusters {
	local := func(c *translate.Config) { c.Addresses = []string{"127.0.0.1"}; configure(c) }
	w := &poolClusters{rig: start(t, "", options{compiler: local}), drains: map[string]int{}}
	authority, err := pki.NewTraffic([]byte(prompt(32)))
	w.must(err)
	w.onDelta = func(d assemble.Delta) { w.distribute(d, authority) }
	return w
}

func compilerOf(cluster string) *translate.Compiler {
	return translate.New(translate.Config{Cluster: cluster, ControllerNames: []string{controller},
		Owns: func(string) bool { return true }, Addresses: []string{"127.0.0.1"}})
}

func startPoolClusters(t *testing.T) *poolClusters {
	w := startClusters(t, func(*translate.Config) {})
	w.addCluster(w.cluster, w.compiler)
	for _, name := range []string{"c2", "c3"} {
		w.addCluster(name, compilerOf(name))
	}
	w.apply(routeWithRules("llama", "{retry: {codes: [429, 503], attempts: 1}, backendRefs: "+
		"[{group: inference.networking.x-k8s.io, kind: InferencePoolImport, name: llama}]}"))
	w.recovers()
	return w
}

// issueIdentities fills in the secrets that a replica would issue.
func (r *rig) issueIdentities(resources []resource.Resource, authority *pki.Traffic) {
	for i, one := range resources {
		secret := envoy.TrustSecret(one.Name, authority.Root(), false)
		if one.Issue == resource.Identity {
			chain, key, err := authority.Issue(record.FleetID(path.Dir(one.Name)), time.Now().Add(time.Hour))
			r.must(err)
			secret = envoy.TLSSecret(one.Name, chain, key)
		}
		if one.Issue != resource.None {
			b, err := envoy.Marshal(secret)
			r.must(err)
			resources[i].Bytes, resources[i].Version = [][]byte{b}, "1"
		}
	}
}

// distribute issues the certificates of a change, and passes it to the east-west Gateways.
func (w *poolClusters) distribute(d assemble.Delta, authority *pki.Traffic) {
	for _, f := range d.Fleets {
		w.issueIdentities(f.Resources, authority)
		for _, c := range w.clusters {
			if c.fleet() == f.Fleet {
				c.server.Apply([]xds.Update{{Fleet: f.Fleet, Index: w.index, Full: f.Whole, Resources: f.Resources}})
			}
		}
	}
}

func (w *poolClusters) addCluster(name string, compiler *translate.Compiler) {
	c := &poolCluster{name: name, compiler: compiler, model: startModel(w.t, name)}
	c.picker = startProcessor(w.t, pickerMock{name: name, sheds: &c.sheds}.pick, true)
	w.startEastWest(c, exportedPool+poolPods("llama", c.model.port)+c.picker.service("picker"))
}

// startEastWest adds a cluster with manifests and an east-west Gateway, and returns when its Envoy serves them.
func (w *poolClusters) startEastWest(c *poolCluster, manifests string) {
	name := c.name
	c.eastWest = &rig{t: w.t, admin: freeport.Take(w.t)}
	c.server = xds.New(xds.Config{Gate: true, Logger: slog.New(slog.DiscardHandler), Report: func(xds.Report) {},
		Identify: func(*tls.ConnectionState) (xds.Identity, error) {
			return xds.Identity{Cluster: name, Namespace: translate.SystemNamespace, Gateway: "east-west", Proxy: name}, nil
		}})
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	w.must(err)
	go c.server.Serve(w.t.Context(), lis, nil)
	w.clusters = append(w.clusters, c)
	w.applyIn(c, base+manifests+fmt.Sprintf(
		"---\n{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: east-west, namespace: %s}, spec: "+
			"{gatewayClassName: envoy, listeners: [{name: a, port: %d, protocol: %s}]}}\n", translate.SystemNamespace,
		freeport.Take(w.t), translate.EastWest))
	bootstrap, err := xds.Bootstrap(xds.BootstrapConfig{ProxyID: name, FleetCluster: c.fleet(),
		XDSAddresses: []string{lis.Addr().String()}, AdminPort: c.eastWest.admin})
	w.must(err)
	realenvoy.Start(w.t, string(bootstrap), "starting workers")
}

func (w *poolClusters) applyIn(c *poolCluster, manifests string) {
	w.commit(c.compiler.Apply(w.parse(manifests)))
	w.acknowledged()
}

func (w *poolClusters) drain(c *poolCluster, percent int) {
	w.index++
	w.drains[c.name] = percent
	var all []record.Drain
	for name, percent := range w.drains {
		all = append(all, record.Drain{Cluster: name, Percent: percent, Index: w.index})
	}
	w.serveDelta(w.state.SetDrains(all))
	w.acknowledged()
}

// recovers waits until each cluster can answer, and the rig's own does.
func (w *poolClusters) recovers() {
	for _, c := range slices.Backward(w.clusters) {
		w.clusters[0].sheds.Store(map[bool]int64{true: 429}[c != w.clusters[0]])
		w.becomes("200|x-model: "+c.name, "GET llama.example/")
	}
}

// ask sends a POST, and returns the response, and the cluster of each model that has received the request.
func (w *poolClusters) ask(body string, headers ...string) (got string, reached []string) {
	w.sent++
	got = send(w.request("POST llama.example/", body, append(headers, fmt.Sprint("X-Id: ", w.sent))...))
	for _, c := range w.clusters {
		for range c.model.received(fmt.Sprint(w.sent)) {
			reached = append(reached, c.name)
		}
	}
	return got, reached
}

var poolFaults = []string{"full", "refusing", "killed", "without a picker", "empty", "unexported", "drained"}

// cause begins a fault of a cluster's pool, and returns the function that ends it.
func (w *poolClusters) cause(fault string, c *poolCluster) (end func()) {
	w.t.Logf("%s is %s", c.name, fault)
	switch fault {
	case "full", "refusing":
		c.sheds.Store(map[string]int64{"full": 429, "refusing": 503}[fault])
		return func() { c.sheds.Store(0) }
	case "killed":
		c.model.Close()
		open := regexp.MustCompile(fmt.Sprintf(`:%d::cx_active::[1-9]`, c.model.port))
		w.until("the connections have closed", func() bool { return !open.MatchString(c.eastWest.adminPage("/clusters")) })
		return func() { c.model.start(w.t) }
	case "without a picker":
		c.picker.Stop()
		return c.picker.start
	case "empty":
		w.applyIn(c, poolPods("llama"))
		return func() { w.applyIn(c, poolPods("llama", c.model.port)) }
	case "unexported":
		w.applyIn(c, poolWith("llama", "picker", "FailClose"))
		return func() { w.applyIn(c, exportedPool) }
	}
	w.drain(c, 100)
	return func() { w.drain(c, 0) }
}

// TestRandomFaultsOfPools breaks the local pool in each way, and one of the two others in a random way. Every request
// must reach exactly one model, whole, through the picker of that model.
func TestRandomFaultsOfPools(t *testing.T) {
	t.Parallel()
	w, d := startPoolClusters(t), dice{rand.New(rand.NewPCG(*poolsSeed, 0))}
	for round := 0; round < *poolsRounds && !t.Failed(); round++ {
		sound := 1 + d.below(2)
		endOwn := w.cause(poolFaults[round%len(poolFaults)], w.clusters[0])
		endOther := w.cause(oneOf(d, poolFaults...), w.clusters[3-sound])
		for i, size := range []int{d.below(100), 2 << 20, d.below(1 << 20), 1, 2, 3} {
			got, reached := w.ask(prompt(size))
			// The first request may precede a change that Envoy has acknowledged.
			if len(reached) != 1 || !matches(got, "200|picker: "+reached[0]+"|<"+prompt(size)+">") ||
				i > 0 && reached[0] != w.clusters[sound].name {
				t.Errorf("a request of %d bytes reaches %v, and gets\n%.600s", size, reached, got)
			}
		}
		endOwn()
		endOther()
		w.recovers()
	}
}

func TestWhatAModelHasReceivedStaysThere(t *testing.T) {
	t.Parallel()
	w := startPoolClusters(t)
	for header, want := range map[string]string{"X-Any: 1": "200|!x-fleetgate", "X-Status: 429": "429",
		"X-Status: 503": "503", "X-Hang-Up: at-the-response": "503"} {
		if got, reached := w.ask("{}", header); !matches(got, want) || !slices.Equal(reached, []string{w.cluster}) {
			t.Errorf("a request with %s reaches %v, and gets\n%s", header, reached, got)
		}
	}
	w.posts("400|refused by the server|!x-fleetgate-failed", "llama.example/", "{}", "X-Refuse: 400")
	w.posts("429|refused by the server", "llama.example/", "{}", "X-Refuse: 429")
	nextEvent := w.opensStream(w.clusters[0].model, "llama.example")
	nextEvent()
	w.cause("unexported", w.clusters[0])
	w.becomes("200|x-model: c2", "GET llama.example/")
	nextEvent()
}
