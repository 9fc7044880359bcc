// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"
	"github.com/gorilla/websocket"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/translate/format"
)

// clumpingAddresses returns two loopback addresses whose entries in Envoy's Maglev table form runs of several dozen. An
// endpoint takes entries at a stride that depends on its address. If a few strides lead to the adjacent entry, the
// endpoint takes neighbouring entries at nearly the same time.
func clumpingAddresses(port int) (found []string) {
	const tableSize = 16381
	for i := 0; len(found) < 2; i++ {
		ip, hash := fmt.Sprintf("127.1.%d.%d", i/250, 1+i%250), xxhash.NewWithSeed(1)
		fmt.Fprintf(hash, "%s:%d", ip, port)
		stride := hash.Sum64()%(tableSize-1) + 1
		for strides := uint64(100); strides < 130; strides++ {
			if strides*stride%tableSize == 1 {
				found = append(found, ip)
			}
		}
	}
	return found
}

// TestARetryOfAHashedRequestLeavesADeadPod covers the default retry, the retry of a rule or a Gateway, and an import.
func TestARetryOfAHashedRequestLeavesADeadPod(t *testing.T) {
	t.Parallel()
	port := freeport.Take(t)
	pods := clumpingAddresses(port)
	serve := func(t *testing.T, pod string) *http.Server {
		lis, err := net.Listen("tcp", fmt.Sprint(pod, ":", port))
		if err != nil {
			t.Fatal(err)
		}
		server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
		go server.Serve(lis)
		t.Cleanup(func() { server.Close(); lis.Close() })
		return server
	}
	serve(t, pods[0])
	backend := fmt.Sprintf(`---
{apiVersion: v1, kind: Service, metadata: {name: hashed}, spec: {ports: [{port: 80}]}}
---
{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4, ports: [{port: %d}],
  metadata: {name: hashed, labels: {kubernetes.io/service-name: hashed}},
  endpoints: [{addresses: [%s]}, {addresses: [%s]}]}
`, port, pods[0], pods[1]) + tuning("hashed", "Service/hashed", hashBy("X-Id"))
	const rule = "backendRefs: [{name: hashed, port: 80}]"
	for name, c := range map[string]struct{ rule, policy string }{
		"default": {rule, ""},
		"rule":    {rule + ", retry: {}", ""},
		"Gateway": {rule, tuning("edge", "Gateway/edge", "retry: {}")},
		"import": {strings.Replace(rule, "hashed", "hashed, group: multicluster.x-k8s.io, kind: ServiceImport", 1),
			tuning("a", "HTTPRoute/a", hashBy("X-Id")) +
				"---\n{apiVersion: multicluster.x-k8s.io/v1beta1, kind: ServiceExport, metadata: {name: hashed}}\n"},
	} {
		t.Run(name, func(t *testing.T) {
			route := new(lostPods).addRoute("HTTPRoute", "http", c.rule, lostTarget{name: "a"})
			victim := serve(t, pods[1]) // It passes the first probe of an import.
			r := start(t, backend+route+c.policy+fleetWith("")+edgeWith(httpListener, ""))
			r.must(victim.Close())
			for i := 0; i < 100 && !t.Failed(); i++ {
				r.answers("200", []string{"POST", "GET"}[i%2]+" a.example/", fmt.Sprint("X-Id: ", i))
			}
		})
	}
}

// TestEndedWebSocketsMoveNoClientOfAHashedImport also checks that clients still leave a pod that terminates.
func TestEndedWebSocketsMoveNoClientOfAHashedImport(t *testing.T) {
	t.Parallel()
	ended, servers, pods := make(chan struct{}), map[string]*httptest.Server{}, []*testPod(nil)
	for _, name := range []string{"a", "b"} {
		servers[name] = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			w.Header().Set("X-Pod", name)
			echo(w, req)
			if websocket.IsWebSocketUpgrade(req) {
				ended <- struct{}{}
			}
		}))
		defer servers[name].Close()
		pods = append(pods, &testPod{name: name, hints: "null", port: servers[name].Listener.Addr().(*net.TCPAddr).Port})
	}
	r := start(t, podService("app", pods...)+tuning("hashed", "Gateway/edge", hashBy("X-Id"))+
		"---\n{apiVersion: multicluster.x-k8s.io/v1beta1, kind: ServiceExport, metadata: {name: app}}\n"+
		routeToService("import", "app, group: multicluster.x-k8s.io, kind: ServiceImport"))
	own, other := "a", "b"
	if !matches(send(r.request("GET import.example/", "", "X-Id: 1")), "200|x-pod: a") {
		own, other = other, own
	}
	for range 10 {
		var open []*websocket.Conn
		for range 3 {
			c, _, err := websocket.DefaultDialer.Dial(fmt.Sprint("ws://127.0.0.1:", r.port),
				http.Header{"Host": {"import.example"}, "X-Id": {"1"}})
			r.must(err)
			open = append(open, c)
		}
		for _, c := range open {
			c.Close()
			<-ended
		}
		r.answers("200|x-pod: "+own, "GET import.example/", "X-Id: 1")
	}
	servers[own].Close()
	r.answers("200|x-pod: "+other, "POST import.example/", "X-Id: 1")
	r.until("a probe has failed", func() bool { return strings.Contains(r.adminPage("/clusters"), "failed_active_hc") })
}

// TestImportedWebSocketsAreProbedOnceTheUpgradeIsFinished also checks that no request fails meanwhile.
func TestImportedWebSocketsAreProbedOnceTheUpgradeIsFinished(t *testing.T) {
	t.Parallel()
	const declared = "port: 80, appProtocol: kubernetes.io/ws"
	r := start(t, strings.Replace(podService("app", newPod(t, "a")), "port: 80", declared, 1)+
		"---\n{apiVersion: multicluster.x-k8s.io/v1beta1, kind: ServiceExport, metadata: {name: app}}\n"+
		routeToService("import", "app, group: multicluster.x-k8s.io, kind: ServiceImport"),
		atLevel(format.ProbedWebSockets-1))
	probes := func() bool {
		r.answers("200", "POST import.example/")
		return strings.Contains(r.adminPage("/config_dump?resource=dynamic_active_clusters"), "tcp_health_check")
	}
	if probes() {
		t.Error("the cluster has changed before the upgrade is finished")
	}
	r.commit(r.compiler.SetLevel(format.ProbedWebSockets))
	r.until("Envoy probes the pod", probes)
}
