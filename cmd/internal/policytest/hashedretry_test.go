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
)

// clumpingAddresses returns two addresses on loopback whose entries in Envoy's Maglev table form runs of some dozens.
// An endpoint takes entries at a stride that its address decides. If few strides lead to the next entry, the endpoint
// takes neighbours at nearly the same time.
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

// TestARetryOfAHashedRequestLeavesADeadPod, by default, with the retry of a rule, and with that of a Gateway.
func TestARetryOfAHashedRequestLeavesADeadPod(t *testing.T) {
	t.Parallel()
	port := freeport.Take(t)
	pods := clumpingAddresses(port)
	lis, err := net.Listen("tcp", fmt.Sprint(pods[0], ":", port))
	if err != nil {
		t.Fatal(err)
	}
	defer lis.Close()
	go http.Serve(lis, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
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
	} {
		t.Run(name, func(t *testing.T) {
			route := new(lostPods).addRoute("HTTPRoute", "http", c.rule, lostTarget{name: "a"})
			r := start(t, backend+route+c.policy+fleetWith("")+edgeWith(httpListener, ""))
			for i := 0; i < 100 && !t.Failed(); i++ {
				r.answers("200", "POST a.example/", fmt.Sprint("X-Id: ", i))
			}
		})
	}
}

// TestEndedWebSocketsMoveNoClientOfAHashedImport, although a pod that ends is left.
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
