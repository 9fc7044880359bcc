// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/probe"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

var clientSeeds = flag.Uint64("clients.histories", 200, "number of random histories that a client judges")

// The paths of the application. Each has its own Service. The pods for / answer any path.
var appPaths = [...]string{"/", "/api", "/preview"}

type pathState int

const (
	noRoute pathState = iota
	running
	noPods
	noService
)

type certificateState int

const (
	validCertificate certificateState = iota
	expiredCertificate
	otherHostname
	noSecret
)

// app is what the tenant has applied in one cluster.
type app struct {
	paths       [len(appPaths)]pathState
	certificate certificateState
	wildcard    bool // The wildcard above www has a route for / too, and the certificate is for it.
}

var healthyApp = app{paths: [...]pathState{running, running, noRoute}}

func (a app) manifests(t testing.TB, now time.Time) string {
	out := gatewayWith("true") + "  - {name: https, protocol: HTTPS, port: 443, tls: {certificateRefs: [{name: tls}]}}"
	hostname := www
	if a.wildcard {
		hostname = anyHost
	}
	switch a.certificate {
	case validCertificate:
		out += secretUntil(t, hostname, now.AddDate(1, 0, 0))
	case expiredCertificate:
		out += secretUntil(t, hostname, time.Unix(1, 0))
	case otherHostname:
		out += secretUntil(t, "other.example.com", now.AddDate(1, 0, 0))
	case noSecret:
	}
	for i, state := range a.paths {
		documents := strings.Split(strings.NewReplacer("web", fmt.Sprint("app", i), "rules: [{",
			"rules: [{matches: [{path: {value: "+appPaths[i]+"}}], ").Replace(routeFor(www)), "\n---")
		out += strings.Join(documents[:[...]int{noRoute: 1, noService: 2, noPods: 3, running: 4}[state]], "\n---")
	}
	if a.wildcard {
		out += routeFor(anyHost)
	}
	return out
}

// outage is how a cluster has failed without warning.
type outage int

const (
	noOutage     outage = iota
	killed              // Nothing of it answers.
	deadBalancer        // Its Envoys are connected, but its address does not answer.
)

// audience is a world in which operators, tenants and failures act on three clusters, while a client resolves a
// hostname and sends requests to each address. The client follows the configuration that the Envoys get.
type audience struct {
	*world
	random  *rand.Rand
	apps    map[string]app
	outages map[string]outage
	answers map[string]map[string]bool // by cluster and URL: whether its Envoys would serve the request
	steps   []string

	drawsWildcards bool
	meansNoRoot    bool // The hostname has had its own record with an application that lacks the path /.
}

var compiledApps = map[string]map[record.Key]translate.Put{}

func newAudience(t *testing.T, seed uint64) *audience {
	a := &audience{world: newWorld(t, "192.0.2.1", "192.0.2.2", "192.0.2.3"), random: rand.New(rand.NewPCG(seed, 1)),
		apps: map[string]app{}, outages: map[string]outage{}, answers: map[string]map[string]bool{}}
	a.settings.probing = []probing{probesWithdraw, probesReport, probesWithdraw, probesOff}[seed%4]
	a.reaches = func(_ int, address string) bool { return a.outages[clusterAt(address)] == noOutage }
	for _, cluster := range someClusters {
		a.apply(cluster, healthyApp)
	}
	return a
}

func clusterAt(address string) string { return someClusters[address[len(address)-1]-'1'] }

func (a *audience) apply(cluster string, next app) {
	key := fmt.Sprint(cluster, next)
	if compiledApps[key] == nil {
		compiledApps[key] = a.compile(cluster, next.manifests(a.t, a.now))
	}
	a.replace(cluster, compiledApps[key])
	a.apps[cluster], a.answers[cluster] = next, map[string]bool{}
	for _, scheme := range []string{"http", "https"} {
		for _, path := range appPaths {
			to := &url.URL{Scheme: scheme, Host: www, Path: path}
			got, err := explain.Gateway(a.state, record.Key{Cluster: cluster, Namespace: "default",
				Kind: record.KindGateway, Name: "gw"}, explain.Probe{URL: to, Method: "GET"})
			if err != nil {
				a.t.Fatal(err)
			}
			a.answers[cluster][to.String()] = len(got.Outcomes) == 1 && got.Outcomes[0].Action == explain.Forward &&
				(scheme == "http" || next.certificate == validCertificate)
		}
	}
}

// served returns at how many of some addresses a request succeeds.
func (a *audience) served(request string, addresses []string) (n int) {
	for _, address := range addresses {
		if cluster := clusterAt(address); a.outages[cluster] == noOutage && a.answers[cluster][request] {
			n++
		}
	}
	return n
}

func (a *audience) requests() []string { return slices.Sorted(maps.Keys(a.answers["prod-a"])) }

func (a *audience) fail(format string, args ...any) {
	a.t.Helper()
	a.t.Fatalf("%s\nprobes %d, records %v, apps %v, outages %v\nfindings %v\nsteps:\n%s", fmt.Sprintf(format, args...),
		a.settings.probing, a.targets(www), a.apps, a.outages, a.Findings(), strings.Join(a.steps, "\n"))
}

// resolve returns the addresses that a client gets for www.
func (a *audience) resolve() []string {
	if own := a.targets(www); own != nil {
		return own
	}
	return a.targets(anyHost)
}

// pass lets time pass, and judges each change of the records.
func (a *audience) pass(d time.Duration) {
	changes := 0
	for range d / endpoint.RoundInterval {
		a.noteRoot()
		before := a.resolve()
		a.run(endpoint.RoundInterval)
		after := a.resolve()
		if slices.Equal(before, after) {
			continue
		}
		a.steps = append(a.steps, fmt.Sprint("  records ", after))
		changes++
		if changes > 2*len(someClusters) {
			a.fail("the records flap, although nothing else changes")
		}
		for _, request := range a.requests() {
			switch was, is := a.served(request, before), a.served(request, after); {
			case a.isAccident(request, before):
			case was > 0 && is == 0:
				a.fail("%s worked at some of %v, and works at none now", request, before)
			case was > 0 && was == len(before) && is < len(after):
				a.fail("%s worked at all of %v, and fails at some now", request, before)
			}
		}
	}
}

func (a *audience) noteRoot() {
	for _, address := range a.targets(www) {
		paths := a.apps[clusterAt(address)].paths
		a.meansNoRoot = a.meansNoRoot || a.hasOwnRecord() && paths != app{}.paths && paths[0] == noRoute
	}
}

// isAccident reports whether a request works only because clusters have lost their routes and fallen back to the
// wildcard, although the hostname's application has no such path.
func (a *audience) isAccident(request string, addresses []string) bool {
	isMeant := !a.meansNoRoot && strings.HasSuffix(request, "/") // The wildcard's application has no other path.
	return !isMeant && a.hasOwnRecord() && !slices.ContainsFunc(addresses, func(at string) bool {
		return a.apps[clusterAt(at)].paths != app{}.paths && a.answers[clusterAt(at)][request]
	})
}

func (a *audience) step() {
	cluster := someClusters[a.random.IntN(len(someClusters))]
	next, s, did := a.apps[cluster], a.sites[cluster], ""
	wait := time.Duration(a.random.IntN(15)) * endpoint.RoundInterval
	switch n := a.random.IntN(12); {
	case n < 2:
		a.drain(cluster, []int{0, 0, 50, 100, 100}[a.random.IntN(5)])
		did = fmt.Sprint("drain by ", s.drainedPercent)
	case n == 2:
		a.elect()
		did = "a new leader"
	case n < 5 && a.outages[cluster] != noOutage || n == 3:
		a.outages[cluster] = map[outage]outage{noOutage: killed}[a.outages[cluster]]
		if a.outages[cluster] == killed && a.settings.probing != probesOff && a.random.IntN(2) == 0 {
			a.outages[cluster] = deadBalancer
		}
		s.hasEnvoy, s.unreachable = a.outages[cluster] != killed, a.outages[cluster] == killed
		did = fmt.Sprint("outage ", a.outages[cluster])
		if a.outages[cluster] != killed { // Nobody can know whether an address answers before the next probe.
			a.probe()
		}
	case a.outages[cluster] == killed:
		return
	case a.drawsWildcards && a.random.IntN(3) == 0:
		next = app{wildcard: a.random.IntN(4) > 0}
	case n < 7:
		next = app{paths: healthyApp.paths, wildcard: next.wildcard}
	case n == 7:
		next.certificate = certificateState(a.random.IntN(4))
	default:
		next.paths[a.random.IntN(len(appPaths))] = pathState(a.random.IntN(4))
	}
	if did == "" {
		a.apply(cluster, next)
		did = fmt.Sprint("apply ", next)
	}
	a.steps = append(a.steps, fmt.Sprintf("%s: %s, then %v", cluster, did, wait))
	a.pass(wait)
}

// checkFindings lets the records come to rest, and checks that each failing request has a finding.
func (a *audience) checkFindings() {
	a.pass(deadStreamTimeout + 5*time.Second)
	a.steps = append(a.steps, "at rest")
	for _, address := range a.resolve() {
		cluster := clusterAt(address)
		for _, request := range a.requests() {
			if a.hasRoute(request) && a.served(request, []string{address}) == 0 && !a.explains(cluster, request) {
				a.fail("%s fails in %s, and no finding says why", request, cluster)
			}
		}
	}
}

// checkAtRest checks the findings, and that the records are as good as they can be.
func (a *audience) checkAtRest() {
	a.checkFindings()
	records := a.targets(www)
	perfect := slices.DeleteFunc(slices.Clone(someClusters), func(cluster string) bool { return !a.isPerfect(cluster) })
	for _, cluster := range perfect {
		if !slices.Contains(records, a.sites[cluster].addresses[0]) {
			a.fail("%s serves everything, but is not published", cluster)
		}
	}
	for cluster, s := range a.sites {
		ours := a.apps[cluster]
		inService := a.outages[cluster] == noOutage && s.drainedPercent < 100 &&
			ours.certificate <= expiredCertificate && slices.Contains(ours.paths[:], running)
		if inService && !slices.Contains(records, s.addresses[0]) && !slices.ContainsFunc(a.Findings(),
			func(f api.Finding) bool { return f.Reason == "LeftOut" && f.Subject.Cluster == cluster }) {
			a.fail("%s is left out, and no finding says why", cluster)
		}
	}
	for _, address := range records {
		cluster := clusterAt(address)
		broken := a.sites[cluster].drainedPercent == 100 ||
			a.outages[cluster] != noOutage && a.settings.probing == probesWithdraw
		for i, state := range a.apps[cluster].paths {
			broken = broken || len(perfect) > 0 && a.apps[perfect[0]].paths[i] == running &&
				state != noRoute && (state != running || a.apps[cluster].certificate != validCertificate)
		}
		if broken && len(perfect) > 0 {
			a.fail("%s is still published, although %v could take over", cluster, perfect)
		}
	}
}

// hasRoute reports whether any cluster serves a request. Other requests are the client's mistake. A wildcard counts
// only until the hostname has a record of its own.
func (a *audience) hasRoute(request string) bool {
	return slices.ContainsFunc(someClusters, func(cluster string) bool {
		return a.answers[cluster][request] && (a.apps[cluster].paths != app{}.paths || !a.hasOwnRecord())
	})
}

// isPerfect reports whether a cluster is in service, has nothing broken, and has each path that runs anywhere.
func (a *audience) isPerfect(cluster string) bool {
	ours := a.apps[cluster]
	for _, other := range a.apps {
		for i, state := range other.paths {
			if ours.paths[i] > running || state == running && ours.paths[i] != running {
				return false
			}
		}
	}
	return ours.certificate == validCertificate && slices.Contains(ours.paths[:], running) &&
		a.outages[cluster] == noOutage && a.sites[cluster].drainedPercent < 100 &&
		!a.isRecovering(cluster)
}

func (a *audience) isRecovering(cluster string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(a.table.gateways[cluster+"/default/gw"].probes.results)),
		func(h probe.Health) bool { return h.State == probe.Recovering })
}

// explains reports whether a finding names the hostname and says why a request fails in a cluster. A cluster has one
// such finding, so a broken route may stand in for a missing one, but not the reverse.
func (a *audience) explains(cluster, request string) bool {
	_, path, _ := strings.Cut(request, www)
	lacksRoute := a.apps[cluster].paths[slices.Index(appPaths[:], path)] == noRoute
	return slices.ContainsFunc(a.Findings(), func(f api.Finding) bool {
		switch {
		case !slices.Contains(f.Hostnames, www) && a.targets(www) != nil:
			return false
		case f.Reason == "Unused", f.Reason == "NotPublished" && lacksRoute:
			return true
		case f.Subject.Cluster != cluster:
			return false
		case a.outages[cluster] != noOutage && (a.apps[cluster].paths != app{}.paths || f.Reason != "RoutesDiffer"):
			return f.Reason == reasonAddressDead || f.Reason == "AddressUnreachable"
		}
		return f.Reason == "RequestsFail" && f.Severity == api.SeverityError || lacksRoute && f.Reason == "RoutesDiffer"
	})
}

// seedsUpTo returns the first n seeds, and some that have failed before.
func seedsUpTo(n uint64, failed ...uint64) []uint64 {
	for seed := range n {
		failed = append(failed, seed)
	}
	slices.Sort(failed)
	return slices.Compact(failed)
}

func TestWhatClientsGet(t *testing.T) {
	for _, seed := range seedsUpTo(*clientSeeds, 240, 601, 877, 1036, 1105, 2277, 2421, 2633, 2786) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			a := newAudience(t, seed)
			a.pass(10 * time.Second)
			for step := range 24 {
				a.step()
				if step%6 == 5 {
					a.checkAtRest()
				}
			}
		})
	}
}
