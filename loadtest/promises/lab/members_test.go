// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"flag"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/kube/install"
)

var outageDuration = flag.Duration("members.outage", 10*time.Minute,
	"how long each outage of TestMeasureMemberOutages lasts")

// TestMeasureMemberOutages: a cluster is added as the manual says, and gets requests all the time. It first loses its
// edge replicas and, once they are back, the home cluster. In both outages its application's pods and its Envoys are
// replaced again and again, and no request fails.
func TestMeasureMemberOutages(t *testing.T) {
	if !measuring {
		t.Skip("takes over twenty minutes: make measure runs it")
	}
	c := campaign{startClusters(t, 2), map[string]*requests{}}
	defer c.end()
	c.starts(3)
	member := c.addsAsTheManualSays("", "its edge replicas are connected")
	programs(member)
	y := yardOf(member)
	y.makeLoaded(10)
	y.allLive("load-")
	c.flows[y.c.Name] = fire([]yard{y}, 10, rate)

	begin := time.Now()
	y.scalesEdge(0)
	y.envoysUse(c.xdsHost())
	t.Logf("| the edge replicas are gone | the last of their Envoys has ended after %v |",
		time.Since(begin).Round(time.Second))
	c.awaitsSuccess("has no working edge replicas", "status")
	c.changesDuringOutage(y, "without-edge")

	y.scalesEdge(2)
	y.envoysUse("fleetgate-edge.")
	c.vanishes()
	c.changesDuringOutage(y, "without-home")
}

// TestMeasureEdgeReplicasOfClusterAdd: what can go wrong with the edge replicas that `cluster add` installs.
func TestMeasureEdgeReplicasOfClusterAdd(t *testing.T) {
	if !measuring {
		t.Skip("takes some minutes: make measure runs it")
	}
	c := campaign{startClusters(t, 2), map[string]*requests{}}
	c.starts(3)
	member := c.addsAsTheManualSays(" --edge=false", "is a member cluster")
	member.hurries()
	programs(member)
	fleetgate := "fleetgate --context " + c.c.Name
	add := fleetgate + " cluster add " + member.c.Name + " --yes"

	c.awaitsSuccess("has no working edge replicas.*--edge", "status")
	c.enters(1, add+" --node-selector=no=node --timeout=20s", "Unschedulable", "--edge")
	c.enters(0, fmt.Sprintf("%s cluster edge %s --node-selector= --storage-class=missing | kubectl --context %[2]s "+
		"apply -f -", fleetgate, member.c.Name))
	c.awaitsSuccess("has no working edge replicas", "status")
	c.enters(1, add+" --edge", "there is no StorageClass missing")
	c.enters(0, add+" --storage-class=", "its edge replicas are connected")
	c.enters(0, add)
	c.enters(0, fmt.Sprintf("%s cluster edge %s | kubectl --context %[2]s apply -f -", fleetgate, member.c.Name))
	c.enters(0, fmt.Sprintf("%s cluster edge %s --storage-class=other | kubectl --context %[2]s apply -f -", fleetgate,
		member.c.Name), "keep their StorageClass")
	y := yardOf(member)
	y.envoysUse("fleetgate-edge.")

	address := c.publishesShop()
	for _, pod := range []string{"fleetgate-edge-0", "fleetgate-edge-1"} { // Different replicas may feed them.
		y.until(pod+" knows the home cluster's address", func() bool {
			out, _ := y.replica(pod, "status", "-o", "json")
			return strings.Contains(out, address)
		})
	}
	y.serves("revoked")
	y.scalesEdge(1)
	y.kubectl("-n", install.Namespace, "wait", "pod/fleetgate-edge-1", "--for=delete", patience)
	y.kubectl("delete", "httproute/revoked")
	isGone := func(r *http.Response, _ string, err error) bool {
		return err == nil && r.StatusCode == http.StatusNotFound
	}
	y.eventually("the deleted route", y.address, "revoked.example", isGone)
	c.vanishes()
	y.scalesEdge(2)
	y.kubectl("-n", install.Namespace, "rollout", "status", "statefulset/fleetgate-edge", patience)
	y.signalsEdge("fleetgate-edge-0", "STOP")
	y.restartsEnvoys()
	y.eventually("the route of the older copy", y.address, "revoked.example", isWelcome)
	y.signalsEdge("fleetgate-edge-0", "CONT")
	inARow := 0
	took := y.eventually("the newer copy", y.address, "revoked.example", func(r *http.Response, b string, err error) bool {
		inARow++
		if !isGone(r, b, err) {
			inARow = 0
		}
		return inARow == 50
	})
	t.Logf("| the newer copy is back | all Envoys have it after %v |", took.Round(time.Second))
	c.enters(2, "fleetgate --context "+y.c.Name+" status", "remove "+address+" from the records")
}

// TestMeasureVotersAfterClusterAdd: edge replicas that are older than their cluster's voter follow it.
func TestMeasureVotersAfterClusterAdd(t *testing.T) {
	if !measuring {
		t.Skip("takes some minutes: make measure runs it")
	}
	c := campaign{startClusters(t, 3), map[string]*requests{}}
	c.starts(1)
	fleetgate := "fleetgate --context " + c.c.Name + " cluster "
	members := []bench{{t, c.r, c.r.Cluster(1)}, {t, c.r, c.r.Cluster(2)}}
	for _, b := range members {
		b.kubectl("apply", "--server-side", "-f", deploy+"crds")
		c.enters(0, fmt.Sprintf("%sadd %s --yes --xds=%s:18000 --api-server=https://%s:6443", fleetgate, b.c.Name,
			c.xdsHost(), b.c.NodeIP), "its edge replicas are connected")
	}
	for i, name := range []string{"home", members[0].c.Name, members[1].c.Name} {
		c.enters(0, fmt.Sprintf("%svoter %s --api-server=https://%s:6443 | kubectl --context %s apply -f -", fleetgate,
			name, c.c.NodeIP, c.r.Cluster(i).Name))
	}
	acceptsClass(members[0])
	programs(members[0])
	y := yardOf(members[0])
	y.hasVoters()
	begin := time.Now()
	c.vanishes()
	y.serves("without-home")
	t.Logf("| the home cluster is lost | a new route is live after %v |", time.Since(begin).Round(time.Second/10))
}

// addsAsTheManualSays adds the second cluster, with additional flags. The command must print a text.
func (c campaign) addsAsTheManualSays(flags, prints string) bench {
	member := c.r.Cluster(1)
	names := []string{"home", c.c.Name, "prod-eu", member.Name}
	c.followsSection(section{page: "clusters.md", heading: "## Prepare the clusters", replace: names})
	c.followsSection(section{page: "clusters.md", heading: "## Add a cluster",
		shows: map[string]string{"cluster add": prints}, replace: append(names, "fleetgate.example.com", c.xdsHost(),
			"cluster add", "cluster add --yes --api-server https://"+member.NodeIP.String()+":6443"+flags)})
	return bench{c.T, c.r, member}
}

// xdsHost returns the address at which other clusters reach the replicas.
func (c campaign) xdsHost() string {
	const service, ingress = "service/fleetgate-elsewhere", "jsonpath={.status.loadBalancer.ingress[0].ip}"
	c.kubectl("-n", install.Namespace, "wait", service, "--for="+ingress, patience)
	return c.kubectl("-n", install.Namespace, "get", service, "-o", ingress)
}

// publishesShop turns on DNS, creates the example shop in the home cluster, and returns the address of its Gateway.
func (c campaign) publishesShop() string {
	c.kubectl("apply", "-f", deploy+"../cmd/replica/internal/dns/testdata/crd.json")
	c.kubectl("-n", install.Namespace, "set", "env", "statefulset/fleetgate", "FLEETGATE_DNS_DOMAINS=example.com=*/default")
	c.kubectl("-n", install.Namespace, "rollout", "status", "statefulset/fleetgate", patience)
	acceptsClass(c.bench)
	c.kubectl("apply", "-f", deploy+"examples/failover/shop.yaml")
	c.wait("gtw/shop", "condition=programmed")
	return c.address("shop")
}

// changesDuringOutage replaces the application's pods and then the Envoys, for as long as the outage lasts.
func (c campaign) changesDuringOutage(y yard, outage string) {
	rounds, begin := 0, time.Now()
	for ; rounds == 0 || time.Since(begin) < *outageDuration; rounds++ {
		y.movesServiceTo(fmt.Sprint(outage, "-", rounds), func() { c.flow(3 * rate) })
		c.flow(rate)
		y.restartsEnvoys()
		c.check()
	}
	c.Logf("| %s | %v, in which pods and Envoys were replaced %d times |", outage, time.Since(begin).Round(time.Second),
		rounds)
	c.report(y.c.Name)
}

// movesServiceTo creates a Deployment, and lets the Service select its pod. It then calls drain, and deletes the
// Deployment that the Service had selected before.
func (y yard) movesServiceTo(name string, drain func()) {
	former := y.kubectl("get", "service/nginx-service", "-o", "jsonpath={.spec.selector.app}")
	y.applies(fmt.Sprintf(`{"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "%[1]s-app"}, "spec": {
		"selector": {"matchLabels": {"app": %[1]q}}, "template": {"metadata": {"labels": {"app": %[1]q}}, "spec": {
		"containers": [{"name": "nginx", "image": "nginx",
			"readinessProbe": {"httpGet": {"port": 80}, "periodSeconds": 1, "timeoutSeconds": 30}}]}}}}`, name))
	y.wait("deployment/"+name+"-app", "condition=Available")
	y.kubectl("set", "selector", "service/nginx-service", "app="+name)
	y.until("the Service has only the new pod", func() bool {
		pods := y.kubectl("get", "endpointslices", "-l", "kubernetes.io/service-name=nginx-service", "-o",
			"jsonpath={..targetRef.name}")
		return strings.Contains(pods, name+"-app-") && !strings.Contains(pods, former+"-app-")
	})
	drain()
	y.kubectl("delete", "deployment/"+former+"-app", "--cascade=foreground", patience)
}

func (y yard) scalesEdge(replicas int) {
	y.kubectl("-n", install.Namespace, "scale", "statefulset/fleetgate-edge", fmt.Sprint("--replicas=", replicas))
}

func (y yard) signalsEdge(pod, signal string) {
	if err := y.r.SignalContainers(y.Context(), y.c.Name, install.Namespace+"/"+pod, signal); err != nil {
		y.Fatal(err)
	}
}

// envoysUse waits until all Envoy pods, also those that drain, connect to an address with a prefix.
func (y yard) envoysUse(prefix string) {
	y.Helper()
	y.until("all Envoys use "+prefix, func() bool {
		args := y.kubectl("get", "pods", "-l", ofFleet, "-o", "jsonpath={.items[*].spec.containers[0].args}")
		return args != "" && strings.Count(args, "--xds="+prefix) == strings.Count(args, "--xds=")
	})
}

// restartsEnvoys replaces all Envoy pods in a rollout.
func (y yard) restartsEnvoys() {
	name := y.kubectl("get", "deployment", "-l", ofFleet, "-o", "name")
	y.kubectl("rollout", "restart", name)
	y.kubectl("rollout", "status", name, patience)
}
