// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/promises/readme"
)

// wholeCluster lists the components of a cluster besides its pods.
var wholeCluster = []string{"kube-controller-manager", "kube-scheduler", "kube-apiserver", "etcd"}

// TestMeasureVoters: the replicas of an installation are spread over three clusters with the commands of the manual.
// A key is rotated. Then each whole cluster is lost, beginning with that of the leader, and comes back. The Envoys of
// the other clusters keep serving, and a route that is created there is live within seconds. Finally, the cluster where
// Fleetgate was installed is lost permanently, and a fourth one gets a voter in its place. As a test, it ends after the
// first loss.
func TestMeasureVoters(t *testing.T) {
	t.Parallel()
	clusters := 3
	if measuring {
		clusters++
	}
	all := installsFor(t, clusters)
	yards := all[:3]
	begin := time.Now()
	spreads(yards)
	t.Logf("| from three replicas in one cluster to one in each of three | %v |", time.Since(begin).Round(time.Second))
	rotatesAmong(yards, "seal")
	for _, y := range yards {
		y.makeLoaded(votersRoutes)
		y.allLive("load-")
	}
	for left := slices.Clone(yards); len(left) > 0; {
		i := max(0, slices.IndexFunc(left, func(y yard) bool { return y.leads() }))
		lost := left[i]
		left = slices.Delete(left, i, i+1)
		lost.isLostAmong(yards)
		if !measuring {
			return
		}
		begin = time.Now()
		lost.returns()
		lost.serves("again")
		lost.hasVoters()
		t.Logf("| %s is back | all is well after %v |", lost.c.Name, time.Since(begin).Round(time.Second))
	}
	yards[0].vanishes()
	begin = time.Now()
	spare := all[3]
	spare.replaces(yards[0], yards[1])
	spare.serves("in-place-of-home")
	t.Logf("| another cluster gets a voter in place of a lost one | %v |", time.Since(begin).Round(time.Second))
}

// failover is the promised time from the loss of a cluster until changes take effect in the others.
const failover = 5 * time.Second

// votersRoutes is the number of routes under load in each cluster.
const votersRoutes = 30

// isLostAmong loses this cluster. The others must lose no request, and serve a new route.
func (y yard) isLostAmong(yards []yard) {
	y.Helper()
	others := slices.DeleteFunc(slices.Clone(yards), func(o yard) bool { return o.c.Name == y.c.Name })
	led := y.leads()
	r := fire(others, votersRoutes, 200)
	defer r.stop()
	r.more(200)
	begin := time.Now()
	y.vanishes()
	for _, other := range others {
		other.serves("without-" + y.c.Name)
		took := time.Since(begin).Round(time.Millisecond)
		y.Logf("| %s is lost, with its replica (leader: %v) | a new route in %s is live after %v |", y.c.Name, led,
			other.c.Name, took)
		if measuring && took > failover {
			y.Errorf("changes took effect again after %v, want at most %v", took, failover)
		}
	}
	r.more(1000)
	r.end()
	y.Logf("| requests in the other clusters | %d, %d not 200 |", r.sent, len(r.bad))
	if len(r.bad) > 0 {
		y.Errorf("lost requests: %v", r.lost())
	}
}

// replaces gives this cluster a voter in place of that of a lost cluster. The command runs in a remaining replica.
func (y yard) replaces(lost, left yard) {
	y.Helper()
	left.until("the lost replica is removed", func() bool {
		_, err := left.replica(left.voter(), "replica", "remove", lost.voter())
		return err == nil
	})
	manifests, err := left.replica(left.voter(), "cluster", "voter", y.c.Name)
	if err != nil {
		y.Fatal(err, manifests)
	}
	y.kubectl("create", "namespace", install.Namespace)
	y.applies(manifests)
	y.until("three replicas are live", func() bool { // status has findings about the lost cluster
		out, _ := y.replica(y.voter(), "status")
		return threeLive.MatchString(out)
	})
	y.usesVoter()
}

// usesVoter waits until the Envoys of the cluster use its own replica.
func (y yard) usesVoter() {
	y.Helper()
	name := y.kubectl("get", "deployment", "-l", ofFleet, "-o", "name")
	y.until("the Envoys use the voter of their cluster", func() bool {
		return strings.Contains(y.kubectl("get", name, "-o", "jsonpath={.spec.template.spec.containers[0].args}"),
			"--xds=fleetgate-xds.")
	})
	y.kubectl("rollout", "status", name, patience)
}

// spreads runs the commands of the manual that give each cluster a replica.
func spreads(yards []yard) {
	home := yards[0]
	commands, err := readme.Section(deploy+"docs/high-availability.md", "## Voters in three clusters")
	if err != nil {
		home.Fatal(err)
	}
	config, err := os.ReadFile(home.c.NodeKubeconfig)
	if err != nil {
		home.Fatal(err)
	}
	for _, y := range yards[1:] {
		y.kubectl("create", "namespace", install.Namespace) // which `fleetgate cluster add` creates, but a Secret does not
	}
	server := regexp.MustCompile(`server: (\S+)`).FindSubmatch(config)[1] // which pods reach
	script := readmePrelude + `set -e -o pipefail
PATH=$PWD/bin:$PATH
eval "$(kube status | grep ^export)"
kubectl config rename-context c1 home
until fleetgate --context home health; do sleep 0.1; done
`
	for _, c := range commands {
		script += strings.NewReplacer("prod-eu", "c2", "prod-us", "c3",
			"cluster voter", "cluster voter --api-server "+string(server)).Replace(c.Line) + "\n"
	}
	if out, err := home.shell(script); err != nil {
		home.Fatalf("%v\n%s", err, out)
	}
	for _, y := range yards {
		y.kubectl("-n", install.Namespace, "rollout", "status", "statefulset/"+strings.TrimSuffix(y.voter(), "-0"), patience)
		y.hasVoters()
	}
	for _, y := range yards[1:] {
		y.usesVoter()
	}
}

// voter returns the pod of the cluster's replica.
func (b bench) voter() string {
	if b.c.Name == b.r.Cluster(0).Name {
		return "fleetgate-0"
	}
	return "fleetgate-" + b.c.Name + "-0"
}

// hasVoters waits until the cluster's replica finds that three replicas are live and nothing is wrong.
func (b bench) hasVoters() {
	b.Helper()
	said := ""
	defer func() {
		if b.Failed() {
			b.Log(said)
		}
	}()
	b.until("all is well", func() bool {
		out, err := b.replica(b.voter(), "status")
		said = out
		return err == nil && threeLive.MatchString(out)
	})
}

var threeLive = regexp.MustCompile(`(?m)^replicas live +3 +3$`)

// leads reports whether the cluster's replica leads the group.
func (b bench) leads() bool {
	out, _ := b.replica(b.voter(), "status")
	return strings.Contains(out, "\nleader "+b.voter()+"-") || strings.HasPrefix(out, "leader "+b.voter()+"-")
}

// vanishes suspends all processes of a cluster at once: connections stay open, but get no responses.
func (b bench) vanishes() {
	b.Helper()
	if err := b.r.SignalContainers(b.Context(), b.c.Name, filepath.Join("*", "*"), "STOP"); err != nil {
		b.Fatal(err)
	}
	for _, component := range wholeCluster {
		if err := b.r.Stop(b.Context(), b.c.Name, component); err != nil {
			b.Fatal(err)
		}
	}
}

// returns starts the cluster again.
func (b bench) returns() {
	b.Helper()
	for _, component := range []string{"etcd", "kube-scheduler"} {
		if err := b.r.Start(b.Context(), b.c.Name, component); err != nil {
			b.Fatal(err)
		}
	}
	if err := b.r.SignalContainers(b.Context(), b.c.Name, filepath.Join("*", "*"), "CONT"); err != nil {
		b.Fatal(err)
	}
	b.withAPIServer()
}
