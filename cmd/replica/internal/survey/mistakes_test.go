// SPDX-License-Identifier: Apache-2.0

package survey

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/statusview"
	"github.com/fleetgate/fleetgate/translate/explain"
)

// mistake replaces a text in the manifests of a tenant; if there is no such text, it adds one.
type mistake struct {
	old, new string
	finding  string // kind, name and reason; "" = it is no mistake
	requests string // of the route shop
}

func (m mistake) in(manifests string) string {
	if m.old == "" {
		return manifests + m.new
	}
	return strings.Replace(manifests, m.old, m.new, 1)
}

const (
	users = "\n---\n{apiVersion: v1, kind: Secret, metadata: {name: users, namespace: default}, " +
		"stringData: {auth: 'ann:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g='}}\n"
	password    = "authentication: {basic: {secretRef: {name: users}}}"
	askAuth     = "authentication: {forward: {backendRef: {name: auth, port: 80}}}"
	askFirewall = "firewall: {backendRef: {name: auth, port: 80}}"
	extAuth     = "[{type: ExternalAuth, externalAuth: {protocol: HTTP, http: {}, backendRef: {name: auth, port: 80}}}]"
)

// tenantWithMistakes returns a tenant that is served on HTTP and HTTPS, and what can go wrong with it.
func tenantWithMistakes(t *testing.T) (healthy string, all []mistake) {
	const rule = "backendRefs: [{name: shop, port: 80}]"
	secret, secure := certificate(t, "shop.example", -1, 30), fmt.Sprintf(https, 443, "shop.example")
	healthy = object(v1, "Gateway", "secure", "gatewayClassName: envoy, allowedListeners: {namespaces: {from: Same}}, "+
		"listeners: [{name: own, protocol: HTTP, port: 81}]") +
		object(v1, "ListenerSet", "tenant", "parentRef: {name: secure}, listeners: [{name: http, protocol: HTTP, "+
			"port: 81, hostname: shop.example}, "+secure+"]") +
		object(v1, "HTTPRoute", "shop", "parentRefs: [{kind: ListenerSet, name: tenant}], rules: [{"+rule+"}]") +
		strings.ReplaceAll(web[strings.Index(web, "\n---\napiVersion: v1"):], "web", "shop") +
		object("v1", "Service", "auth", "ports: [{port: 80}]") + users + secret +
		policy("AccessPolicy", "inner", "HTTPRoute/shop", password)
	foreign := "\n---\n{apiVersion: " + v1 + ", kind: GatewayClass, metadata: {name: other}, " +
		"spec: {controllerName: example.com/other}}\n" + object(v1, "Gateway", "theirs", "gatewayClassName: other, "+
		"listeners: [{name: own, protocol: HTTP, port: 81}]") +
		object(v1, "ListenerSet", "theirs", "parentRef: {name: theirs}, "+
			"listeners: [{name: a, protocol: HTTP, port: 82}]")
	closed := object("fleetgate.io/v1alpha1", "RouteFilter", "closed", "directResponse: {status: 503}") +
		route("closed", "closed.example",
			"filters: [{type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: RouteFilter, name: closed}}]")
	login := route("portal", "portal.example", rule) + policy("AccessPolicy", "portal", "HTTPRoute/portal",
		"authentication: {oidc: {issuer: 'https://id.example', clientID: portal, secretRef: {name: client}}}") +
		"\n---\n{apiVersion: v1, kind: Secret, metadata: {name: client, namespace: default}, " +
		"stringData: {client-secret: words}}\n"
	const shop, ending = "name: tenant}], rules: [{", rule + "}]}}\n"
	pool := func(picker, mode, pods string) string {
		return "backendRefs: [{group: inference.networking.k8s.io, kind: InferencePool, name: llama}]}]}}\n" +
			object("inference.networking.k8s.io/v1", "InferencePool", "llama", "selector: {matchLabels: {app: a}}, "+
				"targetPorts: [{number: 80}], endpointPickerRef: {port: {number: 80}, name: "+picker+", failureMode: "+mode+"}") +
			"\n---\n{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4, metadata: {name: llama, " +
			"namespace: default, labels: {fleetgate.io/inferencepool: llama}}, ports: [{port: 80}], endpoints: [" + pods + "]}\n"
	}
	processed := "filters: [{type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: RouteFilter, " +
		"name: redact}}], " + ending + object("fleetgate.io/v1alpha1", "RouteFilter", "redact",
		"externalProcessor: {backendRef: {name: auth, port: 80}, request: Headers}")
	const pod = "{addresses: [10.0.0.2]}"
	return healthy, []mistake{
		{shop + ending, shop + pool("shop", "FailClose", ""), "InferencePool llama NoEndpoints", "503:NoEndpoints"},
		{shop + ending, shop + pool("auth", "FailClose", pod), "Service auth NoEndpoints", "503:NoEndpoints"},
		{shop + ending, shop + pool("atuh", "FailClose", pod), "HTTPRoute shop InvalidExtensionRef",
			"Failed:InvalidExtensionRef"},
		{"", strings.Replace(route("open", "open.example", rule), ending,
			strings.ReplaceAll(pool("auth", "FailOpen", pod), "llama", "open"), 1), "", "Served"},
		{shop + ending, shop + processed, "Service auth NoEndpoints", "503:NoEndpoints"},
		{"", policy("AccessPolicy", "trial", "HTTPRoute/shop", "mode: Report, "+askFirewall), "", "Served"},
		{"", policy("AccessPolicy", "wall", "HTTPRoute/shop", askFirewall), "Service auth NoEndpoints", "503:NoEndpoints"},
		{"", foreign, "", "Served"},
		{"", closed, "", "Served"},
		{"", login, "", "Served"},
		{"", object(v1, "HTTPRoute", "unused", "rules: [{backendRefs: [{name: shop, port: 80}]}]") +
			policy("AccessPolicy", "unused", "HTTPRoute/unused", askAuth), "", "Served"},
		{"", route("moved", "moved.example", "filters: [{type: RequestRedirect, requestRedirect: {port: 8}}]"),
			"", "Served"},
		{"", policy("AccessPolicy", "passes", "Gateway/secure", strings.Replace(password, "}}}",
			"}, forwardCredentials: true}}", 1)), "", "Served"},
		{"parentRef: {name: secure}", "parentRef: {name: secrue}", "ListenerSet tenant GatewayNotFound",
			"GatewayNotFound"},
		{"Gateway, metadata: {name: secure", "Gateway, metadata: {name: renamed", "ListenerSet tenant GatewayNotFound",
			"GatewayNotFound"},
		{"gatewayClassName: envoy, allowed", "gatewayClassName: envyo, allowed", "Gateway secure ClassNotFound",
			"ClassNotFound"},
		{rule, "matches: [{path: {value: /}}]", "HTTPRoute shop NoBackend", "500:NoBackend"},
		{rule, "backendRefs: [{name: shop, port: 80, weight: 0}]", "HTTPRoute shop NoBackend", "500:NoBackend"},
		{"{name: shop, port: 80}", "{name: sohp, port: 80}", "HTTPRoute shop BackendNotFound", "500:BackendNotFound"},
		{"[10.0.0.1]", "[10.0.0.1], conditions: {ready: false}", "Service shop NoEndpoints", "503:NoEndpoints"},
		{secret, "", "ListenerSet tenant InvalidCertificateRef", "Failed:InvalidCertificateRef"},
		{secret, certificate(t, "shop.example", -9, -1), "Secret tls CertificateExpired", "Failed:CertificateExpired"},
		{"", policy("AccessPolicy", "outer", "Gateway/secure", password), "AccessPolicy inner CredentialsRemoved",
			"401:CredentialsRemoved"},
		{"", policy("AccessPolicy", "middle", "ListenerSet/tenant", password), "AccessPolicy inner CredentialsRemoved",
			"401:CredentialsRemoved"},
		{"", policy("AccessPolicy", "twin", "HTTPRoute/shop", password), "AccessPolicy twin CredentialsRemoved",
			"401:CredentialsRemoved"},
		{"", policy("AccessPolicy", "a", "Gateway/secure", askAuth), "Service auth NoEndpoints", "503:NoEndpoints"},
		{"", policy("AccessPolicy", "b", "ListenerSet/tenant", askAuth), "Service auth NoEndpoints", "503:NoEndpoints"},
		{"", policy("AccessPolicy", "c", "HTTPRoute/shop", askAuth), "Service auth NoEndpoints", "503:NoEndpoints"},
		{shop + "backendRefs", shop + "filters: " + extAuth + ", backendRefs", "Service auth NoEndpoints", "403:NoEndpoints"},
		{"port: 81, hostname: shop.example", "port: 81, hostname: shop.example, filters: {requests: " + extAuth + "}",
			"Service auth NoEndpoints", "403:NoEndpoints"},
		{"hostname: shop.example}, " + secure + "]}}\n", "hostname: shop.example, filters: {requests: " + extAuth + "}}, " +
			secure + "]}}\n" + policy("AccessPolicy", "d", "ListenerSet/tenant", askAuth), "Service auth NoEndpoints",
			"503:NoEndpoints"},
		{"", route("first", "twice.example", rule) + route("second", "twice.example", "name: none"), "", "Served"},
		{"", route("early", "again.example", rule) + route("late", "again.example", "backendRefs: [{name: auth, port: 80}]"),
			"", "Served"},
		{"", object(v1, "BackendTLSPolicy", "tls", `targetRefs: [{group: "", kind: Service, name: shop}], validation: `+
			`{hostname: shop, caCertificateRefs: [{group: "", kind: ConfigMap, name: ca}]}`),
			"BackendTLSPolicy tls NoValidCACertificate", "500:NoValidCACertificate"},
	}
}

// seen returns the errors of the overview, sorted, and what route list shows for the requests of the route shop.
func (w *world) seen() (findings []string, requests string) {
	for _, f := range w.overview().Findings {
		if f.Severity == api.SeverityError {
			findings = append(findings, fmt.Sprint(f.Subject.Kind, " ", f.Subject.Name, " ", f.Reason))
		}
	}
	slices.Sort(findings)
	r := api.Route{Cluster: "a", Kind: "HTTPRoute", Namespace: "default", Name: "shop"}
	s, _ := w.served.RouteStatus(keyOf(api.Ref{Cluster: "a", Kind: r.Kind, Namespace: r.Namespace, Name: r.Name}))
	r.Parents = statusview.ParentsFromComputedStatus(s, assumeConverged)
	v := api.View{Routes: []api.Route{r}}
	w.Annotate(&v, api.Query{})
	if len(r.Parents) > 0 {
		return findings, v.Routes[0].Parents[0].Requests
	} else if f := v.Routes[0].Failure; f != nil {
		return findings, f.Reason
	}
	return findings, "Unknown"
}

func TestEachMistakeIsTheOnlyError(t *testing.T) {
	healthy, all := tenantWithMistakes(t)
	w := newWorld(t)
	for _, m := range all {
		w.put("a", healthy)
		w.expect("after the repair")
		w.put("a", m.in(healthy))
		if findings, requests := w.seen(); strings.Join(findings, ", ") != m.finding || requests != m.requests {
			t.Errorf("%.300s: findings %q and requests %q, want %q and %q", m.new, findings, requests, m.finding,
				m.requests)
		}
	}
}

func TestAPickerThatFailsOpenIsAWarning(t *testing.T) {
	healthy, all := tenantWithMistakes(t)
	w := newWorld(t)
	w.put("a", all[slices.IndexFunc(all, func(m mistake) bool { return strings.Contains(m.new, "FailOpen") })].in(healthy))
	w.expect("without a picker", "Warning Service auth NoEndpoints")
}

// TestMistakesComeAndGo goes from one random set of mistakes to the next. None may hide all others, and a survey that
// has followed the changes must find what a new one finds.
func TestMistakesComeAndGo(t *testing.T) {
	healthy, all := tenantWithMistakes(t)
	w, r := newWorld(t), rand.New(rand.NewPCG(1, 2))
	for step := range 150 {
		manifests, wrong := healthy, false
		chosen := r.Perm(len(all))[:r.IntN(4)]
		t.Log("step", step, "has the mistakes", chosen)
		for _, i := range chosen {
			manifests, wrong = all[i].in(manifests), wrong || all[i].finding != ""
		}
		fresh := newWorld(t)
		w.put("a", manifests)
		fresh.put("a", manifests)
		findings, requests := w.seen()
		if want, wanted := fresh.seen(); !slices.Equal(findings, want) || requests != wanted {
			t.Fatalf("step %d: %q and %s, but a new survey has %q and %s", step, findings, requests, want, wanted)
		}
		if wrong != (len(findings) > 0) || wrong == (requests == "Served") || requests == "Unknown" {
			t.Fatalf("step %d: findings %q and requests %s", step, findings, requests)
		}
	}
}

// explained returns the failure that explain knows for a request to the Gateway secure.
func (w *world) explained() string {
	u := &url.URL{Scheme: "http", Host: "shop.example:81"}
	answers, err := w.WrapExplainer(func(context.Context, api.ExplainQuery) ([]api.Explanation, error) {
		a, err := explain.Gateway(w.served, keyOf(api.Ref{Cluster: "a", Kind: "Gateway", Namespace: "default",
			Name: "secure"}), explain.Probe{URL: u, Method: "GET"})
		e := api.Explanation{Cluster: "a", Namespace: "default", Gateway: "secure", Listener: a.Listener,
			Rule: a.Rule, Requires: a.Requires, Policies: a.Policies}
		if o := a.Object; a.Route != "" {
			e.RouteRef = &api.Ref{Cluster: "a", Kind: o.Kind, Namespace: o.Namespace, Name: o.Name}
		}
		return []api.Explanation{e}, err
	})(w.t.Context(), api.ExplainQuery{URL: u})
	if err != nil {
		w.t.Fatal(err)
	}
	return short(answers[0].Failure)
}

func TestExplainKnowsLoginsThatCannotSucceed(t *testing.T) {
	healthy, all := tenantWithMistakes(t)
	w := newWorld(t)
	for _, m := range all {
		if !strings.Contains(m.new, "AccessPolicy") && !strings.Contains(m.new, "ExternalAuth") {
			continue
		}
		w.put("a", m.in(healthy))
		if w.explained() != m.finding {
			t.Errorf("%s: the failure is %q, want %q", m.new, w.explained(), m.finding)
		}
	}
}

func short(f *api.Finding) string {
	if f == nil {
		return ""
	}
	return fmt.Sprint(f.Subject.Kind, " ", f.Subject.Name, " ", f.Reason)
}

// TestObjectsSayThatTheirLoginFails looks at what the lists, wait and the console's pages get.
func TestObjectsSayThatTheirLoginFails(t *testing.T) {
	healthy, _ := tenantWithMistakes(t)
	const down = "Service auth NoEndpoints"
	w := newWorld(t)
	for _, c := range []struct {
		mistake
		want map[string]string
	}{
		{mistake{}, nil},
		{mistake{new: policy("AccessPolicy", "a", "Gateway/secure", askAuth)},
			map[string]string{"secure": down, "tenant": down, "a": down}},
		{mistake{new: policy("AccessPolicy", "a", "ListenerSet/tenant", askAuth) +
			policy("AccessPolicy", "b", "HTTPRoute/shop", askAuth)}, map[string]string{"tenant": down, "a": down, "b": down}},
		{mistake{old: "protocol: HTTP, port: 81}", new: "protocol: HTTP, port: 81, filters: {requests: " + extAuth + "}}"},
			map[string]string{"secure": down}},
		{mistake{new: policy("AccessPolicy", "outer", "Gateway/secure", password)},
			map[string]string{"inner": "AccessPolicy inner CredentialsRemoved"}},
		{mistake{new: policy("AccessPolicy", "outer", "Gateway/secure", password) +
			policy("AccessPolicy", "middle", "ListenerSet/tenant", password)},
			map[string]string{"tenant": "AccessPolicy middle CredentialsRemoved",
				"middle": "AccessPolicy middle CredentialsRemoved"}},
	} {
		w.put("a", c.in(healthy))
		v, _ := w.leaderView(t.Context(), api.Query{})
		w.Annotate(&v, api.Query{})
		got := map[string]string{}
		for _, g := range v.Gateways {
			got[g.Name] = short(g.Failure)
		}
		for _, l := range v.ListenerSets {
			got[l.Name] = short(l.Failure)
		}
		for _, p := range v.Policies {
			got[p.Name] = short(p.Failure)
		}
		maps.DeleteFunc(got, func(_, failure string) bool { return failure == "" })
		if !maps.Equal(got, c.want) {
			t.Errorf("%s: the failures are %q, want %q", c.new, got, c.want)
		}
	}
}

// TestALoginFailsOnlyAtItsOwnParent attaches a route to a second Gateway, which asks for nothing.
func TestALoginFailsOnlyAtItsOwnParent(t *testing.T) {
	healthy, _ := tenantWithMistakes(t)
	healthy = strings.Replace(healthy, "name: tenant}]", "name: tenant}, {name: gw}]", 1)
	w := newWorld(t)
	for login, want := range map[string]string{password: "401:CredentialsRemoved", askAuth: "503:NoEndpoints"} {
		w.put("a", healthy, policy("AccessPolicy", "outer", "Gateway/secure", login))
		v, _ := w.leaderView(t.Context(), api.Query{})
		w.Annotate(&v, api.Query{})
		if p := v.Routes[0].Parents; len(p) != 2 || p[0].Requests != want || p[1].Requests != "Served" {
			t.Errorf("%s: the parents are %+v", login, p)
		}
	}
}

func TestExplainKnowsTheFilterOfAListenerWithoutRoutes(t *testing.T) {
	w := newWorld(t)
	w.put("a", idleAuth, object(v1, "Gateway", "secure", "gatewayClassName: envoy, "+
		"listeners: [{name: own, protocol: HTTP, port: 81, filters: {requests: "+extAuth+"}}]"))
	if got := w.explained(); got != "Service auth NoEndpoints" {
		t.Errorf("the failure is %q", got)
	}
}
