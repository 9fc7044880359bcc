package translate

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

const kindsOfBackends = `
kind: GatewayClass
metadata: {name: envoy}
spec: {controllerName: fleetgate.io/gatewayclass-controller}
---
kind: Gateway
metadata: {namespace: shop, name: gw}
spec:
  gatewayClassName: envoy
  listeners: [{name: http, port: 80, protocol: HTTP}, {name: dns, port: 53, protocol: UDP}]
---
kind: Service
metadata: {namespace: shop, name: web}
spec: {ports: [{name: http, port: 80}, {name: dns, port: 53, protocol: UDP}]}
---
kind: XBackend
metadata: {namespace: shop, name: far}
spec: {type: ExternalHostname, port: {number: 80}, externalHostname: {hostname: far.example}}
---
kind: UDPRoute
metadata: {namespace: shop, name: dns}
spec: {parentRefs: [{name: gw}], rules: [{backendRefs: [{name: web, port: 53}]}]}
---
kind: HTTPRoute
metadata: {namespace: shop, name: r}
spec:
  parentRefs: [{name: gw}]
  rules:
  - filters: [{type: RequestMirror, requestMirror: {backendRef: {name: web, port: 80}}}]
    backendRefs: [{group: gateway.networking.x-k8s.io, kind: XBackend, name: far}]
  - matches: [{path: {value: /import}}]
    backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: web, port: 80}]
`

const policiesForBackends = `---
kind: TrafficPolicy
metadata: {namespace: shop, name: route}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: r}]
  connectTimeout: 1s
  healthCheck: {type: HTTP}
---
kind: TrafficPolicy
metadata: {namespace: shop, name: own}
spec:
  targetRefs: [{group: "", kind: Service, name: web}, {group: gateway.networking.x-k8s.io, kind: XBackend, name: far}]
  connectTimeout: 2s
  proxyProtocol: V2
  outlierDetection: {ejectionTime: 1ms}
`

// TestSettingsOfEachKindOfBackend, with a field that no schema has refused.
func TestSettingsOfEachKindOfBackend(t *testing.T) {
	c := New(testConfig())
	c.Apply(parseObjects(t, kindsOfBackends+policiesForBackends))
	got := map[string]string{}
	for k, put := range c.Records() {
		var b record.Backend
		if k.Kind != record.KindBackend || record.Unmarshal(put.Payload, &b) != nil {
			continue
		}
		for _, p := range b.Policies {
			for _, s := range p.Settings {
				got[k.Name] += fmt.Sprintf("%s.%s ", p.Policy.Name, s.Field)
			}
		}
	}
	want := map[string]string{
		"web/80/own-retry-mirror": "own.proxyProtocol ",
		"XBackend:far/0/auto":     "own.connectTimeout own.proxyProtocol ",
		"XBackend:far/0/shop:route/auto": "route.connectTimeout route.healthCheck " +
			"own.connectTimeout own.proxyProtocol ",
		"ServiceImport:web/80/shop:route/own-retry": "route.connectTimeout ",
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("settings by backend (-want +got):\n%s", d)
	}
	if clusters := renderSection(t, "upstream", c); !strings.Contains(clusters, " host: far.example\n") {
		t.Errorf("the check of the XBackend does not name its host:\n%s", clusters)
	}
	if policies := renderSection(t, "policy", c); !strings.Contains(policies, "outlierDetection: ejectionTime") {
		t.Errorf("no problem names the field:\n%s", policies)
	}
}

// TestEarlierLevelsHaveNoBackendSettings: older replicas would ignore them, and would not know the variants.
func TestEarlierLevelsHaveNoBackendSettings(t *testing.T) {
	const slice = `---
kind: EndpointSlice
metadata: {namespace: shop, name: web, labels: {kubernetes.io/service-name: web}}
addressType: IPv4
ports: [{name: http, port: 8080}]
endpoints: [{addresses: [10.0.0.1], hints: %s}]
`
	compiled := func(level int, more string) (out string) {
		config := testConfig()
		config.Level = level
		c := New(config)
		c.Apply(parseObjects(t, kindsOfBackends+more))
		for _, kind := range []string{"route", "backend", "endpoints"} {
			out += renderSection(t, kind, c)
		}
		return out
	}
	plain := fmt.Sprintf(slice, "null")
	for _, more := range []string{plain + policiesForBackends, fmt.Sprintf(slice, "{forZones: [{name: a}]}")} {
		if d := cmp.Diff(compiled(format.Policies-1, plain), compiled(format.Policies-1, more)); d != "" {
			t.Errorf("below the level (-want +got):\n%s", d)
		}
		if compiled(format.Policies, plain) == compiled(format.Policies, more) {
			t.Errorf("no effect at the level:\n%s", more)
		}
	}
}
