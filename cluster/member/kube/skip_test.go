// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"encoding/base64"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/translate/record"
)

var failures = map[string]reaction{"403": {code: http.StatusForbidden}, "500": {code: http.StatusInternalServerError},
	"silence": silence}

func ofKind(k *kind) func(request) bool {
	return func(q request) bool { return q.kind == k && !q.isAboutCluster() }
}

// TestAnUnreadableKindHoldsOnlyWhatDependsOnIt restarts a replica while one kind cannot be read, for every kind.
func TestAnUnreadableKindHoldsOnlyWhatDependsOnIt(t *testing.T) {
	t.Parallel()
	for _, k := range kinds {
		t.Run(k.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newReplica(t)
				for name, failure := range failures {
					p.restartWithout(k, name, failure)
				}
			})
		})
	}
}

func (p *replica) restartWithout(k *kind, name string, failure reaction) {
	before := p.records()
	if k.name == kindCRD && failure.code == http.StatusForbidden { // A class then names no version of the Gateway API.
		delete(before, record.Key{Cluster: "c", Kind: record.KindClass, Name: "k"})
	}
	p.set(hitting(ofKind(k), 1, 0, failure))
	p.restart()
	p.replacePod()
	added := record.Key{Cluster: "c", Namespace: name, Kind: record.KindNamespace, Name: name}
	p.apply(kindNamespace, fmt.Sprintf("metadata: {name: %q}", name))
	time.Sleep(firstListGracePeriod + 2*time.Second)
	if want := k.name != "Service" && k.name != "EndpointSlice"; p.hasPod() != want {
		p.t.Errorf("%s: the new pod is served: %t, want %t", name, !want, want)
	}
	if p.payload(endpointsRecord) == nil || (p.payload(added) != nil) == (k.name == kindNamespace) {
		p.t.Errorf("%s: the endpoints are %q, and a new namespace is %q", name, p.payload(endpointsRecord),
			p.payload(added))
	}
	time.Sleep(10 * time.Second) // The controller asks for lists meanwhile.
	if changed := p.changedSince(before); len(changed) > 0 || len(p.manager.Held()) > 0 {
		p.t.Errorf("%s: %v have changed, and %v are to be deleted", name, changed, p.manager.Held())
	}
	if problems := fmt.Sprint(p.source.Problems()); !k.byName && !strings.Contains(problems, k.name) {
		p.t.Errorf("%s: the problems do not name the kind: %s", name, problems)
	}
	if skipped := k == classKind; p.source.HasListed() == skipped || p.source.Holding(nil) != skipped {
		p.t.Errorf("%s: an uninstallation could leave a finalizer, or wait in vain", name)
	}
	p.set(nil)
	time.Sleep(10 * time.Second)
	p.checkHealthy("after " + name)
	if changed := p.changedSince(before); len(changed) > 0 || p.payload(added) == nil {
		p.t.Errorf("after %s: %v have changed, and a new namespace is %q", name, changed, p.payload(added))
	}
}

// TestANewRouteIsNotOpenedByAnUnreadableKind: a route arrives while its policy or its grant cannot be read.
func TestANewRouteIsNotOpenedByAnUnreadableKind(t *testing.T) {
	for _, k := range []*kind{access, kindOf("ReferenceGrant")} {
		for name, failure := range failures {
			synctest.Test(t, func(t *testing.T) {
				p := newReplica(t)
				p.stop()
				p.set(hitting(ofKind(k), 1, 0, failure))
				p.apply(access.name, policyFor("new", "new"))
				p.apply("HTTPRoute", routeTo("new", "s"))
				p.restart()
				time.Sleep(30 * time.Second)
				route := routeRecord
				route.Name = "HTTPRoute/new"
				if r, err := p.db.Get(route); err != nil || r != nil &&
					slices.ContainsFunc(r.Cur.Refs, func(k record.Key) bool { return k.Kind == record.KindBackend }) {
					t.Errorf("%s, %s: the route reaches its backend (%v)", k.name, name, err)
				}
				p.set(nil)
				time.Sleep(10 * time.Second)
				if !p.isProtected(route) {
					t.Errorf("after %s, %s: the route is not served with its policy", k.name, name)
				}
			})
		}
	}
}

// TestAHeldRouteKeepsThePasswordsOfADeletedPolicy also checks that the route loses the passwords of a deleted Secret.
func TestAHeldRouteKeepsThePasswordsOfADeletedPolicy(t *testing.T) {
	for _, deleted := range []string{access.name, "Secret"} {
		synctest.Test(t, func(t *testing.T) {
			p := newReplica(t)
			users := base64.StdEncoding.EncodeToString([]byte("ana:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g="))
			p.apply("Secret", "{metadata: {namespace: shop, name: r}, data: {auth: "+users+"}}")
			p.apply(access.name, strings.Replace(policyFor("r", "r"), "addresses:",
				"authentication: {basic: {secretRef: {name: r}}}, addresses:", 1))
			time.Sleep(5 * time.Second)
			p.set(hitting(ofKind(kindOf("TrafficPolicy")), 1, 0, failures["500"]))
			p.restart()
			time.Sleep(2 * firstListGracePeriod)
			had := p.hasPasswords()
			p.remove(deleted, "shop", "r")
			time.Sleep(20 * time.Second)
			if has := p.hasPasswords(); !had || !p.isProtected(routeRecord) || has != (deleted == access.name) {
				t.Errorf("without the %s: the route had passwords: %t, and has them: %t", deleted, had, has)
			}
			p.set(nil)
			time.Sleep(20 * time.Second)
			if p.hasPasswords() {
				t.Errorf("without the %s, the passwords stay", deleted)
			}
		})
	}
}

// TestAnUndiscoveredGroupHoldsNoEndpoints: discovery of one API group fails, and so do the lists of its kinds.
func TestAnUndiscoveredGroupHoldsNoEndpoints(t *testing.T) {
	for name, failure := range failures {
		synctest.Test(t, func(t *testing.T) {
			p := newReplica(t)
			before := p.records()
			p.set(hitting(func(q request) bool {
				return q.id.namespace == gatewayGroup || q.kind != nil && q.kind.group == gatewayGroup
			}, 1, 0, failure))
			p.restart()
			p.replacePod()
			time.Sleep(4 * firstListGracePeriod)
			if changed := p.changedSince(before); !p.hasPod() || !p.source.Connected() || len(changed) > 0 {
				t.Errorf("%s: the new pod is served: %t; changed: %v; problems: %v", name, p.hasPod(), changed,
					p.source.Problems())
			}
			p.set(nil)
			time.Sleep(10 * time.Second)
			p.checkHealthy("after " + name)
		})
	}
}

// TestAnEdgeWaitsForEndpointSlices: an edge replica gets no marks, and would treat unlisted slices as deleted.
func TestAnEdgeWaitsForEndpointSlices(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSimulated(t)
		s.set(hitting(ofKind(kindOf("EndpointSlice")), 1, 0, failures["500"]))
		src, err := New(kubeclient.Cluster{Name: "c", Connect: s.config(), Logger: slog.New(slog.DiscardHandler)}, nil)
		if err != nil {
			t.Fatal(err)
		}
		src.Only("Service", "EndpointSlice")
		synced := make(chan bool, 1)
		go func() {
			_ = src.Run(t.Context(), func(_ []member.Event, now bool) {
				if now {
					synced <- true
				}
			})
		}()
		time.Sleep(time.Minute)
		if len(synced) > 0 {
			t.Error("it has synced without EndpointSlices")
		}
		s.set(nil)
		<-synced
	})
}
