// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/devtest"
	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
)

// rate is the number of requests a second to each cluster. `make lab` sends a tenth of them.
var rate = times(300)

// campaign is an installation with its member clusters, each with its own load.
type campaign struct {
	bench // the home cluster
	flows map[string]*requests
}

// TestMeasureClustersUnderLoad: five replicas serve three clusters. Clusters join, get edge replicas, are paused, get
// new credentials, are cut off, are rebuilt, and leave. Meanwhile, each member cluster receives requests, and all are
// answered with 200.
func TestMeasureClustersUnderLoad(t *testing.T) {
	if !measuring {
		t.Skip("takes five minutes: make measure runs it")
	}
	c := campaign{startClusters(t, 4), map[string]*requests{}}
	c.starts(5)
	defer c.end()
	all := c.r.State().Clusters
	c.serves(all[0])
	one, other, anew := all[1], all[2], all[3]
	for _, step := range []struct {
		name string
		do   func()
	}{
		{"a cluster joins", func() { c.joins(one, one.Name) }},
		{"another cluster joins", func() { c.joins(other, other.Name) }},
		{"both get edge replicas", func() { c.getsEdge(one); c.getsEdge(other) }},
		{"a cluster is paused, and followed again", func() { c.pauses(one) }},
		{"both get new credentials", func() { c.rotates(one); c.rotates(other) }},
		{"a cluster is cut off", func() { c.cutsOff(other) }},
		{"a cluster is lost, and built anew", func() { c.isBuiltAnew(other, anew) }},
		{"a cluster leaves", func() { c.leaves(one) }},
	} {
		begin := time.Now()
		step.do()
		c.flow(2 * rate)
		t.Logf("| %s | %v |", step.name, time.Since(begin).Round(time.Second/10))
		c.check()
	}
}

// TestMeasureHomeComesBack: the home cluster is lost, and comes back with its disks. A member cluster with edge
// replicas keeps working, and its Envoys are not replaced.
func TestMeasureHomeComesBack(t *testing.T) {
	if !measuring {
		t.Skip("takes minutes: make measure runs it")
	}
	c := campaign{startClusters(t, 2), map[string]*requests{}}
	c.starts(3)
	defer c.end()
	away := c.r.State().Clusters[1]
	c.joins(away, away.Name)
	c.getsWrongAddress(away)
	c.getsEdge(away)
	y := yardOf(bench{t, c.r, away})
	envoys := func() []string { return strings.Fields(y.kubectl("get", "pods", "-l", ofFleet, "-o", "name")) }
	before := envoys() // some of which still drain, after the move to the edge replicas
	begin := time.Now()
	c.isDown()
	c.allWell(3)
	y.serves("back")
	t.Logf("| the home cluster comes back | %v |", time.Since(begin).Round(time.Second/10))
	y.until("the edge replicas follow the group", func() bool {
		out, _ := c.replica("fleetgate-0", "cluster", "show", away.Name)
		return strings.Contains(out, "2 connected to the group")
	})
	c.flow(5 * rate)
	for _, envoy := range envoys() {
		if !slices.Contains(before, envoy) {
			t.Errorf("%s is new: an Envoy was replaced", envoy)
		}
	}
	c.leaves(away)
}

// getsWrongAddress: new Envoys are sent to a port at which nothing listens. The old ones keep serving, and the commands
// report the new ones until the address is corrected.
func (c campaign) getsWrongAddress(in rig.Cluster) {
	address := c.kubectl("-n", install.Namespace, "get", "service/fleetgate-elsewhere", "-o",
		"jsonpath={.status.loadBalancer.ingress[0].ip}")
	c.person("cluster", "add", in.Name, "--yes", "--xds="+address+":18009")
	for _, command := range [][]string{{"status"}, {"cluster", "check", in.Name}} {
		c.until("an Envoy that has not connected is reported", func() bool {
			out, err := c.replica("fleetgate-0", command...)
			if err != nil && strings.Contains(strings.Join(strings.Fields(out), " "), "has not connected") {
				c.Log(out)
				return true
			}
			return false
		})
	}
	c.person("cluster", "add", in.Name, "--yes", "--xds="+address+":18000")
	c.allWell(3)
}

// starts installs Fleetgate in the home cluster, where other clusters reach it.
func (c campaign) starts(replicas int) {
	c.Helper()
	installs(c.bench)
	c.kubectl("-n", install.Namespace, "scale", "statefulset/fleetgate", fmt.Sprint("--replicas=", replicas))
	c.kubectl("apply", "-f", deploy+"examples/clusters/load-balancer.yaml")
	c.allWell(replicas)
}

// isDown stops the home cluster with all replicas, whose disks stay, and starts it again.
func (c campaign) isDown() {
	c.Helper()
	c.kubectl("-n", install.Namespace, "delete", "statefulset/fleetgate", "--cascade=foreground", patience)
	c.withoutAPIServer()
	c.flow(5 * rate)
	c.withAPIServer()
	installs(c.bench)
}

// serves installs the examples in a cluster, and begins to send requests to it.
func (c campaign) serves(in rig.Cluster) {
	c.Helper()
	b := bench{c.T, c.r, in}
	acceptsClass(b)
	programs(b)
	y := yardOf(b)
	y.makeLoaded(100)
	y.allLive("load-")
	c.flows[in.Name] = fire([]yard{y}, 100, rate)
}

// joins registers a cluster as the manual says, but without edge replicas.
func (c campaign) joins(in rig.Cluster, name string) {
	c.Helper()
	bench{c.T, c.r, in}.kubectl("apply", "--server-side", "-f", deploy+"crds")
	address := c.kubectl("-n", install.Namespace, "get", "service/fleetgate-elsewhere", "-o",
		"jsonpath={.status.loadBalancer.ingress[0].ip}")
	c.person("cluster", "add", in.Name, "--name="+name, "--yes", "--edge=false", "--xds="+address+":18000",
		"--api-server=https://"+in.NodeIP.String()+":6443")
	c.serves(in)
}

// person runs fleetgate on the machine, with a person's kubeconfig.
func (c campaign) person(args ...string) string {
	c.Helper()
	out, err := os.Create(filepath.Join(c.TempDir(), "output"))
	if err != nil {
		c.Fatal(err)
	}
	defer func() { _ = out.Close() }()
	program := filepath.Join(c.r.State().Images["fleetgate"].Root, "usr/local/bin/fleetgate")
	code, err := c.r.Run(c.Context(), rig.Command{Args: append([]string{program, "--context", c.c.Name}, args...),
		Env: c.r.State().Environment(), Stdout: out, Stderr: out})
	said, _ := os.ReadFile(out.Name())
	if err != nil || code != 0 {
		c.Fatalf("fleetgate %s: %v, exit code %d\n%s", strings.Join(args, " "), err, code, said)
	}
	return string(said)
}

func (c campaign) getsEdge(in rig.Cluster) {
	c.Helper()
	yard{bench: bench{c.T, c.r, in}}.getsEdge(yard{bench: c.bench})
}

// operator runs fleetgate in a replica.
func (c campaign) operator(args ...string) string {
	c.Helper()
	out, err := c.replica("fleetgate-0", args...)
	if err != nil {
		c.Fatalf("fleetgate %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

// pauses: a route that is made during the pause is served after it.
func (c campaign) pauses(in rig.Cluster) {
	c.operator("cluster", "pause", in.Name)
	y := yardOf(bench{c.T, c.r, in})
	y.makeRoute("paused", "paused.example", "nginx-service")
	c.flow(2 * rate)
	c.operator("cluster", "resume", in.Name, "--yes")
	y.eventually("the route of the pause", y.address, "paused.example", isWelcome)
}

func (c campaign) rotates(in rig.Cluster) {
	c.operator("cluster", "rotate", in.Name)
	yardOf(bench{c.T, c.r, in}).serves("rotated")
}

// cutsOff drops all packets between a cluster and the home cluster. Meanwhile, pods of the cluster are replaced.
func (c campaign) cutsOff(in rig.Cluster) {
	y := yardOf(bench{c.T, c.r, in})
	pods, away, server := c.c.PodCIDR.String(), in.PodCIDR.String(), in.NodeIP.String()
	cut := func(verb string) {
		for _, ends := range [][2]string{{pods, away}, {away, pods}, {pods, server}, {server, pods}} {
			c.network("ip", "rule", verb, "pref", "10", "from", ends[0], "to", ends[1], "blackhole")
		}
	}
	c.network("sh", "-c", "ip rule add pref 20 lookup local && ip rule del pref 0") // after those of cut
	begin := time.Now()
	cut("add")
	devtest.Time(c.T, "the cluster is missed", bound, func() bool {
		out, _ := c.replica("fleetgate-0", "cluster", "list")
		return strings.Contains(out, "Degraded") || strings.Contains(out, "Unread")
	})
	missed := time.Since(begin)
	y.kubectl("rollout", "restart", "deployment/nginx-app")
	y.kubectl("rollout", "status", "deployment/nginx-app", patience)
	y.makeRoute("cut-off", "cut-off.example", "nginx-service")
	c.flow(5 * rate)
	cut("del")
	took := y.eventually("the route of the time without a connection", y.address, "cut-off.example", isWelcome)
	c.Logf("| a cluster is cut off | missed after %v, followed %v after it is back |", missed.Round(time.Second/10),
		took.Round(time.Second/10))
}

// isBuiltAnew: a cluster is lost permanently, and a new one gets its name.
func (c campaign) isBuiltAnew(lost, anew rig.Cluster) {
	c.stopsLoad(lost)
	bench{c.T, c.r, lost}.vanishes()
	c.person("cluster", "remove", lost.Name, "--yes")
	c.joins(anew, lost.Name)
}

// leaves removes a cluster, and checks that nothing of Fleetgate remains in it.
func (c campaign) leaves(in rig.Cluster) {
	c.stopsLoad(in)
	c.Log(c.person("cluster", "remove", in.Name, "--yes"))
	b := bench{c.T, c.r, in}
	if left := b.kubectl("get", "gateways,httproutes", "-o", "jsonpath={.items[*].status}"); strings.Contains(left,
		`"True"`) || strings.Contains(left, "addresses") || strings.Contains(left, "proxies") {
		c.Errorf("statuses that are no longer true: %.1000s", left)
	}
	b.until("its Envoys are deleted", func() bool {
		return b.kubectl("get", "deployment", "-l", ofFleet, "-o", "name") == ""
	})
	for _, kind := range []string{"clusterrole", "clusterrolebinding", "role", "rolebinding", "serviceaccount", "pvc",
		"validatingadmissionpolicy", "statefulset", "namespace"} {
		b.until("no "+kind+" of Fleetgate is left", func() bool {
			return !strings.Contains(b.kubectl("get", kind, "-A", "-o", "name"), "/fleetgate")
		})
	}
}

// network runs a command in the network of all clusters.
func (c campaign) network(args ...string) {
	c.Helper()
	if code, err := c.r.Run(c.Context(), rig.Command{Args: args, Env: os.Environ(), Stderr: os.Stderr}); err != nil ||
		code != 0 {
		c.Fatalf("%s: %v, exit code %d", strings.Join(args, " "), err, code)
	}
}

// flow waits until each cluster has answered n more requests.
func (c campaign) flow(n int) {
	var all sync.WaitGroup
	for _, r := range c.flows {
		all.Go(func() { r.more(n) })
	}
	all.Wait()
}

// stopsLoad ends the requests to a cluster.
func (c campaign) stopsLoad(in rig.Cluster) {
	c.Helper()
	c.flows[in.Name].end()
	c.report(in.Name)
	c.check()
	delete(c.flows, in.Name)
}

func (c campaign) report(cluster string) {
	r := c.flows[cluster]
	r.mu.Lock()
	defer r.mu.Unlock()
	took := time.Since(r.began).Seconds()
	c.Logf("| %s | %d requests, %.0f a second, %d not answered with 200 |", cluster, r.sent, float64(r.sent)/took,
		len(r.bad))
}

// check fails the test if a request was not answered with 200.
func (c campaign) check() {
	for name, r := range c.flows {
		if lost := r.lost(); len(lost) > 0 {
			c.Errorf("%s: %s", name, strings.Join(lost, "\n"))
		}
	}
}

func (c campaign) end() {
	for name, r := range c.flows {
		r.end()
		c.report(name)
	}
	c.check()
}
