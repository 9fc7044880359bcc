// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/kube/install"
)

// TestMeasureClusterMaintenance follows maintenance.md with three clusters, while clients find them in DNS. In a second
// pass, the leader is killed in every step. Then an API server stops for ten minutes. No request fails.
func TestMeasureClusterMaintenance(t *testing.T) {
	if !measuring {
		t.Skip("takes half an hour: make maintenance runs it")
	}
	t.Parallel()
	m := startMaintenance(t)
	m.clients = m.visit(shopHost, m.rps, m.ttl)
	defer m.reports()
	m.step("a member claims hostnames of another", 0, m.claims)
	m.upgrades("", func() {})
	m.upgrades(", leader killed", m.killsLeader)
	m.step("an API server is down, leader killed", 0, func() {
		m.third.withoutAPIServer()
		m.killsLeader()
		m.stays(10*time.Minute, m.all()...)
	})
	m.step("drain without its API server", 1, func() { m.drains(m.third, func() {}) })
	m.step("take it back with its API server", 1, func() {
		m.third.withAPIServer()
		m.takesBack(m.third, func() {})
	})
}

// upgrades follows the page, and calls disturb in each step.
func (m *maintenance) upgrades(how string, disturb func()) {
	m.step("check"+how, 0, func() {
		disturb()
		m.allWell(3)
		m.until("the leader has read the DNSEndpoints", func() bool {
			_, err := m.replica("fleetgate-0", "cluster", "drain", m.upgraded.c.Name, "--dry-run")
			return err == nil
		})
		m.follows("## Check what would be lost", m.upgraded, map[string]string{"--dry-run": ":\n  " + adminHost + "\n"})
	})
	m.step("drain"+how, 1, func() { m.drains(m.upgraded, disturb) })
	m.step("stop", 0, m.stops)
	m.step("stay down"+how, 0, func() { disturb(); m.stays(m.ttl, m.bench, m.third) })
	m.step("start"+how, 0, func() { m.starts(disturb) })
	m.step("take it back"+how, 1, func() { m.takesBack(m.upgraded, disturb) })
}

// step runs a step and prints its time. No request may fail, and the DNSEndpoints must be the same objects afterwards,
// changed exactly so often. That also finds a record that was gone only for a moment.
func (m *maintenance) step(name string, changes int, do func()) {
	m.Helper()
	objects, before := m.generations()
	begin := time.Now()
	do()
	m.Logf("| %s | %.1f s |", name, time.Since(begin).Seconds())
	if now, after := m.generations(); !slices.Equal(now, objects) || after-before != changes {
		m.Errorf("%s: the DNSEndpoints %v became %v, with %d changes, want %d", name, objects, now, after-before, changes)
	}
	if len(m.clients.lost()) > 0 || m.Failed() {
		m.Fatalf("the step %q has failed", name)
	}
}

// generations returns the UIDs of all DNSEndpoints, and the sum of their generations.
func (m *maintenance) generations() (uids []string, sum int) {
	for pair := range strings.FieldsSeq(m.kubectl("-n", install.Namespace, "get", "dnsendpoints", "-o",
		"jsonpath={range .items[?(@.spec.endpoints)]}{.metadata.uid}={.metadata.generation} {end}")) {
		uid, generation, _ := strings.Cut(pair, "=")
		n, err := strconv.Atoi(generation)
		m.must(err)
		uids, sum = append(uids, uid), sum+n
	}
	return uids, sum
}

func (m *maintenance) reports() {
	m.clients.end()
	m.Logf("| requests | %d, of which %d failed |", m.clients.sent, len(m.clients.bad))
	if lost := m.clients.lost(); len(lost) > 0 {
		m.Errorf("requests to %v have failed:\n%s", m.addresses, strings.Join(lost, "\n"))
	}
	if m.Failed() {
		status, _ := m.replica("fleetgate-0", "status")
		records, _ := m.try("-n", install.Namespace, "get", "dnsendpoints", "-o", "yaml")
		m.Log(status, "\n", records)
	}
}

// follows runs a section of the page. Like its reader, it repeats `status` until that finds nothing.
func (m *maintenance) follows(heading string, of bench, shows map[string]string) {
	m.Helper()
	status := "timeout 4m sh -c 'until fleetgate --context " + m.c.Name + " status; do sleep 1; done'"
	m.followsSection(section{page: "maintenance.md", heading: heading, shows: shows,
		replace: []string{"fleetgate --context home status", status, "home", m.c.Name, "prod-eu", of.c.Name,
			"--wait", "--wait " + patience}})
}

// has returns an error unless the zone has exactly the addresses of some clusters for a hostname.
func (m *maintenance) has(host string, clusters ...bench) error {
	var want []string
	for _, b := range clusters {
		want = append(want, m.addresses[b.c.Name])
	}
	slices.Sort(want)
	if got, _, err := m.queries(m.Context(), host); err != nil || !slices.Equal(got, want) {
		return fmt.Errorf("%s has the addresses %v, want %v: %v", host, got, want, err)
	}
	return nil
}

func (m *maintenance) resolves(host string, clusters ...bench) {
	m.Helper()
	m.until(host+" has its addresses", func() bool { return m.has(host, clusters...) == nil })
}

// stays checks for some time that the shop has the addresses of some clusters, and that adminHost keeps its last one.
func (m *maintenance) stays(d time.Duration, clusters ...bench) {
	m.Helper()
	for begin := time.Now(); time.Since(begin) < d; m.clients.more(m.rps) {
		m.must(m.has(shopHost, clusters...))
		m.must(m.has(adminHost, m.upgraded))
	}
}

// claims: the third cluster asks for a hostname that the upgraded one publishes, and for a free one in its domain.
func (m *maintenance) claims() {
	const condition = `jsonpath={.status.parents[0].conditions[?(@.type=="fleetgate.io/DNS")]`
	for name, host := range map[string]string{"taken": adminHost, "free": "free." + adminHost} {
		m.third.applies(shopRoute(name, host))
		m.third.wait("httproute/"+name, condition+".reason}=NotAllowed")
		m.third.shows([]string{`"False"`, host}, "get", "httproute/"+name, "-o", condition+"}")
		m.third.eventually("the claimed route", m.addresses[m.third.c.Name]+":8080", host, isWelcome)
	}
	m.stays(m.ttl, m.all()...)
	m.must(m.has("free." + adminHost))
	if out := m.operates("cluster", "drain", m.upgraded.c.Name, "--dry-run"); !strings.Contains(out, adminHost) {
		m.Errorf("the claim hides a hostname from the dry run:\n%s", out)
	}
	m.third.kubectl("delete", "httproute", "taken", "free")
}

// drains drains a cluster. When the command ends, neither clients nor Envoys send it requests any more.
func (m *maintenance) drains(b bench, disturb func()) {
	address := m.addresses[b.c.Name]
	defer m.probes(address)()
	defer m.once(true, disturb)()
	m.follows("## Drain it", b, map[string]string{"--wait": "the cluster got 0 of their last"})
	before := m.clients.at(address)
	m.clients.more(m.rps)
	if late := m.clients.at(address) - before; late > 0 || before == 0 {
		m.Errorf("%s had %d requests of clients, and %d more after the wait", b.c.Name, before, late)
	}
}

func (m *maintenance) takesBack(b bench, disturb func()) {
	address := m.addresses[b.c.Name]
	before := m.clients.at(address)
	defer m.once(false, disturb)()
	m.follows("## Take it back", b, map[string]string{"--undo": "no longer drained"})
	m.resolves(shopHost, m.all()...)
	m.until("clients come back", func() bool { return m.clients.at(address) > before+10 })
}

// once calls do in the background, as soon as the group has stored that a cluster is drained, or that none is. The
// result waits for that.
func (m *maintenance) once(drained bool, do func()) (wait func()) {
	var done sync.WaitGroup
	done.Go(func() {
		m.retries("the drain has changed", func() bool {
			out, err := m.replica("fleetgate-0", "cluster", "list")
			return (err == nil || drained) && strings.Contains(out, "drained by") == drained
		})
		do()
	})
	return done.Wait
}

// retries is like until, for any goroutine.
func (m *maintenance) retries(what string, ok func() bool) {
	for begin, pace := time.Now(), time.Tick(500*time.Millisecond); !m.Failed() && !ok(); <-pace {
		if time.Since(begin) > bound {
			m.Errorf("not within %v: %s", bound, what)
		}
	}
}

// killsLeader sends the leader SIGKILL, and returns when its container has been started again.
func (m *maintenance) killsLeader() {
	m.retries("the leader is killed", func() bool {
		out, _ := m.replica("fleetgate-0", "status")
		leader := leaderPod.FindStringSubmatch(out)
		return leader != nil && m.r.KillContainers(m.Context(), m.c.Name, install.Namespace+"/"+leader[1]) == nil
	})
}

// stops stops the upgraded cluster. The node restarts the killed containers, but no packet reaches or leaves them.
func (m *maintenance) stops() {
	m.upgraded.goesDark()
	m.upgraded.killed("*/*")
	ctx, cancel := context.WithTimeout(m.Context(), time.Second)
	defer cancel()
	if _, _, err := m.curl(ctx, m.addresses[m.upgraded.c.Name]+":8080", shopHost); err == nil {
		m.Fatal("the stopped cluster still answers")
	}
}

// goesDark stops a cluster without notice: its API server last said that all pods are ready.
func (b bench) goesDark() {
	for _, component := range wholeCluster {
		b.must(b.r.Stop(b.Context(), b.c.Name, component))
	}
	b.blackhole("add")
}

// comesBack undoes goesDark. It calls meanwhile before it starts the API server.
func (b bench) comesBack(meanwhile func()) {
	b.blackhole("del")
	for _, component := range []string{"etcd", "kube-scheduler"} {
		b.must(b.r.Start(b.Context(), b.c.Name, component))
	}
	meanwhile()
	b.withAPIServer()
}

func (b bench) blackhole(verb string) {
	for _, way := range []string{"from", "to"} {
		campaign{bench: b}.network("ip", "rule", verb, "pref", "10", way, b.c.PodCIDR.String(), "blackhole")
	}
}

// starts starts the upgraded cluster, and replaces all its pods, as new nodes would.
func (m *maintenance) starts(disturb func()) {
	m.upgraded.comesBack(disturb)
	m.upgraded.kubectl("delete", "pod", "--all", "-A", "--grace-period=1", patience)
	m.upgraded.kubectl("-n", install.Namespace, "rollout", "status", "statefulset/fleetgate-edge", patience)
	m.edgeIsConnected()
	m.eventually("its own hostname", m.addresses[m.upgraded.c.Name]+":8080", adminHost, isWelcome)
	m.allWell(3)
	m.follows("## Upgrade it", m.upgraded, map[string]string{"status": "is drained by 100%"})
}
