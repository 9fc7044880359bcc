package translate

import (
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// routeWithPolicy compiles an HTTPRoute with one rule beside a Service and an object p of the group fleetgate.io.
func routeWithPolicy(t *testing.T, level int, rule, kind, spec string) (out record.Route) {
	t.Helper()
	cfg := testConfig()
	cfg.Level = level
	c := New(cfg)
	c.Apply(parseObjects(t, `{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute,
  metadata: {namespace: shop, name: r}, spec: {parentRefs: [{name: g}], rules: [{`+rule+`}]}}
---
{apiVersion: v1, kind: Service, metadata: {namespace: shop, name: web}, spec: {ports: [{port: 80, protocol: TCP}]}}
---
{apiVersion: fleetgate.io/v1alpha1, kind: `+kind+`, metadata: {namespace: shop, name: p}, spec: {`+spec+`}}`))
	for k, content := range c.Records() {
		if k.Kind == record.KindRoute && record.Unmarshal(content.Payload, &out) == nil {
			return out
		}
	}
	t.Fatal("the route has no record")
	return out
}

const targetsRouteR = "targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: r}], "

func TestInvalidMatchesAreReservedUnlessTheFilterIsHarmless(t *testing.T) {
	const rule = `matches: [{path: {type: RegularExpression, value: "/a("}}], backendRefs: [{name: web, port: 80}],
  filters: [{type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: RouteFilter, name: p}}]`
	for spec, want := range map[string]bool{
		"regexRewrite: {pattern: ^/a, replacement: /b}": false,
		"directResponse: {status: 403}":                 true,
		"":                                              true, // what is left of a member that this release lacks
	} {
		for _, level := range []int{format.Policies - 1, format.Newest} {
			r := routeWithPolicy(t, level, rule, "RouteFilter", spec)
			got := slices.ContainsFunc(r.Rules, func(rule record.Rule) bool { return len(rule.Matches) > 0 })
			if got != want {
				t.Errorf("with {%s} at level %d, the match is reserved: %v, want %v", spec, level, got, want)
			}
		}
	}
}

// TestBackendsShareTheirSlots: a request passes the filters of only one backend, so a reporting policy still has room.
func TestBackendsShareTheirSlots(t *testing.T) {
	const backend = `{name: web, port: 80, filters: [{type: ExternalAuth, externalAuth: {protocol: HTTP, http: {},
  backendRef: {name: web, port: 80}}}]},`
	r := routeWithPolicy(t, format.Newest, "backendRefs: ["+strings.Repeat(backend, 4)+"]", "AccessPolicy",
		targetsRouteR+"mode: Report, addresses: {allow: [192.0.2.0/24]}")
	if before, _ := r.StepsOf(0); before == 0 || len(r.Problems) > 0 {
		t.Errorf("the policy does not run: %+v, %v", r.Policies, r.Problems)
	}
}

func TestSettingsSayWhetherTheyAreOn(t *testing.T) {
	for spec, want := range map[string]bool{"upgrades: [DERP]": true, "upgrades: []": false,
		"compression: [Gzip]": true, "compression: []": false, "errorPages: []": false} {
		for _, level := range []int{format.SettingStates - 1, format.SettingStates} {
			r := routeWithPolicy(t, level, "backendRefs: [{name: gone, port: 80}]", "TrafficPolicy", targetsRouteR+spec)
			s := r.Policies[0].Settings[0]
			if level >= format.SettingStates {
				s.Value = map[bool]string{true: "off", false: "disabled"}[want] // The text must not count.
			}
			if s.Enabled() != want || format.Needs(s) > level {
				t.Errorf("%s at level %d is stored as %+v", spec, level, s)
			}
		}
	}
}
