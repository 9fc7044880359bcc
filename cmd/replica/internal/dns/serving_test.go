// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

const ipC, allThree = "192.0.2.3", both + " 192.0.2.3"

func withPaths(states ...pathState) (out app) {
	copy(out.paths[:], states)
	return out
}

// expectFindings checks the severities and reasons of all findings.
func (w *world) expectFindings(want string) {
	w.t.Helper()
	var got []string
	for _, f := range w.Findings() {
		got = append(got, f.Severity+" "+f.Reason)
	}
	if strings.Join(got, ", ") != want {
		w.t.Fatalf("the findings are %v, want %q", w.Findings(), want)
	}
}

func TestADrainKeepsWhatOthersCannotServe(t *testing.T) {
	expired := healthyApp
	expired.certificate = expiredCertificate
	for name, other := range map[string]app{"no pods": withPaths(noPods, running), "an expired certificate": expired,
		"only another path": withPaths(noRoute, running)} {
		t.Run(name, func(t *testing.T) {
			a := newAudience(t, 3)
			a.apply("prod-c", app{})
			a.expect(www, both)
			a.apply("prod-b", other)
			a.run(time.Second)
			reader := a.newReader(a.now)
			dns, own := a.Progress("prod-a").HostsWithoutFallback[www], reader.OnlyIn("prod-a", someClusters[1:])[www]
			if dns != own || !strings.Contains(dns, "prod-b/default/gw") {
				t.Errorf("a dry run says %q with DNS, and %q without", dns, own)
			}
			a.drain("prod-a", 100)
			a.run(time.Minute)
			if got := a.Progress("prod-a"); !slices.Contains(a.targets(www), ipA) || len(got.Needed) != 1 {
				t.Fatalf("the records are %v: %+v", a.targets(www), got)
			}
			a.apply("prod-b", healthyApp)
			a.expect(www, ipB)
			a.apply("prod-b", withPaths(running, noPods))
			a.expect(www, ipA)
			a.expectFindings("Warning KeptInDrain, Warning LeftOut")
		})
	}
}

func TestAddressesFollowThePodsOfAGatewaysServer(t *testing.T) {
	server := strings.Split(strings.ReplaceAll(routeFor(www), "web", "checks"), "\n---")
	service, pods := "\n---"+server[2], "\n---"+server[3]
	const ref = "{backendRef: {name: checks, port: 80}}"
	for _, check := range []string{"firewall: " + ref, "authentication: {forward: " + ref + "}"} {
		w := newWorld(t, ipA, ipB)
		manifests := healthyApp.manifests(t, w.now) + service + "\n---\n{apiVersion: fleetgate.io/v1alpha1, " +
			"kind: AccessPolicy, metadata: {name: p, namespace: default}, spec: {" + check +
			", targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: gw}]}}"
		w.replace("prod-a", w.compile("prod-a", manifests+pods))
		for range 2 {
			w.replace("prod-b", w.compile("prod-b", manifests))
			w.expect(www, ipA)
			w.replace("prod-b", w.compile("prod-b", manifests+pods))
			w.expect(www, both)
		}
	}
}

func TestOneOddRouteTakesNoShare(t *testing.T) {
	for seed := range uint64(4) {
		a := newAudience(t, seed)
		if seed%3 == 0 {
			a.apply("prod-c", app{})
			a.expect(www, both)
		}
		a.apply("prod-c", withPaths(noRoute, noRoute, running))
		a.expect(www, both)
		a.expectFindings("Warning LeftOut, Warning RoutesDiffer, Warning RoutesDiffer")
		if err := a.settings.SetMayDiffer([]string{"Example.com"}); err != nil {
			t.Fatal(err)
		}
		a.elect()
		a.expect(www, allThree)
		a.expectFindings("")
	}
}

func TestAnOddRouteDoesNotTakeOverInAnOutage(t *testing.T) {
	for name, outage := range map[string]func(s *site, on bool){
		"no ready Envoy": func(s *site, on bool) { s.down = on },
		"unread routes":  func(s *site, on bool) { s.routesComplete = !on },
	} {
		t.Run(name, func(t *testing.T) {
			a := newAudience(t, 3)
			a.apply("prod-b", app{})
			a.apply("prod-c", withPaths(noRoute, noRoute, running))
			for _, on := range []bool{false, true, false} {
				outage(a.sites["prod-a"], on)
				a.expect(www, ipA)
			}
		})
	}
}

func TestANewRouteDoesNotSendAllClientsToItsFirstPods(t *testing.T) {
	w := newWorld(t, ipA, ipB, ipC, "192.0.2.4")
	apply := func(preview pathState, clusters ...string) {
		for _, cluster := range clusters {
			w.replace(cluster, w.compile(cluster, withPaths(running, noRoute, preview).manifests(t, w.now)))
		}
	}
	apply(noPods, "prod-a", "prod-b", "prod-c", "prod-d")
	w.expect(www, allThree+" 192.0.2.4")
	apply(running, "prod-a")
	w.expect(www, allThree+" 192.0.2.4")
	apply(running, "prod-b")
	w.expect(www, both)

	// The same holds if the route reaches one cluster after another.
	apply(noRoute, "prod-b", "prod-c", "prod-d")
	w.expect(www, allThree+" 192.0.2.4")
	apply(noPods, "prod-d")
	w.expect(www, allThree)
	apply(noPods, "prod-c")
	w.expect(www, both)
	apply(noPods, "prod-b")
	w.expect(www, allThree+" 192.0.2.4")
}

func TestANewRouteMovesNoClient(t *testing.T) {
	a := newAudience(t, 3)
	for _, cluster := range someClusters {
		a.apply(cluster, withPaths(noRoute, running))
	}
	a.expect(www, allThree)
	a.apply("prod-a", withPaths(noRoute, running, running))
	a.expect(www, allThree)
	a.expectFindings("Error RoutesDiffer, Error RoutesDiffer")
	a.apply("prod-b", withPaths(noRoute, running, running))
	a.expect(www, both)
}

func TestAFirstAddressMustServe(t *testing.T) {
	a := newAudience(t, 3)
	for _, cluster := range someClusters {
		a.apply(cluster, withPaths(noPods))
	}
	a.expect(www, "")
	a.expectFindings("Error NotPublished, Warning LeftOut, Warning LeftOut, Warning LeftOut")
	a.apply("prod-b", withPaths(running, noPods)) // One broken path does not keep the others out of DNS.
	a.expect(www, ipB)
}

func TestACertificateExpiresWithoutAChange(t *testing.T) {
	a := newAudience(t, 3)
	bare := app{paths: healthyApp.paths, certificate: noSecret}
	a.put("prod-a", strings.Replace(bare.manifests(t, a.now), "\n---\napiVersion: "+
		"gateway.networking.k8s.io/v1\nkind: HTTPRoute", secretUntil(t, www, a.now.Add(time.Minute))+"\n---\napiVersion: "+
		"gateway.networking.k8s.io/v1\nkind: HTTPRoute", 1))
	a.expect(www, allThree)
	a.run(time.Minute)
	a.expect(www, ipB+" "+ipC)
	a.apply("prod-a", healthyApp)
	a.expect(www, allThree)
}

func TestAClusterReturnsWhenTheCAOfItsClientsIsRenewed(t *testing.T) {
	a := newAudience(t, 3)
	mutual := strings.Replace(healthyApp.manifests(t, a.now), "  listeners:", "  tls: {frontend: {default: {validation: "+
		`{caCertificateRefs: [{group: "", kind: Secret, name: ca}]}}}}`+"\n  listeners:", 1)
	renew := func(cluster string, life time.Duration) {
		a.put(cluster, mutual+strings.NewReplacer("name: tls", "name: ca", "tls.crt", "ca.crt", "kubernetes.io/tls",
			"Opaque").Replace(secretUntil(t, "ca", a.now.Add(life))))
	}
	renew("prod-a", time.Minute)
	renew("prod-b", time.Hour)
	renew("prod-c", time.Hour)
	a.expect(www, allThree)
	a.run(time.Minute)
	a.expect(www, ipB+" "+ipC)
	a.sites["prod-a"].lags = true
	renew("prod-a", time.Hour)
	a.expect(www, ipB+" "+ipC)
	a.sites["prod-a"].lags = false
	a.expect(www, allThree)
}

func TestARedirectForAllHostnamesCounts(t *testing.T) {
	const redirect = `
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: redirect, namespace: default}
spec:
  parentRefs: [{name: gw, port: 80}]
  rules: [{filters: [{type: RequestRedirect, requestRedirect: {scheme: https}}]}]
`
	a := newAudience(t, 3)
	secure := strings.ReplaceAll(healthyApp.manifests(t, a.now), "[{name: gw}]", "[{name: gw, port: 443}]")
	a.replace("prod-a", a.compile("prod-a", secure+redirect))
	a.apply("prod-b", app{})
	a.apply("prod-c", app{})
	a.expect(www, ipA)
	a.replace("prod-b", a.compile("prod-b", secure))
	a.expect(www, ipA)
	a.replace("prod-b", a.compile("prod-b", secure+redirect))
	a.expect(www, both)
}

func TestAnAddressWaitsForTheGlobalPolicies(t *testing.T) {
	a := newAudience(t, 3)
	a.sites["prod-a"].policies, a.sites["prod-b"].policies = []string{"block"}, []string{"block"}
	a.sites["prod-c"].lags, a.sites["prod-c"].runningIndex = true, 0
	a.expect(www, both)
	a.sites["prod-c"].lags = false
	a.expect(www, both)
	a.expectFindings("Warning LeftOut")
	a.sites["prod-c"].policies = []string{"block"}
	a.expect(www, allThree)
	a.sites["prod-a"].policies = nil
	a.expect(www, allThree)
	a.expectFindings("Warning PoliciesDiffer")
	a.run(rolloutGrace)
	a.expectFindings("Error PoliciesDiffer")
}

func TestOnlyTheNamedGatewaysPublish(t *testing.T) {
	a := newAudience(t, 3)
	_, stranger, _ := strings.Cut(strings.ReplaceAll(healthyApp.manifests(t, a.now), "namespace: default",
		"namespace: test"), "\n---")
	a.apply("prod-c", app{})
	a.put("prod-c", gatewayWith("true")+"---"+stranger)
	a.expect(www, allThree)
	a.expectFindings("Warning SeveralNamespaces")
	for _, domains := range []string{"example.com=prod-*/default", "example.com=*/def*/gw"} {
		a.configure(domains)
		a.expect(www, both)
		a.expectFindings("")
	}
}

func TestAHostnameOfSeveralTenantsIsNamed(t *testing.T) {
	w := newWorld(t, ipA)
	shared := gatewayWith("true") + "  - {name: all, protocol: HTTP, port: 81, allowedRoutes: {namespaces: {from: All}}}"
	tenant := strings.NewReplacer("namespace: default", "namespace: test", "[{name: gw}]",
		"[{name: gw, namespace: default}]").Replace(routeFor(www))
	w.put("prod-a", shared+routeFor(www)+tenant)
	w.expect(www, ipA)
	w.expectFindings("Warning SharedHostname")
	w.sites["prod-a"].limitsHostnames = true
	w.expect(www, ipA)
	w.expectFindings("")
}

func TestADeadAddress(t *testing.T) {
	kill := func(a *audience, cluster string) {
		a.outages[cluster], a.sites[cluster].hasEnvoy = killed, false
	}
	t.Run("is reported", func(t *testing.T) {
		for _, seed := range []uint64{1, 3} { // with and without probes
			a := newAudience(t, seed)
			a.expect(www, allThree)
			kill(a, "prod-c")
			a.run(10 * time.Minute)
			a.expect(www, allThree)
			a.expectFindings("Error AddressDead")
			if got := a.Findings()[0].Message; !strings.Contains(got, "fleetgate cluster drain prod-c") ||
				a.Summary().Dead != 1 {
				t.Errorf("%s: %+v", got, a.Summary())
			}
		}
	})
	t.Run("takes over from no other, even under a new leader", func(t *testing.T) {
		a := newAudience(t, 1)
		a.apply("prod-c", app{})
		a.expect(www, both)
		a.outages["prod-b"] = deadBalancer
		a.elect()
		a.run(time.Minute)
		a.drain("prod-a", 100)
		a.expect(www, both)
	})
	t.Run("does not return from a drain, even without the opt-in", func(t *testing.T) {
		a := newAudience(t, 1)
		a.apply("prod-c", app{})
		a.expect(www, both)
		a.outages["prod-b"] = deadBalancer
		a.drain("prod-b", 100)
		a.expect(www, ipA)
		a.apply("prod-a", withPaths(running, noPods))
		a.pass(time.Minute)
		a.expect(www, ipA)
		a.outages["prod-b"] = noOutage
		a.expect(www, ipB)
	})
	t.Run("may be behind a firewall, and then takes the clients that no other serves", func(t *testing.T) {
		a := newAudience(t, 1)
		a.reaches = func(_ int, address string) bool { return address == ipA }
		a.apply("prod-c", app{})
		a.drain("prod-b", 100)
		a.expect(www, ipA)
		a.drain("prod-b", 0)
		a.run(time.Minute)
		a.expectFindings("Error AddressDead")
		a.apply("prod-a", withPaths(noPods, noPods))
		a.expect(www, both)
	})
	t.Run("is withdrawn, but not as the last one", func(t *testing.T) {
		a := newAudience(t, 0)
		a.expect(www, allThree)
		a.outages["prod-c"] = deadBalancer
		a.expect(www, both)
		a.elect()
		a.writes = 0
		a.run(time.Minute)
		kill(a, "prod-b")
		a.expect(www, ipA)
		kill(a, "prod-a")
		a.run(time.Minute)
		a.expect(www, ipA)
		if a.writes != 1 {
			t.Errorf("%d writes", a.writes)
		}
	})
	t.Run("gives way to a drained cluster", func(t *testing.T) {
		a := newAudience(t, 0)
		a.drain("prod-b", 100)
		a.drain("prod-c", 100)
		a.expect(www, ipA)
		kill(a, "prod-a")
		a.run(10 * time.Second)
		a.expect(www, ipB+" "+ipC)
	})
	t.Run("does not flap", func(t *testing.T) {
		a := newAudience(t, 0)
		a.expect(www, allThree)
		a.writes = 0
		for range 60 {
			a.outages["prod-c"] = deadBalancer
			a.run(15 * time.Second)
			a.outages["prod-c"] = noOutage
			a.run(45 * time.Second)
		}
		if a.writes > 3 {
			t.Errorf("an hour of outages caused %d writes", a.writes)
		}
		a.run(time.Minute)
		a.expect(www, allThree)
	})
	t.Run("needs a majority that is not cut off", func(t *testing.T) {
		for _, reaches := range []func(int, string) bool{
			func(voter int, address string) bool { return voter != 0 || address == ipA },
			func(voter int, _ string) bool { return voter == 0 },
			func(int, string) bool { return false },
		} {
			a := newAudience(t, 0)
			a.expect(www, allThree)
			a.reaches, a.writes = reaches, 0
			a.run(5 * time.Minute)
			if a.writes != 0 {
				t.Errorf("the records became %v", a.targets(www))
			}
		}
	})
}

func TestPublishedMeansThatTheNameServersAnswerSo(t *testing.T) {
	w := newWorld(t, ipA, ipB)
	w.foreign = map[string][]string{www: {"192.0.2.99"}}
	w.everywhere(www).expect(www, both)
	w.markRead(www)
	w.expectCondition("prod-a", "False Pending")
	w.expectFindings("Warning NotInZone")
	w.run(zoneTimeout + time.Minute)
	w.expectCondition("prod-a", "False NotInZone")
	w.expectFindings("Error NotInZone")
	if got := w.Progress("prod-b"); got.NotInZone != nil {
		t.Errorf("a record that sends no client to the cluster holds up its drain: %+v", got)
	}

	w.foreign[www] = []string{ipA, ipB}
	w.run(maxAskAgain)
	w.expectCondition("prod-b", "True Published")
	w.drain("prod-b", 100)
	w.expect(www, ipA)
	w.markRead(www)
	w.expectCondition("prod-a", "True Published")
	if got := w.Progress("prod-b"); len(got.NotInZone) != 1 || len(got.InDNS) != 1 {
		t.Errorf("while the record is stuck: %+v", got)
	}
	w.foreign = nil
	w.run(10 * time.Second)
	if got := w.Progress("prod-b"); got.NotInZone != nil || got.InDNS != nil || !got.Cached {
		t.Errorf("once it has followed: %+v", got)
	}
	w.run(time.Minute)
	if w.Progress("prod-b").Cached {
		t.Error("clients cache the address for longer than the TTL")
	}
	w.elect()
	w.run(time.Second)
	if !w.Progress("prod-b").Cached || w.Progress("prod-c").Cached {
		t.Error("a new leader must wait for the TTL, but only for a cluster with hostnames")
	}

	w.foreign = map[string][]string{www: nil} // Somebody deletes the record.
	w.run(minRestInterval)
	w.expectCondition("prod-a", "False Pending")
	w.settings.noNameServers = true
	w.elect()
	w.expect(www, ipA)
	w.expectCondition("prod-a", "True Written")
}

func TestQuestionsArePaced(t *testing.T) {
	const n = 600
	w := newWorld(t, ipA)
	w.foreign = map[string][]string{}
	for i := range n {
		name := fmt.Sprintf("h%d.example.com", i)
		w.foreign[name] = nil
		w.commit(w.route("prod-a", fmt.Sprint("r", i), name))
	}
	askedIn := func(d time.Duration) int {
		before := w.table.asked
		w.run(d)
		return w.table.asked - before
	}
	for range 30 {
		if got := askedIn(time.Second); got == 0 || got > 50 {
			t.Fatalf("while all records differ, %d hostnames are asked about in a second", got)
		}
	}
	w.foreign = nil
	w.run(2 * maxAskAgain)
	if got := askedIn(n * time.Second); got != n {
		t.Errorf("at rest, %d hostnames are asked about in %d s", got, n)
	}
}

func TestDeletionsWait(t *testing.T) {
	var names []string
	for i := range 12 {
		names = append(names, fmt.Sprintf("h%d.example.com", i))
	}
	w := newWorld(t, ipA).everywhere(names...)
	count := func(after time.Duration, want int) {
		t.Helper()
		w.run(after)
		if got := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			return w.stored[endpoint.Name(name)] == nil
		}); len(got) != want {
			t.Fatalf("the records of %v exist, want %d", got, want)
		}
	}
	w.everywhere(names[2:]...)
	count(deletionDelay-time.Minute, 12)
	w.expectFindings("Warning Unused")
	count(2*time.Minute, 10)
	w.configure("example.com=prd-*")
	count(3*deletionDelay, 10)
	w.expectFindings("Error DeletionsHeld")
	if got, err := w.Prune(nil); len(got) != 10 || err != nil {
		t.Errorf("a dry run names %v, %v", got, err)
	}
	count(time.Minute, 10)
	if _, err := w.Prune(slices.Sorted(slices.Values(names))); err != nil {
		t.Fatal(err)
	}
	count(2*time.Second, 0)
	w.expectFindings("")
}

func TestANameLeavesRoomForItsOwnershipRecord(t *testing.T) {
	name := func(first string, length int) string {
		rest := strings.Repeat(strings.Repeat("a", 59)+".", 3) + "example.com"
		return first + strings.Repeat("b", length-len(first)-len(rest)-1) + "." + rest
	}
	for hostname, want := range map[string]string{name("", 236): ipA, name("", 237): "", name("*.", 228): ipA,
		name("*.", 229): ""} {
		newWorld(t, ipA).everywhere(hostname).expect(hostname, want)
	}
}

// BenchmarkOneChangedRoute edits one of 10,000 hostnames in 30 clusters. It also reports how long a new leader reads.
func BenchmarkOneChangedRoute(b *testing.B) {
	var addresses []string
	for i := range 30 {
		addresses = append(addresses, fmt.Sprint("192.0.2.", i+1))
	}
	w := newWorld(b, addresses...)
	w.settings.probing = probesWithdraw
	const n = 10_000
	for cluster := range w.sites {
		w.useBackend(cluster)
		var all []assemble.Change
		for i := range n {
			all = append(all, w.route(cluster, fmt.Sprint("r", i), fmt.Sprintf("h%d.example.com", i)))
		}
		w.commit(all...)
	}
	w.useBackend("prod-a")
	w.run(5 * time.Minute)
	w.elect()
	began := time.Now()
	w.run(endpoint.RoundInterval)
	leader := time.Since(began)
	w.run(10 * time.Minute)
	asked, probed := w.table.asked, w.probed
	const rest = 3 * time.Hour
	w.run(rest)
	asked, probed = w.table.asked-asked, w.probed-probed
	edit := func(rules []record.Rule) {
		w.model.Rules = rules
		w.commit(w.route("prod-a", "r0", "h0.example.com"))
		w.run(endpoint.RoundInterval)
	}
	usual := w.model.Rules
	var other record.Route
	twoMatches := w.compile("prod-a", gatewayWith("true")+strings.Replace(replicatest.OneBackend, "rules: [{",
		"rules: [{matches: [{path: {value: /}}, {path: {value: /new}}], ", 1))
	if err := record.Unmarshal(twoMatches[routeKey("prod-a", "web")].Payload, &other); err != nil {
		b.Fatal(err)
	}
	b.Run("same matches", func(b *testing.B) {
		for b.Loop() {
			edit(usual)
		}
		b.ReportMetric(leader.Seconds(), "s/leader")
		b.ReportMetric(float64(asked)/rest.Seconds(), "hostnames-asked/s")
		b.ReportMetric(float64(probed)/rest.Seconds(), "probes/s/voter")
	})
	// Each of these edits makes the other 29 Gateways differ, or agree again.
	b.Run("other matches", func(b *testing.B) {
		for i := 0; b.Loop(); i++ {
			edit([][]record.Rule{other.Rules, usual}[i%2])
		}
	})
	edit(other.Rules)
	if got := len(w.table.notes[w.table.hosts[endpoint.Name("h0.example.com")]]); got != 29 {
		b.Fatalf("%d Gateways differ", got)
	}
	edit(usual)
	w.run(time.Minute)
	if got := len(w.targets("h0.example.com")); got != 30 || len(w.Findings()) > 0 {
		b.Fatalf("%d addresses, and the findings %v", got, w.Findings())
	}
}

func TestAPlanPredictsTheRecords(t *testing.T) {
	offers := func(a *audience) map[string]*hostnames.Offer {
		every := func(string) bool { return true }
		return hostnames.Offers(a.newReader(a.now).UsesInDNS(hostnames.RoutesFor(a.state, every), every), every)[www]
	}
	for _, c := range []struct {
		before, after app
		want, records string
	}{
		{app{}, healthyApp, "prod-c/default/gw would enter", allThree},
		{app{}, withPaths(noRoute, noRoute, running), "left out of its records, because it has no route for / on", both},
		{healthyApp, withPaths(running, noService), "left out of its records, because it fails requests for /api", both},
		{healthyApp, withPaths(running, running, running), "would differ: Gateway prod-a", allThree},
		{healthyApp, app{}, "prod-c/default/gw would leave", both},
	} {
		a := newAudience(t, 3)
		a.apply("prod-c", c.before)
		a.run(time.Second)
		before := offers(a)
		a.apply("prod-c", c.after)
		if got := a.Predict(www, before, offers(a), nil); len(got) != 1 || !strings.Contains(got[0], c.want) {
			t.Errorf("%+v: %q", c, got)
		}
		a.expect(www, c.records)
	}
}
