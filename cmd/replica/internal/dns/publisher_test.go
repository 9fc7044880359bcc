// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/translate/assemble"
)

const ipA, ipB, both = "192.0.2.1", "192.0.2.2", "192.0.2.1 192.0.2.2"

func TestAnAddressEntersAfterItsACKAndDoesNotFlap(t *testing.T) {
	w := newWorld(t, ipA, ipB)
	w.sites["prod-b"].lags = true
	w.everywhere(www).expect(www, ipA)
	w.expectCondition("prod-b", "False Pending")
	w.sites["prod-b"].lags, w.told = false, nil
	w.expect(www, both)
	w.expectCondition("prod-b", "True Published")
	if !slices.Contains(w.told, routeKey("prod-b", "web")) || slices.Contains(w.told, routeKey("prod-a", "web")) {
		t.Errorf("queued the statuses of %v", w.told)
	}
	w.sites["prod-b"].lags, w.writes = true, 0
	w.everywhere(www).expect(www, both)
	w.everywhere().everywhere(www).expect(www, both) // It is deleted, and back after a second.
	if w.writes != 0 {
		t.Errorf("edits caused %d writes", w.writes)
	}
	w.everywhere().run(deletionDelay)
	w.expect(www, "")
	if n := len(w.table.hosts) + len(w.table.routes) + len(w.table.gateways) + len(w.table.unreadByExternalDNS) +
		len(w.table.questions) + len(w.table.unused) + len(w.table.notes) + len(w.table.owners) +
		len(w.table.unsettled) + len(w.table.namesBelow); n != 0 {
		t.Errorf("%d entries are left", n)
	}
}

func TestAStoppedClusterDoesNotReturn(t *testing.T) {
	w := newWorld(t, ipA, ipB).everywhere(www)
	b := w.sites["prod-b"]
	w.drain("prod-b", 100)
	if w.Progress("prod-b").Known {
		t.Error("progress is known before the drain is")
	}
	w.expect(www, ipA)
	w.expectCondition("prod-b", "True Drained")
	b.unreachable = true // It has lost power, so its streams seem to be open.
	w.drain("prod-b", 0)
	w.expect(www, ipA)
	if got := w.Progress("prod-b"); !got.Unconfirmed {
		t.Errorf("without its API server: %+v", got)
	}
	w.elect()
	w.expect(www, ipA)
	b.hasEnvoy = false
	w.run(10 * time.Minute)
	w.expect(www, ipA)
	if got := w.Progress("prod-b"); got.AwaitingEnvoys != 1 || got.Unconfirmed {
		t.Errorf("%+v", got)
	}
	b.hasEnvoy = true
	w.expect(www, both)
}

func TestWhatStays(t *testing.T) {
	drainA := func(w *world) { w.drain("prod-a", 100) }
	for _, c := range []struct {
		name, a, b string
		weighted   bool
		change     func(*world)
		want       string
	}{
		{"no ready Envoy", ipA, ipB, false, func(w *world) { w.sites["prod-a"].down = true }, ipB},
		{"no ready Envoy anywhere", ipA, "", false, func(w *world) { w.sites["prod-a"].down = true }, ipA},
		{"a lost load balancer", ipA, "", false, func(w *world) { w.sites["prod-a"].addresses = nil }, ipA},
		{"the last IPv6 address", ipA + " 2001:db8::1", ipB, false, drainA, ipB + " 2001:db8::1"},
		{"IPv6 without the route", ipA + " 2001:db8::1", ipB, false,
			func(w *world) { w.commit(w.route("prod-a", "web")) }, ipB},
		{"a drain beside a silent cluster", ipA, ipB, false,
			func(w *world) { w.sites["prod-b"].hasEnvoy = false; drainA(w) }, both},
		{"a drain of a silent cluster", ipA, ipB, false,
			func(w *world) { w.sites["prod-a"].hasEnvoy = false; drainA(w) }, ipB},
		{"a failure beside a drained cluster", ipA, ipB, false,
			func(w *world) { drainA(w); w.expect(www, ipB); w.sites["prod-b"].down = true }, ipA},
		{"a partial drain", ipA, ipB, false, func(w *world) { w.drain("prod-a", 30) }, both},
		{"a partial drain with weights", ipA, ipB, true, func(w *world) { w.drain("prod-a", 30) },
			ipA + "*70 " + ipB + "*100"},
		{"one address in both", ipA, ipA, false, func(*world) {}, ipA},
		{"two names", "a.test", "b.test", false, func(w *world) { w.expectCondition("prod-b", "True Standby") }, "a.test"},
		{"two names after a drain", "a.test", "b.test", false,
			func(w *world) { drainA(w); w.expect(www, "b.test"); w.drain("prod-a", 0) }, "b.test"},
		{"two names with weights", "a.test", "B.test.", true, func(*world) {}, "a.test*100 b.test*100"},
		{"a name beside an address", ipA, "b.test", false, func(*world) {}, ipA},
		{"a name beside a drained address", ipA, "b.test", false, drainA, "b.test"},
		{"forbidden addresses", "127.0.0.1 ::ffff:169.254.0.1 0.0.0.0 localhost 1.2.3 a_b 2001:db8::1%x", www, false,
			func(w *world) { w.expectCondition("prod-a", "False NoAddress") }, ""},
		{"a removed cluster", ipA, ipB, false,
			func(w *world) { w.commit(w.route("prod-a", "web")); delete(w.sites, "prod-a"); w.elect() }, ipB},
		{"a withdrawn domain", ipA, ipB, false, func(w *world) { w.configure("example.com=prod-b") }, ipB},
		{"a domain that is withdrawn from all", ipA, "", false,
			func(w *world) { w.configure("example.com=prod-b"); w.expect(www, ipA); w.run(deletionDelay) }, ipA},
		{"a leader without the domain", ipA, ipB, false, func(w *world) {
			w.configure("example.org=*")
			w.expectCondition("prod-a", "False NotConfigured")
		}, both},
		{"a deletion whose answer was lost", ipA, "", false, func(w *world) {
			w.unanswered = true
			for w.everywhere(); w.targets(www) != nil; {
				w.run(endpoint.RoundInterval)
			}
			w.sites["prod-a"].hasEnvoy = false
			w.everywhere(www)
		}, ""},
		{"a deleted object", ipA, ipB, false, func(w *world) { w.sites["prod-a"].hasEnvoy = false; w.store(www, nil) },
			both},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t, c.a, c.b)
			w.settings.weighted = c.weighted
			c.change(w.everywhere(www))
			w.expect(www, c.want)
		})
	}
}

func TestTenSilentMinutesWriteNothing(t *testing.T) {
	w := newWorld(t, ipA, ipB).everywhere(www)
	w.sites["prod-a"].hasEnvoy, w.sites["prod-a"].unreachable, w.writes = false, true, 0
	for range 10 {
		w.elect()
		w.expectCondition("prod-a", "Unknown Pending") // The status writer keeps the present one.
		w.run(time.Minute)
		w.expectCondition("prod-a", "True Published")
	}
	if w.writes != 0 {
		t.Errorf("%d writes", w.writes)
	}
}

func TestANewGroupKeepsWhatItDoesNotKnow(t *testing.T) {
	old, w := newWorld(t, ipA, ipB).everywhere(www), newWorld(t, ipA)
	w.stored, w.sites["prod-a"].routesComplete = old.stored, false
	w.elect()
	w.expect(www, both)
	w.everywhere(www).sites["prod-a"].routesComplete = true
	w.expect(www, both)
	if got := fmt.Sprint(w.Problems()); w.writes != 0 || !strings.Contains(got, "not members (prod-b)") {
		t.Errorf("%d writes, and the problems %s", w.writes, got)
	}
	w.store(www, nil)
	w.expect(www, ipA)
	if got := w.Problems(); got != nil {
		t.Error(got)
	}
}

func TestNoMemberTakesAnothersHostname(t *testing.T) {
	for _, hostname := range []string{"shop.example.com", "a.shop.example.com", "*.shop.example.com", "*.example.com"} {
		w := newWorld(t, ipA, ipB).everywhere(hostname, "workshop.example.com")
		w.expect("workshop.example.com", both)
		w.drain("prod-a", 100)
		w.expect(hostname, ipA)
		w.expectCondition("prod-b", "False NotAllowed")
		if got := w.Describe(hostname).Findings; !w.Hostnames()[hostname] || len(got) != 1 ||
			got[0].Reason != "NotAllowed" {
			t.Errorf("the hostname has the findings %v", got)
		}
		if got := w.Progress("prod-a"); got.KeptOnDrainedCluster != 1 ||
			!maps.Equal(got.HostsWithoutFallback, map[string]string{hostname: ""}) {
			t.Errorf("%+v", got)
		}
	}
}

func TestALeaderWithoutDomainsDoesNotConnect(t *testing.T) {
	new(Publisher).Lead(t.Context(), func() (endpoint.Store, error) { t.Fatal("it connects"); return nil, nil }, nil)
}

func TestCostFollowsTheChange(t *testing.T) {
	const n = 10_000
	w := newWorld(t, ipA, ipB)
	var all []assemble.Change
	for i := range n {
		name := fmt.Sprintf("h%d.example.com", i)
		all = append(all, w.route("prod-a", name, name), w.route("prod-b", name, name))
	}
	step := func(what string, d time.Duration, writes, reads, decisions int) {
		t.Helper()
		w.writes, w.reads, w.table.decisions = 0, 0, 0
		w.run(d)
		t.Logf("%s: %d writes, %d routes read, %d decisions", what, w.writes, w.reads, w.table.decisions)
		if w.writes != writes || w.reads > reads || w.table.decisions > decisions {
			t.Fatalf("want %d writes, and at most %d routes and %d decisions", writes, reads, decisions)
		}
	}
	w.commit(all...)
	step("the start", 201*time.Second, n, 2*n, 4*n)
	step("an idle minute", time.Minute, 0, 0, 0)
	w.commit(w.route("prod-a", "web", www))
	step("one new route", time.Minute, 1, 1, 4)
	w.commit(w.route("prod-a", "web", www))
	step("an edit that changes no match", endpoint.RoundInterval, 0, 1, 0)
	w.elect()
	// It decides about each hostname once at the start, and once when the name servers have answered.
	step("a new leader", 7*time.Minute, 0, 2*n+1, 2*n+2)
	w.drain("prod-b", 100)
	step("the first second of a drain", time.Second, 50, 0, n+200)
	if got := w.Progress("prod-b"); !got.Known || got.Waiting != n-50 || got.KeptOnDrainedCluster != 0 ||
		got.TTL != time.Minute {
		t.Errorf("%+v", got)
	}
	w.commit(w.route("prod-a", "new", "new.example.com"))
	step("a new route during the drain", endpoint.RoundInterval, 10, 1, 41)
	if w.stored[endpoint.Name("new.example.com")] == nil {
		t.Error("the new route waits for the drain")
	}
	w.elect()
	step("the rest, under a new leader", 200*time.Second, n-59, 2*n+2, 5*n)
}
