package translate

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The objects of these tests. The route r uses a Service of another namespace, and the route other waits for one.
const (
	routesOfShop = `{kind: HTTPRoute, metadata: {namespace: shop, name: other}, spec: {parentRefs: [{name: g}],
  rules: [{backendRefs: [{name: late, port: 80}]}]}}
---
{kind: Service, metadata: {namespace: pay, name: s}, spec: {ports: [{port: 80}]}}`
	routeToPay = `{kind: HTTPRoute, metadata: {namespace: shop, name: r}, spec: {parentRefs: [{name: g}],
  rules: [{backendRefs: [{namespace: pay, name: s, port: 80}]}]}}`
	grantOfPay = `{kind: ReferenceGrant, metadata: {namespace: pay, name: g}, spec: {to: [{group: "", kind: Service}],
  from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: shop}]}}`
	lateService = `{kind: Service, metadata: {namespace: shop, name: late}, spec: {ports: [{port: 80}]}}`
	targetsR    = "targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: r}]"
)

func policyOfR(kind, fields string) string {
	return fmt.Sprintf("{kind: %s, metadata: {namespace: shop, name: p}, spec: {%s, %s}}", kind, targetsR, fields)
}

func standIn(kind, name, spec string) string {
	return fmt.Sprintf("{kind: %s, metadata: {namespace: shop, name: %s, annotations: {%s: too large}}, spec: {%s}}",
		kind, name, event.AnnotationUnreadable, spec)
}

// whenUnreadable calls check with a compiler that has seen an object before its stand-in, and with one that starts
// after that. Both also have the other objects.
func whenUnreadable(t *testing.T, others []string, object, standIn string,
	check func(t *testing.T, c *Compiler, before map[record.Key]Put)) {
	cfg, rest := testConfig(), strings.Join(others, "\n---\n")
	cfg.KeepSpecs = true
	running := New(cfg)
	running.Apply(parseObjects(t, strings.TrimSuffix(rest+"\n---\n"+object, "\n---\n")))
	before := running.Records()
	cfg.Committed = func(k record.Key) []byte { return before[k].Payload }
	running.cfg.Committed = cfg.Committed
	restarted := New(cfg)
	packed := parseObjects(t, standIn)[0]
	packed.Object, packed.Packed = nil, packed.Pack()
	running.Apply([]event.Event{packed})
	restarted.Apply(append(parseObjects(t, rest), packed))
	t.Run("running", func(t *testing.T) { check(t, running, before) })
	t.Run("restarted", func(t *testing.T) { check(t, restarted, before) })
}

func keyInShop(kind record.Kind, name string) record.Key {
	return record.Key{Cluster: "c1", Namespace: "shop", Kind: kind, Name: name}
}

// checkFollowsOthers checks that the route r is as before, and that both routes follow the changes of other objects.
func checkFollowsOthers(t *testing.T, c *Compiler, before map[record.Key]Put) {
	r, other := keyInShop(record.KindRoute, "HTTPRoute/r"), keyInShop(record.KindRoute, "HTTPRoute/other")
	if now := c.Records()[r]; !record.Equal(now.Payload, before[r].Payload) || len(now.Refs) == 0 {
		t.Errorf("the route has changed to %+v", now)
	}
	c.Apply(parseObjects(t, lateService))
	if len(c.Records()[other].Refs) == 0 {
		t.Error("another route of the namespace does not get its Service")
	}
	c.Apply([]event.Event{{Kind: "ReferenceGrant", Namespace: "pay", Name: "g"}})
	if len(c.Records()[r].Refs) > 0 {
		t.Error("the route keeps a backend whose grant was withdrawn")
	}
}

func TestUnreadableRouteKeepsItsLastVersion(t *testing.T) {
	whenUnreadable(t, []string{routesOfShop, grantOfPay}, routeToPay, standIn("HTTPRoute", "r", ""), checkFollowsOthers)
}

func TestUnreadablePolicyHoldsOnlyItsTargets(t *testing.T) {
	whenUnreadable(t, []string{routesOfShop, routeToPay, grantOfPay}, policyOfR(kindTrafficPolicy, "maxRequestBody: 1"),
		standIn(kindTrafficPolicy, "p", targetsR), func(t *testing.T, c *Compiler, before map[record.Key]Put) {
			checkFollowsOthers(t, c, before)
			var p record.Policy
			err := record.Unmarshal(c.Records()[keyInShop(record.KindPolicy, "TrafficPolicy/p")].Payload, &p)
			if err != nil || len(p.Problems) == 0 || !strings.Contains(p.Problems[0].Message, "too large") {
				t.Errorf("the policy has the problems %+v: %v", p.Problems, err)
			}
		})
}

func TestUnreadableAccessPolicyClosesItsTargets(t *testing.T) {
	for name, earlier := range map[string]string{"new": "", "edited": policyOfR(kindAccess, "public: true")} {
		t.Run(name, func(t *testing.T) {
			whenUnreadable(t, []string{routesOfShop, routeToPay, grantOfPay}, earlier,
				standIn(kindAccess, "p", targetsR), func(t *testing.T, c *Compiler, _ map[record.Key]Put) {
					r := routeOf(t, c.Records()[keyInShop(record.KindRoute, "HTTPRoute/r")])
					if m := r.Rules[0].Matches[0]; len(m.Backends) > 0 || !strings.Contains(fmt.Sprint(r.Problems),
						"too large") {
						t.Errorf("the route forwards to %v, with the problems %v", m.Backends, r.Problems)
					}
				})
		})
	}
}

func TestUnreadableGatewayStaysUntilItIsDeleted(t *testing.T) {
	const class = `{kind: GatewayClass, metadata: {name: c},
  spec: {controllerName: fleetgate.io/gatewayclass-controller}}`
	const gateway = `{kind: Gateway, metadata: {namespace: shop, name: g}, spec: {gatewayClassName: c}}`
	k := keyInShop(record.KindGateway, "g")
	whenUnreadable(t, []string{class}, gateway, standIn("Gateway", "g", ""),
		func(t *testing.T, c *Compiler, before map[record.Key]Put) {
			if d := differences(swept(c, before), before); d != "" || before[k].Payload == nil {
				t.Errorf("the stand-in changed %s", d)
			}
			out := c.Apply([]event.Event{{Kind: "Gateway", Namespace: "shop", Name: "g"}})
			if swept(c, before)[k].Payload != nil || len(out.Deletes) == 0 && !out.UnknownChanged {
				t.Error("the record stays")
			}
		})
}

// TestUnreadableTrafficPolicyOutlastsARestart, also for a route that is edited afterwards.
func TestUnreadableTrafficPolicyOutlastsARestart(t *testing.T) {
	whenUnreadable(t, []string{routesOfShop, routeToPay, grantOfPay}, policyOfR(kindTrafficPolicy, "maxRequestBody: 1"),
		standIn(kindTrafficPolicy, "p", targetsR), func(t *testing.T, c *Compiler, _ map[record.Key]Put) {
			c.Apply(parseObjects(t, strings.Replace(routeToPay, "name: r}", "name: r, generation: 7}", 1)))
			r := routeOf(t, c.Records()[keyInShop(record.KindRoute, "HTTPRoute/r")])
			if r.Object.Generation != 7 || !strings.Contains(fmt.Sprint(r.Policies), "maxRequestBody") {
				t.Errorf("%+v has the policies %v", r.Object, r.Policies)
			}
		})
}

func TestUnreadableEnvoyFleetLeavesItsParameters(t *testing.T) {
	const class = `{kind: GatewayClass, metadata: {name: c},
  spec: {controllerName: fleetgate.io/gatewayclass-controller}}`
	const gateway = `{kind: Gateway, metadata: {namespace: shop, name: g}, spec: {gatewayClassName: c,
  infrastructure: {parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: f}},
  listeners: [{name: http, protocol: HTTP, port: 80}]}}`
	const fleet = `{kind: EnvoyFleet, metadata: {namespace: shop, name: f}, spec: {proxyProtocol: {}}}`
	whenUnreadable(t, []string{class, gateway}, fleet, standIn("EnvoyFleet", "f", ""),
		func(t *testing.T, c *Compiler, _ map[record.Key]Put) {
			c.Apply(parseObjects(t, strings.Replace(gateway, "name: g}", "name: g, generation: 7}", 1)))
			var g record.Gateway
			err := record.Unmarshal(c.Records()[keyInShop(record.KindGateway, "g")].Payload, &g)
			if err != nil || g.Object.Generation != 7 || value(value(g.Infrastructure).Edge).ProxyProtocol == "" {
				t.Errorf("the edited Gateway is %+v with %+v: %v", g.Object, g.Infrastructure, err)
			}
		})
}

// TestHiddenMatchOfALimitStays until the policy has another generation.
func TestHiddenMatchOfALimitStays(t *testing.T) {
	version := func(generation int, match string) []event.Event {
		return parseObjects(t, fmt.Sprintf("{kind: AccessPolicy, metadata: {namespace: shop, name: p, uid: u, "+
			"generation: %d}, spec: {%s, rateLimits: [{requests: 1, per: Day%s}]}}", generation, targetsR, match))
	}
	cfg := testConfig()
	cfg.KeepSpecs, cfg.SlicesFollow = true, true
	running := New(cfg)
	running.Apply(append(parseObjects(t, routeToPay), version(1, ", match: {methods: [PUT]}")...))
	before := running.Records()
	cfg.Committed = func(k record.Key) []byte { return before[k].Payload }
	for name, c := range map[string]*Compiler{"running": running, "restarted": New(cfg)} {
		for generation := 1; generation <= 2; generation++ {
			c.Apply(append(parseObjects(t, routeToPay), version(generation, "")...))
			r := routeOf(t, c.Records()[keyInShop(record.KindRoute, "HTTPRoute/r")])
			if matches := r.Policies[0].Guard.Limits != nil; matches != (generation == 1) {
				t.Errorf("%s, generation %d: the limit is %v", name, generation, r.Policies[0].Settings)
			}
		}
	}
}
