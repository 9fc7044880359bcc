// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
)

func TestAPlanComparesAHostnameAcrossClusters(t *testing.T) {
	const gateway = `{apiVersion: gateway.networking.k8s.io/v1, kind: GatewayClass, metadata: {name: envoy},
  spec: {controllerName: fleetgate.io/test}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway,
  metadata: {name: gw, namespace: default, annotations: {fleetgate.io/dns: "true"}},
  spec: {gatewayClassName: envoy,
    listeners: [{name: a, protocol: HTTP, port: 80}, {name: b, protocol: HTTP, port: 81}]}}
`
	route := func(name, host, path string) string {
		return fmt.Sprintf("---\n{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: %s, "+
			"namespace: default}, spec: {parentRefs: [{name: gw, port: 80}], hostnames: [%s], rules: [{matches: "+
			"[{path: {value: %s}}], backendRefs: [{name: web, port: 80}]}]}}\n", name, host, path)
	}
	common := gateway + replicatest.OneBackend + route("other", "b.example", "/")
	anyHost := route("any", "'*.example'", "/")
	for _, whole := range []bool{false, true} {
		s := newSite(t, map[string]string{"east": common, "north": common + anyHost,
			"west": common + anyHost + route("shop", "a.example", "/")})
		s.whole = whole
		s.predict = func(_ string, before, after, wildcard map[string]*hostnames.Offer) (out []string) {
			if got := slices.Collect(maps.Keys(wildcard)); !slices.Equal(got, []string{"north/default/gw"}) {
				t.Errorf("the Gateways with only the wildcard are %v", got)
			}
			for _, fleet := range slices.Sorted(maps.Keys(after)) {
				var matches []hostnames.Match
				for _, a := range after[fleet].Answers() {
					matches = append(matches, a.Match)
				}
				out = append(out, fmt.Sprint(fleet, " ", before[fleet] != nil, matches))
			}
			return out
		}
		got := s.plan(t, route("preview", "a.example", "/preview"), "", "").Clusters[0].Notes
		if want := []string{"DNS of a.example: east/default/gw false [/preview on port 80 / on port 81]",
			"DNS of a.example: west/default/gw true [/ on port 80 / on port 81]"}; !slices.Equal(got, want) {
			t.Errorf("the notes are %q", got)
		}
		s.predict = func(_ string, _, _, _ map[string]*hostnames.Offer) []string { return nil }
		guarded := newSite(t, map[string]string{"east": common, "west": common + route("shop", "a.example", "/") +
			"---\n{apiVersion: fleetgate.io/v1alpha1, kind: AccessPolicy, metadata: {name: p, namespace: default}, spec: " +
			"{addresses: {allow: [192.0.2.0/24]}, targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, " +
			"name: shop}]}}"})
		guarded.whole, guarded.predict = whole, s.predict
		if lost := guarded.plan(t, route("shop", "a.example", "/"), "", "").Clusters[0].Protection; lost.Total != 1 {
			t.Errorf("without the policy of the other cluster, the plan finds %+v", lost)
		}
		got = s.plan(t, route("a", "api.a.example", "/")+route("c", "api.c.example", "/"), "", "").Clusters[0].Notes
		if len(got) != 1 || !strings.Contains(got[0], "keeps *.example from answering for c.example") {
			t.Errorf("the notes about deeper names are %q", got)
		}
		s.predict = func(_ string, before, after, _ map[string]*hostnames.Offer) []string {
			return []string{fmt.Sprint(len(before), " to ", len(after))}
		}
		got = s.plan(t, strings.Replace(gateway, `"true"`, `"false"`, 1), "", "").Clusters[0].Notes
		if !slices.Equal(got, []string{"DNS of b.example: 3 to 2"}) {
			t.Errorf("the notes about the annotation are %q", got)
		}
	}
}
