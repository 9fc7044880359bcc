// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/probe"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A trouble is a fault that keeps a cluster from serving. Only missing pods are visible in the cluster's objects.
type trouble string

const (
	lostPods     trouble = "no pods"
	wrongPort    trouble = "a wrong port"
	answers500   trouble = "500"
	hangs        trouble = "hangs"
	deadFirewall trouble = "a dead firewall"
	lostCluster  trouble = "lost"

	lostAdminPods trouble = "no pods for a minor path"
	lostDatabase  trouble = "500 for all but the probe"
	lostBalancer  trouble = "a dead load balancer"
	lostUplink    trouble = "cut off"
	lostEgress    trouble = "voters that cannot connect out"
	lostVoter     trouble = "a dead voter"
)

// The clients of a shop. Its own policy denies the second, and the global policy "block" the third.
const anyClient, deniedByShop, deniedGlobally = "192.0.2.99", "203.0.113.1", "198.51.100.1"

// globalPolicies has the fields of each global policy, by name. "close" denies the only path of the shop.
var globalPolicies = map[string]string{"block": "addresses: {allow: [192.0.2.0/24, 203.0.113.0/24]}",
	"deny":  "addresses: {deny: [198.51.100.0/24]}",
	"close": "rules: [{action: Deny, match: {paths: [{prefix: /v1}]}}, {action: Allow}]"}

// A shop is one cluster's copy of an application with a probe.
type shop struct {
	trouble
	spared                int // the percentage of requests that an application serves, although it answers 500 or hangs
	canary, open, imports bool
	admin                 bool // The path /admin has its own Service.
	blocks                bool // A second policy denies one address.
	redirects             bool // An older route with the same probe sends the clients of port 80 to port 81.
}

func (s shop) manifests() string {
	route := strings.Replace(routeFor(www), "metadata: {", "metadata: {annotations: {fleetgate.io/dns-probe: /v1/up}, ", 1)
	route = strings.Replace(route, "rules: [{", "rules: [{matches: [{path: {value: /v1}}], ", 1)
	if s.imports {
		route = strings.Replace(route, "backendRefs: [{",
			"backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, ", 1)
	}
	if s.trouble == lostPods {
		route = route[:strings.LastIndex(route, "\n---")]
	}
	if s.imports {
		route += "\n---\n{apiVersion: multicluster.x-k8s.io/v1beta1, kind: ServiceExport, " +
			"metadata: {name: web, namespace: default}}"
	}
	if s.canary {
		route += strings.NewReplacer("web", "canary", "rules: [{",
			"rules: [{matches: [{path: {value: /v1}, headers: [{name: x-canary, value: a}]}], ").Replace(routeFor(www))
	}
	if !s.open {
		route += "\n---\n{apiVersion: fleetgate.io/v1alpha1, kind: AccessPolicy, metadata: {name: p, namespace: default}, " +
			"spec: {addresses: {allow: [192.0.2.0/24, 198.51.100.0/24]}, targetRefs: [{group: gateway.networking.k8s.io, " +
			"kind: HTTPRoute, name: web}, {group: gateway.networking.k8s.io, kind: HTTPRoute, name: canary}]}}"
	}
	if s.admin {
		route += strings.ReplaceAll(routeAt("/admin"), "web", "admin")
	}
	if s.trouble == lostAdminPods {
		route = route[:strings.LastIndex(route, "\n---")]
	}
	if s.blocks {
		route += "\n---\n{apiVersion: fleetgate.io/v1alpha1, kind: AccessPolicy, metadata: {name: q, namespace: default}, " +
			"spec: {addresses: {deny: [192.0.2.66/32]}, targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, " +
			"name: gw}]}}"
	}
	if s.redirects {
		route = "  - {name: app, protocol: HTTP, port: 81}" + redirectWithProbe +
			strings.ReplaceAll(route, "[{name: gw}]", "[{name: gw, port: 81}]")
	}
	return gatewayWith("true") + route
}

const redirectWithProbe = `
---
{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute,
 metadata: {name: a, namespace: default, annotations: {fleetgate.io/dns-probe: /v1/up}},
 spec: {parentRefs: [{name: gw, port: 80}], hostnames: [www.example.com],
  rules: [{filters: [{type: RequestRedirect, requestRedirect: {port: 81}}]}]}}`

// shops is a world whose voters run in the first of three clusters.
type shops struct {
	*world
	all      map[string]shop
	noEgress bool
	troubled map[string]bool             // the clusters that may still be recovering
	asked    map[string]int              // by cluster
	globals  map[string][]string         // by name: the clusters that a global policy selects
	luck     map[string]*rand.Rand       // by address, because the order of the probes is not fixed
	outcomes map[string]*explain.Outcome // a cache, by log index, cluster and client
}

func newShops(t *testing.T, addresses ...string) *shops {
	s := &shops{world: newWorld(t, addresses...), all: map[string]shop{}, asked: map[string]int{},
		troubled: map[string]bool{}, globals: map[string][]string{}, luck: map[string]*rand.Rand{},
		outcomes: map[string]*explain.Outcome{}}
	s.home, s.settings.probing = "prod-a", probesReport
	s.reaches = func(_ int, at string) bool {
		return s.all[clusterAt(at)].trouble != lostCluster && (!s.noEgress || clusterAt(at) == s.home)
	}
	s.responds = func(at string, r probe.Request) probe.Result {
		if r.Host != www || r.Path != "/v1/up" {
			t.Fatalf("the replicas ask for %+v", r)
		}
		if s.all[clusterAt(at)].redirects && strings.HasSuffix(r.Address, ":80") {
			return http.StatusFound
		}
		s.asked[clusterAt(at)]++
		got := s.gets(clusterAt(at), anyClient)
		if spared := s.all[clusterAt(at)].spared; spared > 0 && got != http.StatusForbidden && s.luck[at].IntN(100) < spared {
			return http.StatusOK
		}
		return got
	}
	for cluster := range s.sites {
		s.set(cluster, shop{})
	}
	return s
}

func (s *shops) set(cluster string, next shop) {
	manifests, site := next.manifests(), s.sites[cluster]
	if compiledApps[cluster+manifests] == nil {
		compiledApps[cluster+manifests] = s.compile(cluster, manifests)
	}
	s.replace(cluster, compiledApps[cluster+manifests])
	s.all[cluster], site.deadFirewall = next, next.trouble == deadFirewall
	s.troubled[cluster] = s.troubled[cluster] || next.trouble != ""
	site.hasEnvoy, site.unreachable = next.trouble != lostCluster, next.trouble == lostCluster
}

// setGlobal rolls out a global policy to some clusters, or deletes it if there are none.
func (s *shops) setGlobal(name string, clusters ...string) {
	s.globals[name] = clusters
	change := assemble.Change{Key: record.Key{Kind: record.KindGlobal, Name: name}}
	for k, put := range s.compile(s.home, fmt.Sprintf("{apiVersion: fleetgate.io/v1alpha1, kind: AccessPolicy, metadata: "+
		"{name: %s, namespace: default}, spec: {%s, global: {clusterSelector: {matchExpressions: "+
		"[{key: fleetgate.io/cluster, operator: In, values: [%s]}]}}}}", name, globalPolicies[name],
		strings.Join(clusters, ", "))) {
		var p record.Policy
		if len(clusters) > 0 && k.Kind == record.KindPolicy && record.Unmarshal(put.Payload, &p) == nil {
			rollout := translate.Put{Key: change.Key,
				Payload: replicatest.EncodeContent(s.t, record.GlobalRollout{Source: k, Newest: *p.Global}).Payload}
			change.Cur = &assemble.Content{Content: rollout.Content(), Index: s.index + 1}
		}
	}
	s.commit(change)
	for _, cluster := range clusters {
		if got := s.gets(cluster, deniedGlobally); got != http.StatusForbidden && got != probe.NoConnection {
			s.t.Fatalf("with the global policy %s, %s answers %v", name, cluster, got)
		}
	}
}

// gets follows a request through the configuration of a cluster's Envoys, and then to its application. It assumes that
// the request is not one of those that a partial fault spares.
func (s *shops) gets(cluster, client string) probe.Result {
	if s.all[cluster].trouble == lostCluster {
		return probe.NoConnection
	}
	question := fmt.Sprint(s.index, " ", cluster, " ", client)
	if s.outcomes[question] == nil {
		host := map[bool]string{false: www, true: www + ":81"}[s.all[cluster].redirects]
		got, err := explain.Gateway(s.state, hostnames.GatewayOf(cluster+"/default/gw"),
			explain.Probe{URL: &url.URL{Scheme: "http", Host: host, Path: "/v1/up"}, Method: "GET",
				From: netip.MustParseAddr(client)})
		if err != nil {
			s.t.Fatal(err)
		}
		s.outcomes[question] = &got.Outcomes[0]
	}
	if o := s.outcomes[question]; o.Action != explain.Forward {
		return probe.Result(o.Status)
	}
	return cmp.Or(map[trouble]probe.Result{wrongPort: 503, answers500: 500, hangs: probe.NoResponse,
		deadFirewall: 503}[s.all[cluster].trouble], http.StatusOK)
}

func (s *shops) serves(cluster string) bool { return s.gets(cluster, anyClient) == http.StatusOK }

// step changes one thing, and describes it. Without egress, the replicas could not learn of an application's trouble.
func (s *shops) step(random *rand.Rand) string {
	cluster := someClusters[random.IntN(len(s.all))]
	next := s.all[cluster]
	switch n := random.IntN(14); {
	case s.noEgress, n == 0:
		s.noEgress = !s.noEgress
		return fmt.Sprint("no egress: ", s.noEgress)
	case n == 1:
		s.elect()
		return "a new leader"
	case n < 4:
		s.drain(cluster, 100-s.sites[cluster].drainedPercent)
		return fmt.Sprint(cluster, " is drained by ", s.sites[cluster].drainedPercent)
	case n > 11:
		name, clusters := []string{"block", "close"}[random.IntN(2)], slices.Clone(someClusters[:len(s.all)])
		if s.globals[name] != nil {
			clusters = nil
		} else if random.IntN(2) == 0 {
			clusters = slices.DeleteFunc(clusters, func(c string) bool { return c == cluster })
		}
		s.setGlobal(name, clusters...)
		return fmt.Sprint("the global policy ", name, " is in ", clusters)
	case next.trouble != "":
		next.trouble, next.spared = "", 0
	case n < 6:
		next.canary, next.open = !next.canary, next.open && n == 4
	default:
		next.trouble = []trouble{lostPods, wrongPort, answers500, hangs, deadFirewall, lostCluster}[random.IntN(6)]
		if next.trouble == answers500 || next.trouble == hangs {
			next.spared = []int{0, 0, 0, 10, 50, 70}[random.IntN(6)]
		}
	}
	if cluster != s.home || next.trouble != lostCluster {
		s.set(cluster, next)
	}
	return fmt.Sprintf("%s: %+v", cluster, s.all[cluster])
}

// watch lets time pass, and checks each change of the records. A client that all addresses deny stays denied. The time
// for which an address stays out doubles from 30 s, so no address enters more than three times in three minutes.
func (s *shops) watch(d time.Duration) string {
	entries := map[string]int{}
	for range d / endpoint.RoundInterval {
		before := s.targets(www)
		s.run(endpoint.RoundInterval)
		for _, at := range s.targets(www) {
			if slices.Contains(before, at) {
				continue
			}
			entries[at]++
			if entries[at] > 3 {
				return "the records flap at " + at
			}
			if !s.hasGlobalsOf(clusterAt(at), before) {
				return at + " has entered without a global policy that all others have"
			}
		}
	}
	return ""
}

// hasGlobalsOf reports whether a cluster has every global policy that all the given addresses have.
func (s *shops) hasGlobalsOf(cluster string, addresses []string) bool {
	for _, selected := range s.globals {
		lacks := func(at string) bool { return !slices.Contains(selected, clusterAt(at)) }
		if len(addresses) > 0 && !slices.ContainsFunc(addresses, lacks) && !slices.Contains(selected, cluster) {
			return false
		}
	}
	return true
}

// settle checks the 20 s after a step. If an application fails only some requests, settle continues for three minutes.
// By then, an application that serves a tenth of its requests counts as serving none.
func (s *shops) settle(before []string) string {
	fault := cmp.Or(s.watch(20*time.Second), s.fault(before, 0))
	if fault == "" && slices.ContainsFunc(someClusters, func(c string) bool { return s.all[c].spared > 0 }) {
		return cmp.Or(s.watch(3*time.Minute), s.fault(before, 10))
	}
	return fault
}

// fault judges the records. While some protected cluster serves, no client may get an address that serves at most the
// given percentage of requests, unless a global policy denies them.
func (s *shops) fault(before []string, tolerated int) string {
	now := s.targets(www)
	able := slices.ContainsFunc(someClusters[:len(s.all)], func(c string) bool {
		return s.serves(c) && !s.all[c].open && s.hasGlobalsOf(c, now)
	})
	says := func(reason string) bool {
		return slices.ContainsFunc(s.Findings(), func(f api.Finding) bool {
			return f.Severity == api.SeverityError && cmp.Or(reason, f.Reason) == f.Reason
		})
	}
	for _, at := range now {
		switch cluster := clusterAt(at); {
		case s.gets(cluster, deniedByShop) == http.StatusOK:
			return "a denied client is served at " + at
		case s.gets(cluster, anyClient) == http.StatusForbidden:
			if !says("DeniedGlobally") && (s.all[cluster].trouble == "" || !says("")) {
				return "no error says that a global policy closes the hostname"
			}
		case s.serves(cluster), s.all[cluster].spared > tolerated:
		case able:
			return "clients fail at " + at
		case s.all[cluster].spared == 0 && !says(""):
			return "no error says that clients fail"
		}
	}
	for _, at := range before {
		site := s.sites[clusterAt(at)]
		if s.noEgress && s.serves(clusterAt(at)) && !site.standby && site.drainedPercent == 0 && !slices.Contains(now, at) &&
			!s.troubled[clusterAt(at)] {
			return at + " serves, and has left because the replicas cannot connect out"
		}
	}
	if len(now) == 0 {
		return "the hostname does not resolve"
	}
	return ""
}

// TestWhatClientsGetWithAProbe draws failures that no object shows, combined with canaries, a forgotten policy, global
// policies, a standby, imports, IPv6 and drains.
func TestWhatClientsGetWithAProbe(t *testing.T) {
	for _, seed := range seedsUpTo(*clientSeeds/8, 76, 92, 129, 151, 216, 515, 688, 703, 1019, 1206, 1338, 2317, 2330, 2678) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { runShops(t, seed) })
	}
}

func runShops(t *testing.T, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 2))
	addresses := []string{ipA, ipB, ipC}[:2+random.IntN(2)]
	for i := range addresses {
		if random.IntN(3) == 0 {
			addresses[i] += fmt.Sprint(" 2001:db8::", i+1)
		}
	}
	s, imports := newShops(t, addresses...), random.IntN(4) == 0
	s.sites[someClusters[len(addresses)-1]].standby = random.IntN(3) == 0
	for _, cluster := range someClusters[:len(addresses)] {
		s.set(cluster, shop{imports: imports, open: cluster == "prod-b" && random.IntN(3) == 0})
	}
	for i, at := range strings.Fields(strings.Join(addresses, " ")) {
		s.luck[at] = rand.New(rand.NewPCG(seed, uint64(3+i)))
	}
	s.run(10 * time.Second)
	var steps []string
	for range 12 {
		before, did := s.targets(www), s.step(random)
		fault := s.settle(before)
		steps = append(steps, fmt.Sprint(did, " => ", s.targets(www)))
		if fault != "" {
			t.Fatalf("seed %d, %q, %+v: %s\n%s\n%v", seed, addresses, s.all, fault, strings.Join(steps, "\n"),
				s.Placements(www))
		}
	}
	var want []string
	s.noEgress = false
	for name := range globalPolicies {
		s.setGlobal(name)
	}
	for cluster, site := range s.sites {
		s.set(cluster, shop{canary: s.all[cluster].canary})
		s.drain(cluster, 0)
		if !site.standby {
			want = append(want, site.addresses...)
		}
	}
	slices.Sort(want)
	for n := 0; !slices.Equal(s.targets(www), want); n++ {
		s.run(time.Second)
		if n > 11*60 {
			t.Fatalf("seed %d: all is well, but the records are %v\n%s", seed, s.targets(www), strings.Join(steps, "\n"))
		}
	}
}

func TestAProbeThatFailsEverywhereMovesNothing(t *testing.T) {
	s := newShops(t, ipA, ipB, ipC)
	s.set("prod-c", shop{trouble: hangs})
	s.expect(www, both)
	s.writes = 0
	s.set("prod-a", shop{trouble: answers500})
	s.run(probe.Interval)
	s.set("prod-b", shop{trouble: answers500})
	s.run(time.Minute)
	s.elect()
	s.run(time.Minute)
	if s.writes > 0 {
		t.Errorf("%d writes have led to %v", s.writes, s.targets(www))
	}
	s.expectFindings("Error ProbeFailing, Error ProbeFailing, Warning LeftOut")
}

func TestAProbeAvoidsARedirect(t *testing.T) {
	const annotated = "metadata: {annotations: {fleetgate.io/dns-probe: /up}, "
	const listener = "  - {name: app, protocol: HTTP, port: 81}"
	const redirect = "\n---\n{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, " + annotated +
		"name: a, namespace: default}, spec: {parentRefs: [{name: gw, port: 80}], hostnames: [" + www + "], " +
		"rules: [{filters: [{type: RequestRedirect, requestRedirect: {port: 81}}]}]}}"
	application := strings.Replace(strings.Replace(routeFor(www), "metadata: {", annotated, 1), "{name: gw}",
		"{name: gw, port: 81}", 1)
	w, applicationOfB := newWorld(t, ipA, ipB), probe.Result(http.StatusOK)
	w.home, w.settings.probing = "prod-a", probesReport
	w.responds = func(at string, r probe.Request) probe.Result {
		switch {
		case strings.HasSuffix(r.Address, ":80"):
			return http.StatusFound
		case at == ipB:
			return applicationOfB
		}
		return http.StatusOK
	}
	for cluster := range w.sites {
		w.put(cluster, gatewayWith("true")+listener+redirect)
	}
	w.expect(www, both)
	w.expectFindings("Warning ProbeUnused, Warning ProbeUnused")
	for cluster := range w.sites {
		w.put(cluster, gatewayWith("true")+listener+redirect+application)
	}
	w.expect(www, both)
	w.expectFindings("")
	applicationOfB = http.StatusInternalServerError
	w.expect(www, ipA)
}

func TestAStandbyTakesOverAndLeavesATrace(t *testing.T) {
	s := newShops(t, ipA, ipB, ipC)
	s.sites["prod-b"].standby = true
	s.drain("prod-c", 100)
	s.expect(www, ipA)
	s.expectCondition("prod-b", "True Standby")
	s.takeHistory(s.now)
	clear(s.asked)
	s.expect(www, ipA)
	if s.asked["prod-b"] == 0 || s.asked["prod-c"] > 0 {
		t.Errorf("want probes at the standby, and none in the drained cluster: %v", s.asked)
	}
	s.set("prod-a", shop{trouble: wrongPort})
	s.expect(www, ipB)
	if got := fmt.Sprint(s.takeHistory(s.now)); !strings.Contains(got, "GET /v1/up gets 503") ||
		!strings.Contains(got, "DNS has "+ipB) {
		t.Errorf("the history has %s", got)
	}
	s.set("prod-a", shop{})
	s.expect(www, ipB)
	s.run(30 * time.Second)
	s.expect(www, ipA)
	s.expectFindings("")
}

func TestAnOpenGatewayGetsNoDrainedClients(t *testing.T) {
	s := newShops(t, ipA, ipB)
	s.expect(www, both)
	s.set("prod-b", shop{open: true})
	s.expect(www, both)
	s.expectFindings("Error PoliciesDiffer")
	if got := s.Destinations("prod-a")[www].Worse; !strings.Contains(got, "lacks an address list for /v1 on port 80") {
		t.Errorf("a drain hears %q", got)
	}
	s.drain("prod-a", 100)
	s.expect(www, both)
	if got := s.Progress("prod-a").MovedByForce; len(got) != 1 {
		t.Errorf("a forced drain would move %v", got)
	}
	s.sites["prod-a"].forced = true
	s.expect(www, ipB)
}

func TestDeletingAProtectedRouteOpensNothing(t *testing.T) {
	s := newShops(t, ipA, ipB)
	s.set("prod-b", shop{open: true})
	s.expect(www, ipA)
	s.replace("prod-a", s.compile("prod-a", gatewayWith("true")))
	s.expect(www, ipA)
	s.expectFindings("Error RoutesDiffer, Warning LeftOut")
	s.set("prod-b", shop{})
	s.expect(www, ipB)
}

func TestAnOpenGatewayDoesNotTakeOverFromAProtectedWildcard(t *testing.T) {
	w := newWorld(t, ipA, ipB)
	w.configure("example.com=*")
	w.responds = func(string, probe.Request) probe.Result { return http.StatusOK }
	w.put("prod-a", strings.ReplaceAll(shop{}.manifests(), www, anyHost))
	w.expect(anyHost, ipA)
	w.put("prod-b", shop{open: true}.manifests())
	w.expect(www, "")
	if got := fmt.Sprint(w.Findings()); !strings.Contains(got, "lacks an address list") {
		t.Errorf("the findings are %s", got)
	}
	w.put("prod-b", shop{}.manifests())
	w.expect(www, ipB)
}

func TestACanaryDoesNotSwitchFailoverOff(t *testing.T) {
	s := newShops(t, ipA, ipB)
	s.settings.probing = probesOff
	for _, step := range []struct {
		a, b trouble
		want string
	}{{"", "", both}, {lostPods, "", ipB}, {"", deadFirewall, ipA}, {"", "", both}} {
		s.set("prod-a", shop{trouble: step.a, canary: true})
		s.set("prod-b", shop{trouble: step.b})
		s.expect(www, step.want)
	}
}

func TestTheAnnotationsOfARoute(t *testing.T) {
	annotated := func(annotation string) *world {
		w := newWorld(t, ipA, ipB)
		w.put("prod-a", gatewayWith("true")+routeFor(www))
		w.expect(www, ipA)
		w.put("prod-b", gatewayWith("true")+strings.Replace(strings.Replace(routeFor(www), "rules: [{",
			"rules: [{matches: [{path: {value: /eu}}], ", 1), "metadata: {", "metadata: {annotations: {"+annotation+"}, ", 1))
		return w
	}
	annotated("fleetgate.io/dns-may-differ: 'true'").expect(www, both)
	for _, mistake := range []string{"may-differ: 'yes'", "probe: healthz", "probe: 'http://a.test/'", "probes: /"} {
		w := annotated("fleetgate.io/dns-" + mistake)
		w.expect(www, ipA)
		w.expectCondition("prod-b", "False InvalidAnnotation")
	}
}

func TestAStoppedExternalDNSIsNoticedAtRest(t *testing.T) {
	w := newWorld(t, ipA).everywhere(www)
	w.markRead(www)
	for _, stopped := range []bool{false, true} {
		w.noExternalDNS = stopped
		w.run(5 * time.Minute)
		if got := w.Problems(); (got != nil) != stopped {
			t.Errorf("external-dns is stopped: %t, and the problems are %v", stopped, got)
		}
	}
}

func TestProbesUseThePortsOfNodes(t *testing.T) {
	const ports = `"pod": {"hostPorts": [{"port": 8080, "hostPort": 80}]}}`
	for parameters, want := range map[string]string{`{"service": {"type": "ClusterIP"}, ` + ports: "a:80",
		"{" + ports: "a:8080", "": "a:8080"} {
		if got := (&gateway{clientPorts: clientPortsOf(parameters)}).target("a", 8080); got != want {
			t.Errorf("%s is probed at %s", parameters, got)
		}
	}
}
