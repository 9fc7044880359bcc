package planner

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/pki"
)

// authServer is a Service with two ports, and a Secret with two files of passwords.
const authServer = `---
apiVersion: v1
kind: Service
metadata: {name: auth, namespace: shop}
spec: {ports: [{name: strict, port: 80}, {name: lax, port: 81}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: auth, namespace: shop, labels: {kubernetes.io/service-name: auth}}
addressType: IPv4
ports: [{name: strict, port: 8080}, {name: lax, port: 8081}]
endpoints: [{addresses: [10.0.0.2]}]
---
apiVersion: v1
kind: Secret
metadata: {name: teams, namespace: shop}
stringData: {admins: "ann:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=", staff: "bob:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g="}
`

// planOfEdit returns the plan for new fields of a route's AccessPolicy.
func planOfEdit(t *testing.T, was, now string) string {
	t.Helper()
	with := func(fields string) string {
		return strings.Replace(guarded("a", ""), "authentication: ", strings.ReplaceAll(fields, "; ", "\n  "), 1)
	}
	live := fleet(t) + secret("users", "ann:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=") +
		secret("keys", "0123456789abcdef0123") + authServer + with(was)
	text := newSite(t, map[string]string{"east": live}).plan(t, with(now), "", "").Text()
	if strings.Contains(text, "would be refused") || strings.Contains(text, "Invalid") {
		t.Fatalf("%s is not valid:\n%s", now, text)
	}
	return text
}

type edit struct {
	was, now string
	loses    bool
}

func checkLosses(t *testing.T, edits []edit) {
	t.Helper()
	for _, e := range edits {
		text := planOfEdit(t, e.was, e.now)
		if strings.Contains(text, "lose protection") != e.loses || e.loses && !strings.Contains(text, "protection (1):") {
			t.Errorf("%s\nbecomes %s\nwant one route with a loss = %t, got:\n%s", e.was, e.now, e.loses, text)
		}
	}
}

func TestOnlyANewWayToEnterIsALoss(t *testing.T) {
	const (
		either, office = "satisfy: Any; ", "addresses: {allow: [10.0.0.0/8]}; "
		basic, key     = "basic: {secretRef: {name: users}}", "apiKey: {secretRef: {name: keys}}"
		jwt, claims    = "jwt: {issuer: a, keys: {url: 'https://a.example'}}", "claims: [{name: a, anyOf: [b]}]; "
	)
	by := func(ways ...string) string { return "authentication: {" + strings.Join(ways, ", ") + "}" }
	all := either + office + by(basic, key)
	checkLosses(t, []edit{
		{all, either + office + by(basic), false},
		{all, office + by(basic), false},
		{all, by(key), false},
		{all, office, false},
		{all, either + by(basic, key), false},
		{all, either + "addresses: {allow: [10.1.0.0/16]}; " + by(basic, key), false},
		{either + claims + by(basic, jwt), by(basic), false},
		{by(basic), either + by(basic), false},
		{all, "public: true", true},
		{all, "addresses: {allow: [10.0.0.0/7]}", true},
		{all, either + "addresses: {allow: [10.0.0.0/7]}; " + by(basic), true},
		{all, either + office + by(basic, jwt), true},
		{all, by(jwt), true},
		{all, "mode: Report; " + office, true},
		{all, "skipAuthentication: [{methods: [GET]}]; " + by(basic), true},
		{either + office + by(basic), all, true},
		{either + claims + by(basic, jwt), by(jwt), true},
		{office + by(basic), office, true},
		{office + by(basic), either + office + by(basic), true},
	})
}

func TestLossesOfRulesWithContains(t *testing.T) {
	rule := func(action, values string) string {
		return "{action: " + action + ", match: {headers: [{name: a, " + values + "}]}}"
	}
	deny := func(values string) string { return "rules: [" + rule("Deny", values) + ", {action: Allow}]" }
	allow := func(values string) string { return "rules: [" + rule("Allow", values) + "]" }
	checkLosses(t, []edit{
		{deny("contains: [bot]"), deny("contains: [bo, spider]"), false},
		{deny("anyOf: [bot]"), deny("contains: [bot]"), false},
		{allow("contains: [app]"), allow("anyOf: [app/1]"), false},
		{deny("contains: [bot, spider]"), deny("contains: [bot]"), true},
		{deny("contains: [bot]"), deny("anyOf: [bot]"), true},
		{allow("anyOf: [app]"), allow("contains: [app]"), true},
		{allow("contains: [an]"), allow(""), true},
		{"rules: [" + rule("Deny", "contains: [bot]") + ", " + rule("Allow", "contains: [app]") + "]",
			allow("contains: [app]"), true},
	})
}

func TestAnEditOfAReportingPolicyChangesNoAnswer(t *testing.T) {
	text := planOfEdit(t, "mode: Report; addresses: {allow: [10.0.0.0/8]}",
		"mode: Report; addresses: {allow: ['::1']}")
	if !strings.Contains(text, "change AccessPolicy shop/a") || strings.Contains(text, "differs:") {
		t.Error(text)
	}
}

func TestAPlanShowsBothValuesOfALimit(t *testing.T) {
	text := planOfEdit(t, "rateLimits: [{requests: 3, per: Minute}]", "rateLimits: [{requests: 3000, per: Minute}]")
	before, after, _ := strings.Cut(text, "after:")
	if !strings.Contains(before, "rateLimits (3 ") || !strings.Contains(after, "rateLimits (3000 ") {
		t.Error(text)
	}
}

// TestEditsThatOpenARoute: each of these edits lets a request in, or lets its client name the user.
func TestEditsThatOpenARoute(t *testing.T) {
	basic := func(fields string) string {
		return "authentication: {basic: {secretRef: {name: teams, " + fields + "}}"
	}
	jwt := func(fields string) string {
		return "authentication: {jwt: {issuer: a, keys: {url: 'https://a.example'}, " + fields + "}}"
	}
	forward := func(fields string) string {
		return "authentication: {forward: {backendRef: {name: auth, " + fields + "}}"
	}
	claim := func(values string) string { return "claims: [{name: team, anyOf: [" + values + "]}]; " + jwt("") }
	const key = "apiKey: {secretRef: {name: keys}}"
	for _, e := range []struct{ was, now, says string }{
		{basic("key: admins}"), basic("key: staff}"), "authentication.basic.secretRef.key (admins) becomes staff"},
		{jwt(""), jwt("allowNoExpiry: true"), "authentication.jwt.allowNoExpiry (unset) becomes true"},
		{forward("port: 80}"), forward("port: 81}"), "authentication.forward.backendRef.port (80) becomes 81"},
		{forward("port: 80}, responseHeaders: [X-User]"), forward("port: 80}"),
			`authentication.forward.responseHeaders (["X-User"]) becomes unset`},
		{basic("key: staff}, userHeader: X-User"), basic("key: staff}"),
			"authentication.basic.userHeader (X-User) becomes unset"},
		{claim("'Sales, Managers'"), claim("Sales"), "claims.team (Sales, Managers) becomes Sales"},
		{claim("10.0.0.0/8"), claim("10.1.0.0/16"), "claims.team (10.0.0.0/8) becomes 10.1.0.0/16"},
		{"satisfy: Any; " + basic("key: staff}, userHeader: X-User}, "+key[:len(key)-1]),
			"authentication: {" + key + "}",
			"the header x-user, which a client could then set"},
	} {
		text := planOfEdit(t, e.was, e.now)
		if !strings.Contains(text, "loses:   AccessPolicy shop/a: "+e.says+"\n") ||
			!strings.Contains(text, "differs:") {
			t.Errorf("%s\nbecomes %s\nwant a difference and the loss %q, got:\n%s", e.was, e.now, e.says, text)
		}
	}
	checkLosses(t, []edit{
		{jwt("allowNoExpiry: true"), jwt(""), false},
		{jwt(""), jwt("audiences: [a, b], forwardToken: false, claimHeaders: [{claim: sub, header: X-User}]"), false},
		{jwt("audiences: [a, b]"), jwt("audiences: [b]"), false},
		{basic("key: staff}"), basic("key: staff}, userHeader: X-User, realm: Shop"), false},
		{claim("Sales, Managers"), claim("Sales"), false},
		{jwt("audiences: [a]"), jwt(""), true},
		{jwt("forwardToken: false"), jwt(""), true},
		{jwt("claimHeaders: [{claim: sub, header: X-User}]"),
			jwt("claimHeaders: [{claim: name, header: X-User}]"), true},
	})
}

// ownGateway has a Gateway with an EnvoyFleet and a route. Its verbs take further fields of the Gateway's spec and of
// its listener, and the filters of the route's rule.
const ownGateway = `---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: own, namespace: shop}
spec: {gatewayClassName: fleetgate, %s listeners: [{name: web, port: 443, protocol: HTTPS, %s
  tls: {certificateRefs: [{name: web}]}}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: a, namespace: shop}
spec: {parentRefs: [{name: own}], rules: [{backendRefs: [{name: web, port: 80}], filters: [%s]}]}
`

func inShop(kind, name, spec string) string {
	return fmt.Sprintf("---\napiVersion: fleetgate.io/v1alpha1\nkind: %s\nmetadata: {name: %s, namespace: shop}\n"+
		"spec: {%s}\n", kind, name, spec)
}

// certificates returns the Secret of ownGateway, and two ConfigMaps with authorities.
func certificates(t *testing.T) (out string) {
	dir := t.TempDir()
	read := func(file string, err error) string {
		text, errRead := os.ReadFile(file)
		if err = errors.Join(err, errRead); err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	for _, name := range []string{"one", "two"} {
		authority, err := pki.NewAuthority(dir, name)
		if err != nil {
			t.Fatal(err)
		}
		out += fmt.Sprintf("---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s, namespace: shop}\n"+
			"data: {ca.crt: %q}\n", name, read(authority.CertFile(), nil))
		if name == "one" {
			cert, key, err := authority.Issue(dir, "web", []string{"any.example"}, nil, false, true)
			out += fmt.Sprintf("---\napiVersion: v1\nkind: Secret\nmetadata: {name: web, namespace: shop}\n"+
				"type: kubernetes.io/tls\nstringData: {tls.crt: %q, tls.key: %q}\n", read(cert, err), read(key, nil))
		}
	}
	return out
}

// TestLossesOfOtherKinds plans each edit in both directions, of which only the first is a loss unless both are.
func TestLossesOfOtherKinds(t *testing.T) {
	const onRoute = "targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: a}], "
	plain := fmt.Sprintf(ownGateway, "", "", "")
	withFleet := func(spec string) string {
		return fmt.Sprintf(ownGateway, "infrastructure: {parametersRef: {group: fleetgate.io, kind: EnvoyFleet, "+
			"name: own}},", "", "") + inShop("EnvoyFleet", "own", spec)
	}
	ofClass := func(spec string) string { return plain + inShop("EnvoyFleet", "class", spec) }
	byRule := func(spec string) string {
		return withFleet(spec) +
			inShop("AccessPolicy", "a", onRoute+"rules: [{action: Allow, match: {addresses: [10.0.0.1]}}]")
	}
	traffic := func(spec string) string { return plain + inShop("TrafficPolicy", "a", onRoute+spec) }
	ofGateway := func(spec string) string {
		return plain + inShop("TrafficPolicy", "a",
			"targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: own}], "+spec)
	}
	ofService := func(spec string) string {
		return ofClass("unverifiedBackendTLS: Allow") +
			inShop("TrafficPolicy", "a", "targetRefs: [{group: '', kind: Service, name: web}], "+spec)
	}
	cors := func(fields string) string {
		return fmt.Sprintf(ownGateway, "", "", "{type: ExtensionRef, extensionRef: {group: fleetgate.io, "+
			"kind: RouteFilter, name: a}}") + inShop("RouteFilter", "a", "cors: {"+fields+"}")
	}
	const asks = "{type: ExternalAuth, externalAuth: {protocol: HTTP, backendRef: {name: auth, %s}}"
	ofRule := func(fields string) string { return fmt.Sprintf(ownGateway, "", "", fmt.Sprintf(asks, fields)) }
	ofListener := func(fields string) string {
		return fmt.Sprintf(ownGateway, "", "filters: {requests: ["+fmt.Sprintf(asks, fields)+"]},", "")
	}
	clients := func(names ...string) string {
		const ref = "{group: '', kind: ConfigMap, name: "
		return fmt.Sprintf(ownGateway, "tls: {frontend: {default: {validation: {caCertificateRefs: ["+ref+
			strings.Join(names, "}, "+ref)+"}]}}}},", "", "")
	}
	global := func(fields string) string {
		return plain + inShop("AccessPolicy", "all", "addresses: {deny: [10.0.0.0/8]}, global: {"+fields+"}")
	}
	const everybody = "allowed: {namespaces: [infra, shop]}, "
	const hops, site = "clientIPDetection: {xForwardedFor: {numTrustedHops: 1}}", "allowOrigins: ['https://a.example'"
	base := strings.Replace(fleet(t), "  controllerName:", "  parametersRef: {group: fleetgate.io, kind: EnvoyFleet, "+
		"name: class, namespace: shop}\n  controllerName:", 1) + certificates(t) + authServer
	for _, e := range []struct {
		was, now, says string // "" = no loss
		both           bool
	}{
		{withFleet(""), withFleet("path: {escapedSlashesAction: KeepUnchanged}"), "path.escapedSlashesAction", false},
		{withFleet(""), withFleet("headers: {withUnderscoresAction: Allow}"), "withUnderscoresAction", false},
		{withFleet("tls: {minVersion: '1.3'}"), withFleet(""), "tls.minVersion (1.3) becomes unset", false},
		{ofClass("service: {type: ClusterIP}"), ofClass(""), "service.type (ClusterIP) becomes unset", false},
		{ofClass(""), ofClass("allowed: {annotations: [example.com/a]}"), "allowed.annotations", false},
		{withFleet("allowedHostnames: {}"), withFleet(""), "allowedHostnames is removed", false},
		{withFleet("allowedHostnames: {byNamespace: {a: [x.a.example]}}"),
			withFleet("allowedHostnames: {byNamespace: {a: ['*.a.example']}}"), "*.a.example to namespace a", false},
		{withFleet("allowedHostnames: {}"), withFleet("allowedHostnames: {bySelector: [{selector: {}, hostnames: ['*']}]}"),
			"gives * to the namespaces with any labels", false},
		{withFleet(""), withFleet("holdFailingEdits: 'On'"), "", false},
		{withFleet("modelRouting: {listeners: [http]}"), withFleet(""), "modelRouting", false},
		{ofClass("service: {loadBalancerSourceRanges: [10.0.0.0/8]}"), ofClass(""), "loadBalancerSourceRanges", false},
		{ofClass("service: {loadBalancerSourceRanges: [10.1.0.0/16]}"),
			ofClass("service: {loadBalancerSourceRanges: [10.0.0.0/8]}"), "loadBalancerSourceRanges", false},
		{ofClass("allowed: {namespaces: [infra, shop]}"),
			ofClass("allowed: {namespaces: [infra, shop]}, pod: {hostPorts: [{port: 80, hostPort: 80}]}"),
			"pod.hostPorts", false},
		{ofClass("allowed: {namespaces: [a]}"), ofClass("allowed: {namespaces: [a, b]}"), "allowed.namespaces", false},
		{ofClass("allowed: {namespaces: [a]}"), ofClass(""), "allowed.namespaces", true},
		{ofClass("allowed: {namespaces: [shop]}"), ofClass(""), "allowed.namespaces", false},
		{ofClass(everybody), ofClass(everybody + "service: {nodePorts: [{port: 443, nodePort: 30443}]}"),
			"service.nodePorts", false},
		{ofClass(everybody), ofClass(everybody + "pod: {serviceAccountName: a}"), "pod.serviceAccountName", false},
		{ofClass(everybody + "pod: {serviceAccountName: a}"), ofClass(everybody + "pod: {serviceAccountName: b}"),
			"pod.serviceAccountName", true},
		{ofClass(""), ofClass("service: {name: a}"), "", false},
		{ofGateway("responseHeaders: {remove: [X-Internal-Token]}"), ofGateway("retry: {}"),
			"responseHeaders.remove", true},
		{ofGateway("responseHeaders: {remove: [a]}"),
			ofGateway("responseHeaders: {remove: [a, Content-Security-Policy]}"), "responseHeaders.remove", true},
		{byRule(""), byRule("clientIPDetection: {header: {name: a, trustedCIDRs: [10.0.0.0/8]}}"),
			"the client's address", true},
		{ofGateway("responseHeaders: {set: [{name: a, value: b}]}"), ofGateway("retry: {}"),
			"responseHeaders.set", false},
		{byRule(""), byRule(hops), "the client's address", true},
		{byRule("proxyProtocol: {}"), byRule(""), "the client's address", true},
		{byRule(""), byRule("clientTimeouts: {idle: 2m}, replicas: 3"), "", false},
		{withFleet(""), withFleet(hops), "", false},
		{traffic("grpcWeb: true"), traffic("upgrades: [DERP]"), "TrafficPolicy: upgrades", false},
		{traffic("connectTimeout: 1s"), traffic("connectTimeout: 2s"), "", false},
		{ofService("unverifiedTLS: {serverName: a}"), ofService("unverifiedTLS: {}"), "unverifiedTLS.serverName", true},
		{cors(site + "]"), cors(site + "], allowCredentials: true"), "cors.allowCredentials", false},
		{cors("allowCredentials: true, " + site + "]"),
			cors("allowCredentials: true, " + site + ", 'https://b.example']"), "cors.allowOrigins", false},
		{cors(site + "]"), cors("allowOrigins: ['*']"), "", false},
		{ofRule("port: 80}, http: {}"), ofRule("port: 81}, http: {}"), "external authorization", true},
		{ofRule("port: 80}, http: {allowedResponseHeaders: [X-User]}"), ofRule("port: 80}, http: {}"),
			"external authorization", true},
		{ofListener("port: 80}, http: {}"), ofListener("port: 81}, http: {}"), "the filters of listener web", true},
		{clients("one"), clients("one", "two"), "the authorities of client certificates on port 443", false},
		{global(""), global("until: '2999-01-01T00:00:00Z'"), "global.until", false},
		{global(""), global("gatewaySelector: {matchLabels: {a: b}}"), "addresses.deny", false},
		{global(""), global("emergency: true"), "", false},
	} {
		check := func(was, now, says string) {
			live := base + was
			if !strings.Contains(was, "name: class") {
				live += inShop("EnvoyFleet", "class", "")
			}
			report := newSite(t, map[string]string{"east": live}).plan(t, now, "", "")
			lost := fmt.Sprint(report.Clusters[0].Protection.Items)
			if len(report.Invalid)+report.Clusters[0].Refused.Total > 0 || (says == "") != (lost == "[]") ||
				!strings.Contains(lost, says) {
				t.Errorf("%s\nbecomes %s\nwant the loss %q, got:\n%s", was, now, says, report.Text())
			}
		}
		check(e.was, e.now, e.says)
		check(e.now, e.was, map[bool]string{true: e.says}[e.both])
	}
}

// TestARuleThatComesToReadTheClientsHeader is a loss, wherever the rule or the login moves.
func TestARuleThatComesToReadTheClientsHeader(t *testing.T) {
	const (
		rule  = "rules: [{action: Allow, match: {headers: [{name: X-User, anyOf: [ann]}]}}, {action: Deny}]"
		login = "authentication: {basic: {secretRef: {name: teams, key: staff}, userHeader: X-User}}"
		route = "targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: a}], "
		edge  = "targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: own}], "
	)
	with := func(first, second string) string {
		return inShop("AccessPolicy", "first", first) + inShop("AccessPolicy", "second", second)
	}
	const (
		other = "addresses: {deny: ['::1']}"
		asks  = "authentication: {forward: {backendRef: {name: auth, port: 80}, requestHeaders: [X-User]}}"
	)
	plain, base := fmt.Sprintf(ownGateway, "", "", ""), fleet(t)+certificates(t)+authServer
	asking := fmt.Sprintf(ownGateway, "", "filters: {requests: [{type: ExternalAuth, externalAuth: {protocol: HTTP, "+
		"backendRef: {name: auth, port: 80}, http: {allowedResponseHeaders: [X-User]}}}]},", "")
	for _, e := range []edit{
		{plain + with(route+rule, route+login), with(edge+rule, route+login), true},
		{plain + with(edge+rule, edge+login), with(edge+rule, route+login), true},
		{plain + with(edge+other, route+login+", "+rule), with(edge+other+", "+rule, route+login), true},
		{plain + with(edge+rule, route+login+", "+rule), with(edge+rule, route+login), true},
		{asking + with(route+rule, route+other), with("global: {}, "+rule, route+other), true},
		{plain + with(route+asks, route+login), with(edge+asks, route+login), true},
		{plain + with(edge+other, route+login), with(edge+other+", "+rule, route+login), false},
		{plain + with(route+rule, route+login), with(route+rule, edge+login), false},
		{plain + with(route+rule, route+login), with(route+other, route+login+", "+rule), false},
	} {
		text := newSite(t, map[string]string{"east": base + e.was}).plan(t, e.now, "", "").Text()
		if strings.Contains(text, "lose protection") != e.loses {
			t.Errorf("%s\nbecomes %s\nwant a loss = %t, got:\n%s", e.was, e.now, e.loses, text)
		}
	}
}

func TestAPlanShowsThatARuleShutsAUserOut(t *testing.T) {
	only := func(users string) string {
		return "rules: [{action: Allow, match: {headers: [{name: X-User, anyOf: [" + users + "]}]}}]; " +
			"authentication: {basic: {secretRef: {name: users}, userHeader: X-User}}"
	}
	text := planOfEdit(t, only("ann, bob"), only("ann"))
	if !strings.Contains(text, "(x-user: bob)") || strings.Contains(text, "lose protection") {
		t.Error(text)
	}
}

func TestAPlanRefusesAGlobalRuleThatCannotMatch(t *testing.T) {
	s := newSite(t, map[string]string{"east": fleet(t)})
	for header, refused := range map[string]int{"X-Real-IP": 1, "tenant_id": 1, "User-Agent": 0} {
		report := s.plan(t, inShop("AccessPolicy", "all", "global: {}, rules: [{action: Deny, match: {headers: "+
			"[{name: "+header+", anyOf: [a]}]}}, {action: Allow}]"), "", "")
		if report.Clusters[0].Refused.Total != refused {
			t.Errorf("%s: want %d refusals, got:\n%s", header, refused, report.Text())
		}
	}
}

// TestOtherHostsHideNoLossAtAWildcard: no route can take the host of a wildcard's sample requests.
func TestOtherHostsHideNoLossAtAWildcard(t *testing.T) {
	at := func(name, hostnames, fields string) string {
		return strings.NewReplacer("["+name+".example]", hostnames, "authentication: ", fields).Replace(guarded(name, ""))
	}
	const closed, open = "addresses: {allow: [10.0.0.0/8]}", "addresses: {allow: [0.0.0.0/0]}"
	for wildcard, others := range map[string]string{"[]": "['*.example']", "['*.example']": "[any.example]"} {
		for _, whole := range []bool{false, true} {
			s := newSite(t, map[string]string{"east": fleet(t) + at("a", wildcard, closed) + at("b", others, closed)})
			s.whole = whole
			if text := s.plan(t, at("a", wildcard, open), "", "").Text(); !strings.Contains(text, "lose protection") {
				t.Errorf("%s opens beside %s (all compiled: %t), but the plan is:\n%s", wildcard, others, whole, text)
			}
		}
	}
}

// atPath returns a route on a.example with one path match, and a policy for it with the given fields.
func atPath(name, kind, path, fields string) string {
	return strings.NewReplacer("["+name+".example]", "[a.example]", "authentication: ", fields, "rules: [{",
		"rules: [{matches: [{path: {type: "+kind+", value: '"+path+"'}}], ").Replace(guarded(name, ""))
}

// openSite returns a route without a policy for all of a.example.
func openSite() string {
	route, _, _ := strings.Cut(atPath("b", "PathPrefix", "/", ""), "---\napiVersion: fleetgate.io")
	return route
}

// TestOtherPathsHideNoLoss: a stronger match does not take all the samples of a route's prefix, or of a policy's.
func TestOtherPathsHideNoLoss(t *testing.T) {
	const closed, open = "addresses: {allow: [10.0.0.0/8]}", "addresses: {allow: [0.0.0.0/0]}"
	const prefix, exact, regexp = "PathPrefix", "Exact", "RegularExpression"
	skips := func(kind string) string {
		return "authentication: {basic: {secretRef: {name: users}}}\n  skipAuthentication: [{paths: [{" + kind + ": /api}]}]"
	}
	beside := func(kind, path string) string { return atPath("b", kind, path, closed) }
	for _, c := range []struct{ kind, path, before, after, others string }{
		{prefix, "/api", closed, open, beside(exact, "/api/any")},
		{prefix, "/api", closed, open, beside(prefix, "/api/any")},
		{prefix, "/api", closed, open, beside(regexp, "/api/[a-z]+")},
		{prefix, "/api", closed, open, beside(regexp, "/api(/[^/]*)?")},
		{prefix, "/api", closed, open, beside(regexp, "/api/.*")},
		{prefix, "/api", skips("exact"), skips("prefix"), beside(regexp, "/api/[^/]+")},
		{prefix, "/", skips("exact"), skips("prefix"), beside(regexp, "/api/[^/]+")},
		// Only the first sample of the prefix reaches this expression.
		{regexp, "/api/(me|[a-z]+)", closed, open, beside(prefix, "/api") + atPath("c", exact, "/api/me", closed)},
	} {
		for _, whole := range []bool{false, true} {
			s := newSite(t, map[string]string{"east": fleet(t) + c.others + atPath("a", c.kind, c.path, c.before) +
				secret("users", "ann:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=")})
			s.whole = whole
			text := s.plan(t, atPath("a", c.kind, c.path, c.after), "", "").Text()
			if !strings.Contains(text, "lose protection") {
				t.Errorf("%+v opens something (all compiled: %t), but the plan is:\n%s", c, whole, text)
			}
		}
	}
}

// TestAnExpressionWinsAgainstANewPrefix: the conflict is reported, although another sample reaches the prefix.
func TestAnExpressionWinsAgainstANewPrefix(t *testing.T) {
	const fields = "addresses: {allow: [10.0.0.0/8]}"
	other := strings.ReplaceAll(atPath("b", "RegularExpression", "/api/.*", fields), "namespace: shop", "namespace: blog")
	s := newSite(t, map[string]string{"east": fleet(t) + other})
	text := s.plan(t, atPath("a", "PathPrefix", "/api", fields), "", "").Text()
	if !strings.Contains(text, "wins against") {
		t.Errorf("the plan names no conflict:\n%s", text)
	}
}

const loggedAdmin = `[2026-01-05T10:00:00.000Z] 10.1.2.3 "GET /admin/x HTTP/1.1" 200 - 3ms a.example -> ` +
	"10.0.0.1:8080 HTTPRoute/shop/a/0/0\n"

// TestANarrowedMatchLosesProtection: the requests that a protected match gives up go to an open route.
func TestANarrowedMatchLosesProtection(t *testing.T) {
	admin := atPath("a", "PathPrefix", "/admin", "addresses: {allow: [10.0.0.0/8]}")
	for _, c := range []struct{ match, log string }{
		{"{type: PathPrefix, value: /admin}, method: GET", ""},
		{"{type: RegularExpression, value: '/admin(/[^/]*)?'}", ""},
		{"{type: RegularExpression, value: '/admin/.*'}", ""},
		{"{type: RegularExpression, value: '/admin(/a.*)?'}", loggedAdmin},
	} {
		narrow := strings.Replace(admin, "{type: PathPrefix, value: '/admin'}", c.match, 1)
		text := newSite(t, map[string]string{"east": fleet(t) + admin + openSite()}).plan(t, narrow, "", c.log).Text()
		if !strings.Contains(text, "lose protection") {
			t.Errorf("/admin narrows to %s, but the plan is:\n%s", c.match, text)
		}
	}
}

// TestAReplayFindsALossOnEitherPort: a logged request gets 404 on one port, and falls to an open route on the other.
func TestAReplayFindsALossOnEitherPort(t *testing.T) {
	admin := atPath("a", "PathPrefix", "/admin", "addresses: {allow: [10.0.0.0/8]}")
	narrow := strings.Replace(admin, "PathPrefix, value: '/admin'", "RegularExpression, value: '/admin(/a.*)?'", 1)
	twoPorts := strings.Replace(fleet(t), "  listeners:\n",
		"  listeners:\n  - {name: other, protocol: HTTP, port: 81, allowedRoutes: {namespaces: {from: All}}}\n", 1)
	for _, port := range []string{"80", "81"} {
		open := strings.Replace(openSite(), "namespace: infra", "namespace: infra, port: "+port, 1)
		text := newSite(t, map[string]string{"east": twoPorts + admin + open}).plan(t, narrow, "", loggedAdmin).Text()
		if !strings.Contains(text, "lose protection") {
			t.Errorf("the open route is on port %s, and the plan is:\n%s", port, text)
		}
	}
}

// TestAWiderGRPCMatchLosesNoProtection: no sample has a path that a gRPC call cannot have.
func TestAWiderGRPCMatchLosesNoProtection(t *testing.T) {
	admin := func(method string) string {
		return strings.NewReplacer("HTTPRoute", "GRPCRoute", "authentication: ", "", "rules: [{",
			"rules: [{matches: [{method: "+method+"}], ").Replace(guarded("a", "addresses: {allow: [10.0.0.0/8]}"))
	}
	others := strings.NewReplacer("HTTPRoute", "GRPCRoute", "matches: [{path: {type: PathPrefix, value: '/'}}], ",
		"").Replace(openSite())
	s := newSite(t, map[string]string{"east": fleet(t) + others + admin("{service: pkg.Admin}")})
	for service, loses := range map[string]bool{"pkg.(Admin|Root)": false, "pkg.Root": true} {
		text := s.plan(t, admin("{type: RegularExpression, service: '"+service+"'}"), "", "").Text()
		if strings.Contains(text, "lose protection") != loses {
			t.Errorf("pkg.Admin becomes %s, and the plan is:\n%s", service, text)
		}
	}
}
