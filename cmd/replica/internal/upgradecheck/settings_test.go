package upgradecheck

import (
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate/format"
)

func TestObjectsWhoseSettingsChangeAreNamed(t *testing.T) {
	policy := func(kind, target, spec string) string {
		return "\n---\napiVersion: fleetgate.io/v1alpha1\nkind: " + kind + "\nmetadata: {name: p}\nspec: " +
			"{targetRefs: [{" + target + "}], " + spec + "}\n"
	}
	const (
		web     = "backendRefs: [{name: web, port: 80}]"
		ofRoute = "group: gateway.networking.k8s.io, kind: HTTPRoute, name: r"
		service = `group: "", kind: Service, name: web`
		cors    = "{type: CORS, cors: {allowOrigins: ['*']}}"
		hash    = "loadBalancing: {type: ConsistentHash, by: {type: Address}}"
	)
	tuned := func(spec string) string { return route("r", web) + policy("TrafficPolicy", ofRoute, spec) }
	checked := func(kind string) string {
		return object("TLSRoute", "r", "parentRefs: [{name: gw}], hostnames: [a.example], rules: [{"+web+"}]") +
			policy("TrafficPolicy", service, "healthCheck: {type: "+kind+"}")
	}
	canary := "\n---\napiVersion: v1\nkind: Service\nmetadata: {name: canary}\nspec: {ports: [{port: 80}]}\n" +
		route("r", "backendRefs: [{name: web, port: 80}, {name: canary, port: 80}]")
	for word, c := range map[string]struct{ affected, other string }{
		"Zstd":          {tuned("compression: [Gzip]"), tuned("compression: []")},
		"no error page": {tuned("errorPages: [{codes: [404], body: a}]"), tuned("compression: [Gzip]")},
		"asked again":   {route("r", web+", filters: "+auth("protocol: GRPC, grpc: {}")), route("r", web)},
		"several lines, the": {route("r", web) + policy("AccessPolicy", ofRoute,
			"authentication: {forward: {backendRef: {name: web, port: 80}}}"), route("r", web)},
		"divide the keys": {canary + policy("TrafficPolicy", ofRoute, hash), tuned(hash)},
		"use TLS":         {checked("HTTP"), checked("TCP")},
		"CORS applies": {route("r", "filters: ["+cors+", {type: RequestRedirect, requestRedirect: {scheme: https}}]"),
			route("r", web+", filters: ["+cors+"]")},
	} {
		for manifests, want := range map[string][]string{c.affected: {"a/r"}, c.other: nil} {
			g := compiled(t, format.Proven, true, replicatest.GatewayWith("80")+replicatest.OneBackend+manifests, "a")
			if got := names(g.find(t, word)); !slices.Equal(got, want) {
				t.Errorf("%s: named %q, want %q, of%s", word, got, want, manifests)
			}
		}
	}
}

func TestGatewaysThatDrainAreNamed(t *testing.T) {
	g := compiled(t, format.IgnoredUpgrades-1, true, replicatest.GatewayWith("80")+
		object("Gateway", "tcp", "gatewayClassName: envoy, listeners: [{name: l, protocol: TCP, port: 81}]")+
		object("Gateway", "kept", "gatewayClassName: envoy, listeners: [{name: l, protocol: HTTP, port: 81}]")+`
---
apiVersion: fleetgate.io/v1alpha1
kind: TrafficPolicy
metadata: {name: p}
spec: {targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: kept}], upgrades: [DERP]}
`, "a")
	if got := names(g.find(t, "SPDY")); !slices.Equal(got, []string{"a/gw"}) {
		t.Errorf("named %q", got)
	}
}

func TestListenersOfConnectionsAreNamed(t *testing.T) {
	manifests := replicatest.GatewayWith("80") +
		object("Gateway", "db", "gatewayClassName: envoy, listeners: [{name: l, protocol: TCP, port: 5432}]") +
		object("ListenerSet", "dns", "parentRef: {name: gw}, listeners: [{name: l, protocol: UDP, port: 53}]")
	got := names(compiled(t, format.UnsentRetries-1, true, manifests, "a").find(t, "datagrams"))
	if want := []string{"a/db", "a/dns"}; !slices.Equal(got, want) {
		t.Errorf("named %q, want %q", got, want)
	}
}

func TestRoutesThatVerifyWildcardsAreNamed(t *testing.T) {
	manifests := replicatest.GatewayWith("80")
	for name, host := range map[string]string{"wide": "*.example.com", "exact": "a.example.com"} {
		manifests += "\n---\n{apiVersion: v1, kind: Service, metadata: {name: " + name + "}, spec: {ports: [{port: 80}]}}" +
			"\n---\n{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4, metadata: {name: " + name +
			", labels: {kubernetes.io/service-name: " + name + "}}}\n" +
			object("HTTPRoute", name, "parentRefs: [{name: gw}], rules: [{backendRefs: [{name: "+name+", port: 80}]}]") +
			object("BackendTLSPolicy", name, "targetRefs: [{group: '', kind: Service, name: "+name+"}], validation: {"+
				"hostname: a.example, wellKnownCACertificates: System, subjectAltNames: [{type: Hostname, hostname: '"+
				host+"'}]}")
	}
	got := names(compiled(t, format.EverydayTraffic-1, true, manifests, "a").find(t, "subjectAltNames"))
	if !slices.Equal(got, []string{"a/wide"}) {
		t.Errorf("named %q", got)
	}
}
