// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/translate/record"
)

var briefRecord = record.Key{Cluster: "c", Namespace: "shop", Kind: record.KindRoute, Name: "HTTPRoute/brief"}

// removeUnseen deletes an object and ends all watches, so that only the next list shows the deletion.
func (p *replica) removeUnseen(kind, namespace, name string) {
	p.expire()
	p.remove(kind, namespace, name)
}

// TestTheLoopMakesNoRequest provokes each kind of request that a Source sends to an API server, and leaves it
// unanswered. A change of endpoints must still arrive while the simulated clock stands still.
func TestTheLoopMakesNoRequest(t *testing.T) {
	isRead := func(q request) bool { return q.verb == "get" }
	for name, c := range map[string]struct {
		unanswered func(request) bool
		cause      func(*replica)
	}{
		"does the CRD exist": {anyRequest, func(p *replica) { p.remove("HTTPRoute", "shop", "brief") }},
		"does the backend exist": {anyRequest,
			func(p *replica) { p.apply("HTTPRoute", routeTo("new", "missing")) }},
		"was the list complete": {isRead, func(p *replica) { p.removeUnseen("HTTPRoute", "shop", "brief") }},
		"who sent the list": {request.isAboutCluster, func(p *replica) {
			go func() { _ = p.source.Relist(p.t.Context(), "Gateway") }()
		}},
		"who lacks the Secret": {request.isAboutCluster, func(p *replica) {
			p.source.Request(secretRefs(sharedWatchThreshold+1), nil)
			p.apply("Secret", "metadata: {namespace: default, name: s0}")
			synctest.Wait()
			p.remove("Secret", "default", "s0")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newReplica(t)
				asked := false
				p.set(func(q request) reaction {
					if !c.unanswered(q) {
						return reaction{}
					}
					asked = true
					return silence
				})
				c.cause(p)
				for range 2 {
					time.Sleep(900 * time.Millisecond)
					p.replacePod()
					if !p.delivered("EndpointSlice", "pods", "s") {
						t.Fatal("the endpoints wait")
					}
				}
				p.set(nil)
				if !asked {
					t.Error("nothing was asked")
				}
				time.Sleep(10 * time.Second)
				p.checkHealthy("after the answer")
			})
		})
	}
}

// delivered reports whether the sink has the newest version of an object, or knows that there is none.
func (p *replica) delivered(kind, namespace, name string) bool {
	synctest.Wait()
	got := p.manager.Object("c", kind, namespace, name)
	p.mu.Lock()
	defer p.mu.Unlock()
	want := p.objects[kindOf(kind)][key{namespace, name}]
	if got == nil || want == nil {
		return got == nil && want == nil
	}
	return got.ResourceVersion == want["metadata"].(document)["resourceVersion"]
}

// TestAnAnswerConfirmsNoLaterDeletion: a CRD is deleted with its objects while an earlier answer is on its way.
func TestAnAnswerConfirmsNoLaterDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newReplica(t)
		p.set(hitting(func(q request) bool { return q.verb == "get" }, 1, 0, reaction{late: time.Second}))
		p.remove("HTTPRoute", "shop", "brief")
		p.remove("HTTPRoute", "shop", "r")
		synctest.Wait()
		p.apply("HTTPRoute", routeTo("r", "s"))
		p.apply(kindCRD, "metadata: {name: "+kindOf("HTTPRoute").definition()+
			", deletionTimestamp: '2000-01-01T00:00:00Z'}")
		p.remove("HTTPRoute", "shop", "r")
		time.Sleep(10 * time.Second)
		if p.payload(routeRecord) == nil || len(p.source.Held()) != 1 {
			t.Errorf("a route was deleted with its CRD; held: %v", p.source.Held())
		}
	})
}

// TestALateBackendDoesNotComeBack: a Service is deleted while the answer that contains it is on its way.
func TestALateBackendDoesNotComeBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newReplica(t)
		const service = "metadata: {namespace: pods, name: late}"
		p.set(func(q request) reaction {
			return reaction{delay: fetchTimeout / 4, late: fetchTimeout / 2}
		})
		p.apply("HTTPRoute", routeTo("new", "late"))
		synctest.Wait()
		p.apply("Service", service)
		time.Sleep(fetchTimeout / 2)
		p.remove("Service", "pods", "late")
		if p.delivered("HTTPRoute", "shop", "new") {
			t.Error("the route has not waited for its backend")
		}
		time.Sleep(fetchTimeout)
		if !p.delivered("HTTPRoute", "shop", "new") || !p.delivered("Service", "pods", "late") {
			t.Error("the route is missing, or the Service is back")
		}
	})
}

// TestAnUnidentifiedListDeletesNothing: while the cluster's identity cannot be read, lists only add and change.
func TestAnUnidentifiedListDeletesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newReplica(t)
		p.set(hitting(request.isAboutCluster, 1, 0, reaction{code: http.StatusInternalServerError}))
		p.removeUnseen("HTTPRoute", "shop", "brief")
		p.remove("Secret", "shop", "cert")
		p.replacePod()
		time.Sleep(time.Minute)
		if !p.hasPod() || p.delivered("HTTPRoute", "shop", "brief") || p.delivered("Secret", "shop", "cert") {
			t.Errorf("the new pod is served: %t; want that, and no deletion", p.hasPod())
		}
		if n := count(p.set(nil), request.isFullList); n > len(kinds) {
			t.Errorf("%d lists of %d kinds", n, len(kinds))
		}
		time.Sleep(20 * time.Second)
		if !p.delivered("HTTPRoute", "shop", "brief") || !p.delivered("Secret", "shop", "cert") {
			t.Error("the deletions do not arrive")
		}
		p.checkHealthy("in the end")
	})
}

// TestAListOfAnotherClusterIsIgnored: another cluster answers for a while, with other endpoints.
func TestAListOfAnotherClusterIsIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newReplica(t)
		p.expire()
		p.apply(kindNamespace, "metadata: {name: kube-system, uid: another}")
		p.replacePod()
		p.source.Request([]member.Ref{{Kind: "Secret", Namespace: "pods", Name: "other"}}, nil)
		time.Sleep(time.Minute)
		if p.hasPod() || p.source.Connected() {
			t.Errorf("its pod is served: %t; problems: %v", p.hasPod(), p.source.Problems())
		}
		p.apply(kindNamespace, "metadata: {name: kube-system, uid: known}")
		time.Sleep(3 * time.Second)
		p.checkHealthy("once the known cluster is back")
	})
}

func count(requests []request, chosen func(request) bool) (n int) {
	for _, q := range requests {
		if chosen(q) {
			n++
		}
	}
	return n
}
