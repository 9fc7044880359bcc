// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/translate/record"
)

// doubtDeletions ends the watch of CRDs, and leaves it and the reads of the CRD of HTTPRoutes unanswered.
func (p *replica) doubtDeletions() {
	crds := kindOf(kindCRD)
	p.set(hitting(func(q request) bool {
		return q.kind == crds && (q.id.name == "" || q.id.name == kindOf("HTTPRoute").definition())
	}, 1, 0, silence))
	p.mu.Lock()
	for w := range p.watches {
		if w.kind == crds {
			_ = w.Close()
			delete(p.watches, w)
		}
	}
	p.mu.Unlock()
	synctest.Wait()
}

// loseMostRoutes deletes the routes r and brief unseen, with so many others that the reader holds the deletions.
func (p *replica) loseMostRoutes(kind string) {
	names := []string{"r", "brief"}
	for i := range massLoss {
		name := fmt.Sprint("lost", i)
		names = append(names, name)
		if kind == "ListenerSet" {
			p.apply(kind, "{metadata: {namespace: shop, name: "+name+"}, spec: {parentRef: {name: g}}}")
		} else {
			p.apply(kind, routeTo(name, "s"))
		}
	}
	time.Sleep(time.Second)
	expire := p.cutWatches()
	for _, name := range names {
		p.remove(kind, "shop", name)
	}
	expire()
}

func policyOfGateway(name, gateway string) string {
	return strings.Replace(policyFor(name, gateway), "HTTPRoute", "Gateway", 1)
}

// TestAPolicyIsNotDeletedBeforeItsRoute: both are deleted, but the reader can confirm only the policy's deletion. A
// revoked grant does not wait.
func TestAPolicyIsNotDeletedBeforeItsRoute(t *testing.T) {
	routes := kindOf("HTTPRoute")
	for name, fail := range map[string]func(*replica){
		"the CRD of routes is not read": (*replica).doubtDeletions,
		"the list of routes is slow": func(p *replica) {
			p.set(hitting(ofKind(routes), 1, 0, reaction{delay: 90 * time.Second}))
			go func() { _ = p.source.Relist(p.t.Context(), "HTTPRoute") }()
			synctest.Wait()
		},
		"routes are not listed": func(p *replica) {
			p.set(hitting(ofKind(routes), 1, 0, failures["500"]))
			p.expire()
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newReplica(t)
			fail(p)
			p.remove("HTTPRoute", "shop", "brief")
			synctest.Wait()
			p.remove(access.name, "shop", "brief")
			p.remove("ReferenceGrant", "pods", "shop")
			time.Sleep(time.Minute)
			if !p.isProtected(briefRecord) || !p.delivered("ReferenceGrant", "pods", "shop") {
				t.Errorf("%s: the route is protected: %t; want that, and no grant", name, p.isProtected(briefRecord))
			}
			p.set(nil)
			time.Sleep(10 * time.Second)
			if p.payload(briefRecord) != nil || !p.delivered(access.name, "shop", "brief") {
				t.Errorf("%s: the route or its policy stays", name)
			}
		})
	}
}

// TestARenamedRouteIsOpenUnderNeitherName checks that a renamed route stays protected while the deletion of its old
// name is in doubt. Other policies and routes do not wait.
func TestARenamedRouteIsOpenUnderNeitherName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, renamed := newReplica(t), briefRecord
		renamed.Name = "HTTPRoute/renamed"
		p.doubtDeletions()
		p.remove("HTTPRoute", "shop", "brief")
		synctest.Wait()
		p.apply(access.name, policyFor("brief", "renamed"))
		synctest.Wait()
		p.apply("HTTPRoute", routeTo("renamed", "s"))
		p.apply("HTTPRoute", routeTo("other", "s"))
		p.remove(access.name, "shop", "r")
		time.Sleep(time.Minute)
		if !p.isProtected(briefRecord) || !p.isProtected(renamed) {
			t.Error("the route is missing or open under one of its names")
		}
		if !p.delivered("HTTPRoute", "shop", "other") || p.isProtected(routeRecord) {
			t.Error("other changes wait")
		}
		if got := fmt.Sprint(p.manager.Problems()); !strings.Contains(got, "HTTPRoute shop/brief may have been deleted") {
			t.Errorf("the problems do not say why the policy keeps a target: %s", got)
		}
		p.set(nil)
		time.Sleep(10 * time.Second)
		if p.payload(briefRecord) != nil || !p.isProtected(renamed) {
			t.Error("the rename has not arrived")
		}
		p.checkHealthy("in the end")
	})
}

// TestAPolicyIsNotNarrowedBeforeItsRouteIsDeleted: the route's other rules would be open meanwhile.
func TestAPolicyIsNotNarrowedBeforeItsRouteIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newReplica(t)
		p.doubtDeletions()
		p.remove("HTTPRoute", "shop", "brief")
		synctest.Wait()
		p.apply(access.name, strings.Replace(policyFor("brief", "brief"), "kind:", "sectionName: admin, kind:", 1))
		time.Sleep(time.Minute)
		if got := append(p.targetsOf("brief"), p.targetsOf("brief_kept1")...); !slices.Equal(got,
			[]string{"brief/admin", "brief/"}) {
			t.Errorf("the policy protects %v, want the new section and the whole route", got)
		}
		p.set(nil)
		time.Sleep(10 * time.Second)
		if p.payload(briefRecord) != nil || p.targetsOf("brief_kept1") != nil {
			t.Error("the route stays, or the policy keeps it")
		}
	})
}

// TestANarrowedPolicyOfAGatewayHoldsNoRoute checks that routes do not wait while the policy still covers the whole
// Gateway.
func TestANarrowedPolicyOfAGatewayHoldsNoRoute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, whole := newReplica(t), strings.Replace(policyFor("g", "g"), "HTTPRoute", "Gateway", 1)
		p.apply(access.name, whole)
		p.doubtDeletions()
		p.remove("HTTPRoute", "shop", "brief")
		synctest.Wait()
		p.apply(access.name, strings.Replace(whole, "kind:", "sectionName: l, kind:", 1))
		synctest.Wait()
		p.apply("HTTPRoute", routeTo("other", "s"))
		time.Sleep(time.Minute)
		if !slices.Contains(p.targetsOf("g_kept1"), "g/") || !p.delivered("HTTPRoute", "shop", "other") {
			t.Error("want the whole Gateway protected, and the new route")
		}
	})
}

// TestRandomPolicyMoves: a user deletes routes and moves their protection between policies, in an order that leaves no
// route unprotected. However the deletions are delayed, no route is stored unprotected, and all changes arrive in the
// end.
func TestRandomPolicyMoves(t *testing.T) {
	for seed := range uint64(120) {
		synctest.Test(t, func(t *testing.T) {
			p, random := newReplica(t), rand.New(rand.NewPCG(seed, 0))
			routes, policies := []string{"r", "brief"}, map[string]string{"r": "r", "brief": "brief"}
			p.doubtDeletions()
			for step := range 40 {
				routes, policies = p.moveSafely(random, routes, policies)
				time.Sleep(time.Second)
				if random.IntN(8) == 0 {
					p.assign(p.manager.Heartbeat().Session) // A new controller knows only the log.
					time.Sleep(time.Second)
				}
				for k := range p.records() {
					if k.Kind == record.KindRoute && !p.isProtected(k) && !p.isProtected(gatewayRecord) {
						t.Fatalf("seed %d, step %d: %s is open; the cluster has %v and %v", seed, step, k.Name, routes, policies)
					}
				}
			}
			p.set(nil)
			time.Sleep(20 * time.Second)
			if left := p.manager.Problems(); len(left) > 0 {
				t.Errorf("seed %d: %v", seed, left)
			}
			for _, name := range movedNames {
				want := slices.DeleteFunc([]string{policies[name] + "/"}, func(t string) bool { return t == "/" })
				if !slices.Equal(p.targetsOf(name), want) || !p.delivered("HTTPRoute", "shop", name) {
					t.Errorf("seed %d: the route or the policy %s still waits", seed, name)
				}
			}
		})
	}
}

var movedNames = []string{"r", "brief", "third"}

// moveSafely draws a change, and makes it unless it would leave a route unprotected. policies maps each policy to its
// target; "g" is the Gateway.
func (p *replica) moveSafely(random *rand.Rand, routes []string, policies map[string]string) ([]string,
	map[string]string) {
	name, target := oneOf(random, movedNames...), oneOf(random, "", "g", "r", "brief", "third")
	nextRoutes, next := routes, maps.Clone(policies)
	var change func()
	switch i, ofRoute := slices.Index(routes, name), random.IntN(3) == 0; {
	case ofRoute && i >= 0:
		nextRoutes, change = slices.Concat(routes[:i], routes[i+1:]), func() { p.remove("HTTPRoute", "shop", name) }
	case ofRoute:
		nextRoutes, change = append(routes, name), func() { p.apply("HTTPRoute", routeTo(name, "s")) }
	case target == policies[name]:
		return routes, policies
	case target == "":
		next[name], change = "", func() { p.remove(access.name, "shop", name) }
	default:
		policy := strings.Replace(policyFor(name, target), "HTTPRoute, name: g}", "Gateway, name: g}", 1)
		next[name], change = target, func() { p.apply(access.name, policy) }
	}
	targets := slices.Collect(maps.Values(next))
	for _, route := range nextRoutes {
		if !slices.Contains(targets, route) && !slices.Contains(targets, "g") {
			return routes, policies
		}
	}
	change()
	return nextRoutes, next
}

// targetsOf returns the targets that the store has for a policy, as name/section.
func (p *replica) targetsOf(policy string) (out []string) {
	synctest.Wait()
	var r record.Policy
	k := record.Key{Cluster: "c", Namespace: "shop", Kind: record.KindPolicy, Name: record.Join(access.name, policy)}
	if record.Unmarshal(p.payload(k), &r) == nil {
		for _, t := range r.Targets {
			out = append(out, t.Name+"/"+t.Section)
		}
	}
	return out
}

// resumeCluster confirms all deletions that are held now, and returns their number.
func (p *replica) resumeCluster() int {
	var ids []string
	for _, h := range p.manager.Held() {
		ids = append(ids, h.ID)
	}
	n := p.manager.Release("c", ids) + p.source.ReleaseHeld(func([]string) bool { return true })
	time.Sleep(10 * time.Second)
	return n
}

// TestHeldRoutesKeepTheirPolicy: most routes are missing from a list, and only one policy.
func TestHeldRoutesKeepTheirPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newReplica(t)
		p.loseMostRoutes("HTTPRoute")
		p.remove(access.name, "shop", "brief")
		time.Sleep(time.Minute)
		if held := p.source.Held(); !p.isProtected(briefRecord) || len(held) != 1 {
			t.Errorf("want the routes held with their policy, got %v", held)
		}
		p.resumeCluster()
		if p.payload(briefRecord) != nil || p.targetsOf("brief") != nil {
			t.Error("the route or its policy stays")
		}
	})
}

// TestAPolicyMovesToAGatewayAtOnce checks that the move does not wait while the deletion of the former target is in
// doubt.
func TestAPolicyMovesToAGatewayAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newReplica(t)
		p.doubtDeletions()
		p.remove("HTTPRoute", "shop", "brief")
		synctest.Wait()
		p.apply(access.name, policyOfGateway("brief", "g"))
		p.apply("HTTPRoute", "{metadata: {namespace: pods, name: new}, spec: {parentRefs: [{namespace: shop, name: g}]}}")
		if !p.delivered("HTTPRoute", "pods", "new") || !p.isProtected(gatewayRecord) || !p.isProtected(briefRecord) {
			t.Error("want the new route, and both the Gateway and the deleted route protected")
		}
	})
}

// TestHeldChildrenKeepThePolicyOfTheirGateway also checks that they do not keep the policy of another Gateway.
func TestHeldChildrenKeepThePolicyOfTheirGateway(t *testing.T) {
	other := gatewayRecord
	other.Name = "other"
	for _, kind := range []string{"HTTPRoute", "ListenerSet"} {
		synctest.Test(t, func(t *testing.T) {
			p := newReplica(t)
			p.apply("Gateway", "{metadata: {namespace: shop, name: other}, spec: {gatewayClassName: k, listeners: "+
				"[{name: l, port: 80, protocol: HTTP}]}}")
			p.apply(access.name, policyOfGateway("g", "g"))
			p.apply(access.name, policyOfGateway("other", "other"))
			p.loseMostRoutes(kind)
			p.remove(access.name, "shop", "g")
			p.remove(access.name, "shop", "other")
			time.Sleep(time.Minute)
			if !p.isProtected(gatewayRecord) || p.isProtected(other) {
				t.Errorf("%s: the Gateway has lost its policy, or the other one keeps its own", kind)
			}
			p.resumeCluster()
			if p.isProtected(gatewayRecord) {
				t.Errorf("%s: the policy stays", kind)
			}
		})
	}
}

// TestEveryKindOfChildKeepsThePolicyOfItsGateway checks that the policy is kept while the child's deletion is in doubt.
func TestEveryKindOfChildKeepsThePolicyOfItsGateway(t *testing.T) {
	for parent, keeps := range map[string]bool{"parentRefs: [{namespace: shop, name: g}]": true,
		"parentRefs: [{kind: ListenerSet, name: set}]": true, "useDefaultGateways: All": true,
		"parentRefs: [{name: g}]": false} {
		synctest.Test(t, func(t *testing.T) {
			p := newReplica(t)
			p.apply(access.name, policyOfGateway("g", "g"))
			p.apply("ListenerSet", "{metadata: {namespace: pods, name: set}, spec: {parentRef: {namespace: shop, name: g}}}")
			p.apply("HTTPRoute", "{metadata: {namespace: pods, name: held}, spec: {"+parent+"}}")
			time.Sleep(time.Second)
			p.doubtDeletions()
			p.remove("HTTPRoute", "pods", "held")
			synctest.Wait()
			p.remove(access.name, "shop", "g")
			time.Sleep(time.Minute)
			if p.isProtected(gatewayRecord) != keeps {
				t.Errorf("%s: the Gateway keeps its policy: %t", parent, !keeps)
			}
			p.set(nil)
			time.Sleep(10 * time.Second)
			if p.isProtected(gatewayRecord) {
				t.Errorf("%s: the policy outlasts the route", parent)
			}
		})
	}
}

// TestATenantsFinalizerKeepsNoPolicyOfItsGateway: a listener's policy would go on replacing that of the Gateway.
func TestATenantsFinalizerKeepsNoPolicyOfItsGateway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newReplica(t)
		p.apply(access.name, policyOfGateway("whole", "g"))
		p.apply(access.name, policyOfGateway("listener", "g, sectionName: l"))
		p.apply("HTTPRoute", terminatingRoute("stuck"))
		time.Sleep(time.Second)
		before := p.policiesOf(gatewayRecord)
		p.remove(access.name, "shop", "listener")
		time.Sleep(time.Second)
		got := slices.Concat(before, p.policiesOf(gatewayRecord))
		if !slices.Equal(got, []string{"whole@1", "listener@1", "whole@1"}) {
			t.Errorf("before and after the deletion, the Gateway has %v", got)
		}
	})
}

const terminating = "deletionTimestamp: '2000-01-01T00:00:00Z'"

// TestARouteWithAFinalizerDoesNotOutliveItsPolicy also checks that the route is served until its finalizer is removed.
func TestARouteWithAFinalizerDoesNotOutliveItsPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newReplica(t)
		p.apply("HTTPRoute", terminatingRoute("brief"))
		synctest.Wait()
		p.remove(access.name, "shop", "brief")
		for range 2 {
			time.Sleep(time.Minute)
			if !p.isProtected(briefRecord) {
				t.Error("the route is gone or open")
			}
			p.restart()
		}
		p.remove("HTTPRoute", "shop", "brief")
		time.Sleep(10 * time.Second)
		if p.payload(briefRecord) != nil || p.targetsOf("brief") != nil {
			t.Error("the route or its policy stays")
		}
		p.checkHealthy("in the end")
	})
}
