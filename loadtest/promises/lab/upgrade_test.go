// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
	"github.com/fleetgate/fleetgate/translate/format"
)

// TestMeasureUpgrade installs 7663c32 with a second cluster and edge replicas, and upgrades it with the commands of the
// manual, while requests flow and routes change. It also goes back, and forward again.
func TestMeasureUpgrade(t *testing.T) {
	if !measuring {
		t.Skip("builds another release, and takes some minutes: make measure runs it")
	}
	u := installsEarlierForTwo(t, "7663c32", "none")
	u.records("7663c32")
	u.speaksWith(u.r.State().Images["fleetgate"])
	stopTrying := u.triesVault()
	defer stopTrying()
	before := u.memory()
	u.loads()
	defer u.end()
	for _, section := range []string{"## Upgrade", "## Go back", "## Upgrade"} {
		begin := time.Now()
		u.whileRoutesChange(section)
		u.everythingRuns(map[string]string{"## Upgrade": "fleetgate", "## Go back": u.earlier}[section])
		u.remembers(before)
		if section == "## Upgrade" {
			u.appliesEverywhere(vaultPolicy)
		}
		t.Logf("| %s | %v |", section[3:], time.Since(begin).Round(time.Second))
	}
	u.says("you can still go back", "status")
	u.whileRoutesChange("## Finish")
	u.says(upgradeFinished, "upgrade", "status")
	u.until("the history says who has finished the upgrade", func() bool {
		return regexp.MustCompile(`fleetgate-cli\)? +finished the`).MatchString(u.operator("history", "--actions"))
	})
	u.remembers(before)
	u.vaultAnswers(http.StatusForbidden)
	u.speaksWith(u.release.Image)
	stopTrying()
	u.opensVault()
	u.refusesEarlierRelease()
}

// TestMeasureUpgradeOfTheFirstRelease: a rolling update of ff09fa4 stops, the stuck replica says what to do, and that
// works without a failed request.
func TestMeasureUpgradeOfTheFirstRelease(t *testing.T) {
	if !measuring {
		t.Skip("builds another release, and takes two minutes: make measure runs it")
	}
	u := installsEarlier(t, "ff09fa4", "none", 1)
	u.hasGateway(u.c)
	u.records("ff09fa4")
	u.loads()
	defer u.end()
	u.kubectl("apply", "--server-side", "-f", filepath.Join(u.dir, "install.yaml"))
	u.until("the stuck replica says how to go on", func() bool {
		return strings.Contains(u.log("fleetgate-2"), "delete statefulset fleetgate --cascade=foreground")
	})
	u.must(u.follows("## From v0.1.0"))
	u.everythingRuns("fleetgate")
	u.yards[0].serves("after")
	u.says(upgradeFinished, "upgrade", "status")
}

var upgradeFinished = fmt.Sprintf("format level %d: no upgrade is left", format.Newest)

// installsEarlierForTwo installs a release that serves two clusters, the second with edge replicas, and has a rollback.
func installsEarlierForTwo(t *testing.T, commit, channel string) *upgrade {
	u := installsEarlier(t, commit, channel, 2)
	u.servesTwo()
	u.rollsBack()
	return u
}

// servesTwo gives both clusters a Gateway, and gives the second cluster edge replicas.
func (u *upgrade) servesTwo() {
	u.kubectl("apply", "-f", deploy+"examples/clusters/load-balancer.yaml")
	away := u.r.Cluster(1)
	u.hasGateway(u.c)
	u.registers(away)
	u.hasGateway(away)
	u.getsEdge(away)
}

// hasGateway installs the examples in a cluster, with an HTTPS listener.
func (u *upgrade) hasGateway(in rig.Cluster) {
	b := bench{u.T, u.r, in}
	acceptsClass(b)
	programs(b)
	b.hasCertificate("shop")
	b.kubectl("patch", "gtw/nginx-gateway", "--type=json", "-p", `[{"op": "add", "path": "/spec/listeners/-", "value":
		{"name": "https", "protocol": "HTTPS", "port": 8443, "tls": {"certificateRefs": [{"name": "shop"}]}}}]`)
	b.wait("gtw/nginx-gateway",
		`jsonpath={.status.listeners[?(@.name=="https")].conditions[?(@.type=="Programmed")].status}=True`)
	y := yardOf(b)
	y.makeLoaded(loaded)
	y.allLive("load-")
	u.yards = append(u.yards, y)
}

// loaded is the number of routes of each cluster that get requests.
const loaded = 10

func (u *upgrade) loads() {
	for _, y := range u.yards {
		u.flows[y.c.Name] = fire([]yard{y}, loaded, rate)
	}
}

// registers adds a cluster with the command line of the earlier release.
func (u *upgrade) registers(in rig.Cluster) {
	u.getsCRDs(in)
	u.kubectl("-n", install.Namespace, "wait", "service/fleetgate-elsewhere", patience,
		"--for=jsonpath={.status.loadBalancer.ingress[0].ip}")
	address := u.kubectl("-n", install.Namespace, "get", "service/fleetgate-elsewhere", "-o",
		"jsonpath={.status.loadBalancer.ingress[0].ip}")
	u.must(u.shell(u.release.Image, fmt.Sprintf("fleetgate --context home cluster add %s --xds=%s:18000 "+
		"--api-server=https://%s:6443", in.Name, address, in.NodeIP)))
}

// rollsBack leaves a route whose newest version is broken, and which is served because it is rolled back.
func (u *upgrade) rollsBack() {
	y := u.yards[0]
	y.serves("undone")
	y.kubectl("patch", "httproute/undone", "--type=json", "-p",
		`[{"op": "replace", "path": "/spec/hostnames/0", "value": "typo.example"}]`)
	y.eventually("the changed route", y.address, "typo.example", isWelcome)
	u.operator("rollback", "httproute/undone", "-n", "default", "--cluster", "home")
}

// whileRoutesChange follows a section of the manual. Meanwhile it creates routes in each cluster, and waits for each.
func (u *upgrade) whileRoutesChange(heading string) {
	u.changesRoutesDuring(func() error { return u.follows(heading) })
}

func (u *upgrade) changesRoutesDuring(step func() error) {
	var err error
	done := make(chan struct{})
	go func() { defer close(done); err = step() }()
	defer func() { <-done }()
	pace := time.NewTicker(2 * time.Second)
	defer pace.Stop()
	for last := false; !last; {
		select {
		case <-done:
			last = true
		case <-pace.C:
		}
		u.changes++
		for _, y := range u.yards {
			y.serves(fmt.Sprint("new-", u.changes))
		}
	}
	u.must(err)
}

// everythingRuns waits until the replicas, the edge replicas and the Envoys have an image, and all is well.
func (u *upgrade) everythingRuns(image string) {
	for _, y := range u.yards {
		u.until("all pods of "+y.c.Name+" run "+image, func() bool {
			images := strings.Fields(y.kubectl("get", "pods", "-A", "-o", "jsonpath={.items[*].spec.containers[*].image}"))
			return slices.Contains(images, image) && !slices.ContainsFunc(images, func(other string) bool {
				return other != image && strings.HasPrefix(other, "fleetgate")
			})
		})
	}
	u.allWellBut("RolledBack")
	u.flow(rate)
	u.check()
}

// allWellBut waits until all findings of `fleetgate status` contain the given word.
func (u *upgrade) allWellBut(word string) {
	var s api.Status
	defer func() {
		if u.Failed() {
			u.Logf("%+v", s)
		}
	}()
	u.until("all is well", func() bool {
		out, _ := u.replica("fleetgate-0", "status", "-o", "json")
		s = api.Status{}
		return json.NewDecoder(strings.NewReader(out)).Decode(&s) == nil && s.Replicas.Good == 3 &&
			!slices.ContainsFunc(s.Findings, func(f string) bool {
				return !strings.Contains(f, word) && !strings.Contains(f, "vault") &&
					!strings.Contains(f, "format level")
			})
	})
}

// memory is what only the store has.
type memory struct {
	history      []api.Change // without the routes of whileRoutesChange
	new          int          // number of these
	registration api.Registration
}

func (u *upgrade) memory() (m memory) {
	var changes struct{ Items []api.Change }
	var clusters struct{ Items []api.MemberCluster }
	u.decodes(&changes, "history", "--limit", "4000")
	u.decodes(&clusters, "cluster", "list")
	for i, c := range changes.Items { // releases word a change differently, but begin with the same field
		changes.Items[i].Live = nil    // it is not stored
		changes.Items[i].Details = nil // They only spell out Differences, and earlier releases do not send them.
		if len(c.Differences) > 0 {
			field := c.Differences[0][:strings.IndexAny(c.Differences[0]+":", ".:")]
			if field == "infrastructure" { // That is how v0.3.0 names the parameters of a Gateway.
				field = "envoyFleet"
			}
			changes.Items[i].Differences = []string{field}
		}
	}
	m.history = slices.DeleteFunc(changes.Items, func(c api.Change) bool {
		isNew := strings.HasPrefix(c.Name, "new-") && c.Action == api.Created
		if isNew {
			m.new++
		}
		// The manifests of v0.2.0 withdraw the right to read AccessPolicies. So on the way back, a new route fails closed
		// until a replica of that release compiles it.
		hasOpened := u.earlier == "fleetgate:7663c32" && strings.HasPrefix(c.Name, "new-") &&
			(slices.Equal(c.Differences, []string{"problems"}) || slices.Equal(c.Differences, []string{"solved"}))
		return isNew || hasOpened || c.Name == "vault" || c.Operation != ""
	})
	for _, c := range clusters.Items {
		if c.Registration != nil {
			m.registration = *c.Registration
		}
	}
	if len(m.history) < 2*loaded || !m.registration.Edge {
		u.Fatalf("history or registration are missing: %+v", m)
	}
	return m
}

func (u *upgrade) decodes(into any, args ...string) {
	u.Helper()
	if out := u.operator(append(args, "-o", "json")...); json.Unmarshal([]byte(out), into) != nil {
		u.Fatalf("fleetgate %s printed %s", args, out)
	}
}

// remembers checks that the history has gained the new routes and nothing else, that the registration is the same, and
// that the rollback still holds.
func (u *upgrade) remembers(before memory) {
	before.new = u.changes * len(u.yards)
	if now := u.memory(); !reflect.DeepEqual(now, before) {
		u.Errorf("the store has\n%+v\nwant\n%+v\nIts latest history is\n%s", now, before,
			u.operator("history", "--limit", "200"))
	}
	y := u.yards[0]
	if r, body, err := y.curl(u.Context(), y.address, "undone.example"); !isWelcome(r, body, err) {
		u.Errorf("the route that was rolled back answers %.100q, %v", body, err)
	}
}

func (u *upgrade) says(words string, args ...string) {
	u.Helper()
	if out, _ := u.replica("fleetgate-0", args...); !strings.Contains(out, words) {
		u.Errorf("fleetgate %s does not say %q:\n%s", strings.Join(args, " "), words, out)
	}
}

func (u *upgrade) log(pod string) string {
	out, _ := u.try("-n", install.Namespace, "logs", pod)
	return out
}

// refusesEarlierRelease: after the upgrade is finished, the earlier release calls the store too new, and the new one
// takes it over again as it is.
func (u *upgrade) refusesEarlierRelease() {
	ids := func() []string {
		return slices.Compact(slices.Sorted(slices.Values(replicaID.FindAllString(u.operator("replica", "list"), -1))))
	}
	before := ids()
	u.kubectl("apply", "--server-side", "-f", filepath.Join(u.dir, "previous/install.yaml"))
	u.until("the old replica says that the store is too new", func() bool {
		return strings.Contains(u.log("fleetgate-2"), "written by a newer version")
	})
	u.must(u.follows("## After the upgrade is finished"))
	u.everythingRuns("fleetgate")
	if after := ids(); !slices.Equal(after, before) {
		u.Errorf("the replicas are %v, were %v: a volume was replaced", after, before)
	}
}
