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
)

const anyHost = "*.example.com"

var wildcardApp = app{wildcard: true}

// withWildcard returns an audience whose first two clusters serve www by a wildcard.
func withWildcard(t *testing.T) *audience {
	a := newAudience(t, 1)
	a.configure("example.com=*")
	a.apply("prod-a", wildcardApp)
	a.apply("prod-b", wildcardApp)
	a.apply("prod-c", app{})
	a.expect(anyHost, both)
	return a
}

func (a *audience) hasOwnRecord() bool {
	o := a.stored[endpoint.Name(www)]
	return o != nil && !o.Borrows
}

// TestWhatClientsGetBelowAWildcard draws histories in which routes for the hostname and for its wildcard come and go.
func TestWhatClientsGetBelowAWildcard(t *testing.T) {
	for _, seed := range seedsUpTo(*clientSeeds/4, 150, 172, 435, 178, 256, 710, 1406) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			a := newAudience(t, seed)
			a.configure("example.com=*")
			a.drawsWildcards = true
			for i, cluster := range someClusters {
				a.apply(cluster, app{wildcard: i < 2 || seed%3 > 0})
			}
			a.pass(10 * time.Second)
			for step := range 24 {
				a.step()
				if step%6 == 5 {
					a.checkFindings()
				}
			}
		})
	}
}

// TestAFirstRecordServesWhatTheWildcardDid tries every application in the cluster without the wildcard, and those with
// a valid certificate in a cluster that has it. It then drains each cluster of the wildcard.
func TestAFirstRecordServesWhatTheWildcardDid(t *testing.T) {
	for n := range 5 * 4 * 4 * 4 {
		cluster, next := someClusters[2-n>>8], withPaths(pathState(n&3), pathState(n>>2&3), pathState(n>>4&3))
		next.certificate, next.wildcard = certificateState(n>>6&3), cluster == "prod-b"
		a := withWildcard(t)
		a.apply(cluster, next)
		a.steps = append(a.steps, fmt.Sprint(cluster, ": apply ", next))
		a.pass(5 * time.Second)
		entered := a.hasOwnRecord()
		if want := next.paths[0] == running && next.certificate == validCertificate; entered != want {
			a.fail("the hostname has a record: %t", entered)
		}
		every := func(string) bool { return true }
		offers := hostnames.Offers(a.newReader(a.now).UsesInDNS(hostnames.RoutesFor(a.state, every), every), every)
		plan := a.Predict(www, nil, offers[www], offers[anyHost])
		if slices.Contains(plan, "Gateway "+cluster+"/default/gw would enter its records") != entered {
			a.fail("the plan says %s", strings.Join(plan, "; "))
		}
		for _, drained := range someClusters[:2] {
			before := a.resolve()
			a.drain(drained, 100)
			a.pass(4 * time.Second)
			a.elect()
			a.pass(4 * time.Second)
			a.drain(drained, 0)
			a.pass(4 * time.Second)
			// An address that would fail a request which now works everywhere must stay out.
			for _, request := range a.requests() {
				if got := a.resolve(); a.served(request, got) < a.served(request, before) && a.served(request, got) < len(got) {
					a.fail("after a drain of %s, %s works at fewer of %v than of %v", drained, request, got, before)
				}
			}
			if got := a.resolve(); (entered || cluster == "prod-c") && !slices.Equal(got, before) {
				a.fail("after a drain of %s, clients get %v instead of %v", drained, got, before)
			}
		}
	}
}

func TestAHostnameWaitsOnlyWhileItsWildcardServesMore(t *testing.T) {
	for name, cure := range map[string]func(a *audience){
		"the difference is meant": func(a *audience) {
			if err := a.settings.SetMayDiffer([]string{www}); err != nil {
				a.t.Fatal(err)
			}
			a.elect()
		},
		"the wildcard is deleted": func(a *audience) {
			a.apply("prod-a", app{})
			a.apply("prod-b", app{})
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := withWildcard(t)
			a.apply("prod-c", withPaths(noRoute, noRoute, running))
			a.run(time.Minute)
			a.elect()
			a.expect(www, "")
			a.expectFindings("Error NotPublished, Warning LeftOut, Warning RoutesDiffer, Warning RoutesDiffer")
			cure(a)
			a.expect(www, ipC)
		})
	}
}

func TestADrainKeepsAStandInThatIsNeeded(t *testing.T) {
	a := withWildcard(t)
	a.apply("prod-b", app{paths: [...]pathState{noRoute, noRoute, running}, wildcard: true})
	a.run(time.Minute)
	a.expectFindings("Error NotPublished, Error RoutesDiffer, Warning RoutesDiffer")
	if got := a.Progress("prod-a").HostsWithoutFallback[www]; !strings.Contains(got, "has no route for /") {
		t.Errorf("a dry run says %q", got)
	}
	a.drain("prod-a", 100)
	a.expect(www, both)
	a.expect(anyHost, ipB)
	a.apply("prod-b", wildcardApp)
	a.expect(www, ipB)
}

func TestWhichGatewayOfAWildcardTakesOver(t *testing.T) {
	t.Run("not a dead one", func(t *testing.T) {
		a := withWildcard(t)
		a.apply("prod-c", wildcardApp)
		a.apply("prod-b", app{paths: [...]pathState{noPods, noRoute, noRoute}, wildcard: true})
		a.expect(anyHost, allThree)
		a.outages["prod-c"] = deadBalancer
		a.pass(time.Minute)
		a.drain("prod-a", 100)
		a.expect(www, ipA+" "+ipC)
	})
	t.Run("one whose CNAME stands by", func(t *testing.T) {
		a := withWildcard(t)
		a.reaches = nil
		a.sites["prod-a"].addresses, a.sites["prod-b"].addresses = []string{"a.test"}, []string{"b.test"}
		for _, cluster := range someClusters[:2] {
			a.apply(cluster, app{paths: [...]pathState{noRoute, running, noRoute}, wildcard: true})
		}
		a.sites["prod-c"].addresses = []string{"c.test"}
		a.apply("prod-c", wildcardApp)
		a.drain("prod-c", 100)
		a.expect(anyHost, "a.test")
		a.expect(www, "")
		a.drain("prod-a", 100)
		a.expect(anyHost, "b.test")
	})
}

func TestAnOddRouteDoesNotTakeOverAnUnusedRecord(t *testing.T) {
	a := newAudience(t, 0)
	a.configure("example.com=*")
	a.expect(www, allThree)
	for _, cluster := range someClusters {
		a.apply(cluster, wildcardApp)
	}
	a.expect(www, allThree)
	a.apply("prod-c", app{paths: [...]pathState{noRoute, noRoute, running}, wildcard: true})
	a.elect()
	a.expect(www, both)
	a.drain("prod-a", 100)
	a.expect(www, ipB)
	a.apply("prod-c", app{paths: [...]pathState{running, noRoute, running}, wildcard: true})
	a.expect(www, ipC)
}

func TestAGatewayThatLosesItsRouteDoesNotStandIn(t *testing.T) {
	a := withWildcard(t)
	for _, cluster := range someClusters[:2] {
		a.apply(cluster, app{paths: [...]pathState{noRoute, running, noRoute}, wildcard: true})
	}
	a.expect(www, both)
	a.apply("prod-b", wildcardApp)
	a.expect(www, ipA)
}

func TestARouteThatComesBackGetsItsRecordBack(t *testing.T) {
	a, onlyAPI := newAudience(t, 0), app{paths: [...]pathState{noRoute, running, noRoute}, wildcard: true}
	a.configure("example.com=*")
	a.apply("prod-a", onlyAPI)
	a.apply("prod-b", app{})
	a.apply("prod-c", app{})
	a.expect(www, ipA)
	a.apply("prod-b", wildcardApp)
	a.apply("prod-a", wildcardApp)
	a.expect(www, both)
	a.apply("prod-a", onlyAPI)
	a.expect(www, ipA)
}

func TestAnOddRouteDoesNotTakeOverWhileTheWildcardIsAway(t *testing.T) {
	for name, setAway := range map[string]func(a *audience, is bool){
		"drained": func(a *audience, is bool) { a.drain("prod-a", map[bool]int{true: 100}[is]) },
		"down":    func(a *audience, is bool) { a.sites["prod-a"].down = is },
		"not read": func(a *audience, is bool) {
			a.sites["prod-a"].routesComplete = !is
			a.apply("prod-a", app{wildcard: !is})
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := withWildcard(t)
			setAway(a, true)
			a.run(time.Minute)
			a.apply("prod-b", app{paths: [...]pathState{noRoute, noRoute, running}, wildcard: true})
			a.run(time.Minute)
			setAway(a, false)
			a.run(time.Minute)
			if a.hasOwnRecord() || !a.explains("prod-b", "http://"+www+"/") {
				a.fail("the route has taken over, or no finding says that / fails")
			}
		})
	}
}

func TestAWildcardServesNoHostnameOfAnotherListener(t *testing.T) {
	a := withWildcard(t)
	a.apply("prod-c", withPaths(noRoute, running, noRoute))
	a.expect(www, "")
	for _, cluster := range someClusters[:2] {
		a.replace(cluster, a.compile(cluster, gatewayWith("true")+routeFor(anyHost)))
	}
	a.expect(www, "")
	for _, cluster := range someClusters[:2] {
		a.put(cluster, gatewayWith("true")+"  - {name: www, protocol: HTTP, port: 80, hostname: "+www+
			", allowedRoutes: {kinds: [{kind: GRPCRoute}]}}")
	}
	a.expect(www, ipC)
}

func TestAWildcardWaitsForTheHostnamesThatCannotFollowIt(t *testing.T) {
	w := newWorld(t, ipA, ipB)
	w.configure("example.com=*")
	w.put("prod-a", gatewayWith("true")+routeFor(anyHost))
	w.put("prod-b", gatewayWith("true")+routeFor(anyHost))
	w.expect(anyHost, both)
	var names []string
	for i := range 16 {
		names = append(names, fmt.Sprintf("h%d.example.com", i))
	}
	w.put("prod-b", gatewayWith("true")+strings.NewReplacer("web", "odd", "rules: [{",
		"rules: [{matches: [{path: {value: /odd}}], ").Replace(routeFor(strings.Join(names, "', '"))))
	w.expect(names[0], "")
	w.drain("prod-a", 100)
	w.expect(anyHost, ipB)
	for _, name := range names {
		w.expect(name, both)
	}
}

func TestWhatLetsNoOddRouteTakeOver(t *testing.T) {
	a := withWildcard(t)
	a.apply("prod-c", withPaths(noRoute, noRoute, running))
	a.expect(www, "")
	for _, next := range []app{{}, wildcardApp} { // The wildcard's routes are replaced.
		a.apply("prod-a", next)
		a.apply("prod-b", next)
		a.run(time.Second)
	}
	a.expect(www, "")
	if got := a.Placements(www)["prod-a/default/gw"]; !got.InDNS {
		t.Errorf("host show says of a stand-in: %+v", got)
	}
	a.apply("prod-c", withPaths(noRoute, noRoute, noPods))
	if err := a.settings.SetMayDiffer([]string{www}); err != nil {
		t.Fatal(err)
	}
	a.elect()
	a.expect(www, "")
	a.commit(a.route("prod-c", "deeper", "api."+www)) // Its record would keep the wildcard from answering for www.
	a.expect(www, both)
}

func TestAWildcardServesWhileTheOwnClusterIsDrainedOrGone(t *testing.T) {
	a := withWildcard(t)
	a.drain("prod-c", 100)
	a.apply("prod-c", healthyApp)
	a.expect(www, "")
	a.drain("prod-c", 0)
	a.expect(www, ipC)
	a.apply("prod-c", app{})
	a.sites["prod-c"].down = true
	a.expect(www, both)
}

func TestARecordThatHidesAWildcardIsNamed(t *testing.T) {
	w := newWorld(t, ipA)
	w.configure("example.com=*")
	for _, step := range []struct{ hostname, want string }{
		{"api.shop.example.com", ""},
		{anyHost, "Warning HidesWildcard"},
		{"*.shop.example.com", "Warning HidesWildcard"},
		{"shop.example.com", ""},
	} {
		w.commit(w.route("prod-a", endpoint.Name(step.hostname), step.hostname))
		w.expect(step.hostname, ipA)
		w.expectFindings(step.want)
		if got := w.HiddenBy("b.shop.example.com"); (got != "") != (step.hostname == anyHost) {
			t.Errorf("with %s, a sibling is hidden by %q", step.hostname, got)
		}
	}
}

func TestAnUnusedRecordFollowsItsWildcard(t *testing.T) {
	a := newAudience(t, 0)
	a.configure("example.com=*")
	a.expect(www, allThree)
	for _, cluster := range someClusters {
		a.apply(cluster, wildcardApp)
	}
	a.expect(www, allThree)
	a.drain("prod-c", 100)
	a.expect(www, both)
	a.markRead(anyHost)
	if got := a.Progress("prod-c"); got.Unread != 1 {
		t.Errorf("the drain does not wait for external-dns to read the unused record: %+v", got)
	}
	a.elect()
	a.outages["prod-b"] = deadBalancer
	a.pass(10 * time.Second)
	a.expect(www, ipA)
	a.drain("prod-c", 0)
	a.expect(www, ipA+" "+ipC)
	a.pass(deletionDelay)
	a.expect(www, "")
}
