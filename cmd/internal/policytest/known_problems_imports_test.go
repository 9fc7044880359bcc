// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

func exportOf(service string) string {
	return "---\n{apiVersion: multicluster.x-k8s.io/v1beta1, kind: ServiceExport, metadata: {name: " + service + "}}\n"
}

func importOf(service string) string {
	return "{group: multicluster.x-k8s.io, kind: ServiceImport, name: " + service + ", port: 80}"
}

// routeToImport returns an HTTPRoute for the host NAME.example that leads to the import NAME.
func routeToImport(name string) string {
	return routeOfRules(name, "backendRefs: ["+importOf(name)+"]")
}

// countsAsServing reports whether the pods of an export count for the route of routeToImport, and in the export's
// status.
func (r *rig) countsAsServing(cluster, name string) bool {
	status, _ := r.state.ExportStatus(record.Key{Cluster: cluster, Namespace: "shop", Kind: record.KindExport, Name: name})
	backends := r.state.BackendsOf(record.Key{Cluster: r.cluster, Namespace: "shop", Kind: record.KindRoute,
		Name: record.Join("HTTPRoute", name)})
	return status.Unreached[r.cluster] == "" && !explain.LacksEndpoints(r.state, backends[0])
}

// startFarCluster returns a rig beside the cluster far, which has manifests and an east-west Gateway.
func startFarCluster(t *testing.T, manifests string) *poolClusters {
	w := startClusters(t, func(*translate.Config) {})
	w.startEastWest(&poolCluster{name: "far", compiler: compilerOf("far")}, manifests)
	return w
}

// startStoppablePods returns pods that keep no connection open, and a function after which they refuse connections.
func startStoppablePods(t *testing.T, n int) (pods []*testPod, stop func()) {
	var servers []*httptest.Server
	for i := range n {
		pod := &testPod{name: fmt.Sprint("pod-", i), hints: "null", port: freeport.Take(t)}
		lis, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", pod.port))
		if err != nil {
			t.Fatal(err)
		}
		server := &httptest.Server{Listener: lis, Config: &http.Server{Handler: pod}}
		server.Config.SetKeepAlivesEnabled(false)
		server.Start()
		pods, servers = append(pods, pod), append(servers, server)
	}
	stop = func() {
		for _, server := range servers {
			server.Close()
		}
	}
	t.Cleanup(stop)
	return pods, stop
}

// TestAFailingClusterLosesRequestsWithoutANotice, although another cluster has a pod. A request is lost if its three
// attempts all meet failed pods, as is likely with so many. Otherwise the test tries again with another Service.
func TestAFailingClusterLosesRequestsWithoutANotice(t *testing.T) {
	t.Parallel()
	r, failing, sound, round := start(t, ""), compilerOf("failing"), compilerOf("sound"), 0
	r.until("a request is lost; "+ifCured, func() bool {
		round++
		name := fmt.Sprint("app-", round)
		pods, stop := startStoppablePods(t, 16)
		r.commit(failing.Apply(r.parse(podService(name, pods...) + exportOf(name))))
		r.commit(sound.Apply(r.parse(podService(name, newPod(t, "sound")) + exportOf(name))))
		r.apply(routeToImport(name))
		r.becomes("200|pod=sound", "GET "+name+".example/")
		if says := r.parentConditions("HTTPRoute", name); strings.Contains(says, "SettingsLimited") {
			t.Fatalf("%s: the route says\n%s", ifCured, says)
		}
		stop()
		lost := 0
		for range 10 {
			if matches(send(r.request("GET "+name+".example/", "")), "503") {
				lost++
			}
		}
		t.Logf("round %d loses %d of the first 10 requests", round, lost)
		r.becomes("200|pod=sound", "GET "+name+".example/")
		return lost > 0
	})
}

// TestDirectConnectionsTrustTheLabels. In the Gateway's network, one address of another cluster belongs to a stranger,
// and one to nobody.
func TestDirectConnectionsTrustTheLabels(t *testing.T) {
	t.Parallel()
	r := start(t, routeToImport("taken")+routeToImport("vacant"))
	r.commit(compilerOf("c2").Apply(r.parse(podService("taken", newPod(t, "stranger")) + exportOf("taken") +
		serviceAt("vacant", freeport.Take(t)) + exportOf("vacant"))))
	for name, network := range map[string]string{"after an upgrade": "", "with a wrong label": "red"} {
		r.describes("c1", network, nil)
		r.describes("c2", network, nil)
		r.until(name+", the stranger answers; "+ifCured, func() bool {
			return matches(send(r.request("GET taken.example/", "")), "200|pod=stranger")
		})
		r.answers("503", "GET vacant.example/")
		if !r.countsAsServing("c2", "vacant") {
			t.Errorf("%s: %s, the unreachable pod does not count", ifCured, name)
		}

		r.describes("c1", "red", nil)
		r.describes("c2", "blue", nil)
		r.becomes("503", "GET taken.example/")
		if r.countsAsServing("c2", "vacant") {
			t.Error("with true labels, the unreachable pod counts")
		}
	}
}

// TestCancelledCallsFailAnotherClientOfAnEastWestGateway. No client cancels enough calls to lose its own channel.
func TestCancelledCallsFailAnotherClientOfAnEastWestGateway(t *testing.T) {
	t.Parallel()
	pod := startHoldingPod(t)
	w := startFarCluster(t, saysH2C(serviceAt("calls", pod.port))+exportOf("calls"))
	w.apply(callsTo(importOf("calls")))
	closures := func() int { return w.clusters[0].eastWest.statSum("too_many_premature_resets") }
	w.until("the other client's call fails; "+ifCured, func() bool {
		before, other := closures(), w.holdCall(t.Context(), pod, newChannel(t))
		for range 12 {
			channel := newChannel(t)
			for i := 0; i < 50 && len(other) == 0; i++ {
				w.cancelCall(pod, channel)
			}
		}
		return len(other) > 0 && matches(<-other, "200|grpc-status: 14") && closures() > before
	})
}

// TestOneImportGetsAllConnectionsOfATCPRoute, although the weights are equal.
func TestOneImportGetsAllConnectionsOfATCPRoute(t *testing.T) {
	t.Parallel()
	w, port := startFarCluster(t, podService("a", newPod(t, "a"))+exportOf("a")+
		podService("b", newPod(t, "b"))+exportOf("b")), freeport.Take(t)
	w.apply(strings.ReplaceAll(withTCPRoute(port, "a", "b"), ", port: 80}",
		", port: 80, group: multicluster.x-k8s.io, kind: ServiceImport}"))
	client := &http.Transport{DisableKeepAlives: true, ResponseHeaderTimeout: patience}
	answers, total := map[string]int{}, 0
	w.until("thirty connections have reached a pod", func() bool {
		req := w.request("GET a.example/", "")
		req.URL.Host = fmt.Sprint("127.0.0.1:", port)
		if _, pod, ok := strings.Cut(sendThrough(client, req), "pod="); ok {
			answers[pod]++
			total++
		}
		return total == 30
	})
	if len(answers) != 1 {
		t.Errorf("%s: the pods have got %v", ifCured, answers)
	}
	w.mentions(w.parentConditions("TCPRoute", "tcp"), "the weights of backendRefs")
}

// TestPodsBehindAGatewayWithoutEnvoysCountAsServing, although its status says that it is no longer Programmed.
func TestPodsBehindAGatewayWithoutEnvoysCountAsServing(t *testing.T) {
	t.Parallel()
	w, gateway := startReplacements(t), eastWestGateway{"far", "east-west", "127.0.0.1", freeport.Take(t)}
	w.compilers["far"] = translate.New(translate.Config{Cluster: "far", ControllerNames: []string{controller},
		Owns: func(string) bool { return true }, Committed: func(k record.Key) []byte {
			if c := w.records[k].Cur; c != nil {
				return c.Payload
			}
			return nil
		}})
	class, _, _ := strings.Cut(base, "---\n")
	w.change("far", w.parse(class+podService("store", newPod(t, "store"))+exportOf("store"))...)
	w.setProgrammed(gateway, "True")
	w.setProgrammed(gateway, "False")
	w.apply(routeToImport("store"))
	w.until("Envoy uses the Gateway; "+ifCured, func() bool {
		return strings.Contains(w.adminPage("/clusters"), fmt.Sprintf(":%d::health_flags", gateway.port))
	})
	w.becomes("503", "GET store.example/")
	if !w.countsAsServing("far", "store") {
		t.Error(ifCured)
	}
}

// TestARemovedClusterCanStillConnect with the authority that its edge replicas have, also to a Service that is exported
// after the removal. TestTrafficAuthorityFollowsTheRing shows that a rotation of the key ends that.
func TestARemovedClusterCanStillConnect(t *testing.T) {
	t.Parallel()
	w, far := startClusters(t, func(*translate.Config) {}), &poolCluster{name: "far", compiler: compilerOf("far")}
	authority, err := pki.NewTraffic([]byte(prompt(32)))
	w.must(err)
	w.onDelta = func(d assemble.Delta) { w.distribute(d, authority) }
	w.describes("removed", "own", nil)
	w.startEastWest(far, "")
	certificate := delegatedCertificate(w.rig, authority, "removed")
	w.index++
	w.serve([]assemble.Change{{Key: record.Key{Kind: record.KindCluster, Name: "removed"}}})
	w.applyIn(far, podService("store", newPod(t, "store"))+exportOf("store"))

	gateway := w.objects[event.Ref{Kind: "Gateway", Namespace: translate.SystemNamespace, Name: "east-west"}]
	client := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{
		ServerName: "80.store.shop.svc.clusterset.local", NextProtos: []string{"http/1.1"},
		Certificates: []tls.Certificate{certificate}, InsecureSkipVerify: true}}
	w.until("the removed cluster reaches the pod; "+ifCured, func() bool {
		req := w.request("GET store.example/", "")
		req.URL.Scheme, req.URL.Host = "https", fmt.Sprint("127.0.0.1:", gateway.(*gatewayv1.Gateway).Spec.Listeners[0].Port)
		return matches(sendThrough(client, req), "200|pod=store")
	})
}

// delegatedCertificate returns a certificate that a cluster has issued for one of its Gateways. It checks that the
// cluster can do that for a year.
func delegatedCertificate(r *rig, group *pki.Traffic, cluster string) tls.Certificate {
	delegated, err := group.Delegate(record.TrustDomain(cluster))
	r.must(err)
	own, err := pki.OpenTraffic(delegated)
	r.must(err)
	chain, key, err := own.Issue(record.FleetID(record.FleetName(cluster, "shop", "edge")), time.Now().Add(time.Hour))
	r.must(err)
	parsed, err := pki.ParseCertificates(chain)
	r.must(err)
	if end := parsed[1].NotAfter; end.Before(time.Now().AddDate(0, 0, 360)) {
		r.t.Errorf("%s: the authority of a cluster ends on %v", ifCured, end)
	}
	certificate, err := tls.X509KeyPair(chain, key)
	r.must(err)
	return certificate
}
