package upgradecheck

import (
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

func TestProtectedRoutesThatFallBackAreNamed(t *testing.T) {
	manifests := func(rule string) string {
		return replicatest.GatewayWith("80") + route("open", rule) + route("limited", rule) + route("current", rule) + `
---
apiVersion: fleetgate.io/v1alpha1
kind: AccessPolicy
metadata: {name: limit}
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: limited}
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: current}
  rateLimits: [{requests: 1, per: Day}]
` + replicatest.OneBackend
	}
	const web = "backendRefs: [{name: web, port: 80}]"
	g := compiled(t, format.GlobalPolicies-1, true, manifests(web), "eu")
	edited := compiled(t, format.GlobalPolicies-1, true, manifests(web+", timeouts: {request: 1s}"), "eu")
	for _, name := range []string{"open", "limited"} {
		k := record.Key{Cluster: "eu", Namespace: "default", Kind: record.KindRoute, Name: "HTTPRoute/" + name}
		prev, cur := g.records[k].Cur, edited.records[k].Cur
		g.records[k].Cur, g.records[k].Prev = cur, &prev
		g.assembled.Apply([]assemble.Change{{Key: k, Cur: &assemble.Content{Content: cur, Index: 2},
			Prev: &assemble.Content{Content: prev, Index: 1},
			Pins: []assemble.Pin{{Fleet: "eu/default/gw", Form: cur.Hash, Reason: "rejected"}}}})
	}
	if got := names(g.find(t, "last good version")); !slices.Equal(got, []string{"eu/limited"}) {
		t.Errorf("named %q", got)
	}
}
