package translate

import (
	"strings"
	"testing"
)

const defaultManifests = envoyClass + `kind: Gateway
metadata: {namespace: shop, name: gw}
spec: {gatewayClassName: envoy, defaultScope: All, listeners: [{name: http, port: {port http}, protocol: HTTP}, {name: tcp, port: {port tcp}, protocol: TCP}]}
---
kind: HTTPRoute
metadata: {namespace: shop, name: asks}
spec: {useDefaultGateways: All, rules: [{matches: [{path: {value: /asks}}], backendRefs: [{name: web, port: 80}]}, {matches: [{path: {value: /moved}}], filters: [{type: RequestRedirect, requestRedirect: {path: {type: ReplaceFullPath, replaceFullPath: /new}}}]}]}
---
kind: HTTPRoute
metadata: {namespace: shop, name: silent}
spec: {useDefaultGateways: None, rules: [{matches: [{path: {value: /silent}}], backendRefs: [{name: web, port: 80}]}]}
---
kind: TCPRoute
metadata: {namespace: shop, name: asks}
spec: {useDefaultGateways: All, rules: [{backendRefs: [{name: stream, port: 80}]}]}
---
`

// TestRealEnvoyServesRoutesOfDefaultGateways: a route without parentRefs is served by the default Gateways if it
// requests them. Its redirects lead to the port on which the request arrived.
func TestRealEnvoyServesRoutesOfDefaultGateways(t *testing.T) {
	r := run(t, defaultManifests+slicesOf("web", "TCP", echoing(t, "web", nil))+strings.TrimSuffix(slicesOf("stream",
		"TCP", backend(t, "stream")), "---\n"))
	for request, want := range map[string]string{"GET /asks": "200", "GET /silent": "404",
		"GET /moved": "302 location=http://name.example:" + r.port("http") + "/new"} {
		if got := exchange(t, "http://"+r.address("http"), request); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %q, want %q", request, got, want)
		}
	}
	if got := say(t, "tcp", r.address("tcp"), nil); got != "stream hello" {
		t.Errorf("TCP: %q", got)
	}
}

// TestARefusedDefaultGatewayLeavesOtherRoutesAlone: a redirect has a variant for each port of its parents, so a tenant
// with many ports could make it too large.
func TestARefusedDefaultGatewayLeavesOtherRoutesAlone(t *testing.T) {
	c := New(testConfig())
	c.Apply(parseObjects(t, classWithParameters+`---
{kind: Gateway, metadata: {namespace: a, name: g}, spec: {gatewayClassName: c, defaultScope: All,
  listeners: [{name: http, port: 8123, protocol: HTTP}]}}
---
{kind: HTTPRoute, metadata: {namespace: b, name: r}, spec: {useDefaultGateways: All,
  rules: [{filters: [{type: RequestRedirect, requestRedirect: {hostname: b.example}}]}]}}
`))
	for _, listed := range []string{"a", "infra", "a"} {
		c.Apply(parseObjects(t, fleetIn("infra", "class", "allowed: {namespaces: ["+listed+"]}")))
		if got := strings.Contains(render(t, c.Records(), "records"), "http/8123"); got != (listed == "a") {
			t.Errorf("with %s in the list, the redirect has a variant for the tenant's port = %t", listed, got)
		}
	}
}
