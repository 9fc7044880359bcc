// SPDX-License-Identifier: Apache-2.0

package survey

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// tenant returns a namespace with a ListenerSet of the Gateway shared, and the route web with its Service.
func tenant(name string) string {
	listeners := object(v1, "ListenerSet", "tenant", "parentRef: {name: shared, namespace: infra}, "+
		"listeners: [{name: http, protocol: HTTP, port: 80, hostname: "+name+".example}]")
	return strings.NewReplacer("namespace: default", "namespace: "+name,
		"{name: gw}", "{kind: ListenerSet, name: tenant}").Replace(listeners + web)
}

// BenchmarkGraph measures what a replica does for each query of a graph or of its rates, apart from building the view.
func BenchmarkGraph(b *testing.B) {
	for _, tenants := range []int{100, 10_000} {
		manifests := []string{strings.Replace(object(v1, "Gateway", "shared", "gatewayClassName: envoy, "+
			"allowedListeners: {namespaces: {from: All}}, listeners: [{name: http, protocol: HTTP, port: 80}]"),
			"default", "infra", 1)}
		for i := range tenants {
			manifests = append(manifests, tenant(fmt.Sprint("tenant-", i)))
		}
		w := newWorld(b)
		w.put("a", manifests...)
		w.expect("with healthy tenants")
		v, _ := w.view(b.Context(), api.Query{Namespace: "infra"})
		v.Routes = []api.Route{{Cluster: "a", Kind: "HTTPRoute", Namespace: "tenant-1", Name: "web"}}
		w.View = func(context.Context, api.Query) (api.View, error) { return v, nil }
		for _, q := range []api.GraphQuery{{Cluster: "a", Kind: "HTTPRoute", Namespace: "tenant-1", Name: "web"},
			{Cluster: "a", Kind: "Gateway", Namespace: "infra", Name: "shared"}} {
			b.Run(fmt.Sprint(q.Kind, "/", tenants), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					if g, err := w.Graph(b.Context(), q); err != nil || len(g.Gateways) != 1 || len(g.Backends) == 0 {
						b.Fatal(g, err)
					}
				}
			})
		}
	}
}
