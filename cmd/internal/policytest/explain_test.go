package policytest

import (
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// explained returns the explanation of a request as rig.request takes it. from is "" if the address is unknown.
func (r *rig) explained(from, line string, headers ...string) explain.Answer {
	r.t.Helper()
	method, target, _ := strings.Cut(line, " ")
	host, path, _ := strings.Cut(target, "/")
	probe := explain.Probe{Method: method, Header: headers,
		URL: &url.URL{Scheme: "http", Host: fmt.Sprint(host, ":", r.port), Path: "/" + path}}
	if plain, err := url.PathUnescape(probe.URL.Path); err == nil {
		probe.URL.RawPath, probe.URL.Path = probe.URL.Path, plain
	}
	probe.From, _ = netip.ParseAddr(from)
	a, err := explain.Gateway(r.state, record.Key{Cluster: r.cluster, Namespace: "shop", Kind: record.KindGateway,
		Name: "edge"}, probe)
	r.must(err)
	return a
}

// explainsAsEnvoy checks that Envoy and the explanation agree on a status, which depends on nothing else.
func (r *rig) explainsAsEnvoy(want int, line string, headers ...string) {
	r.t.Helper()
	r.becomes(fmt.Sprint(want), line, headers...)
	a := r.explained("127.0.0.1", line, headers...)
	got := a.Outcomes[0].Status
	if a.Outcomes[0].Action == explain.Forward {
		got = 200
	}
	if got != want || len(a.Requires) > 0 {
		r.t.Errorf("%s %q: Envoy answers %d, but the explanation is: %s", line, headers, want, a)
	}
}

func shownPolicies(a explain.Answer) (out []string) {
	for _, p := range a.Policies {
		text := p.Name + " on " + p.Target
		for _, s := range p.Settings {
			text += fmt.Sprintf(": %s=%s", s.Field, s.Value)
			if by := s.OverriddenBy + p.ReplacedBy; by != "" {
				text += " < " + by
			}
		}
		out = append(out, text)
	}
	return out
}

func TestExplainPolicies(t *testing.T) {
	t.Parallel()
	r := start(t, twoListeners+namedRules+route("a")+route("public")+
		policy("AccessPolicy", "edge", "Gateway/edge", loopback)+
		policy("AccessPolicy", "public", "Gateway/edge/public", nobody)+
		policy("AccessPolicy", "tenant", "ListenerSet/tenant", "addresses: {deny: [127.0.0.1]}")+
		policy("AccessPolicy", "route", "HTTPRoute/rules", nobody)+
		policy("AccessPolicy", "health", "HTTPRoute/rules/health", loopback)+
		policy("AccessPolicy", "named", "", loopback)+
		policy("TrafficPolicy", "small", "Gateway/edge", "maxRequestBody: 10")+
		policy("TrafficPolicy", "large", "HTTPRoute/rules/health", "maxRequestBody: 1Ki"))
	for target, want := range map[string]int{"a.example/": 200, "public.example/": 403, "tenant.example/": 403,
		"rules.example/": 403, "rules.example/health": 200, "rules.example/named": 403, "other.example/": 404} {
		r.explainsAsEnvoy(want, "GET "+target)
	}
	r.explainsAsEnvoy(200, "OPTIONS rules.example/cors", "origin: https://app.example",
		"access-control-request-method: PUT")
	r.explainsAsEnvoy(403, "GET public.example/", "x-forwarded-for: 192.0.2.1")

	const edge = "edge on Gateway shop/edge: addresses.allow=127.0.0.0/8"
	const small = "small on Gateway shop/edge: maxRequestBody=10"
	const whole = "route on HTTPRoute shop/rules: addresses.allow=192.0.2.0/24"
	for target, want := range map[string][]string{
		"rules.example/health": {edge, small + " < TrafficPolicy shop/large", whole + " < AccessPolicy shop/health",
			"health on HTTPRoute shop/rules, rule health: addresses.allow=127.0.0.0/8",
			"large on HTTPRoute shop/rules, rule health: maxRequestBody=1Ki"},
		"rules.example/named": {edge, small, whole,
			"named on HTTPRoute shop/rules, rule 1 (ExtensionRef): addresses.allow=127.0.0.0/8"},
		"public.example/": {edge + " < AccessPolicy shop/public", small,
			"public on Gateway shop/edge, listener public: addresses.allow=192.0.2.0/24"},
		"tenant.example/": {edge, small, "tenant on ListenerSet shop/tenant: addresses.deny=127.0.0.1"},
	} {
		a := r.explained("", "GET "+target)
		if got := shownPolicies(a); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", target, got, want)
		}
		if !slices.Equal(a.Requires, []explain.Requirement{explain.AllowedAddress}) {
			t.Errorf("%s from an unknown address: %s", target, a)
		}
	}
	for target, want := range map[string]int{"a.example/": 413, "rules.example/health": 0} {
		if a := r.explained("127.0.0.1", "POST "+target, "content-length: 11"); a.Outcomes[0].Status != want {
			t.Errorf("11 bytes to %s: %s", target, a)
		}
	}

	r.apply(`---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: a}
spec:
  parentRefs: [{name: edge}]
  hostnames: [a.example]
  rules:
  - filters: [{type: ExternalAuth, externalAuth: {protocol: HTTP, http: {}, backendRef: {name: web, port: 80}}}]
    backendRefs: [{name: web, port: 80}]
` + policy("AccessPolicy", "a", "HTTPRoute/a", loopback))
	if a := r.explained("127.0.0.1", "GET a.example/"); !slices.Equal(a.Requires,
		[]explain.Requirement{explain.Authorization}) {
		t.Errorf("ExternalAuth behind a policy: %s", a)
	}
}

// TestExplainTakesTheAddressThatEnvoyTakes, behind load balancers.
func TestExplainTakesTheAddressThatEnvoyTakes(t *testing.T) {
	t.Parallel()
	fleet := func(trusted string) string {
		return "---\napiVersion: fleetgate.io/v1alpha1\nkind: EnvoyFleet\nmetadata: {name: edge}\nspec: {" +
			"clientIPDetection: {xForwardedFor: {" + trusted + "}}}\n"
	}
	for _, trusted := range []string{"numTrustedHops: 2", "trustedCIDRs: [127.0.0.0/8, 10.0.0.0/8]"} {
		r := start(t, fleet(trusted)+`---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge}
spec:
  gatewayClassName: envoy
  infrastructure: {parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: edge}}
  listeners: [{name: http, port: $PORT, protocol: HTTP}]
`+route("a")+policy("AccessPolicy", "a", "HTTPRoute/a", nobody))
		r.explainsAsEnvoy(200, "GET a.example/", "x-forwarded-for: 198.51.100.1, 192.0.2.1, 10.0.0.1")
		r.explainsAsEnvoy(403, "GET a.example/", "x-forwarded-for: 192.0.2.1, 198.51.100.1, 10.0.0.1")
		r.explainsAsEnvoy(403, "GET a.example/")
	}
}

const passwordsAndLimits = `---
apiVersion: v1
kind: Secret
metadata: {name: staff}
stringData: {auth: "ann:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g="}
---
apiVersion: fleetgate.io/v1alpha1
kind: AccessPolicy
metadata: {name: staff}
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: a}
  - {group: gateway.networking.k8s.io, kind: Gateway, name: edge}
  authentication: {basic: {secretRef: {name: staff}}}
  rateLimits: [{requests: 20, per: Second, by: {type: Address}}]
`

func TestExplainNamesWhatItCannotCheck(t *testing.T) {
	r := compiledOnly(t, "c1", route("a")+passwordsAndLimits).assembled()
	a := r.explained("127.0.0.1", "GET a.example/")
	slices.Sort(a.Requires)
	if want := []explain.Requirement{explain.Credentials, explain.WithinLimits}; !slices.Equal(a.Requires, want) ||
		len(a.Policies) != 2 || strings.Contains(fmt.Sprint(a.Policies), "W6ph") {
		t.Errorf("%s: %+v", a, a.Policies)
	}
}

func TestExplainShowsAFixedResponse(t *testing.T) {
	r := compiledOnly(t, "c1", `---
apiVersion: fleetgate.io/v1alpha1
kind: RouteFilter
metadata: {name: closed}
spec: {directResponse: {status: 503, body: back soon}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: a}
spec:
  parentRefs: [{name: edge}]
  rules: [{filters: [{type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: RouteFilter, name: closed}}]}]
`).assembled()
	a := r.explained("", "GET a.example/")
	if !strings.HasPrefix(a.String(), `answers 503 with "back soon": RouteFilter closed`) ||
		!slices.Equal(shownPolicies(a), []string{"closed on HTTPRoute shop/a, rule 0 (ExtensionRef): directResponse=503"}) {
		t.Errorf("%s: %q", a, shownPolicies(a))
	}
}

func TestExplainAddressesOfStreams(t *testing.T) {
	r := compiledOnly(t, "c1", streamGateway(5432, 443)+streamRoute("TCPRoute", "db", "", "web")+
		policy("AccessPolicy", "edge", "Gateway/edge", loopback)+
		policy("AccessPolicy", "db", "TCPRoute/db", "addresses: {deny: [127.0.0.3]}")).assembled()
	const forwards = "forwards to Service shop/web:80 (1 endpoint)"
	for from, want := range map[string]string{"127.0.0.2": forwards,
		"":          forwards + "; only if the client's address is allowed (--from sets it)",
		"127.0.0.3": "no connection: AccessPolicy shop/db does not allow the address 127.0.0.3",
		"10.0.0.1":  "no connection: AccessPolicy shop/edge does not allow the address 10.0.0.1"} {
		probe := explain.Probe{URL: &url.URL{Scheme: "tcp", Host: "db.example:5432"}}
		probe.From, _ = netip.ParseAddr(from)
		a, err := explain.Gateway(r.state, record.Key{Cluster: "c1", Namespace: "shop", Kind: record.KindGateway,
			Name: "edge"}, probe)
		if err != nil || a.String() != want {
			t.Errorf("from %q: %s (%v)", from, a, err)
		}
	}
}

// TestExplainKnowsWhatALimitCounts: only a request that Envoy limits depends on a limit.
func TestExplainKnowsWhatALimitCounts(t *testing.T) {
	t.Parallel()
	r := start(t, protected("a", "rateLimits: [{requests: 1, per: Day, match: {paths: [{prefix: /login}], "+
		"methods: [POST]}}, {requests: 1, per: Day, match: {addresses: [192.0.2.1]}}]"))
	r.answers("200", "POST a.example/login")
	r.explainsAsEnvoy(200, "GET a.example/login")
	r.explainsAsEnvoy(200, "POST a.example/other")
	r.answers("429", "POST a.example/LOGIN/x")
	for from, line := range map[string]string{"127.0.0.1": "POST a.example/LOGIN/x", "": "GET a.example/"} {
		if a := r.explained(from, line); !slices.Equal(a.Requires, []explain.Requirement{explain.WithinLimits}) {
			t.Errorf("%s from %q: %s", line, from, a)
		}
	}
}

// TestExplainKnowsWhatIsReported: it notes a request if Envoy counts it as one that the policy would refuse.
func TestExplainKnowsWhatIsReported(t *testing.T) {
	t.Parallel()
	r := start(t, staffAndClients+route("edge")+protected("address", reporting+nobody)+
		policy("AccessPolicy", "edge", "Gateway/edge", reporting+"rules: [{action: Deny, match: {methods: [PUT]}}, "+
			"{action: Allow}]")+
		protected("login", reporting+"skipAuthentication: [{paths: [{exact: /open}]}], "+
			"authentication: {basic: {secretRef: {name: staff}}}"), withAgent)
	for _, c := range []struct{ name, request, note string }{
		{"address", "GET address.example/", "would refuse the request: AccessPolicy shop/address does not allow"},
		{"edge", "PUT edge.example/", "would refuse the request: rule 0 of"},
		{"edge", "GET edge.example/", ""},
		{"login", "GET login.example/", "would admit the request only if the client has valid credentials"},
		{"login", "GET login.example/open", ""},
	} {
		before := r.judged(c.name, "denied")
		r.explainsAsEnvoy(200, c.request)
		notes := strings.Join(r.explained("127.0.0.1", c.request).Notes, "\n")
		if denied := r.judged(c.name, "denied") > before; denied != (notes != "") || denied != (c.note != "") ||
			!strings.Contains(notes, c.note) {
			t.Errorf("%s: reported is %t, and the notes are %q", c.request, denied, notes)
		}
	}
}
