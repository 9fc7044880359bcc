// SPDX-License-Identifier: Apache-2.0

package globals

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

func TestWavesDoubleWithinEachEntryOfTheOrder(t *testing.T) {
	w := newWorld(t, strings.Fields("a b c d e f g h staging-1 staging-2")...)
	w.save(home, "p", blocking("/one", ""))
	var waves []string
	w.runUntil(func(r *record.GlobalRollout) bool {
		waves = append(waves, strings.Join(currentWave(r), " "))
		return isFinished(r)
	})
	if got := strings.Join(slices.Compact(waves), "|"); got != "|staging-1|staging-2|a|b c|d e f g|h|" {
		t.Errorf("the waves are %s", got)
	}
}

func TestTenTimesTheClustersTakeAtMostThreeTimesAsLong(t *testing.T) {
	took := map[int]time.Duration{}
	for _, n := range []int{30, 300} {
		w := newWorld(t)
		for i := range n {
			w.gateway(fmt.Sprint("c", i), "gw", "HTTP", nil)
		}
		w.send(map[string]int64{"/busy": 100, "/one": 1})
		w.save(home, "p", blocking("/one", "emergency: true"))
		w.runUntil(isFinished)
		w.save(home, "p", blocking("/one /two", ""))
		took[n] = w.runUntil(hasEnded)
		w.says("p", reasonProgrammed, fmt.Sprintf("in %d of %[1]d clusters", n))
	}
	t.Logf("a rollout takes %s for 30 clusters, and %s for 300", took[30], took[300])
	if took[300] > 3*took[30] {
		t.Error("that is more than three times as long")
	}
}

func TestAVersionThatRefusesTooMuchGoesBack(t *testing.T) {
	calm, flood := map[string]int64{"/busy": 95, "/rare": 5}, map[string]int64{"/busy": 95, "/rare": 5, "/flood": 9900}
	for name, c := range map[string]struct {
		requests       map[string]int64
		before, spec   string
		reason, says   string
		agentless      bool
		changesLeaders bool
	}{
		"a new policy": {requests: calm, spec: blocking("/busy", ""), reason: reasonStopped,
			says: "in cluster a it refused 95% of 300 requests, and the limit for new refusals is 10%, so no version is"},
		"a rare path":   {requests: calm, spec: blocking("/rare", ""), reason: reasonProgrammed, says: "refused 5% of"},
		"a lower limit": {requests: calm, spec: blocking("/rare", "maxRefusedPercent: 2"), reason: reasonStopped},
		"it is meant":   {requests: calm, spec: blocking("/busy", "maxRefusedPercent: 100"), reason: reasonProgrammed},
		"an emergency":  {requests: calm, spec: blocking("/busy", "emergency: true"), reason: reasonProgrammed},
		"a report":      {requests: calm, spec: "mode: Report, " + closing(""), reason: reasonProgrammed},
		"few requests":  {requests: map[string]int64{"/busy": 1}, spec: blocking("/busy", ""), reason: reasonStopped},
		"an edit during a flood": {requests: flood, before: "/flood", spec: blocking("/flood /rare", ""),
			reason: reasonProgrammed},
		"a mistake during a flood": {requests: flood, before: "/flood", spec: blocking("/flood /busy", ""),
			reason: reasonStopped, says: "after 99% of"},
		"a new leader during a flood": {requests: flood, before: "/flood", spec: blocking("/flood /rare", ""),
			changesLeaders: true, reason: reasonProgrammed},
		"a new leader after a mistake": {requests: calm, before: "/rare", spec: blocking("/busy", ""),
			changesLeaders: true, reason: reasonStopped, says: "every Gateway has the version from before"},
		"no counts": {requests: calm, agentless: true, spec: blocking("/busy", ""), reason: reasonProgrammed,
			says: "Envoys whose refusals could not be counted: 2"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, "a", "b")
			w.send(c.requests)
			w.proxies[fleetA].agentless, w.proxies[fleetB].agentless = c.agentless, c.agentless
			if c.before != "" {
				w.save(home, "p", blocking(c.before, "emergency: true"))
				w.runUntil(isFinished)
			}
			before, reached := w.served(fleetA), 0
			w.save(home, "p", c.spec)
			w.runUntil(func(r *record.GlobalRollout) bool {
				if c.changesLeaders && len(r.Reached) > reached {
					w.elect()
				}
				reached = max(reached, len(r.Reached))
				return hasEnded(r)
			})
			w.says("p", c.reason, c.says)
			w.gateway("c", "gw", "HTTP", nil)
			if c.reason == reasonStopped &&
				(reached > 1 || w.served(fleetA) != before || w.served("c/default/gw") != before) {
				t.Errorf("it has reached %d clusters, the first is served %q, and a new one %q", reached, w.served(fleetA),
					w.served("c/default/gw"))
			}
		})
	}
}

// TestConnectionsAreJudgedApartFromRequests: each cluster has a Gateway for HTTP, and the first has another for TCP.
func TestConnectionsAreJudgedApartFromRequests(t *testing.T) {
	type rates = map[string]int64
	const streams, blocked, other = "a/default/streams", "192.0.2.1", "198.51.100.1"
	busy := rates{"/busy": 1000}
	for name, c := range map[string]struct {
		requests, clients map[string]rates // by fleet
		keep, says        string           // the clusters and fleets that keep the version
	}{
		"all connections beside many requests": {map[string]rates{fleetA: busy}, map[string]rates{fleetA: {blocked: 10}},
			"", "it refused 100% of 30 connections"},
		"all requests beside many connections": {map[string]rates{fleetA: {"/denied": 10}},
			map[string]rates{fleetA: {other: 1000}, streams: {other: 1000}}, "", "requests, and the limit"},
		"a few connections of many": {nil, map[string]rates{streams: {blocked: 50, other: 950}},
			"a a/default/streams b c", ""},
		"a cluster without requests": {nil, map[string]rates{streams: {blocked: 1}}, "", "connections, and the limit"},
		"a small Gateway goes back alone": {map[string]rates{fleetA: busy}, map[string]rates{streams: {blocked: 10}},
			"a b c", "connections, and the limit"},
		"connections do not outvote requests": {map[string]rates{fleetB: {"/denied": 10}},
			map[string]rates{"c/default/gw": {other: 1000}}, "", "requests, and the limit"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, "a", "b", "c")
			w.gateway("a", "streams", "TCP", nil)
			for fleet, p := range w.proxies {
				p.requests, p.clients = c.requests[fleet], c.clients[fleet]
			}
			w.save(home, "p", blocking("/denied", "")+", addresses: {deny: ["+blocked+"]}")
			w.runUntil(func(r *record.GlobalRollout) bool { return hasEnded(r) || len(r.Reached)+len(r.Waiting) == 0 })
			w.blocks(blocked, c.keep)
			if got := w.programmed(home.keyOf("p")).Message; !strings.Contains(got, c.says) {
				t.Errorf("the status says %q, want %q", got, c.says)
			}
		})
	}
}

func TestEachGatewayIsJudgedByItself(t *testing.T) {
	type rates = map[string]int64
	const tenant, all = "a/default/tenant", "a a/default/tenant b c"
	denied, allowed := rates{"/denied": 100}, rates{"/busy": 1000}
	for name, c := range map[string]struct {
		requests      map[string]rates // by fleet; the other Gateways get allowed requests
		blocked, says string
	}{
		"a small Gateway": {map[string]rates{tenant: denied}, "a b c", "Gateway " + tenant + ": it refused 100%"},
		"the main Gateway": {map[string]rates{fleetA: denied, tenant: {"/busy": 5}}, "",
			"at Gateway default/gw in cluster a it refused 100%"},
		"huge counts beside an outage": {map[string]rates{fleetA: denied, tenant: {"/busy": 1 << 40}},
			tenant + " b c", "Gateway " + fleetA + ": it refused 100%"},
		"huge counts in one cluster of a wave": {map[string]rates{fleetB: {"/denied": 1 << 40}}, "a " + tenant + " c",
			"Gateway " + fleetB + ": it refused 100%"},
		"a whole later wave": {map[string]rates{fleetB: denied, "c/default/gw": denied}, "a " + tenant,
			"it stays only in the clusters that passed their wave: a."},
		"an idle first cluster": {map[string]rates{fleetA: {}, tenant: {}, fleetB: denied, "c/default/gw": denied}, "",
			"in cluster b it refused"},
		"a stop after a small Gateway": {map[string]rates{tenant: denied, fleetB: denied, "c/default/gw": denied}, "a",
			"in cluster b it refused"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, "a", "b", "c")
			w.gateway("a", "tenant", "HTTP", nil)
			w.send(allowed)
			for fleet, requests := range c.requests {
				w.proxies[fleet].requests = requests
			}
			w.save(home, "p", blocking("/denied", ""))
			w.settle()
			w.blocks("/denied", c.blocked)
			w.says("p", reasonStopped, c.says)
			stopped := w.rollout().Stopped != ""
			w.save(home, "p", blocking("/denied", "soakSeconds: 11")) // Trying again gives the same result.
			w.settle()
			w.blocks("/denied", c.blocked)
			// Cluster b has not passed with any Gateway, so it may fail again, now in a wave of its own.
			if why := w.rollout().Stopped; why != "" && !stopped && c.requests[fleetB] == nil {
				t.Errorf("the second attempt is stopped: %s", why)
			}
			w.save(home, "p", blocking("/denied", "emergency: true"))
			w.settle()
			w.blocks("/denied", all)
			w.says("p", reasonProgrammed, "")
		})
	}
}

func TestManyQuietGatewaysStopARollout(t *testing.T) {
	w := newWorld(t, "a", "b")
	for i := range 30 {
		w.gateway("a", fmt.Sprint("tenant-", i), "HTTP", nil)
	}
	w.send(map[string]int64{"/denied": 1})
	// With this soak time, the wave ends before any single Gateway has refused enough requests.
	w.save(home, "p", blocking("/denied", "soakSeconds: 2"))
	w.runUntil(func(r *record.GlobalRollout) bool {
		if len(r.Reached) > 1 {
			t.Fatal("it has reached a second cluster")
		}
		return hasEnded(r)
	})
	w.says("p", reasonStopped, "in cluster a")
}

func TestAnEditDoesNotMakeAMistakeTheEarlierVersion(t *testing.T) {
	w := newWorld(t, "a", "b")
	w.send(map[string]int64{"/busy": 100})
	w.save(home, "p", blocking("/one", ""))
	w.runUntil(isFinished)
	w.save(home, "p", blocking("/busy", ""))
	w.runUntil(func(r *record.GlobalRollout) bool { return len(r.Reached) > 0 })
	w.save(home, "p", blocking("/busy /two", ""))
	w.runUntil(hasEnded)
	w.says("p", reasonStopped, "in cluster a")
	w.blocks("/one", "a b")
}

func TestAnEditDoesNotProveAMistakeInAnIdleCluster(t *testing.T) {
	for _, next := range []string{blocking("/busy /two", ""), closing("")} {
		w := newWorld(t, "a", "b")
		w.proxies[fleetB].requests = map[string]int64{"/busy": 100}
		w.save(home, "p", blocking("/one", ""))
		w.runUntil(isFinished)
		w.save(home, "p", blocking("/busy", ""))
		w.runUntil(func(r *record.GlobalRollout) bool { return len(r.Reached) > 1 })
		w.save(home, "p", next)
		w.runUntil(hasEnded)
		w.blocks("/one", "a b")
	}
}

func TestAVersionThatDeniesEverythingReachesNoCluster(t *testing.T) {
	rules := func(list string) string { return "global: {}, rules: [" + list + "]" }
	for spec, denies := range map[string]bool{
		closing(""):                       true,
		closing("emergency: true"):        true,
		closing("maxRefusedPercent: 100"): false,
		rules("{action: Deny}"):           true,
		rules("{action: Deny, match: {addresses: [0.0.0.0/0]}}, {action: Allow}"):               true,
		rules("{action: Deny, match: {methods: [PUT], paths: [{prefix: /}]}}, {action: Allow}"): false,
		rules("{action: Allow, match: {paths: [{prefix: /api}]}}, {action: Deny}"):              false,
		"global: {}, addresses: {deny: [0.0.0.0/1, 128.0.0.0/2, 192.0.0.0/2]}":                  true,
		"global: {}, addresses: {deny: [0.0.0.0/1, 192.0.0.0/2, '::/0']}":                       false,
		"global: {}, addresses: {allow: [10.1.0.0/16], deny: [10.0.0.0/8]}":                     true,
		"global: {}, addresses: {allow: [10.0.0.0/8], deny: [10.1.0.0/16]}":                     false,
	} {
		w := newWorld(t, "a")
		w.save(home, "p", spec)
		w.runUntil(func(r *record.GlobalRollout) bool {
			if denies && w.served(fleetA) != "" {
				t.Fatalf("%s is served", spec)
			}
			return hasEnded(r)
		})
		if stopped := w.rollout().Stopped != ""; stopped != denies {
			t.Errorf("%s: stopped is %t", spec, stopped)
		}
	}
}

// A group of the previous format level has neither waves nor counts, and its records have no newer field.
func TestAnOlderGroupWritesNoNewField(t *testing.T) {
	w := newWorldAt(t, format.RolloutBrakes-1, "a", "b", "c")
	w.send(map[string]int64{"/busy": 100})
	w.crash(fleetA)
	w.save(home, "p", blocking("/busy", ""))
	w.runUntil(func(r *record.GlobalRollout) bool {
		if format.Needs(r) >= format.RolloutBrakes || len(currentWave(r)) > 1 {
			t.Fatalf("the rollout is %+v", r)
		}
		return isFinished(r)
	})
}
