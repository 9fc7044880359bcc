package policytest

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

const (
	forwards    = "backendRefs: [{name: web, port: 80}]"
	namesOffice = "filters: [{type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: AccessPolicy, name: office}}]"
	asksRefuser = "authentication: {forward: {backendRef: {name: refuser, port: 80}, responseHeaders: [X-User]}}"
)

// beforeFinish is the option of a group that has not finished the upgrade to the level of claims.
var beforeFinish = options{compiler: func(c *translate.Config) { c.Level = format.Claims - 1 }}

func apiObject(kind, name, spec string) string {
	return fmt.Sprintf("---\napiVersion: gateway.networking.k8s.io/v1\nkind: %s\nmetadata: {name: %s}\nspec: {%s}\n",
		kind, name, spec)
}

// routeOf returns an HTTPRoute of the Gateway for the host a.example.
func routeOf(name string, rules ...string) string {
	return apiObject("HTTPRoute", name, "parentRefs: [{name: edge}], hostnames: [a.example], rules: [{"+
		strings.Join(rules, "}, {")+"}]")
}

func edgeOf(listeners ...string) string {
	return apiObject("Gateway", "edge", "gatewayClassName: envoy, allowedListeners: {namespaces: {from: All}}, "+
		"listeners: [{port: $PORT, "+strings.Join(listeners, "}, {port: $PORT, ")+"}]")
}

func (r *rig) finishUpgrade() {
	r.commit(r.compiler.SetLevel(format.Newest))
	r.acknowledged()
}

// lapse returns the reason for which an AccessPolicy is not enforced, "" = it is.
func (r *rig) lapse(name string) string {
	status, _ := r.state.PolicyStatus(record.Key{Cluster: r.cluster, Namespace: "shop", Kind: record.KindPolicy,
		Name: record.Join("AccessPolicy", name)})
	if len(status.Ancestors) != 1 {
		return "no ancestor"
	}
	if a := status.Ancestors[0]; a.Enforcement == nil {
		return a.Conditions[len(a.Conditions)-1].Reason
	}
	return ""
}

func TestInvalidMatchKeepsItsClaim(t *testing.T) {
	t.Parallel()
	like := func(expr string) string {
		return fmt.Sprintf("matches: [{path: {type: RegularExpression, value: %q}}], ", expr)
	}
	r := start(t, policy("AccessPolicy", "office", "", nobody)+
		routeOf("a", like("/admin(/.*)?")+namesOffice+", "+forwards, forwards), beforeFinish)
	r.answers("403", "GET a.example/admin/users")
	r.apply(routeOf("a", like("/admin(?!/health)(/.*)?")+namesOffice+", "+forwards, like("/open(?!x)")+forwards, forwards))
	r.becomes("500", "GET a.example/admin/users")
	r.answers("200", "GET a.example/other")
	r.answers("200", "GET a.example/open")

	var large []string // together they exceed the size of a record
	for i := range 16 {
		large = append(large, fmt.Sprintf("{name: h%d, value: %s}", i, strings.Repeat("v", 4000)))
	}
	big := "matches: [{path: {value: /large}, headers: [" + strings.Join(large, ", ") + "]}]"
	r.apply(routeOf("a", forwards) + routeOf("large", append(strings.Split(strings.Repeat("|"+big, 12), "|")[1:],
		"matches: [{path: {value: /secret}, method: GET}, {path: {value: /secret}, method: PUT}]")...))
	r.becomes("500", "GET a.example/secret")
	r.answers("500", "PUT a.example/secret")
	r.answers("200", "GET a.example/admin/users")
}

// TestRejectedVersionKeepsItsClaims: neither the previous version nor a neighbour serves what a rejected one restricts.
func TestRejectedVersionKeepsItsClaims(t *testing.T) {
	t.Parallel()
	const admin = "matches: [{path: {type: RegularExpression, value: '/admin.*'}}], "
	r := start(t, routeOf("open", forwards)+routeOf("a", admin+forwards))
	r.apply(routeOf("a", admin+forwards+
		", filters: [{type: ExternalAuth, externalAuth: {protocol: HTTP, backendRef: {name: web, port: 80}, http: {}}}]"))
	c := r.records[record.Key{Cluster: r.cluster, Namespace: "shop", Kind: record.KindRoute, Name: "HTTPRoute/a"}]
	for _, form := range []string{"", "/500"} {
		c.Pins = []assemble.Pin{{Form: c.Cur.Hash + form, Reason: "a fault"}}
		r.index++
		r.serve([]assemble.Change{c})
		r.acknowledged()
		r.becomes("500", "GET a.example/admin")
		r.answers("200", "GET a.example/")
	}
}

func TestInvalidListenerKeepsItsHostname(t *testing.T) {
	t.Parallel()
	const invalid = ", allowedRoutes: {namespaces: {from: Selector, " +
		"selector: {matchExpressions: [{key: a, operator: in}]}}}"
	listeners := func(mistake string) string {
		return edgeOf("name: all, protocol: HTTP", "name: admin, protocol: HTTP, hostname: a.example"+mistake,
			"name: open, protocol: HTTP, hostname: b.example"+mistake)
	}
	r := start(t, listeners("")+route("a")+route("b")+route("c")+
		policy("AccessPolicy", "office", "Gateway/edge/admin", nobody), beforeFinish)
	r.answers("403", "GET a.example/")
	r.apply(listeners(invalid))
	r.becomes("404", "GET a.example/")
	r.answers("200", "GET b.example/")
	r.finishUpgrade()
	r.becomes("404", "GET b.example/")
	r.answers("200", "GET c.example/")
}

// TestInvalidListenerDoesNotFallToAStream: a wider TLS listener does not forward its server name.
func TestInvalidListenerDoesNotFallToAStream(t *testing.T) {
	t.Parallel()
	r := start(t, edgeOf("name: all, protocol: TLS, hostname: '*.example', tls: {mode: Passthrough}",
		"name: admin, protocol: HTTPS, hostname: a.example, tls: {certificateRefs: [{name: gone}]}")+
		apiObject("TLSRoute", "all", "parentRefs: [{name: edge}], hostnames: ['*.example'], rules: [{"+forwards+"}]"))
	reaches := func(name string) bool { // the backend speaks no TLS, and says so
		_, err := tls.Dial("tcp", fmt.Sprint("127.0.0.1:", r.port), &tls.Config{ServerName: name})
		return err != nil && strings.Contains(err.Error(), "does not look like a TLS handshake")
	}
	r.until("the stream is served", func() bool { return reaches("b.example") })
	if reaches("a.example") {
		t.Error("the hostname of a listener that is not served reaches the backend of a wider one")
	}
}

func TestBrokenSectionCloses(t *testing.T) {
	t.Parallel()
	admin := func(section string) string {
		return apiObject("HTTPRoute", "admin", "parentRefs: [{name: edge, sectionName: "+section+"}], hostnames: "+
			"[a.example], rules: [{matches: [{path: {value: /admin}}], "+namesOffice+", "+forwards+"}]")
	}
	r := start(t, routeOf("open", forwards)+admin("http")+policy("AccessPolicy", "office", "", nobody))
	r.answers("403", "GET a.example/admin")
	r.apply(admin("renamed"))
	r.becomes("500", "GET a.example/admin")
	r.answers("200", "GET a.example/")
	if got := r.lapse("office"); got != record.ReasonNotEnforced {
		t.Errorf("the policy of a route that is not accepted says %q", got)
	}
	r.apply(policy("AccessPolicy", "rule", "HTTPRoute/open/renamed", nobody))
	r.becomes("500", "GET a.example/")
}

func TestAllPoliciesOfATargetApply(t *testing.T) {
	t.Parallel()
	r := start(t, route("a")+route("b")+policy("AccessPolicy", "a-first", "HTTPRoute/a", loopback)+
		policy("AccessPolicy", "b-second", "HTTPRoute/a", nobody), beforeFinish)
	r.answers("403", "GET a.example/")
	r.answers("200", "GET b.example/")
	r.apply(policy("AccessPolicy", "c-first", "Gateway/edge", "public: true") +
		policy("AccessPolicy", "d-second", "Gateway/edge", nobody))
	r.becomes("403", "GET b.example/")
	for _, name := range []string{"a-first", "b-second", "c-first", "d-second"} {
		if got := r.lapse(name); got != "" {
			t.Errorf("%s says %s", name, got)
		}
	}
}

func TestPolicyThatNoRequestReachesIsNotProgrammed(t *testing.T) {
	t.Parallel()
	r := start(t, routeOf("newer", namesOffice+", "+forwards)+policy("AccessPolicy", "office", "", nobody))
	says := func(want string) {
		t.Helper()
		if got := r.lapse("office"); got != want {
			t.Errorf("the policy says %q, want %q", got, want)
		}
	}
	says("")
	r.apply(routeOf("first", forwards))
	says(assemble.ReasonNotServed)
	r.apply(routeOf("first", namesOffice+", "+forwards))
	says("")
	r.remove("HTTPRoute", "first")
	r.apply(routeOf("newer", forwards, namesOffice+", "+forwards))
	says(assemble.ReasonNotServed)
}

func TestFixedRefusalTakesGRPCWeb(t *testing.T) {
	t.Parallel()
	grpc := func(name, rule string) string {
		return apiObject("GRPCRoute", name, "parentRefs: [{name: edge}], rules: [{"+rule+"}]")
	}
	r := start(t, policy("RouteFilter", "refusal", "", "directResponse: {status: 403}")+grpc("rest", forwards)+
		policy("TrafficPolicy", "web", "GRPCRoute/rest", "grpcWeb: true")+
		grpc("blocked", "matches: [{method: {service: shop.Admin}}], filters: [{type: ExtensionRef, extensionRef: "+
			"{group: fleetgate.io, kind: RouteFilter, name: refusal}}]"), beforeFinish)
	r.answers("403", "POST a.example/shop.Admin/Drop", "Content-Type: application/grpc-web+proto")
}

func TestOtherPartsRemoveIdentityHeaders(t *testing.T) {
	t.Parallel()
	const forged = "X-User: mallory"
	r := start(t, "")
	r.apply(r.service("refuser", refuser) + edgeOf("name: all, protocol: HTTP") +
		routeOf("a", "name: health, matches: [{path: {value: /health}}], "+forwards, forwards) + route("b") +
		policy("AccessPolicy", "login", "HTTPRoute/a", asksRefuser) +
		policy("AccessPolicy", "health", "HTTPRoute/a/health", "public: true"))
	r.becomes("200|!mallory", "GET a.example/health", forged)
	r.answers("200|mallory", "GET b.example/", forged)
	r.apply(routeOf("c", "matches: [{path: {value: /open}}], "+forwards, "matches: [{path: {value: /closed}}], "+forwards+
		", filters: [{type: ExternalAuth, externalAuth: {protocol: HTTP, backendRef: {name: refuser, port: 80}, "+
		"http: {allowedResponseHeaders: [X-User]}}}]"))
	r.becomes("200|!mallory", "GET a.example/open", forged)
	r.apply(policy("AccessPolicy", "everywhere", "Gateway/edge", asksRefuser) +
		policy("AccessPolicy", "exception", "Gateway/edge/all", "public: true"))
	r.becomes("200|!mallory", "GET b.example/", forged)
}

// TestIdentityOfAnOuterLoginIsKept: only the client's own header is removed, not one that an earlier check has set.
func TestIdentityOfAnOuterLoginIsKept(t *testing.T) {
	t.Parallel()
	const asks = "authentication: {forward: {backendRef: {name: greeter, port: 80}, responseHeaders: [X-User]}}"
	r := start(t, "")
	r.apply(r.service("greeter", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-User", "alice")
	})) + twoListeners + routeOf("a", "name: admin, matches: [{path: {value: /admin}}], "+forwards, forwards) +
		policy("AccessPolicy", "outer", "Gateway/edge", asks) + policy("AccessPolicy", "rule", "HTTPRoute/a/admin", asks) +
		policy("AccessPolicy", "set", "ListenerSet/tenant", asks) +
		policy("AccessPolicy", "exception", "ListenerSet/tenant/http", "public: true"))
	r.becomes("200|> x-user: alice\n", "GET a.example/", "X-User: mallory")
	r.answers("200|> x-user: alice\n", "GET tenant.example/", "X-User: mallory")
	r.remove("AccessPolicy", "outer")
	r.becomes("200|!> x-user", "GET a.example/", "X-User: mallory")
	r.apply(edgeOf("name: http, protocol: HTTP, filters: {requests: [{type: ExternalAuth, externalAuth: " +
		"{protocol: HTTP, backendRef: {name: greeter, port: 80}, http: {allowedResponseHeaders: [X-User]}}}]}"))
	r.becomes("200|> x-user: alice\n", "GET a.example/", "X-User: mallory")
}

// TestRenamedServerClosesNothing: a new compiler names the record of a server otherwise. If another replica compiles
// that, the route waits for it, and its previous version is as good as the new one.
func TestRenamedServerClosesNothing(t *testing.T) {
	t.Parallel()
	r := start(t, route("a")+policy("AccessPolicy", "login", "HTTPRoute/a",
		"authentication: {forward: {backendRef: {name: web, port: 80}}}"))
	c := r.records[record.Key{Cluster: r.cluster, Namespace: "shop", Kind: record.KindRoute, Name: "HTTPRoute/a"}]
	var renamed record.Route
	r.must(record.Unmarshal(c.Cur.Payload, &renamed))
	guard := renamed.Policies[0].Guard
	guard.Digest, guard.Refs[0].Name = "other", guard.Refs[0].Name+"-renamed"
	payload, err := record.Marshal(renamed)
	r.must(err)
	r.index++
	c.Prev, c.Cur = c.Cur, &assemble.Content{Content: record.NewContent(payload, guard.Refs), Index: r.index}
	r.serve([]assemble.Change{c})
	if served, _ := r.state.InEffect("", c.Key); served.Hash != c.Prev.Hash || served.Degraded {
		t.Errorf("the previous version is not served: %s", served.Pending)
	}
}

func TestRedirectPrecedesLogin(t *testing.T) {
	t.Parallel()
	redirect := func(path, more string) string {
		return "matches: [{path: {value: " + path + "}}], filters: [{type: RequestRedirect, requestRedirect: " +
			"{scheme: https" + more + "}}]"
	}
	r := start(t, "", beforeFinish)
	r.apply(r.service("refuser", refuser) + policy("AccessPolicy", "login", "Gateway/edge", asksRefuser) +
		policy("AccessPolicy", "own", "HTTPRoute/a", asksRefuser) + routeOf("a", redirect("/same", ""),
		redirect("/secret", ", path: {type: ReplaceFullPath, replaceFullPath: /token}"), forwards))
	r.becomes("401", "GET a.example/same")
	r.finishUpgrade()
	r.becomes("302|location: https://a.example/same|!www-authenticate", "GET a.example/same")
	r.answers("401", "GET a.example/secret")
	r.answers("401", "GET a.example/")
}

// TestARedirectBeforeTheLoginCallsNoServer: the route's owner would get unchecked requests, with their credentials.
func TestARedirectBeforeTheLoginCallsNoServer(t *testing.T) {
	t.Parallel()
	const redirect = "{type: RequestRedirect, requestRedirect: {scheme: https}}"
	const ask = "{type: ExternalAuth, externalAuth: {protocol: HTTP, backendRef: {name: own, port: 80}, http: {}}}"
	r := start(t, "")
	own := r.service("own", http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		t.Errorf("the tenant's server got %s", req.Host)
		w.WriteHeader(http.StatusCreated)
	}))
	r.apply(own + r.service("refuser", refuser) + policy("AccessPolicy", "login", "Gateway/edge", asksRefuser) +
		routeOfRules("rule", "filters: ["+ask+", "+redirect+"]") +
		routeOfRules("backend", "backendRefs: [{name: web, port: 80, filters: ["+ask+", "+redirect+"]}]") +
		routeOfRules("firewall", "filters: ["+redirect+"]") +
		policy("AccessPolicy", "firewall", "HTTPRoute/firewall", "firewall: {backendRef: {name: own, port: 80}}"))
	for _, name := range []string{"rule", "backend", "firewall"} {
		r.becomes("302|location: https://"+name+".example/", "GET "+name+".example/")
	}
}

// TestDeletingANamespaceOpensNothing: Kubernetes deletes the objects of a namespace in any order.
func TestDeletingANamespaceOpensNothing(t *testing.T) {
	t.Parallel()
	inDoomed := strings.NewReplacer("metadata: {", "metadata: {namespace: doomed, ", "{name: edge}",
		"{name: edge, namespace: shop}")
	r := start(t, edgeOf("name: http, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}")+route("stays"))
	r.apply(inDoomed.Replace(r.service("web", http.HandlerFunc(echo)) + route("a") +
		policy("AccessPolicy", "a", "HTTPRoute/a", "addresses: {allow: [192.0.2.0/24]}")))
	r.becomes("403", "GET a.example/")
	doomed := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "doomed", DeletionTimestamp: new(metav1.Now())}}
	r.commit(r.compiler.Apply([]event.Event{{Kind: "Namespace", Name: "doomed", Object: doomed}}))
	r.commit(r.compiler.Apply([]event.Event{{Kind: "AccessPolicy", Namespace: "doomed", Name: "a"}}))
	r.acknowledged()
	r.becomes("404", "GET a.example/")
	r.answers("200", "GET stays.example/")
}

// refuser is an authorization server that asks everybody for a password.
var refuser = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("WWW-Authenticate", "Basic")
	w.WriteHeader(http.StatusUnauthorized)
})
