// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
)

func TestProbesAreNoClientsOfABackend(t *testing.T) {
	for _, c := range []struct {
		trouble
		envoys int
		count  traffic.Count
		want   string
	}{
		{answers500, 1, traffic.Count{Requests: 30, Errors: 30}, ""},
		{answers500, 1, traffic.Count{Requests: 50, Errors: 40}, "10 of its last 20 requests (50%)"},
		{"", 1, traffic.Count{Requests: 130, Errors: 16}, ""},
		{"", 1, traffic.Count{Requests: 130, Errors: 17}, "17 of its last 100 requests (17%)"},
		{"", 3, traffic.Count{Requests: 30, Errors: 10}, "10 of its last 40 requests (25%)"},
	} {
		s := newShops(t, ipA)
		s.set("prod-a", shop{trouble: c.trouble})
		s.sites["prod-a"].envoys = c.envoys
		s.run(time.Minute)
		got := s.backendFindings("prod-a", c.count, 30*time.Second)
		if (got == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(got), c.want) {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func TestADrainedClusterIsNotProbedForItsOwnHostnames(t *testing.T) {
	s := newShops(t, ipA)
	s.expect(www, ipA)
	s.drain("prod-a", 100)
	s.expect(www, ipA)
	clear(s.asked)
	s.elect()
	s.expect(www, ipA)
	s.expectFindings("Warning KeptInDrain")
	if s.asked["prod-a"] > 0 {
		t.Errorf("the wait of a drain would count %d probes as clients", s.asked["prod-a"])
	}
}

func TestOnlyChecksThatRefuseByDefaultAreCompared(t *testing.T) {
	const allow = ", {action: Allow}]"
	for fields, isCompared := range map[string]bool{
		"addresses: {deny: [203.0.113.1/32]}":                                     false,
		"addresses: {allow: [192.0.2.0/24], deny: [192.0.2.66/32]}":               true,
		"rules: [{action: Deny, match: {addresses: [203.0.113.1/32]}}" + allow:    false,
		"rules: [{action: Deny, match: {headers: [{name: x-bot}]}}" + allow:       false,
		"rules: [{action: Deny, match: {paths: [{prefix: /admin}]}}" + allow:      true,
		"addresses: {deny: [0.0.0.0/0]}":                                          true,
		"rules: [{action: Deny, match: {addresses: [0.0.0.0/0, '::/0']}}" + allow: true,
		"rules: [{action: Allow, match: {methods: [GET]}}]":                       true,
		"firewall: {backendRef: {name: web, port: 80}}":                           false,
	} {
		w := newWorld(t, ipA, ipB)
		w.sites["prod-b"].standby = true
		w.put("prod-a", gatewayWith("true")+routeFor(www)+"\n---\n{apiVersion: fleetgate.io/v1alpha1, kind: AccessPolicy, "+
			"metadata: {name: p, namespace: default}, spec: {"+fields+", targetRefs: [{group: gateway.networking.k8s.io, "+
			"kind: HTTPRoute, name: web}]}}")
		w.put("prod-b", gatewayWith("true")+routeFor(www))
		w.run(rolloutGrace)
		w.expect(www, ipA)
		w.expectFindings(map[bool]string{true: "Error StandbyUnfit"}[isCompared])
		w.drain("prod-a", 100)
		w.expect(www, map[bool]string{true: ipA, false: ipB}[isCompared])
	}
}

func TestAGlobalDenyListKeepsNoStandbyOut(t *testing.T) {
	s := newShops(t, ipA, ipB)
	s.sites["prod-b"].standby = true
	s.setGlobal("deny", "prod-a")
	s.expect(www, ipA)
	s.set("prod-a", shop{trouble: wrongPort})
	s.expect(www, ipB)
}

func TestAForcedDrainNeedsNoChecksAtTheStandby(t *testing.T) {
	s := newShops(t, ipA, ipB)
	s.sites["prod-b"].standby = true
	s.set("prod-b", shop{open: true})
	s.expect(www, ipA)
	s.set("prod-a", shop{trouble: answers500})
	s.expect(www, ipA)
	if got := s.Progress("prod-a"); !strings.Contains(got.HostsWithoutFallback[www], "lacks an address list") {
		t.Errorf("a drain hears %+v", got)
	}
	s.drain("prod-a", 100)
	s.sites["prod-a"].forced = true
	s.expect(www, ipB)
}

func TestAStandbyThatCouldNotTakeOverIsAnError(t *testing.T) {
	for name, spoil := range map[string]func(*shops){
		"it fails its probe": func(s *shops) { s.set("prod-b", shop{trouble: wrongPort}) },
		"it has no pods":     func(s *shops) { s.set("prod-b", shop{trouble: lostPods}) },
		"it lacks a path":    func(s *shops) { s.set("prod-a", shop{admin: true}) },
		"it has no Envoy":    func(s *shops) { s.sites["prod-b"].down = true },
		"it has no address":  func(s *shops) { s.sites["prod-b"].addresses = nil },
	} {
		s := newShops(t, ipA, ipB)
		s.sites["prod-b"].standby = true
		s.expect(www, ipA)
		spoil(s)
		s.run(rolloutGrace + time.Minute)
		if d := (drill{shops: s}); !d.says("StandbyUnfit") {
			t.Errorf("%s: %v", name, s.Findings())
		}
	}
}

func TestWhichPathsMoveAHostnameWithAProbe(t *testing.T) {
	for path, want := range map[string]string{"/admin": both, "/": ipB} {
		s := newShops(t, ipA, ipB)
		whole := shop{}.manifests() + strings.ReplaceAll(routeAt(path), "web", "other")
		s.put("prod-a", whole)
		s.put("prod-b", whole)
		s.expect(www, both)
		s.replace("prod-a", s.compile("prod-a", whole[:strings.LastIndex(whole, "\n---")]))
		s.expect(www, want)
		s.elect()
		s.expect(www, want)
		s.noEgress = true // A probe that says nothing leaves the decision to the objects.
		s.replace("prod-a", s.compile("prod-a", whole))
		s.replace("prod-b", s.compile("prod-b", whole[:strings.LastIndex(whole, "\n---")]))
		s.run(time.Minute)
		s.expect(www, ipA)
	}
}

// TestAHealthyDrainAndUpgradeHaveNoError replaces the leader, and makes the Envoys of each cluster lag and reconnect.
func TestAHealthyDrainAndUpgradeHaveNoError(t *testing.T) {
	for _, spread := range []bool{false, true} {
		d := drill{shops: newShops(t, ipA, ipB, ipC)}
		d.spread, d.sites["prod-c"].standby = spread, true
		d.expect(www, both)
		for _, cluster := range someClusters {
			s := d.sites[cluster]
			for i, step := range []func(){func() { d.drain(cluster, 100) }, func() { d.absent = cluster }, d.elect,
				func() { d.absent, s.lags = "", true }, func() { s.lags = false }, func() { d.drain(cluster, 0) }} {
				step()
				for range time.Minute / endpoint.RoundInterval {
					d.run(endpoint.RoundInterval)
					if d.says("") {
						t.Fatalf("%s, step %d: %v", cluster, i, d.Findings())
					}
				}
			}
		}
		d.expect(www, both)
	}
}

func TestAGatewayDepartsWithItsLastHostname(t *testing.T) {
	const other = "other.example.com"
	s := newShops(t, ipA, ipB)
	expect := func(records string, departed ...string) {
		t.Helper()
		s.expect(www, records)
		s.markRead(www)
		s.markRead(other)
		s.run(10 * time.Second)
		if got := s.Departed(); !slices.Equal(got, departed) {
			t.Fatalf("%v have departed, want %v", got, departed)
		}
	}
	for cluster := range s.sites {
		s.commit(s.route(cluster, "other", other))
	}
	expect(both)
	s.set("prod-b", shop{trouble: answers500})
	expect(ipA)
	s.drain("prod-b", 100)
	expect(ipA) // Resolvers still have the address.
	s.run(s.settings.ttl)
	expect(ipA, "prod-b/default/gw")
	s.useBackend("prod-b")
	for _, unpublished := range []string{"www.example.org", "shop.example.com"} {
		s.commit(s.route("prod-b", "unpublished", unpublished))
		expect(ipA)
	}
	s.commit(s.route("prod-b", "unpublished"))
	expect(ipA, "prod-b/default/gw")
	s.run(reconnectPeriod)
	expect(ipA)
	s.drain("prod-b", 0)
	expect(ipA)
}

func TestAGatewayThatOptsOutOfDNSKeepsItsConnections(t *testing.T) {
	s := newShops(t, ipA, ipB)
	s.expect(www, both)
	s.markRead(www)
	s.put("prod-b", strings.Replace(shop{}.manifests(), `dns: "true"`, `dns: "false"`, 1))
	s.expect(www, ipA)
	s.markRead(www)
	for range 2 * s.settings.ttl / time.Second {
		s.run(time.Second)
		if got := s.Departed(); got != nil {
			t.Fatalf("%v have departed", got)
		}
	}
}

func TestAForcedDrainPrefersAStandbyWithTheChecks(t *testing.T) {
	for what, want := range map[trouble]string{"": ipB, lostPods: ipC} {
		s := newShops(t, ipA, ipB, ipC)
		s.sites["prod-b"].standby = true
		s.set("prod-b", shop{trouble: what})
		s.set("prod-c", shop{open: true})
		s.run(time.Minute)
		s.expect(www, ipA)
		if got := s.Progress("prod-a").MovedByForce; (got != nil) != (want == ipC) {
			t.Errorf("%q: %v would lose their checks", what, got)
		}
		s.drain("prod-a", 100)
		s.sites["prod-a"].forced = true
		s.expect(www, want)
		s.elect()
		s.expect(www, want)
	}
}

func TestWhichMissingRoutesMoveAHostnameWithAProbe(t *testing.T) {
	const all = both + " " + ipC
	other := func(path string) string { return strings.ReplaceAll(routeAt(path), "web", "other") }
	plain := shop{open: true}.manifests()
	twoPorts := gatewayWith("true") + "  - {name: b, protocol: HTTP, port: 81}" + plain[len(gatewayWith("true")):]
	onePort := strings.Replace(twoPorts, "[{name: gw}]", "[{name: gw, port: 81}]", 1)
	for name, c := range map[string]struct{ before, after, want string }{
		"a minor path":     {plain + other("/admin"), plain, all},
		"all paths":        {plain + other("/"), plain, both},
		"a port":           {twoPorts, onePort, both},
		"the probe's path": {twoPorts + other("/admin"), onePort + other("/admin"), both},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShops(t, ipA, ipB, ipC)
			for _, cluster := range someClusters {
				s.replace(cluster, s.compile(cluster, c.before))
			}
			s.expect(www, all)
			s.replace("prod-c", s.compile("prod-c", c.after))
			s.run(time.Minute)
			s.expect(www, c.want)
			s.elect()
			s.expect(www, c.want)
		})
	}
}

func TestAPublishedGatewayWithoutTheDenyListIsAWarning(t *testing.T) {
	s := newShops(t, ipA, ipB)
	s.set("prod-a", shop{blocks: true})
	s.expect(www, both)
	s.expectFindings("Warning PoliciesDiffer")
}

// The voters reach only the home cluster, so they cannot judge the standby's address dead, and it may not enter.
func TestAForcedDrainDoesNotWaitForAStandbyThatHasStoppedAnswering(t *testing.T) {
	s := newShops(t, ipA, ipB, ipC)
	s.sites["prod-b"].standby = true
	s.set("prod-a", shop{open: true})
	s.sites["prod-a"].hasEnvoy = false
	s.run(time.Minute)
	s.set("prod-a", shop{open: true})
	s.run(time.Minute)
	s.expect(www, ipC)
	s.noEgress = true
	s.run(time.Minute)
	s.expect(www, ipC)
	s.drain("prod-c", 100)
	s.sites["prod-c"].forced = true
	s.run(time.Minute)
	s.expect(www, ipA)
}
