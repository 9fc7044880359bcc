package upgradecheck

import (
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate/format"
)

func TestRoutesThatMayOverflowAreNamed(t *testing.T) {
	manifests := replicatest.GatewayWith("80") + replicatest.OneBackend +
		route("imports", "backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: web, port: 80}]")
	for level, want := range map[int][]string{format.Overflowing - 1: {"eu/imports"}, format.Overflowing: nil} {
		got := names(compiled(t, level, true, manifests, "eu").find(t, "imported Service"))
		if !slices.Equal(got, want) {
			t.Errorf("at level %d: %v, want %v", level, got, want)
		}
	}
}

func TestSeveralEastWestGatewaysAreNamed(t *testing.T) {
	gateway := func(name string) string {
		return object("Gateway", name+", namespace: fleetgate-system",
			"gatewayClassName: envoy, listeners: [{name: services, protocol: fleetgate.io/EastWest, port: 15443}]")
	}
	one := replicatest.GatewayWith("80") + gateway("old")
	for manifests, want := range map[string][]string{one: nil,
		one + gateway("new"): {"eu/new", "eu/old", "us/new", "us/old"}} {
		got := names(compiled(t, format.SeveralEntrances-1, true, manifests, "eu", "us").find(t, "every east-west"))
		if !slices.Equal(got, want) {
			t.Errorf("named %v, want %v", got, want)
		}
	}
}

func TestRoutesThatImportWebSocketsAreNamed(t *testing.T) {
	const to = "backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: chat, port: "
	manifests := replicatest.GatewayWith("80") + route("sockets", to+"80}]") + route("pages", to+"81}]") + `
---
apiVersion: v1
kind: Service
metadata: {name: chat}
spec: {ports: [{name: a, port: 80, appProtocol: kubernetes.io/ws}, {name: b, port: 81}]}
---
{apiVersion: multicluster.x-k8s.io/v1beta1, kind: ServiceExport, metadata: {name: chat}}
`
	for level, want := range map[int][]string{format.ProbedWebSockets - 1: {"eu/sockets"},
		format.ProbedWebSockets: nil} {
		got := names(compiled(t, level, true, manifests, "eu").find(t, "declares WebSockets"))
		if !slices.Equal(got, want) {
			t.Errorf("at level %d: %v, want %v", level, got, want)
		}
	}
}
