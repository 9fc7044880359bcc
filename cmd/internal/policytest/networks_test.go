// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

var (
	networksSeed   = flag.Uint64("networks.seed", 1, "chooses the networks of TestRandomPodNetworks")
	networksRounds = flag.Int("networks.rounds", 24, "how many Services TestRandomPodNetworks imports")
)

// countingPod answers HTTP/1.1 and HTTP/2 at an address of the loopback network, and counts its connections.
type countingPod struct {
	at          netip.AddrPort
	connections atomic.Int64
}

func startCountingPod(t *testing.T, address netip.Addr) *countingPod {
	l, err := net.Listen("tcp", netip.AddrPortFrom(address, uint16(freeport.Take(t))).String())
	if err != nil {
		t.Fatal(err)
	}
	p := &countingPod{at: l.Addr().(*net.TCPAddr).AddrPort()}
	s := &http.Server{Handler: http.HandlerFunc(echo), Protocols: &http.Protocols{}, ReadHeaderTimeout: time.Minute,
		ConnState: func(_ net.Conn, state http.ConnState) {
			if state == http.StateNew {
				p.connections.Add(1)
			}
		}}
	s.Protocols.SetHTTP1(true)
	s.Protocols.SetUnencryptedHTTP2(true)
	go s.Serve(l)
	t.Cleanup(func() { s.Close() })
	return p
}

// describes sets the pod network of a cluster: a network name, "own", or "" as for a cluster of an earlier release.
func (r *rig) describes(cluster, network string, ranges []string) {
	c := record.ClusterLabels{Name: cluster, OwnNetwork: network != "", PodRanges: ranges}
	if network != "" && network != "own" {
		c.Labels = map[string]string{record.LabelNetwork: network}
	}
	payload, err := record.Marshal(c)
	r.must(err)
	r.index++
	r.serve([]assemble.Change{{Key: record.Key{Kind: record.KindCluster, Name: cluster},
		Cur: &assemble.Content{Content: record.NewContent(payload, nil), Index: r.index}}})
}

// TestRandomPodNetworks imports a Service from another cluster, by HTTP and by TCP, with random network labels, pod
// ranges and addresses. Envoy must not connect to the exported pods, not even for a health check, if they are in a
// separate network or if one has an address in the importing cluster's own pod range. Otherwise they must answer.
func TestRandomPodNetworks(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(*networksSeed, 0))
	r, streams := start(t, ""), freeport.Take(t)
	other := translate.New(translate.Config{Cluster: "c2", ControllerNames: []string{controller},
		Owns: func(string) bool { return true }})
	r.apply(fmt.Sprintf("{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: edge}, spec: "+
		"{gatewayClassName: envoy, listeners: [{name: http, port: %d, protocol: HTTP}, {name: tcp, port: %d, "+
		"protocol: TCP}]}}", r.port, streams))
	var untouched []*countingPod
	outcomes := map[string]int{}
	for round := range *networksRounds {
		networks := []string{"", "own", "red", "red", "red", "blue"}
		here, there := networks[rng.IntN(len(networks))], networks[rng.IntN(len(networks))]
		var ranges []string
		var pods []*countingPod
		want := "used"
		if here != "" && there != "" && (here != there || here == "own") {
			want = "separate"
		}
		draw := func() netip.Addr {
			return netip.AddrFrom4([4]byte{127, 7, byte(rng.IntN(16)), byte(1 + rng.IntN(250))})
		}
		for range rng.IntN(4) {
			ranges = append(ranges, netip.PrefixFrom(draw(), 22+rng.IntN(5)).Masked().String())
		}
		name, protocol := fmt.Sprint("s", round), []string{"http", "kubernetes.io/h2c"}[rng.IntN(2)]
		manifests := fmt.Sprintf("{apiVersion: v1, kind: Service, metadata: {name: %[1]s}, spec: {ports: [{port: 80, "+
			"appProtocol: %s}]}}\n---\n{apiVersion: multicluster.x-k8s.io/v1beta1, kind: ServiceExport, metadata: "+
			"{name: %[1]s}}\n", name, protocol)
		for i := range 1 + rng.IntN(3) {
			p := startCountingPod(t, draw())
			pods = append(pods, p)
			manifests += fmt.Sprintf("---\n{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4, "+
				"metadata: {name: %[1]s-%[2]d, labels: {kubernetes.io/service-name: %[1]s}}, ports: [{port: %[3]d}], "+
				"endpoints: [{addresses: [%[4]s]}]}\n", name, i, p.at.Port(), p.at.Addr())
			for _, text := range ranges {
				if netip.MustParsePrefix(text).Contains(p.at.Addr()) && want == "used" {
					want = "in range"
				}
			}
		}
		outcomes[want]++
		backend := "{group: multicluster.x-k8s.io, kind: ServiceImport, name: " + name + ", port: 80}"
		r.describes("c1", here, ranges)
		r.describes("c2", there, nil)
		steps := []func(){func() { r.commit(other.Apply(r.parse(manifests))) }, func() {
			r.apply(routeWithRules("imported", "{backendRefs: ["+backend+"]}") + "---\n{apiVersion: " +
				"gateway.networking.k8s.io/v1, kind: TCPRoute, metadata: {name: imported}, spec: {parentRefs: [{name: " +
				"edge, sectionName: tcp}], rules: [{backendRefs: [" + backend + "]}]}}\n")
		}}
		for _, at := range rng.Perm(len(steps)) {
			steps[at]()
		}
		r.acknowledged()

		answer := "200"
		if want != "used" {
			answer, untouched = "503", append(untouched, pods...)
		}
		r.becomes(answer, "GET imported.example/")
		r.until("the TCPRoute is "+want, func() bool {
			resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: patience}).Get(
				fmt.Sprint("http://127.0.0.1:", streams))
			return (err == nil && resp.Body.Close() == nil) == (want == "used")
		})
		status, _ := r.state.ExportStatus(record.Key{Cluster: "c2", Namespace: "shop", Kind: record.KindExport, Name: name})
		lacks := explain.LacksEndpoints(r.state, r.state.BackendsOf(record.Key{Cluster: "c1", Namespace: "shop",
			Kind: record.KindRoute, Name: "HTTPRoute/imported"})[0])
		if why := status.Unreached["c1"]; lacks != (want != "used") || lacks != (why != "") ||
			strings.Contains(why, "pod range") != (want == "in range") {
			t.Errorf("round %d, %q and %q: the pods are %s, but the import lacks endpoints: %t, and the export says %q",
				round, here, there, want, lacks, why)
		}
		r.remove("HTTPRoute", "imported")
		r.remove("TCPRoute", "imported")
		r.acknowledged()
		r.becomes("404", "GET imported.example/")
	}
	for _, p := range untouched {
		if n := p.connections.Load(); n > 0 {
			t.Errorf("%s has got %d connections", p.at, n)
		}
	}
	if len(outcomes) < 3 {
		t.Errorf("the rounds have too few outcomes: %v", outcomes)
	}
	t.Log(outcomes)
}
