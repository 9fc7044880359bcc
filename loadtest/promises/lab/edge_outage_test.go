// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestMeasureEdgeReplicasWithoutTheirAPIServer: a member cluster sends all its requests to pods of the home cluster.
// Its API server first refuses connections, and later hangs. In both outages the replicas restart, so the edge replicas
// must connect again while nobody can review their tokens. Then those pods are replaced, and no request fails.
func TestMeasureEdgeReplicasWithoutTheirAPIServer(t *testing.T) {
	if !measuring {
		t.Skip("takes some minutes: make measure runs it")
	}
	const perSecond, gracePeriod = 20, 30 // Replaced pods answer for as many seconds as Kubernetes allows by default.
	c := campaign{startClusters(t, 2), map[string]*requests{}}
	defer c.end()
	c.starts(3)
	home, away := yard{bench: c.bench}, c.addsImporter()
	c.flows[away.c.Name] = fire([]yard{away}, 1, perSecond)

	for _, outage := range []struct {
		name  string
		begin func()
	}{
		{"refuses", away.withoutAPIServer},
		{"hangs", away.hangsAPIServer},
	} {
		c.flow(perSecond)
		begin := time.Now()
		outage.begin()
		c.kubectl("-n", install.Namespace, "rollout", "restart", "statefulset/fleetgate")
		c.kubectl("-n", install.Namespace, "rollout", "status", "statefulset/fleetgate", patience)
		home.movesServiceTo(outage.name, func() { c.flow(gracePeriod * perSecond) })
		c.flow(10 * perSecond)
		c.Logf("| the API server %s | for %v |", outage.name, time.Since(begin).Round(time.Second))
		c.report(away.c.Name)
		if len(c.flows[away.c.Name].lost()) > 0 {
			c.Fatal("requests have failed:\n", c.operator("cluster", "show", away.c.Name))
		}

		begin = time.Now()
		away.withAPIServer()
		c.allWell(3)
		away.importsExample("after-it-" + outage.name)
		c.Logf("| the API server is back | all is well, and a new route is live, after %v |",
			time.Since(begin).Round(time.Second))
	}
}

// addsImporter adds the second cluster, in the home cluster's pod network. Its Envoys use its edge replicas, and its
// route load-0 leads to the example's application, which runs only in the home cluster.
func (c campaign) addsImporter() yard {
	for i := range 2 {
		b := bench{c.T, c.r, c.r.Cluster(i)}
		b.kubectl("apply", "--server-side", "-f", exportsCRD)
		b.wait("crd/serviceexports.multicluster.x-k8s.io", "condition=Established")
	}
	c.kubectl("apply", "-f", examples+"app.yaml")
	c.applies("{apiVersion: multicluster.x-k8s.io/v1alpha1, kind: ServiceExport, metadata: {name: nginx-service}}")
	member := c.addsAsTheManualSays("", "its edge replicas are connected")
	for _, name := range []string{"home", member.c.Name} {
		c.operator("cluster", "label", name, record.LabelNetwork+"=main")
	}
	member.kubectl("apply", "-f", examples+"gateway.yaml")
	member.wait("gtw/nginx-gateway", "condition=programmed")
	y := yardOf(member)
	y.envoysUse("fleetgate-edge.")
	y.importsExample("load-0")
	y.allLive("load-")
	c.allWell(3)
	return y
}

// importsExample creates a route to the ServiceImport of the example's application, and waits until it is served.
func (y yard) importsExample(route string) {
	y.Helper()
	y.makeRoute(route, route+".example", "none")
	y.imports(route, "nginx-service")
	y.eventually("the other cluster's pods", y.address, route+".example", isWelcome)
}

// hangsAPIServer is like withoutAPIServer, but the API server accepts connections and never responds.
func (b bench) hangsAPIServer() {
	b.Helper()
	b.must(b.r.Stop(b.Context(), b.c.Name, "kube-controller-manager"))
	b.must(b.r.Hang(b.Context(), b.c.Name, "kube-apiserver"))
}
