// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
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
		entered := a.targets(www) != nil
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
			// One broken hostname does not keep a Gateway out of the wildcard's record, so the end of a drain may bring
			// back failures. It must bring back exactly the earlier addresses.
			a.drain(drained, 0)
			a.run(4 * time.Second)
			if got := a.resolve(); !slices.Equal(got, before) {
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
			a.expectFindings("Error NotPublished, Warning LeftOut")
			cure(a)
			a.expect(www, ipC)
		})
	}
}

func TestADrainKeepsAWildcardForAHostnameWithoutARecord(t *testing.T) {
	a := withWildcard(t)
	a.apply("prod-b", app{paths: [...]pathState{noRoute, noRoute, running}, wildcard: true})
	a.run(time.Minute)
	a.expectFindings("Error NotPublished, Error RoutesDiffer")
	if got := a.Progress("prod-a").HostsWithoutFallback[anyHost]; !strings.Contains(got, www) {
		t.Errorf("a dry run says %q", got)
	}
	a.drain("prod-a", 100)
	a.expect(anyHost, both)
	a.apply("prod-b", wildcardApp)
	a.expect(anyHost, ipB)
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
		a.expect(anyHost, allThree)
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
