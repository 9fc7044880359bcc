package translate

import (
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestEarlierVersionsFollowTheWorld: for every route of every case, a version from a world without Services, grants and
// Gateways resolves to what the route compiles to now, and the other way round. Without its spec, it loses exactly the
// backends that need a grant.
func TestEarlierVersionsFollowTheWorld(t *testing.T) {
	config := testConfig()
	config.KeepSpecs = true
	compile := func(events []event.Event) map[record.Key]Put {
		c := New(config)
		c.Apply(events)
		return c.Records()
	}
	changed, revoked := 0, 0
	for file, all := range objectsOfCases(t) {
		routes := slices.DeleteFunc(slices.Clone(all), func(e event.Event) bool {
			k, _ := RecordOf("", e)
			return k.Kind != record.KindRoute
		})
		now := compile(all)
		for k, then := range compile(routes) {
			if k.Kind != record.KindRoute {
				continue
			}
			forward, _ := Resolve(config, all, k, then.Content())
			back, _ := Resolve(config, routes, k, now[k].Content())
			if forward.Hash != now[k].Content().Hash || !slices.Equal(forward.Refs, now[k].Refs) ||
				back.Hash != then.Content().Hash {
				t.Errorf("%s: %s is not resolved as it is compiled", file, k)
			}
			if back.Hash != forward.Hash {
				changed++
			}
			route := routeOf(t, now[k])
			route.Spec = nil
			old := record.NewContent(mustMarshal(route), now[k].Refs)
			foreign := func(ref record.Key) bool { return ref.Namespace != k.Namespace }
			kept, _ := Resolve(config, all, k, old)
			left, _ := Resolve(config, routes, k, old)
			if kept.Hash != old.Hash || slices.ContainsFunc(left.Refs, foreign) ||
				(left.Hash != old.Hash) != slices.ContainsFunc(old.Refs, foreign) {
				t.Errorf("%s: %s without its spec refers to %v, and without grants to %v", file, k, kept.Refs, left.Refs)
			}
			if left.Hash != old.Hash {
				revoked++
			}
		}
	}
	if changed == 0 || revoked == 0 {
		t.Errorf("%d routes depend on other objects, %d on grants", changed, revoked)
	}
}

// TestEarlierListenersLoseTheirGrants: an earlier version of each Gateway and ListenerSet of the cases stays as it is
// while its grants exist. Without them, it refers to what the compiler would let it refer to.
func TestEarlierListenersLoseTheirGrants(t *testing.T) {
	revoked, cases := map[record.Kind]bool{}, objectsOfCases(t)
	cases["shared certificates"] = parseObjects(t, sharedCertificates)
	for file, all := range cases {
		ungranted := slices.DeleteFunc(slices.Clone(all), func(e event.Event) bool {
			return e.Kind == "ReferenceGrant"
		})
		with, without := New(testConfig()), New(testConfig())
		with.Apply(all)
		without.Apply(ungranted)
		for k, put := range with.Records() {
			if k.Kind != record.KindGateway && k.Kind != record.KindListenerSet {
				continue
			}
			kept, _ := Resolve(testConfig(), all, k, put.Content())
			left, _ := Resolve(testConfig(), ungranted, k, put.Content())
			if want := without.Records()[k].Refs; kept.Hash != put.Content().Hash || !slices.Equal(left.Refs, want) {
				t.Errorf("%s: %s refers to %v, and without grants to %v; want %v", file, k, kept.Refs, left.Refs, want)
			}
			for _, ref := range put.Refs {
				revoked[ref.Kind] = revoked[ref.Kind] || !slices.Contains(left.Refs, ref)
			}
		}
	}
	if !revoked[record.KindSecret] || !revoked[record.KindTrust] || !revoked[record.KindBackend] {
		t.Errorf("the cases have lost only %v", revoked)
	}
}

// sharedCertificates has a Gateway and a ListenerSet that use a certificate and a server of another namespace.
const sharedCertificates = `apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: envoy}
spec: {controllerName: fleetgate.io/gatewayclass-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: gw, namespace: shop}
spec:
  gatewayClassName: envoy
  tls: {backend: {clientCertificateRef: {name: client, namespace: vault}}}
  listeners:
  - {name: a, port: 443, protocol: HTTPS, tls: {certificateRefs: [{name: all, namespace: vault}, {name: own}]}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {name: more, namespace: shop}
spec:
  parentRef: {name: gw}
  listeners: [{name: b, port: 444, protocol: HTTPS, tls: {certificateRefs: [{name: all, namespace: vault}]}}]
---
apiVersion: fleetgate.io/v1alpha1
kind: AccessPolicy
metadata: {name: login, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: ListenerSet, name: more}]
  authentication: {forward: {backendRef: {name: auth, namespace: vault, port: 80}}}
---
apiVersion: v1
kind: Service
metadata: {name: auth, namespace: vault}
spec: {ports: [{port: 80}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: ReferenceGrant
metadata: {name: all, namespace: vault}
spec:
  from:
  - {group: gateway.networking.k8s.io, kind: Gateway, namespace: shop}
  - {group: gateway.networking.k8s.io, kind: ListenerSet, namespace: shop}
  - {group: fleetgate.io, kind: AccessPolicy, namespace: shop}
  to: [{group: "", kind: Secret}, {group: "", kind: Service}]
`
