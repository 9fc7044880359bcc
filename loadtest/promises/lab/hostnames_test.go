// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/kube/kubelet"
	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
)

var (
	firstRound    = flag.Uint64("hostnames.seed", 0, "the seed of the first round (default 10, or 11 in a measurement)")
	roundsToRun   = flag.Int("hostnames.rounds", 0, "the number of rounds (default 1, or 2 in a measurement)")
	roundPatience = flag.Duration("hostnames.patience", 2*time.Minute, "how long a step may take to come to rest")
)

// hostTTL is the TTL of the records in a hostLab.
const hostTTL = time.Second

// hostLab is an installation with three clusters, external-dns and Knot. The shop runs in the first two clusters.
type hostLab struct {
	bench               // the home cluster
	cli   kubelet.Image // has the command line that fits the replicas
}

// TestMeasureHostnames follows the pages on failover and on external-dns, runs random histories of hostnames, and
// kills a cluster. A measurement runs 36 histories instead of 10, with probes and blocked egress, and limits the time
// of the failover.
func TestMeasureHostnames(t *testing.T) {
	t.Parallel()
	b := startClusters(t, 3, withExternalDNS(t))
	l := hostLab{b, b.r.State().Images["fleetgate"]}
	l.installs()
	l.followsGuide()
	for _, step := range []struct {
		name string
		do   func(hostLab)
	}{
		{"a healthy cluster is drained", hostLab.drainsHealthyCluster},
		{"a drain is forced", hostLab.forcesDrain},
		{"the guide's cluster fails and comes back", hostLab.failsOver},
		{"the earlier flags are changed", hostLab.changesFlags},
		{"a record is taken over", hostLab.takesOver},
		{"the longest hostnames have owners", hostLab.ownsLongestNames},
		{"the home cluster is rebuilt", hostLab.rebuildsHome},
		{"a replica is cut off", hostLab.cutsOffReplicas},
		{"histories", hostLab.runsHistories},
		{"a cluster is killed", hostLab.losesCluster},
	} {
		if !t.Run(step.name, func(t *testing.T) { step.do(hostLab{bench{t, b.r, b.c}, l.cli}) }) {
			status, _ := l.fleetgate("status")
			log, _ := l.try("-n", install.Namespace, "logs", "deployment/external-dns", "--tail=20")
			t.Fatalf("%s\nthe DNSEndpoints have %v\n%s", status, l.wantedAddresses(), log)
		}
	}
}

// TestMeasureHostnamesFindFaults runs the histories against the release d03a56da, with the external-dns of its manual.
// They must find the faults that this release is known to have.
func TestMeasureHostnamesFindFaults(t *testing.T) {
	if !measuring {
		t.Skip("takes three minutes: make measure runs it")
	}
	u := installsEarlier(t, "d03a56da", "none", 3)
	l := hostLab{u.bench, u.release.Image}
	l.startsKnot()
	l.runsReleasedExternalDNS()
	l.kubectl("apply", "-f", deploy+"examples/clusters/load-balancer.yaml")
	l.kubectl("-n", install.Namespace, "set", "env", "statefulset/fleetgate", "FLEETGATE_DNS_DOMAINS="+zone+"=*",
		fmt.Sprint("FLEETGATE_DNS_TTL=", hostTTL))
	l.allWell(3)
	l.addsClusters(u.getsCRDs)

	found := map[faultKind]int{}
	missing := []faultKind{harmByDrain, harmByEntry, strangerPublished, silentAboutDead, stuckApex, stuckBehindLongName}
	g := l.startsGenerator(8 * time.Second)
	g.takesOver = func(string) {} // That release has no way to do it.
	g.report = func(f fault) verdict {
		found[f.kind]++
		if found[f.kind] == 1 {
			t.Log(f)
		}
		missing = slices.DeleteFunc(missing, func(kind faultKind) bool { return kind == f.kind })
		if len(missing) == 0 {
			return endRound
		}
		return goOn
	}
	for seed := uint64(17); seed < 27 && len(missing) > 0; seed++ { // The first seed should find all.
		g.runs(seed, plainRound)
	}
	for _, kind := range slices.Sorted(maps.Keys(found)) {
		t.Logf("| %s | %d |", kind, found[kind])
	}
	if len(missing) > 0 {
		t.Errorf("not found: %q", missing)
	}
}

func (l hostLab) cluster(i int) bench { return bench{l.T, l.r, l.r.Cluster(i)} }

func (l hostLab) shops() []bench { return []bench{l.cluster(0), l.cluster(1)} }

func (l hostLab) shopAddresses() []string {
	return []string{l.cluster(0).address("shop"), l.cluster(1).address("shop")}
}

// runs runs a command in the clusters' network, and returns its output and its exit code.
func (l hostLab) runs(args ...string) (string, int) {
	l.Helper()
	output, err := os.Create(filepath.Join(l.TempDir(), "output"))
	l.must(err)
	defer output.Close()
	code, err := l.r.Run(l.Context(), rig.Command{Args: args, Env: l.r.State().Environment(), Stdout: output,
		Stderr: output})
	l.must(err)
	text, err := os.ReadFile(output.Name())
	l.must(err)
	return string(text), code
}

func (l hostLab) fleetgate(args ...string) (string, int) {
	l.Helper()
	return l.runs(append([]string{filepath.Join(l.cli.Root, build.ProgramInImage), "--context", l.c.Name}, args...)...)
}

// insists repeats a command until it succeeds, because a new leader refuses some commands at first.
func (l hostLab) insists(args ...string) {
	l.Helper()
	said := ""
	l.until("fleetgate "+strings.Join(args, " "), func() bool {
		out, code := l.fleetgate(args...)
		if code != 0 && out != said {
			said = out
			l.Log(out)
		}
		return code == 0
	})
}

// drains begins or ends the drain of a cluster.
func (l hostLab) drains(cluster int, drained bool) {
	l.Helper()
	args := []string{"cluster", "drain", placeName(cluster)}
	if !drained {
		args = append(args, "--undo")
	} else if help, _ := l.fleetgate(append(args, "--help")...); strings.Contains(help, "--force") {
		args = append(args, "--force")
	}
	l.insists(args...)
}

func (l hostLab) follows(page, heading string, shows map[string]string) {
	l.Helper()
	l.followsSection(section{page: page, heading: heading, shows: shows,
		replace: []string{"home", l.c.Name, "prod-eu", l.r.Cluster(1).Name}})
}

// wantedAddresses returns the addresses in the DNSEndpoints, sorted, by hostname.
func (l hostLab) wantedAddresses() map[string][]string {
	wanted := map[string][]string{}
	for line := range strings.Lines(l.kubectl("-n", install.Namespace, "get", "dnsendpoints", "-o",
		`jsonpath={range .items[*].spec.endpoints[*]}{.dnsName} {.targets[*]}{"\n"}{end}`)) {
		fields := strings.Fields(line)
		wanted[fields[0]] = slices.Sorted(slices.Values(fields[1:]))
	}
	return wanted
}

// installs does what the guide takes for granted.
func (l hostLab) installs(addFlags ...string) {
	l.startsKnot()
	l.followsSection(section{page: "install.md", heading: "## Install the Gateway API"})
	l.followsSection(section{page: helmInstall.page, heading: helmInstall.heading, replace: []string{
		helmInstall.replace[0], fmt.Sprintf("fleetgate --set xdsService.enabled=true --set dns.ttl=%v "+
			"--set 'dns.nameServers={%s}'", hostTTL, nameServer)}})
	l.addsClusters(func(c rig.Cluster) { bench{l.T, l.r, c}.kubectl("apply", "--server-side", "-f", deploy+"crds") },
		addFlags...)
}

// addsClusters registers the other clusters, and gives every cluster a class whose Gateways have one Envoy.
func (l hostLab) addsClusters(installCRDs func(rig.Cluster), flags ...string) {
	for i, c := range l.r.State().Clusters {
		if i > 0 {
			installCRDs(c)
			l.addsCluster(c, flags...)
		}
		b := l.cluster(i)
		b.kubectl("wait", "crd", "--all", "--for=condition=Established", patience)
		b.kubectl("apply", "-f", examples+"class.yaml")
		b.hurries()
		b.kubectl("patch", "envoyfleet/lab", "--type=merge", "-p", `{"spec": {"replicas": 1}}`)
	}
}

func (l hostLab) addsCluster(c rig.Cluster, flags ...string) {
	const service, ingress = "service/fleetgate-elsewhere", "jsonpath={.status.loadBalancer.ingress[0].ip}"
	l.kubectl("-n", install.Namespace, "wait", service, "--for="+ingress, patience)
	args := []string{"cluster", "add", c.Name, "--yes", "--api-server=https://" + c.NodeIP.String() + ":6443",
		"--xds=" + l.kubectl("-n", install.Namespace, "get", service, "-o", ingress) + ":18000"}
	if help, _ := l.fleetgate(append(args, "--help")...); strings.Contains(help, "--edge ") { // Releases install none.
		args = append(args, "--edge=false")
	}
	l.insists(append(args, flags...)...)
}

func (l hostLab) followsGuide() {
	l.setsUpExternalDNS(everySecond...)
	l.follows("failover.md", "## Turn on DNS", nil)
	l.follows("failover.md", "## Deploy to both clusters", nil)
	addresses, _, err := l.queries(l.Context(), shopHost)
	if want := l.shopAddresses(); err != nil || !slices.Equal(addresses, want) {
		l.Fatalf("both routes say Published, but %s has the addresses %v, want %v: %v", shopHost, addresses, want, err)
	}
	for _, address := range addresses {
		l.eventually("the shop", address+":80", shopHost, isWelcome)
	}
}

func (l hostLab) failsOver() {
	shops := l.shopAddresses()
	r := l.keepsResolving(shopHost)
	defer l.neverMissed(r, shopHost)
	begin := time.Now()
	l.follows("failover.md", "## Let one cluster fail", nil)
	l.resolvesTo(shopHost, shops[0])
	l.Logf("| a wrong port: clients stop failing | %.1f s |", (time.Since(begin) + hostTTL).Seconds())
	l.until("the Gateway asks its clients to reconnect", func() bool { return l.asksToReconnect(shops[1]) })
	if l.asksToReconnect(shops[0]) {
		l.Error("the Gateway that is in DNS asks its clients to reconnect")
	}
	l.until("status and the history say why", func() bool {
		history, _ := l.fleetgate("history", "--host", shopHost, "-o", "json")
		return strings.Contains(history, "gets 503") && strings.Contains(fmt.Sprint(l.statusLines()), "fails its probe")
	})
	if out, code := l.fleetgate("cluster", "drain", "home", "--dry-run"); code != 1 || !strings.Contains(out, "--force") {
		l.Errorf("a drain onto the failing cluster ends with %d: %s", code, out)
	}
	l.follows("failover.md", "## Bring it back", nil)
	l.resolvesTo(shopHost, shops...)
	l.until("its clients keep their connections again", func() bool { return !l.asksToReconnect(shops[1]) })
}

// asksToReconnect reports whether an address ends a connection that its client would keep.
func (l hostLab) asksToReconnect(address string) bool {
	transport := &http.Transport{DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return l.r.Dial(ctx, network, address+":80")
	}}
	defer transport.CloseIdleConnections()
	// No route has this hostname, so the request counts for no backend.
	response, _, err := pageOf((&http.Client{Transport: transport, Timeout: bound}).Get("http://unknown.test/"))
	l.must(err)
	return response.Close
}

const onlyRoute = `{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute,
 metadata: {name: only, annotations: {fleetgate.io/dns-probe: /}},
 spec: {parentRefs: [{name: shop}], hostnames: [only.` + zone + `], rules: [{backendRefs: [{name: shop, port: 80}]}]}}`

// drainsHealthyCluster drains the only cluster that has a certain hostname with a probe. The wait must end although the
// replicas have sent probes there, and status must exit with 0 throughout.
func (l hostLab) drainsHealthyCluster() {
	shops := l.shopAddresses()
	l.cluster(1).appliesText(onlyRoute)
	l.resolvesTo("only."+zone, shops[1])
	l.allWell(3)
	ctx, stop := context.WithCancel(l.Context())
	var polling sync.WaitGroup
	polling.Go(func() { // Only a measurement asks, because an overloaded machine has real findings.
		for pace := time.Tick(time.Second); measuring && ctx.Err() == nil; <-pace {
			if out, code := l.fleetgate("status"); code != 0 {
				l.Errorf("status exits with %d: %s", code, out)
			}
		}
	})
	defer polling.Wait()
	defer stop()
	l.insists("cluster", "drain", placeName(1), "--wait")
	l.resolvesTo(shopHost, shops[0])
	l.insists("cluster", "drain", placeName(1), "--undo", "--wait")
	l.resolvesTo(shopHost, shops...)
	stop()
	polling.Wait()
	l.cluster(1).kubectl("delete", "httproute/only")
	l.until("the record is deleted", func() bool {
		l.fleetgate("host", "prune", "--yes")
		return l.wantedAddresses()["only."+zone] == nil
	})
}

// forcesDrain gives the shop an address list in the home cluster alone. A drain of that cluster is then refused, and
// one with --force moves the shop's clients.
func (l hostLab) forcesDrain() {
	shops := l.shopAddresses()
	l.appliesText(`{apiVersion: fleetgate.io/v1alpha1, kind: AccessPolicy, metadata: {name: staff}, spec: {addresses:
 {allow: [0.0.0.0/0]}, targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: shop}]}}`)
	l.until("a drain is refused", func() bool {
		out, code := l.fleetgate("cluster", "drain", "home", "--dry-run")
		return code == 1 && strings.Contains(out, "lacks an address list")
	})
	l.until("a forced drain would move the shop", func() bool {
		out, code := l.fleetgate("cluster", "drain", "home", "--dry-run", "--force")
		return code == 0 && strings.Contains(out, "which the other clusters lack:\n  "+shopHost)
	})
	l.drains(0, true)
	l.resolvesTo(shopHost, shops[1])
	l.kubectl("delete", "accesspolicy/staff")
	l.insists("cluster", "drain", "home", "--undo", "--wait")
	l.resolvesTo(shopHost, shops...)
}

// cutsOffReplicas keeps the leader from connecting to the second shop, for twice the time after which a replica takes
// an address for dead. No record changes. A measurement does that to each replica in turn, for longer.
func (l hostLab) cutsOffReplicas() {
	l.resolvesTo(shopHost, l.shopAddresses()...)
	l.allWell(3)
	status, _ := l.fleetgate("status")
	pods, outage := []string{leaderPod.FindStringSubmatch(status)[1]}, 20*time.Second
	if measuring {
		pods, outage = []string{"fleetgate-0", "fleetgate-1", "fleetgate-2"}, 35*time.Second
	}
	r := l.keepsResolving(shopHost)
	defer r.stop()
	for _, pod := range pods {
		l.cutsOff(pod, outage)
	}
	if seen := r.seen(shopHost); len(seen) > 1 || len(seen[0]) != 2 {
		l.Errorf("%s had the answers %v, want both addresses all the time", shopHost, seen)
	}
}

// cutsOff drops the packets from a replica to the Envoy of the second shop for some time, except those of xDS.
func (l hostLab) cutsOff(pod string, outage time.Duration) {
	away := l.cluster(1)
	rule := []string{"pref", "10", "to", away.c.PodCIDR.String(), "ipproto", "tcp",
		"from", l.kubectl("-n", install.Namespace, "get", "pod", pod, "-o", "jsonpath={.status.podIP}"),
		"dport", away.kubectl("get", "endpointslices", "-l", "kubernetes.io/service-name=shop-fleetgate", "-o",
			"jsonpath={.items[0].ports[0].port}"), "blackhole"}
	url := "http://" + away.address("shop")
	reaches := func() bool {
		_, code := l.runs("sh", "-c", `nsenter --target "$(cat "$0")" --net curl --noproxy '*' --max-time 2 "$1"`,
			filepath.Join(l.c.Dir, "kubelet/pids", install.Namespace, pod, "fleetgate"), url)
		return code == 0
	}
	campaign{bench: l.bench}.network(append([]string{"ip", "rule", "add"}, rule...)...)
	for begin := time.Now(); time.Since(begin) < outage; {
		if reaches() {
			l.Fatalf("%s still reaches %s", pod, url)
		}
	}
	campaign{bench: l.bench}.network(append([]string{"ip", "rule", "del"}, rule...)...)
	l.until(pod+" reaches the shop again", reaches)
}

// losesCluster kills the second cluster without warning, and times how long a client that obeys the TTL fails.
func (l hostLab) losesCluster() {
	shops := l.shopAddresses()
	l.resolvesTo(shopHost, shops...)
	r := l.keepsResolving(shopHost)
	defer r.stop()
	begin := time.Now()
	l.cluster(1).goesDark()
	ctx, cancel := context.WithTimeout(l.Context(), time.Second)
	defer cancel()
	if _, _, err := l.curl(ctx, shops[1]+":80", shopHost); err == nil {
		l.Fatal("the killed cluster still answers")
	}
	l.until("the dead address is withdrawn", func() bool { return slices.Equal(r.latest(shopHost), shops[:1]) })
	took := r.lastChange().Sub(begin) + hostTTL
	l.Logf("| a cluster is killed: clients stop failing | %.1f s |", took.Seconds())
	if limit := 30*time.Second + time.Second + hostTTL; measuring && took > limit {
		l.Errorf("clients failed for %v, want at most %v", took, limit)
	}
	l.eventually("the other shop", shops[0]+":80", shopHost, isWelcome)
	l.until("status says why", func() bool { return explains(l.statusLines(), shopHost, deadAddress) })
}

func (l hostLab) runsHistories() {
	seed, rounds, size := cmp.Or(*firstRound, 10), cmp.Or(*roundsToRun, 1), shortRound
	if measuring { // Between them, these two rounds drain, kill and remove clusters.
		seed, rounds, size = cmp.Or(*firstRound, 11), cmp.Or(*roundsToRun, 2), fullRound
	}
	g := l.startsGenerator(*roundPatience)
	begin := time.Now()
	for i := range uint64(rounds) {
		g.runs(seed+i, size)
	}
	l.Logf("| %d histories | %d changes of records | %.0f s |", rounds*size.hosts, g.changes,
		time.Since(begin).Seconds())
}
