// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// This file asserts faulty outcomes, so that a row of known-problems.md goes with its cure.

const ifCured = "if the fault is cured, remove its row from known-problems.md, and this test"

// afterFault returns the drill of some healthy clusters, five minutes after one of them has met a fault. The voters are
// in prod-a, unless they are spread over three clusters.
func afterFault(t *testing.T, spread bool, where string, what trouble, addresses ...string) *drill {
	d := &drill{shops: newShops(t, addresses...), clusters: someClusters[:len(addresses)]}
	d.spread, d.reaches = spread, d.connects
	d.run(time.Minute)
	d.expect(www, strings.Join(addresses, " "))
	d.bring(where, what)
	d.run(5 * time.Minute)
	return d
}

func TestVotersThatAreCutOffWithdrawTheHealthyCluster(t *testing.T) {
	if got := afterFault(t, false, "prod-a", lostUplink, ipA, ipB).targets(www); !slices.Equal(got, []string{ipA}) {
		t.Errorf("%s: the records are %v", ifCured, got)
	}
	afterFault(t, true, "prod-a", lostUplink, ipA, ipB).expect(www, ipB)
}

// TestVotersInOneClusterKeepADeadLoadBalancer: their own, and with two clusters also the other one.
func TestVotersInOneClusterKeepADeadLoadBalancer(t *testing.T) {
	for _, c := range []struct {
		dead      string
		addresses []string
	}{{ipA, []string{ipA, ipB, ipC}}, {ipB, []string{ipA, ipB}}} {
		got := afterFault(t, false, clusterAt(c.dead), lostBalancer, c.addresses...).targets(www)
		if !slices.Contains(got, c.dead) {
			t.Errorf("%s: %s is dead, and the records are %v", ifCured, c.dead, got)
		}
		if d := afterFault(t, true, clusterAt(c.dead), lostBalancer, c.addresses...); d.share(d.targets(www)) < 1 {
			t.Errorf("with voters in three clusters, %s is dead, and the records are %v", c.dead, d.targets(www))
		}
	}
}

// TestAGatewayWithAnotherHostnameAsksNoClientToReconnect after it has left the record of one hostname.
// TestOldConnectionsAreAskedToReconnect has the way around.
func TestAGatewayWithAnotherHostnameAsksNoClientToReconnect(t *testing.T) {
	asks := func(others ...string) (asked bool) {
		s := newShops(t, ipA, ipB)
		for cluster := range s.sites {
			s.commit(s.route(cluster, "other", others...))
		}
		s.expect(www, both)
		s.markRead(www)
		s.set("prod-b", shop{trouble: answers500})
		s.expect(www, ipA)
		s.markRead(www)
		for range 2 * (s.settings.ttl + reconnectPeriod) / (10 * time.Second) {
			s.run(10 * time.Second)
			asked = asked || len(s.Departed()) > 0
		}
		return asked
	}
	if !asks() {
		t.Error("a Gateway without another hostname asks nobody to reconnect")
	}
	if asks("other.example.com") {
		t.Error(ifCured)
	}
}

// lookUp returns the addresses that a name server gives for a name. A name exists if it has a record, or if a name
// below it has one. Otherwise only the wildcard of its closest ancestor that exists can answer (RFC 4592).
func (w *world) lookUp(name string) []string {
	exists := func(name string) bool {
		for _, o := range w.stored {
			for i := 0; o != nil && i < len(o.Records); i++ {
				if strings.HasSuffix("."+o.Records[i].Name, "."+name) {
					return true
				}
			}
		}
		return false
	}
	if exists(name) {
		return w.targets(name)
	}
	for name != "" && !exists(name) {
		_, name, _ = strings.Cut(name, ".")
	}
	return w.targets("*." + name)
}

// TestADeeperNameStopsItsNeighboursFromResolving, until the wildcard's route has their names too.
func TestADeeperNameStopsItsNeighboursFromResolving(t *testing.T) {
	w := newWorld(t, ipA)
	resolving := func(route string, hostnames ...string) (out []string) {
		w.commit(w.route("prod-a", route, hostnames...))
		w.expect(hostnames[0], ipA)
		return slices.DeleteFunc([]string{"eu.example.com", "b.eu.example.com"},
			func(name string) bool { return w.lookUp(name) == nil })
	}
	if got := resolving("wildcard", anyHost); len(got) != 2 {
		t.Fatalf("with only the wildcard, only %v resolve", got)
	}
	if got := resolving("deeper", "a.eu.example.com"); len(got) != 0 {
		t.Errorf("%s: %v resolve", ifCured, got)
	}
	if got := resolving("wildcard", anyHost, "eu.example.com", "*.eu.example.com"); len(got) != 2 {
		t.Errorf("with the hidden names, only %v resolve", got)
	}
}
