// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/translate/record"
)

// TestADeletionDoesNotWaitForASlowAPIServer also checks that the server is asked only once, and that a deletion caused
// by the removal of a CRD is still held.
func TestADeletionDoesNotWaitForASlowAPIServer(t *testing.T) {
	isRead := func(q request) bool { return q.verb == "get" }
	for name, answer := range map[string]reaction{"slow": {delay: 3 * time.Second}, "silent": silence,
		"failing": failures["500"]} {
		synctest.Test(t, func(t *testing.T) {
			p := newReplica(t)
			p.set(hitting(isRead, 1, 0, answer))
			p.remove("HTTPRoute", "shop", "brief")
			time.Sleep(fetchTimeout)
			synctest.Wait()
			if p.payload(briefRecord) != nil {
				t.Errorf("%s: the deleted route is served", name)
			}
			time.Sleep(time.Minute)
			if n := count(p.set(hitting(isRead, 1, 0, answer)), isRead); n != 1 {
				t.Errorf("%s: the deletion has caused %d reads", name, n)
			}
			p.remove("HTTPRoute", "shop", "r")
			time.Sleep(fetchTimeout / 2) // The watch of CRDs lags.
			p.apply(kindCRD, "metadata: {name: "+kindOf("HTTPRoute").definition()+", "+terminating+"}")
			time.Sleep(time.Minute)
			if !p.isProtected(routeRecord) || len(p.source.Held()) != 1 {
				t.Errorf("%s: a route was deleted with its CRD", name)
			}
		})
	}
}

// reachesOtherNamespaces reports whether a stored route has a backend that needs a grant.
func (p *replica) reachesOtherNamespaces(route record.Key) bool {
	r, err := p.db.Get(route)
	return err == nil && r != nil &&
		slices.ContainsFunc(r.Cur.Refs, func(k record.Key) bool { return k.Namespace != route.Namespace })
}

func teamRoute(i int) record.Key {
	return record.Key{Cluster: "c", Namespace: "shop", Kind: record.KindRoute, Name: fmt.Sprint("HTTPRoute/t", i)}
}

// TestDeletedGrantsWaitForNobody: the deletion of ReferenceGrants is never held, however many a list lacks, and even if
// their CRD is deleted.
func TestDeletedGrantsWaitForNobody(t *testing.T) {
	for _, withCRD := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			p := newReplica(t)
			remove, expire := p.addTeams(), func() { time.Sleep(time.Second) }
			if !p.reachesOtherNamespaces(teamRoute(0)) {
				t.Fatal("the grant has no effect")
			}
			if withCRD {
				p.apply(kindCRD, "metadata: {name: "+kindOf(kindGrant).definition()+", "+terminating+"}")
			} else {
				expire = p.cutWatches()
			}
			remove(kindGrant)
			expire()
			if p.reachesOtherNamespaces(teamRoute(0)) || !p.reachesOtherNamespaces(routeRecord) {
				t.Errorf("with the CRD: %t: a deleted grant is in force, or the remaining one is not", withCRD)
			}
			p.checkHealthy("after the deletions")
		})
	}
}

// TestRandomHoldsOutlastRestarts: a list lacks most routes, most policies or both, and perhaps the policy of their
// Gateway. Then readers restart and owners change. No route is lost or opened, and the passwords keep working. A
// revoked grant or password takes effect at once. One confirmation ends the hold.
func TestRandomHoldsOutlastRestarts(t *testing.T) {
	for seed := range uint64(60) {
		synctest.Test(t, func(t *testing.T) {
			p, random := newReplica(t), rand.New(rand.NewPCG(seed, 0))
			remove := p.addTeams()
			for i := range 2 { // With these, most routes are still lost after one is restored.
				p.apply("HTTPRoute", routeTo(fmt.Sprint("more", i), "s"))
			}
			users := base64.StdEncoding.EncodeToString([]byte("ana:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g="))
			p.apply("Secret", "{metadata: {namespace: shop, name: users}, data: {auth: "+users+"}}")
			p.apply(access.name, strings.Replace(policyFor("t0", "t0"), "addresses:",
				"authentication: {basic: {secretRef: {name: users}}}, addresses:", 1))
			p.apply(access.name, policyOfGateway("g", "g"))
			time.Sleep(2 * time.Second)
			lost := oneOf(random, []string{"HTTPRoute"}, []string{access.name}, []string{"HTTPRoute", access.name})
			ofGateway := oneOf(random, "stays", "deleted", "moved", "deleted later")
			if lost[0] == access.name {
				ofGateway = "stays"
			}
			expire := p.cutWatches()
			for _, kind := range lost {
				remove(kind)
				p.remove(kind, "shop", "more0")
				p.remove(kind, "shop", "more1")
			}
			if lost[0] != access.name && random.IntN(2) == 0 { // of a route that stays
				p.remove(access.name, "shop", "r")
			}
			switch ofGateway {
			case "deleted":
				p.remove(access.name, "shop", "g")
			case "moved":
				p.apply(access.name, policyOfGateway("g", "next"))
			}
			if random.IntN(2) == 0 {
				expire()
			} else {
				slow := reaction{delay: time.Duration(random.IntN(3)) * time.Second} // Policies are then checked first.
				p.set(hitting(func(q request) bool { return q.verb == "get" && q.kind == kindOf("HTTPRoute") }, 1, 0, slow))
				p.restart()
			}
			granted, passwords := true, true
			time.Sleep(5 * time.Second)
			for step := range 8 {
				event := oneOf(random, "restart", "owner", "owner", "grant", "password", "route", "restore")
				switch event {
				case "restart":
					p.restart()
				case "owner":
					p.assign(p.manager.Heartbeat().Session)
				case "grant":
					p.remove(kindGrant, "t1", "t1")
					granted = false
				case "password":
					p.remove("Secret", "shop", "users")
					passwords = false
				case "restore": // Its policy may still be missing.
					p.apply("HTTPRoute", routeTo("t3", "s"))
				case "route":
					p.apply("HTTPRoute", routeTo("r", fmt.Sprint("s", step)))
				}
				if ofGateway == "deleted later" && step == 4 {
					p.remove(access.name, "shop", "g")
				}
				time.Sleep(5 * time.Second)
				state := fmt.Sprintf("seed %d, without %v, the Gateway's policy %s, step %d, %s", seed, lost, ofGateway,
					step, event)
				for i := range massLoss {
					if !p.isProtected(teamRoute(i)) || !p.isProtected(gatewayRecord) {
						t.Fatalf("%s: route %d or its Gateway is gone or open", state, i)
					}
				}
				if p.reachesOtherNamespaces(teamRoute(1)) != granted || p.hasPasswords() != passwords {
					t.Fatalf("%s: want the grant in force: %t, and the passwords: %t", state, granted, passwords)
				}
			}
			p.resumeCluster()
			if p.isProtected(teamRoute(2)) || (p.payload(teamRoute(2)) == nil) != (lost[0] == "HTTPRoute") ||
				p.isProtected(gatewayRecord) != (ofGateway == "stays") || len(p.manager.Held()) > 0 {
				t.Errorf("seed %d: the deletions of %v are not complete; held: %v", seed, lost, p.manager.Held())
			}
			p.checkHealthy(fmt.Sprint("seed ", seed))
		})
	}
}

func (p *replica) hasPasswords() bool {
	for k, payload := range p.records() {
		var s record.Secret
		if k.Kind == record.KindSecret && record.Unmarshal([]byte(payload), &s) == nil && s.Problem == nil {
			return true
		}
	}
	return false
}

// TestDeletionsThatWereSeenAreNotHeldByTheNextOwner: the shard has no owner while most objects are deleted.
func TestDeletionsThatWereSeenAreNotHeldByTheNextOwner(t *testing.T) {
	for _, kind := range []string{access.name, "HTTPRoute"} {
		synctest.Test(t, func(t *testing.T) {
			p := newReplica(t)
			remove := p.addTeams()
			p.assign("another")
			synctest.Wait()
			remove(kind)
			time.Sleep(3 * time.Second)
			p.assign(p.manager.Heartbeat().Session)
			time.Sleep(time.Second)
			if p.isProtected(teamRoute(0)) || len(p.manager.Held()) > 0 {
				t.Errorf("the deletions wait: %v", p.manager.Held())
			}
		})
	}
}
