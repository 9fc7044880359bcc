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
