// SPDX-License-Identifier: Apache-2.0

package translate

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// routeWithDefaults returns the Envoy route of a rule, given the fields of the rule itself and of the TrafficPolicies
// of the rule, the route and the Gateway, and the fields of the EnvoyFleet.
func routeWithDefaults(t *testing.T, fields [4]string, fleet ...string) *routev3.Route {
	text := classWithParameters + fleetIn("infra", "class", fleet...) + gatewayIn("shop", "") + "---\n" +
		lateService + `
---
{kind: HTTPRoute, metadata: {namespace: shop, name: r}, spec: {parentRefs: [{name: g}],
  rules: [{name: main, ` + fields[0] + ` backendRefs: [{name: late, port: 80}]}]}}`
	for i, target := range []string{"HTTPRoute, name: r, sectionName: main", "HTTPRoute, name: r", "Gateway, name: g"} {
		text += fmt.Sprintf("\n---\n{kind: TrafficPolicy, metadata: {namespace: shop, name: p%d}, spec: {%s "+
			"targetRefs: [{group: gateway.networking.k8s.io, kind: %s}]}}", i, fields[i+1], target)
	}
	c := New(testConfig())
	c.Apply(parseObjects(t, text))
	s := assembled(c)
	for _, r := range s.Resources(s.Fleets()[0]) {
		if r.Type == resource.Route {
			return open(t, r).(*routev3.RouteConfiguration).VirtualHosts[0].Routes[0]
		}
	}
	t.Fatal("there is no route")
	return nil
}

// TestDefaultsEqualTheFieldsOfARule spreads timeouts and retries over a rule and its policies at random. Envoy must get
// what it gets for a rule that has the most specific of each itself.
func TestDefaultsEqualTheFieldsOfARule(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	for range 300 {
		var fields [4]string
		timeouts, retry := "", ""
		for i := range fields {
			a := pick(r, "", "", "", "", "", "timeouts: {request: 2s},", "timeouts: {backendRequest: 1s},",
				"timeouts: {request: 1h, backendRequest: 3s},", "timeouts: {request: 0s},")
			b := pick(r, "", "", "", "", "retry: {},", "retry: {attempts: 0},",
				"retry: {attempts: 3, codes: [503], backoff: 5ms},")
			fields[i], timeouts, retry = a+b, cmp.Or(timeouts, a), cmp.Or(retry, b)
		}
		got, want := routeWithDefaults(t, fields), routeWithDefaults(t, [4]string{timeouts + retry})
		if strings.Contains(timeouts, "0s") && !strings.Contains(fields[0], "0s") {
			want.GetRoute().IdleTimeout = nil // Only a rule's own 0s lifts the idle timeout.
		}
		if !slices.ContainsFunc(fields[:3], func(f string) bool { return strings.Contains(f, "retry") }) {
			got.GetRoute().ClusterSpecifier = want.GetRoute().ClusterSpecifier // The Gateway changes the cluster itself.
		}
		author := func(field string) int { // 0 is the rule, 1 a policy of the rule or the route, and 2 the Gateway.
			return (slices.IndexFunc(fields[:], func(f string) bool { return strings.Contains(f, field) }) + 1) / 2
		}
		if p := want.GetRoute().RetryPolicy; p.GetPerTryTimeout() != nil && author("timeouts") != author("retry") {
			p.RetryOn = strings.TrimPrefix(p.RetryOn, "reset,") // See TestDefaultsRepeatNoPOST.
			if want.GetRoute().Timeout.AsDuration() == 0 {
				want.GetRoute().Timeout = p.PerTryTimeout
			}
		}
		if got.GetRoute().GetCluster() == InvalidCluster || !proto.Equal(got, want) {
			t.Fatalf("%q: got\n%v\nwant\n%v", fields, got, want)
		}
	}
}

// TestDefaultTimeoutsOnlyExtendTheIdleTimeout: "" means that the route leaves the idle timeout to the fleet.
func TestDefaultTimeoutsOnlyExtendTheIdleTimeout(t *testing.T) {
	for _, c := range []struct{ fleet, gateway, request, want string }{
		{"24h", "", "10m", ""}, {"0s", "", "10m", ""}, {"30s", "", "2m", "2m30s"}, {"", "", "10m", "15m0s"},
		{"", "0s", "10m", "0s"}, {"30s", "24h", "10m", "24h0m0s"}, {"24h", "1m", "10m", "11m0s"},
	} {
		for place := 1; place <= 3; place++ {
			var fields [4]string
			var fleet, got string
			fields[place] = "timeouts: {request: " + c.request + "},"
			if c.gateway != "" {
				fields[3] += " streamIdleTimeout: " + c.gateway + ","
			}
			if c.fleet != "" {
				fleet = "clientTimeouts: {streamIdle: " + c.fleet + "}"
			}
			if idle := routeWithDefaults(t, fields, fleet).GetRoute().IdleTimeout; idle != nil {
				got = idle.AsDuration().String()
			}
			if got != c.want {
				t.Errorf("%q with %q: got %q, want %q", fields, fleet, got, c.want)
			}
		}
	}
}
