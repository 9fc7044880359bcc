// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/translate/record"
)

func routeNamedIn(name string) record.Key {
	k := routeRecord
	k.Name = record.Join("HTTPRoute", name)
	return k
}

// withRules replaces the rules of a policy from policyFor.
func withRules(policy, rules string) string {
	return strings.Replace(policy, "addresses: {allow: [192.0.2.0/24]}", rules, 1)
}

func terminatingRoute(name string) string {
	return strings.Replace(routeTo(name, "s"), "name: "+name, "name: "+name+", "+terminating, 1)
}

// policiesOf returns the names and generations of the policies in the record of a route or a Gateway.
func (p *replica) policiesOf(k record.Key) (out []string) {
	synctest.Wait()
	var r struct{ Policies []record.Attached }
	_ = record.Unmarshal(p.payload(k), &r) // A missing record has none.
	for _, a := range r.Policies {
		out = append(out, fmt.Sprint(a.Policy.Name, "@", a.Policy.Generation))
	}
	return out
}

// holdInOwner deletes the objects of addTeams of a kind while no reader runs.
func (p *replica) holdInOwner(kind string) {
	remove := p.addTeams()
	p.cutWatches()
	remove(kind)
	p.restart()
	time.Sleep(10 * time.Second)
	if len(p.manager.Held()) != 1 {
		p.t.Fatalf("the owner holds %v", p.manager.Held())
	}
}

// moveLater gives the shard another controller, once the reader has forgotten its recent deletions.
func (p *replica) moveLater() {
	for range 4 {
		time.Sleep(20 * time.Second)
		p.replacePod()
	}
	p.assign(p.manager.Heartbeat().Session)
	time.Sleep(10 * time.Second)
}

// TestAFormerTargetKeepsTheFormerRules: the policy's new rules could leave the target unprotected, or deny all clients.
func TestAFormerTargetKeepsTheFormerRules(t *testing.T) {
	for _, rules := range []string{"public: true", "addresses: {allow: [10.0.0.1/32]}"} {
		synctest.Test(t, func(t *testing.T) {
			p := newReplica(t)
			p.apply(access.name, policyFor("g", "stuck"))
			p.apply("HTTPRoute", terminatingRoute("stuck"))
			time.Sleep(time.Second)
			p.apply(access.name, withRules(policyFor("g", "next"), rules))
			p.apply("HTTPRoute", routeTo("next", "s"))
			p.moveLater()
			got := slices.Concat(p.policiesOf(routeNamedIn("stuck")), p.policiesOf(routeNamedIn("next")))
			if want := []string{"g_kept1@1", "g@2"}; !slices.Equal(got, want) {
				t.Errorf("%s: the former and the new target have %v, want %v", rules, got, want)
			}
		})
	}
}

// TestADeletedExemptionIsNotKept covers a route with and without a finalizer, while other deletions are held.
func TestADeletedExemptionIsNotKept(t *testing.T) {
	for _, route := range []string{routeTo("live", "s"), terminatingRoute("live")} {
		synctest.Test(t, func(t *testing.T) {
			p := newReplica(t)
			p.apply("HTTPRoute", strings.Replace(route, "rules: [{", "rules: [{name: x, ", 1))
			p.apply(access.name, policyFor("live", "live"))
			p.apply(access.name, withRules(policyFor("open", "live, sectionName: x"), "public: true"))
			p.holdInOwner("HTTPRoute")
			before := p.policiesOf(routeNamedIn("live"))
			p.remove(access.name, "shop", "open")
			p.moveLater()
			if got := slices.Concat(before, p.policiesOf(routeNamedIn("live"))); !slices.Equal(got,
				[]string{"open@1", "live@1"}) {
				t.Errorf("before and after the deletion, the route has %v", got)
			}
		})
	}
}

// TestPoliciesThatAreKeptAreNoMassLoss checks that the next owner does not count kept policies as a mass loss.
func TestPoliciesThatAreKeptAreNoMassLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, names := newReplica(t), []string{"a", "b", "c"}
		for _, name := range names {
			p.apply(access.name, policyFor(name, name))
			p.apply("HTTPRoute", terminatingRoute(name))
			time.Sleep(time.Second)
			p.remove(access.name, "shop", name)
		}
		p.moveLater()
		if held := p.manager.Held(); len(held) > 0 || !p.isProtected(routeNamedIn("a")) {
			t.Errorf("want the route protected, and nothing held: %v", held)
		}
	})
}

// TestADeletionThatIsSeenPassesAHold checks that an observed deletion takes effect while the shard's owner holds
// others.
func TestADeletionThatIsSeenPassesAHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newReplica(t)
		p.holdInOwner("HTTPRoute")
		p.remove("HTTPRoute", "shop", "brief")
		time.Sleep(time.Second)
		if p.payload(briefRecord) != nil || !p.isProtected(teamRoute(0)) {
			t.Error("the deleted route stays, or a held one has gone")
		}
	})
}

func TestARestoreThatIsUnderWayOpensNoRoute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newReplica(t)
		p.holdInOwner(access.name)
		for i := range massLoss {
			if !p.isProtected(teamRoute(massLoss - 1)) {
				t.Fatalf("with %d policies restored, the last route is open", i)
			}
			p.apply(access.name, policyFor(fmt.Sprint("t", i), fmt.Sprint("t", i)))
			time.Sleep(time.Second)
		}
		if held := p.manager.Held(); len(held) > 0 {
			t.Errorf("the hold outlasts the restore: %v", held)
		}
	})
}

// TestAnOwnerThatLagsKeepsAKeptPolicy: the owner's watch of routes is silent, so the owner itself doubts no route.
func TestAnOwnerThatLagsKeepsAKeptPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newReplica(t)
		for i := range massLoss {
			p.apply("HTTPRoute",
				fmt.Sprintf("{metadata: {namespace: pods, name: x%d}, spec: {parentRefs: [{namespace: shop, name: g}]}}", i))
		}
		p.apply(access.name, policyOfGateway("g", "g"))
		time.Sleep(time.Second)
		p.mu.Lock()
		for w := range p.watches {
			if w.kind == kindOf("HTTPRoute") {
				delete(p.watches, w)
			}
		}
		p.mu.Unlock()
		for i := range massLoss {
			p.remove("HTTPRoute", "pods", fmt.Sprint("x", i))
		}
		back := p.startAnother()
		p.remove(access.name, "shop", "g")
		p.replacePod() // Its write carries the watermarks.
		time.Sleep(5 * time.Second)
		back()
		time.Sleep(time.Minute)
		if !p.isProtected(gatewayRecord) || len(p.source.Held()) != 1 {
			t.Errorf("want the routes held, and their Gateway protected; held: %v", p.source.Held())
		}
	})
}

func TestHeldRoutesKeepGrantsThatCannotBeListed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newReplica(t)
		p.holdInOwner("HTTPRoute")
		p.set(hitting(ofKind(kindOf(kindGrant)), 1, 0, failures["500"]))
		p.restart()
		time.Sleep(time.Minute)
		if !p.reachesOtherNamespaces(teamRoute(0)) {
			t.Error("the route has lost its backend")
		}
		p.remove(kindGrant, "t0", "t0")
		p.set(nil)
		time.Sleep(time.Minute)
		if p.reachesOtherNamespaces(teamRoute(0)) || !p.reachesOtherNamespaces(teamRoute(1)) {
			t.Error("a deleted grant is in force, or another one is not")
		}
	})
}

// TestAnAbridgedPolicyFailsClosedWhileItIsHeld also checks that a policy in Report mode does not fail closed.
func TestAnAbridgedPolicyFailsClosedWhileItIsHeld(t *testing.T) {
	rules := "rules: [{action: Deny, match: {paths: [{prefix: /" + strings.Repeat("a", 300) + "}]}}, {action: Allow}]"
	for mode, closed := range map[string]bool{"Enforce": true, "Report": false} {
		synctest.Test(t, func(t *testing.T) {
			p := newReplica(t)
			remove := p.addTeams()
			p.apply(access.name, withRules(policyFor("t0", "t0"), "mode: "+mode+", "+rules))
			time.Sleep(time.Second)
			p.cutWatches()
			remove(access.name)
			p.restart()
			time.Sleep(10 * time.Second)
			if got := strings.Contains(string(p.payload(teamRoute(0))), "all requests are denied"); got != closed {
				t.Errorf("%s: the route fails closed: %t", mode, got)
			}
		})
	}
}
