package policytest

import (
	"strings"
	"testing"
)

const (
	nobody   = "addresses: {allow: [192.0.2.0/24]}"
	loopback = "addresses: {allow: [127.0.0.0/8]}"
)

const twoListeners = `---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge}
spec:
  gatewayClassName: envoy
  allowedListeners: {namespaces: {from: Same}}
  listeners:
  - {name: http, port: $PORT, protocol: HTTP}
  - {name: public, port: $PORT, protocol: HTTP, hostname: public.example}
---
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {name: tenant}
spec:
  parentRef: {name: edge}
  listeners: [{name: http, port: $PORT, protocol: HTTP, hostname: tenant.example}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: tenant}
spec: {parentRefs: [{kind: ListenerSet, name: tenant}], rules: [{backendRefs: [{name: web, port: 80}]}]}
`

const namedRules = `---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: rules}
spec:
  parentRefs: [{name: edge}]
  hostnames: [rules.example]
  rules:
  - {name: health, matches: [{path: {value: /health}}], backendRefs: [{name: web, port: 80}]}
  - matches: [{path: {value: /named}}]
    filters: [{type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: AccessPolicy, name: named}}]
    backendRefs: [{name: web, port: 80}]
  - matches: [{path: {value: /cors}}]
    filters: [{type: CORS, cors: {allowOrigins: ["https://app.example"], allowMethods: [PUT]}}]
    backendRefs: [{name: web, port: 80}]
  - backendRefs: [{name: web, port: 80}]
`

// TestAccessAddsUp: no policy drops that of the object above it, and one for a section replaces its object's.
func TestAccessAddsUp(t *testing.T) {
	t.Parallel()
	r := start(t, twoListeners+namedRules+route("a")+route("public"))
	r.answers("200", "GET rules.example/")
	r.answers("500", "GET rules.example/named")

	r.apply(policy("AccessPolicy", "route", "HTTPRoute/rules", nobody) + policy("AccessPolicy", "named", "", loopback) +
		policy("AccessPolicy", "health", "HTTPRoute/rules/health", loopback))
	r.becomes("403", "GET rules.example/")
	r.answers("200", "GET rules.example/health")
	r.answers("403", "GET rules.example/named")
	r.answers("200", "GET a.example/")

	r.remove("AccessPolicy", "route")
	r.becomes("200", "GET rules.example/named")

	r.apply(policy("AccessPolicy", "edge", "Gateway/edge", "addresses: {deny: [127.0.0.1]}") +
		policy("AccessPolicy", "tenant", "ListenerSet/tenant", loopback))
	r.becomes("403", "GET a.example/")
	for _, target := range []string{"rules.example/health", "tenant.example/", "public.example/", "other.example/"} {
		r.answers("403", "GET "+target)
	}
	r.answers("200|access-control-allow-origin", "OPTIONS rules.example/cors", "origin: https://app.example",
		"access-control-request-method: PUT")
	r.answers("403", "OPTIONS a.example/", "origin: https://app.example", "access-control-request-method: PUT")

	r.apply(policy("AccessPolicy", "public", "Gateway/edge/public", loopback))
	r.becomes("200", "GET public.example/")
	r.answers("403", "GET a.example/")

	r.remove("AccessPolicy", "edge")
	r.becomes("200", "GET tenant.example/")
	r.apply(policy("AccessPolicy", "tenant", "ListenerSet/tenant", nobody))
	r.becomes("403", "GET tenant.example/")
	r.answers("200", "GET a.example/")
}

// TestOnlyTrafficPoliciesConflict: the oldest one wins, and those of the same age go by name.
func TestOnlyTrafficPoliciesConflict(t *testing.T) {
	t.Parallel()
	r := start(t, route("a")+policy("AccessPolicy", "first", "HTTPRoute/a", nobody)+
		policy("AccessPolicy", "second", "HTTPRoute/a", loopback)+policy("AccessPolicy", "typo", "HTTPRoute/b", nobody))
	r.answers("403", "GET a.example/")
	for name, want := range map[string]string{"first": "Accepted=True", "second": "Accepted=True",
		"typo": "Accepted=False TargetNotFound"} {
		if got := r.conditions("AccessPolicy", name); !strings.Contains(got, want) {
			t.Errorf("%s: want %s, got\n%s", name, want, got)
		}
	}
	r.remove("AccessPolicy", "first")
	r.becomes("200", "GET a.example/")
	r.apply(policy("TrafficPolicy", "first", "HTTPRoute/a", "maxRequestBody: 1Ki") +
		policy("TrafficPolicy", "second", "HTTPRoute/a", "maxRequestBody: 1Mi"))
	if got := r.conditions("TrafficPolicy", "second"); !strings.Contains(got, "Accepted=False Conflicted") {
		t.Errorf("the second TrafficPolicy says\n%s", got)
	}
}

// TestMostSpecificSettingWins, from the Gateway down to a rule.
func TestMostSpecificSettingWins(t *testing.T) {
	t.Parallel()
	r := start(t, twoListeners+namedRules+route("a")+route("public")+
		policy("TrafficPolicy", "edge", "Gateway/edge", "maxRequestBody: 10")+
		policy("TrafficPolicy", "public", "Gateway/edge/public", "maxRequestBody: 20")+
		policy("TrafficPolicy", "tenant", "ListenerSet/tenant", "maxRequestBody: 30")+
		policy("TrafficPolicy", "route", "HTTPRoute/rules", "maxRequestBody: 40")+
		policy("TrafficPolicy", "rule", "HTTPRoute/rules/health", "maxRequestBody: 0"))
	post := func(want, target string, size int) {
		t.Helper()
		if got := send(r.request("POST "+target, strings.Repeat("x", size))); !matches(got, want) {
			t.Errorf("%d bytes to %s: want %s, got\n%s", size, target, want, got)
		}
	}
	for host, size := range map[string]int{"a": 10, "public": 20, "tenant": 30, "rules": 40} {
		post("200", host+".example/", size)
		post("413", host+".example/", size+1)
	}
	post("200", "rules.example/health", 1000)
}
